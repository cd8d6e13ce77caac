package form

import "time"

// window limits how many pairs are probed concurrently. It grows after quick probes and shrinks after slow ones, because
// overloaded nodes don't respond in time.
type window struct {
	size     int // how many pairs may be probed at the same time
	inFlight int // pairs that are being probed

	overloadedAt time.Time // when the last probe returned that was slow although it succeeded
}

const (
	minPairs   = 100
	maxPairs   = 100_000
	quickProbe = 500 * time.Millisecond
	slowProbe  = time.Second
)

// admits reports whether the given number of pairs may be probed now. Once a probe has to wait, so do all later ones
// in this tick, because small probes would otherwise starve large ones.
func (w *window) admits(orders *Orders, pairs int) bool {
	if w.inFlight > 0 && w.inFlight+pairs > w.size {
		orders.full = true
	}
	return !orders.full
}

// finish records that a probe has returned. delay is the time by which it has exceeded its expected time. A slow probe halves
// the window, and a quick one widens it if more than half of it is in use.
func (w *window) finish(probe *Probe, answer Answer, delay time.Duration, now time.Time) {
	switch {
	case delay > slowProbe:
		w.size = max(w.size/2, minPairs)
		if len(answer.Reached) == len(probe.To) {
			w.overloadedAt = now
		}
	case delay < quickProbe && w.inFlight > w.size/2:
		w.size = min(w.size+growth(probe), maxPairs)
	}
	w.inFlight -= len(probe.To)
}

// mayExplain reports whether a probe may have failed only because the nodes were overloaded.
func (w *window) mayExplain(probe *Probe, now time.Time) bool {
	return w.overloadedAt.After(probe.at) && now.Sub(probe.at) > probeTime
}

// growth returns the number of pairs that a quick probe adds to the window.
func growth(probe *Probe) int {
	pairs := len(probe.To)
	if probe.distance == 0 {
		return pairs
	}
	// At a distance, each batch waits for the network. A large probe would otherwise make the window grow that much more slowly.
	return pairs * batches(pairs)
}
