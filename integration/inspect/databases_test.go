package inspect

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
)

// Two nodes each create the same table before they meet. One of them is still starting its application at first.
func TestDoctorWarnsAboutSeparateDatabasesOnceNodesHaveBooted(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		a, b := c.Beam("a"), c.Beam("b")
		for _, n := range []*beam.Node{a, b} {
			harness.Eval(t, n, "{atomic,ok}", `application:set_env(mnesia, dir, %q), ok = mnesia:create_schema([node()]), ok = mnesia:start(),
				mnesia:create_table(orders, [{disc_copies, [node()]}])`, t.TempDir())
		}
		b.Eval(t, "spawn(fun() -> gonode_booter:boot(shop, fun() -> register(boot, self()), receive go_on -> ok end end) end)")
		harness.EvalWithin(t, b, "true", "is_pid(whereis(boot))")
		harness.Eval(t, a, "true", "net_kernel:connect_node('b@127.0.0.1')")
		doctor := func() string {
			p := c.Gonode("doctor a@127.0.0.1")
			p.Exits(0)
			return p.Stdout.String()
		}

		require.NotContains(t, doctor(), "separate Mnesia databases")
		b.Eval(t, "boot ! go_on")
		harness.EvalWithin(t, b, "true", "lists:keymember(shop, 1, application:which_applications())")
		require.Contains(t, doctor(), "a and b are in separate Mnesia databases that each have a table named orders")
	})
}
