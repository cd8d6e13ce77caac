package dist

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHostWatch(t *testing.T) {
	// Each letter is a check. a: a segment has arrived. A: the same, while the kernel retransmits. A period: silence.
	// r: silence, while the kernel retransmits. w: silence, while the kernel probes a closed window.
	// p: the same, and the kernel has sent another probe.
	// An exclamation mark follows the checks at which the host counts as unreachable.
	for name, want := range map[string]string{
		"idle":                     "a.a.a.a.a.a.a.a.a.a.",
		"dead":                     "a.rrrrrrr!",
		"dead while sending":       "aaarrrrrrrr!",
		"repeated short outages":   "a.rrrrrra.rrrrrra",
		"lossy network":            "aAArAArrAAAAArAAAA",
		"our tick is delayed":      "a............a",
		"late retransmission":      "a..........r!",
		"full buffers":             "a..........wa....................wwwwwwwwwwa",
		"dead after a full buffer": "a..........warrrrrrrr!",
		"dead with full buffers":   "appwpwwwpwwwwwwwp!",
		"lost probes":              "appwpwwwpwwwwwwwapwwwwwwwwwwwwwwwa",
		"probes in a short outage": "apppppwa",
	} {
		t.Run(name, func(t *testing.T) {
			var watch hostWatch
			var state tcpState
			got := ""
			for _, check := range strings.ReplaceAll(want, "!", "") {
				if check == 'a' || check == 'A' {
					state.received++
					state.probes = 0
				}
				if check == 'p' {
					state.probes++
				}
				state.retrying = strings.ContainsRune("Arwp", check)
				state.peerIsFull = strings.ContainsRune("wp", check)
				watch.record(state)
				got += string(check)
				if watch.isUnreachable() {
					got += "!"
				}
			}
			require.Equal(t, want, got)
		})
	}
}
