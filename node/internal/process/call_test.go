package process

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A caller can give up while its stream is being opened. The goroutine that ends the call then reads the timing without the lock.
func TestMeasureLaterDoesNotChangeEndedCall(t *testing.T) {
	measured := timing{meter: new(Meter)}
	in := &Inbound{progress: progress{timing: measured}}
	require.True(t, in.end())

	in.MeasureLater()

	require.Equal(t, measured, in.timing)
}
