package inspect

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
	"gonode/internal/inspect/health"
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

// A database is a set of nodes with the disc table orders and the RAM table carts.
type database struct {
	*harness.Cluster
	dir   string
	nodes map[string]*beam.Node
}

// newDatabase starts the first node, which creates the tables, and has the others join it.
func newDatabase(c *harness.Cluster, first string, others ...string) *database {
	d := &database{Cluster: c, dir: c.T.TempDir(), nodes: map[string]*beam.Node{}}
	harness.Eval(c.T, d.start(first), "{atomic,ok}", `{atomic, ok} = mnesia:change_table_copy_type(schema, node(), disc_copies),
		{atomic, ok} = mnesia:create_table(carts, []), mnesia:create_table(orders, [{disc_copies, [node()]}])`)
	for _, name := range others {
		d.join(name, first)
	}
	return d
}

// start starts a node with Mnesia. It connects to other nodes only when it is told to.
func (d *database) start(name string) *beam.Node {
	n := d.Beam(name, withoutMesh, func(o *beam.Options) {
		o.Args = append(o.Args, "-mnesia", "dir", fmt.Sprintf("%q", filepath.Join(d.dir, name)), "-s", "mnesia")
	})
	harness.EvalWithin(d.T, n, "yes", "mnesia:system_info(is_running)")
	d.nodes[name] = n
	return n
}

func (d *database) join(name, member string) {
	harness.Eval(d.T, d.start(name), "{atomic,ok}", `{ok, [_ | _]} = mnesia:change_config(extra_db_nodes, ['%s@127.0.0.1']),
		{atomic, ok} = mnesia:change_table_copy_type(schema, node(), disc_copies),
		{atomic, ok} = mnesia:add_table_copy(carts, node(), ram_copies), mnesia:add_table_copy(orders, node(), disc_copies)`, member)
}

// cut separates a node from the named ones, and from those that join them later.
func (d *database) cut(name string, others ...string) {
	for _, other := range others {
		harness.Eval(d.T, d.nodes[name], "ok", "erlang:set_cookie('%s@127.0.0.1', apart), disconnect_node('%[1]s@127.0.0.1'), ok", other)
	}
	harness.EvalWithin(d.T, d.nodes[name], "true", "mnesia:system_info(running_db_nodes) =:= [node()]")
}

func (d *database) connectAll() {
	for _, n := range d.nodes {
		for _, other := range d.nodes {
			harness.Eval(d.T, n, "true", "erlang:set_cookie('%s', erlang:get_cookie())", other.Name())
		}
	}
	for _, n := range d.nodes {
		for _, other := range d.nodes {
			harness.EvalWithin(d.T, n, "pong", "net_adm:ping('%s')", other.Name())
		}
	}
}

// write adds a row to both tables.
func (d *database) write(name string, key int) {
	harness.Eval(d.T, d.nodes[name], "{atomic,ok}",
		"mnesia:sync_transaction(fun() -> mnesia:write({carts, %d, x}), mnesia:write({orders, %[1]d, x}) end)", key)
}

// requireKeys waits until a node has exactly these orders.
func (d *database) requireKeys(name, keys string) {
	d.T.Helper()
	harness.EvalWithin(d.T, d.nodes[name], keys, "mnesia:wait_for_tables([orders], 0) =:= ok andalso lists:sort(mnesia:dirty_all_keys(orders))")
}

// repair runs the steps of an option. A test node exits at init:restart/0, so it is started again here.
func (d *database) repair(steps []string) {
	d.T.Helper()
	paste(d.Cluster, steps)
	for name, n := range d.nodes {
		if slices.Contains(steps, "gonode call "+n.Name()+" init restart") {
			<-n.Done()
			d.start(name)
		}
	}
}

// paste runs lines in a shell, and returns their output.
func paste(c *harness.Cluster, lines []string) string {
	c.T.Helper()
	p := c.Shell("set -e\n" + strings.Join(lines, "\n"))
	p.Exits(0)
	return p.Stdout.String()
}

// stepsOf returns the steps of the option with the given title, without their #.
func stepsOf(t *testing.T, p health.Problem, title string) (steps []string) {
	t.Helper()
	require.Contains(t, p.Run, title)
	for _, line := range p.Run[slices.Index(p.Run, title)+1:] {
		step, isStep := strings.CutPrefix(line, "#   ")
		if !isStep {
			break
		}
		steps = append(steps, step)
	}
	return steps
}

