package pace

import "time"

// A command divides its timeout into shares, so that a step of connecting can hang without using all of it.
const (
	stepShares     = 14 // for the step that hangs
	fallbackShares = 1  // for looking up another address
	finishShares   = 1  // for connecting to that address, or for reporting which step has hung
)

// StepTime returns how long a step of connecting may take in a command with the given timeout.
func StepTime(timeout time.Duration) time.Duration {
	return timeout / (stepShares + fallbackShares + finishShares) * stepShares
}

// FallbackTime returns how long the lookup of another address may take, after a step has used all of stepTime.
func FallbackTime(stepTime time.Duration) time.Duration {
	return stepTime / stepShares * fallbackShares
}
