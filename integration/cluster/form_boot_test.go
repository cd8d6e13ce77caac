package cluster

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/events"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/internal/testkit/certtest"
	"gonode/node"
)

// formBoots is the number of boots for each release and transport. `make test-all` increases it.
var formBoots = flag.Int("form-boots", 2, "how many nodes boot in TestBootingNodeLosesNothing, for each release and transport")

// eachTransport runs a scenario with each release, without and with TLS. It passes the options for both kinds of nodes.
func eachTransport(t *testing.T, scenario func(*testing.T, *harness.Cluster, func(*beam.Options), func(*node.Config))) {
	t.Parallel()
	t.Run("TCP", func(t *testing.T) {
		harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
			scenario(t, c, func(*beam.Options) {}, func(*node.Config) {})
		})
	})
	t.Run("TLS", func(t *testing.T) {
		harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
			ca := certtest.New(t)
			cert := ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
			scenario(t, c, harness.MutualTLS(ca, cert), harness.WithCert(ca, cert))
		})
	})
}

// An application calls a member, links to it and starts Mnesia with it while its node is being joined. It loses nothing, and
// the members, pg and a visible Go node's subscribers see one event for each node that joins or leaves.
func TestBootingNodeLosesNothing(t *testing.T) {
	eachTransport(t, func(t *testing.T, c *harness.Cluster, erlang func(*beam.Options), golang func(*node.Config)) {
		var names []string
		for i := range *formBoots {
			names = append(names, fmt.Sprint("new", i))
		}
		members := []*beam.Node{c.Beam("member", erlang), c.Beam("other", erlang)}
		c.GoNode("go", forming(named(append(names, "member", "other")...)...), golang, harness.Quietly)
		awaitMesh(t, members)
		service := c.GoNode("service", golang, harness.Quietly, func(cfg *node.Config) { cfg.MeshInterval = -1 })
		harness.Connect(t, service, members...)
		subscription := service.Events().Subscribe(t.Context())
		for _, b := range members {
			harness.Eval(t, b, "ok", "gonode_booting:observe()")
		}

		var observed []string
		for i, name := range names {
			booting := c.Beam(name, erlang, func(o *beam.Options) {
				o.Args = append(o.Args, "-eval", fmt.Sprintf("gonode_booting:boot('member@127.0.0.1', %d).", i*7%60))
			})
			harness.Eval(t, booting, "{ok,ok,[]}", "gonode_booting:outcome()")
			harness.EvalWithin(t, booting, "[]", "['member@127.0.0.1', 'other@127.0.0.1'] -- nodes()")
			harness.Eval(t, booting, "ok", "global:sync(['member@127.0.0.1', 'other@127.0.0.1'])")
			for _, b := range members {
				harness.EvalWithin(t, b, fmt.Sprintf("['%s']", booting.Name()), "[node(Pid) || Pid <- pg:get_members(shop)]")
			}
			harness.Eval(t, booting, "{ok,ok,[]}", "gonode_booting:outcome()")
			harness.RequireQuiet(t, booting)

			booting.Kill()
			observed = append(observed, fmt.Sprintf("{nodeup,'%s',visible},{nodedown,'%[1]s',visible}", booting.Name()))
			for _, b := range members {
				harness.EvalWithin(t, b, "["+strings.Join(observed, ",")+"]", "gonode_booting:observed()")
			}
		}
		requireOneVisibleConnectionEach(t, subscription)
	})
}

// requireOneVisibleConnectionEach fails if the queued events show a hidden node, or a node that has connected twice.
func requireOneVisibleConnectionEach(t *testing.T, subscription *events.Subscription) {
	t.Helper()
	var seen []string
	for ev, ok := subscription.TryNext(); ok; ev, ok = subscription.TryNext() {
		if up, isUp := ev.(events.NodeUp); isUp {
			require.False(t, up.Hidden || slices.Contains(seen, up.Node), "%+v", up)
			seen = append(seen, up.Node)
		}
	}
}
