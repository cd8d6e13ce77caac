package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
)

// The nodes stay connected when the node list is lost, and `gonode explain` reports a network partition. Even if the Go
// node restarts during the partition, it reconnects the two halves soon after the network recovers.
func TestFormSurvivesLostNodeList(t *testing.T) {
	releases := harness.Newest(t)
	if oldest := needs.Erlang(t)[0]; oldest != releases[0] { // TestFormPartition covers the releases in between
		releases = []string{oldest, releases[0]}
	}
	eachNetworkOf(t, releases, func(t *testing.T, on network) {
		h := newFormHosts(t, on, 4, 4, nil)
		h.await("a+b+c+d")
		h.settle()
		kill(h.former.Cmd.Process.Pid)

		list := filepath.Join(t.TempDir(), "nodes")
		write := func(nodes []*beam.Node) {
			text := ""
			for _, b := range nodes {
				text += b.Name() + "\n"
			}
			require.NoError(t, os.WriteFile(list, []byte(text), 0o600))
		}
		c := &harness.Cluster{T: t, Release: on.release, EPMD: &beam.EPMD{Port: formEPMD}, Sockets: t.TempDir()}
		inside := "exec ip netns exec " + h.name(5) + " gonode "
		run := inside + "run --name g@" + h.address(5) + " --strategy file --form -O path=" + list
		explains := func(b *beam.Node, text string) {
			harness.Eventually(t, "gonode explain "+b.Name()+" says: "+text, func() bool {
				p := c.Shell(inside + "explain " + b.Name())
				<-p.Done
				return strings.Contains(p.Stdout.String(), text)
			})
		}
		write(h.nodes)
		former := c.Shell(run)
		explains(h.nodes[0], "4 Erlang nodes in one cluster")
		write(nil)
		explains(h.nodes[0], "no strategy finds it any more")
		requireSteady(t, h.nodes)

		halves(h.cut)
		h.await("a+b c+d")
		for _, b := range h.nodes {
			explains(b, "have been unable to connect to each other since")
		}
		kill(former.Cmd.Process.Pid)
		<-former.Done
		write(h.nodes)
		c.Shell(run)
		apart := "have been unable to connect to each other since"
		if on.release < "25" { // the Go node may have seen too few failing pairs to report a partition
			apart = "connect to each other"
		}
		explains(h.nodes[0], apart)
		h.forgetDowns()
		requireSteady(t, h.nodes)
		halves(h.heal)
		t.Logf("they were one cluster %v after the network was repaired", h.await("a+b+c+d"))
	})
}

// Two different nodes are both named c@c.test. Node a resolves that name to one of them, and node b to the other.
// Connecting a and b would mix up the two, so a must stay out of b's cluster. It doesn't start a second one with its own c.
func TestFormDoesNotMergeClustersThatShareANodeName(t *testing.T) {
	eachNamedRelease(t, func(t *testing.T, h *namedHosts) {
		ours := map[string]int{"a": 1, "b": 3, "c": 2}
		theirs := map[string]int{"a": 1, "b": 3, "c": 4}
		free := h.start("a", 1, ours)
		c := h.start("c", 2, ours)
		b := h.start("b", 3, theirs)
		other := h.start("c", 4, theirs)
		harness.Eval(t, b, "true", "net_kernel:connect_node('c@c.test')")
		g := h.former(h.list(free, 1, c, 2, b, 3))
		harness.Eventually(t, "the Go node reports the duplicate name", func() bool {
			return strings.Contains(g.Stderr.String(), "two Erlang nodes have the same name")
		})
		requireSteady(t, []*beam.Node{free, c, b, other})
		for n, peers := range map[*beam.Node]string{free: "[]", c: "[]", b: "['c@c.test']", other: "['b@b.test']"} {
			harness.Eval(t, n, peers, "nodes()")
		}
	})
}
