package compose

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestFormConnectsPlainErlangNodesInContainers runs deploy/form/compose.yaml, and also restarts both kinds of nodes.
func TestFormConnectsPlainErlangNodesInContainers(t *testing.T) {
	s := newStack(t, "gonode-erlang:27", "gonode")
	t.Parallel()
	s.compose[len(s.compose)-1] = "../../deploy/form/compose.yaml"
	s.up(t)
	former := s.container(t, "former")
	shops := strings.Fields(s.docker(t, "ps", "-q", "--filter", "name=^"+s.project, "--filter", "label=com.docker.compose.service=shop"))
	require.Len(t, shops, 3)
	formed := func() bool {
		for _, id := range shops {
			address, err := s.run("docker", "exec", id, "hostname", "-i")
			if err != nil {
				return false
			}
			nodes, err := s.run("docker", "exec", former, "/gonode", "call", "shop@"+address, "erlang", "nodes", "[]")
			if err != nil || strings.Count(nodes, "shop@") != len(shops)-1 {
				return false
			}
		}
		return true
	}
	eventually(t, "the nodes are a cluster", formed)
	s.docker(t, "kill", shops[0])
	s.docker(t, "start", shops[0])
	eventually(t, "the restarted node has joined", formed)

	s.docker(t, "restart", former)
	s.awaitLocalNode(t, former)
}
