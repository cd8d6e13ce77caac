package peers

import (
	"fmt"
	"testing"

	"ergo.services/ergo/gen"

	"gonode/dist/handshake"
	"gonode/internal/testkit/scripttest"
)

// This test runs the scripts in testdata. The local node is m@h. Each line calls a method on a peer's state, and gives the
// expected result after " -> ".
func TestPeerStateFollowsScriptedScenarios(t *testing.T) {
	scripttest.Run(t, func() func([]string) (string, error) {
		peers := make(map[gen.Atom]*state)
		return func(words []string) (string, error) { return runCommand(peers, words) }
	})
}

var admissionNames = map[handshake.Admission]string{
	handshake.AdmitOK:           "ok",
	handshake.AdmitSimultaneous: "ok_simultaneous",
	handshake.AdmitNok:          "nok",
	handshake.AdmitAlive:        "alive",
	handshake.AdmitBusy:         "busy",
}

func runCommand(peers map[gen.Atom]*state, words []string) (string, error) {
	name := gen.Atom(words[1])
	answer := handshake.AdmitOK
	for a, word := range admissionNames {
		if words[len(words)-1] == word {
			answer = a
		}
	}
	peer := peers[name]
	if peer == nil {
		peer = new(state)
		peers[name] = peer
	}
	switch words[0] {
	case "want":
		return fmt.Sprint(peer.want()), nil
	case "shake":
		return fmt.Sprint(peer.startHandshake(words[len(words)-1] != "impatient")), nil
	case "yield":
		peer.yield()
	case "dialed":
		peer.dialed()
	case "hello":
		return admissionNames[peer.hello("m@h", name)], nil
	case "settled":
		peer.settled(answer)
	case "may-replace":
		return fmt.Sprint(peer.mayReplaceConnection()), nil
	case "replace":
		return fmt.Sprint(peer.replace()), nil
	case "lost":
		peer.lost()
	case "gone":
		peer.gone()
	case "up":
		return fmt.Sprint(peer.up()), nil
	case "known":
		return fmt.Sprint(*peer != state{}), nil
	default:
		return "", fmt.Errorf("unknown command %q", words[0])
	}
	return "", nil
}