func TestSplitWithLateJoinersOnBothSidesIsRepaired(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		d := newDatabase(c, "a", "b")
		d.cut("b", "a", "c")
		d.cut("a", "d")
		d.join("c", "a")
		d.join("d", "b")
		d.write("a", 1)
		d.write("b", 2)
		d.write("b", 3)
		d.connectAll()

		p := requireFinding(c, "a", "Mnesia is split")
		require.Equal(t, [][]string{{"a@127.0.0.1", "c@127.0.0.1"}, {"b@127.0.0.1", "d@127.0.0.1"}}, p.Sides)
		require.Contains(t, p.Why, "The table orders has 1 row on a and c, and 2 on b and d.")

		paste(c, slices.Concat(p.Run, p.Run))
		d.requireKeys("c", "[1]")
		d.requireKeys("d", "[2,3]")
		backups, err := filepath.Glob(filepath.Join(d.dir, "b", "*.backup"))
		require.NoError(t, err)
		require.Len(t, backups, 2, "a backup replaces no other")

		d.repair(stepsOf(t, p, "# To keep a@127.0.0.1 and c@127.0.0.1:"))
		d.requireKeys("b", "[1]")
		d.requireKeys("d", "[1]")
		d.write("c", 4)
		d.requireKeys("d", "[1,4]")

		snippets := manual.Blocks(harness.ReadFile(t, "docs/troubleshooting.md"), "erlang")
		read, restore := snippets[0], snippets[1]
		harness.Eval(t, d.nodes["b"], "[{carts,2},{carts,3},{orders,2},{orders,3}]",
			"File = %q, %s, lists:sort([{Table, Key} || {Table, Key, x} <- Rows])", backups[0], read)
		harness.Eval(t, d.nodes["b"], "ok", "File = %q, %s, ok", backups[0], restore)
		d.requireKeys("c", "[1,2,3,4]")
	})
}

func TestSplitWithSideOfOnlyLateJoinersIsRepaired(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		d := newDatabase(c, "a", "b")
		d.cut("b", "a", "c", "d")
		d.join("c", "a")
		d.join("d", "a")
		d.write("a", 1)
		d.nodes["a"].Halt()
		delete(d.nodes, "a")
		d.connectAll()

		p := requireFinding(c, "b", "Mnesia is split")
		require.Equal(t, [][]string{{"b@127.0.0.1"}, {"c@127.0.0.1", "d@127.0.0.1"}}, p.Sides)
		require.Equal(t, []string{
			"First stop b@127.0.0.1, and move its Mnesia directory away.",
			"Then start b@127.0.0.1, and let it join the database as a new node.",
		}, stepsOf(t, p, "# To keep c@127.0.0.1 and d@127.0.0.1:"))

		d.nodes["b"].Halt()
		require.NoError(t, os.Rename(filepath.Join(d.dir, "b"), filepath.Join(d.dir, "old")))
		harness.Eval(t, d.start("b"), "ok", "{ok, [_ | _]} = mnesia:change_config(extra_db_nodes, ['c@127.0.0.1']), ok")
		d.requireKeys("b", "[1]")
	})
}

func TestSplitThatRestartHasHiddenIsReported(t *testing.T) {
	needs.Long(t)
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		d := newDatabase(c, "a", "b", "c")
		d.cut("c", "a", "b")
		d.write("a", 1)
		d.connectAll()
		harness.Eval(t, d.nodes["a"], "ok", "stopped = mnesia:stop(), ok = mnesia:start(), mnesia:wait_for_tables([orders], 60000)")
		harness.EvalWithin(t, d.nodes["c"], "3", "length(mnesia:system_info(running_db_nodes))")

		p := requireFinding(c, "b", "Mnesia has different copies of a table: orders has ")
		for _, title := range p.Run {
			if strings.HasPrefix(title, "# To keep") && strings.Contains(title, "b@") { // a has loaded either copy
				d.repair(stepsOf(t, p, title))
			}
		}
		d.requireKeys("a", "[1]")
		d.requireKeys("c", "[1]")
	})
}
