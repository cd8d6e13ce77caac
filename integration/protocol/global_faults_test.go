package protocol

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/global"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/node"
)

// Three Erlang nodes restart, hang and lose connections, in a random order and without waiting for the Go node to repair
// its names. Then an Erlang process competes for one further name. Only that conflict may kill a process.
func TestGlobalNamesHaveOneOwnerAfterFaults(t *testing.T) {
	needs.Long(t)
	rounds := 2
	if needs.Asked("minutes") {
		rounds = 25
	}
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		w := newNameWorld(t, c)
		faults := []func(int){w.restart, w.hang, w.disconnectGo, w.split}
		for round := range rounds {
			for _, f := range w.random.Perm(len(faults)) {
				faults[f](w.random.IntN(len(w.beams)))
			}
			w.heal()
			w.requireAgreement()
			w.compete(etf.Tuple{gen.Atom("contested"), round})
			w.requireAgreement()
			w.register()
		}
	})
}

func TestGlobalNameReachesNodeThatIsCutOffDuringRegistration(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		w := newNameWorld(t, c)
		a, cut := w.beams[0], w.beams[2]
		w.atNextLock(a, fmt.Sprintf("erlang:set_cookie('%[1]s', wrong), erlang:disconnect_node('%[1]s')", cut.Name()))
		w.register()
		w.requireAgreement()
		harness.Eval(t, a, "false", "lists:member('%s', nodes())", cut.Name())
	})
}

// A split releases the cluster's lock. If a node is asked to register a name after that, it deletes the name instead.
func TestSplitWhileGlobalNamesAreRestoredDeletesNone(t *testing.T) {
	needs.Long(t)
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		w := newNameWorld(t, c)
		a, cut := w.beams[0], w.beams[2]
		w.atNextLock(a, fmt.Sprintf("erlang:disconnect_node('%s'), persistent_term:put(split, true)", cut.Name()))
		harness.Eval(t, cut, "ok", `Count = fun(Fewest, _, _) ->
			Now = min(Fewest, length(global:registered_names())), persistent_term:put(fewest, Now), Now
		end, sys:install(global_name_server, {Count, infinity})`)

		w.disconnectGo(0)
		w.connectGo(a.Name())
		harness.EvalWithin(t, a, "true", "persistent_term:get(split, false)")
		harness.Eval(t, a, "ok", "global:unregister_name(nobody), ok") // waits for the registrar
		w.requireAgreement()
		harness.Eval(t, cut, fmt.Sprint(2*len(w.owners)), "persistent_term:get(fewest)")
	})
}

type nameWorld struct {
	t       *testing.T
	cluster *harness.Cluster
	random  *rand.Rand
	g       *node.Node
	beams   [3]*beam.Node
	owners  []gen.PID // owner i has the names {first, i} and {second, i}
}

// singleton is an actor that doesn't trap exits, so a link to an Erlang node would kill it.
type singleton struct{ act.Actor }

func newNameWorld(t *testing.T, c *harness.Cluster) *nameWorld {
	w := &nameWorld{t: t, cluster: c, random: rand.New(rand.NewPCG(harness.Seed(t), 0)), g: c.GoNode("go", harness.Quietly)}
	for i := range w.beams {
		w.start(i)
	}
	w.heal()
	for range 3 {
		w.register()
	}
	return w
}

// start starts a node. Without prevent_overlapping_partitions, the test alone decides which nodes are connected.
func (w *nameWorld) start(i int) {
	w.beams[i] = w.cluster.Beam(fmt.Sprint("n", i), func(o *beam.Options) {
		o.Args = append(o.Args, "-kernel", "prevent_overlapping_partitions", "false")
	})
}

func (w *nameWorld) register() {
	pid, err := w.g.Runtime().Spawn(func() gen.ProcessBehavior { return &singleton{} }, gen.ProcessOptions{})
	require.NoError(w.t, err)
	for _, name := range namesOfOwner(len(w.owners)) {
		require.NoError(w.t, global.Register(harness.Context(w.t), w.g, name, pid))
	}
	w.owners = append(w.owners, pid)
}

func namesOfOwner(i int) []etf.Tuple {
	return []etf.Tuple{{gen.Atom("first"), i}, {gen.Atom("second"), i}}
}

// restart replaces a node. The Go node connects to the new one before it has joined the cluster.
func (w *nameWorld) restart(i int) {
	w.t.Log("restart", i)
	name := w.beams[i].Name()
	w.beams[i].Kill()
	w.start(i)
	w.connectGo(name)
}

// hang suspends a node while the Go node reconnects to another one and looks up a name.
func (w *nameWorld) hang(i int) {
	w.t.Log("hang", i)
	other := w.beams[(i+1)%len(w.beams)].Name()
	require.NoError(w.t, w.beams[i].Stop())
	w.g.Disconnect(other)
	w.connectGo(other)
	_, err := global.Whereis(harness.Context(w.t), w.g, gen.Atom("nobody"))
	require.ErrorIs(w.t, err, gen.ErrProcessUnknown)
	require.NoError(w.t, w.beams[i].Cont())
}

func (w *nameWorld) disconnectGo(i int) {
	w.t.Log("disconnect the Go node from", i)
	w.g.Disconnect(w.beams[i].Name())
}

// split cuts a node off from all others.
func (w *nameWorld) split(i int) {
	w.t.Log("split", i)
	harness.Eval(w.t, w.beams[i], "ok", "lists:foreach(fun erlang:disconnect_node/1, nodes())")
}

// atNextLock evaluates expr on b when the cluster's lock is next taken there. By then, the lock is already set on the
// node whose name sorts last.
func (w *nameWorld) atNextLock(b *beam.Node, expr string) {
	for _, each := range w.beams {
		harness.Eval(w.t, each, "ok", "global:sync()") // a join takes the lock too
	}
	harness.Eval(w.t, b, "ok", `Hook = fun
		(_, {in, {'$gen_call', _, {set_lock, _}}}, _) -> %s, done;
		(State, _, _) -> State
	end, sys:install(global_name_server, {Hook, none})`, expr)
}

// compete lets a node that has lost the Go node give away a name, and waits until all nodes agree on a living owner.
func (w *nameWorld) compete(name etf.Tuple) {
	box, err := w.g.Mailbox("")
	require.NoError(w.t, err)
	require.NoError(w.t, global.Register(harness.Context(w.t), w.g, name, box.PID()))
	i := w.random.IntN(len(w.beams))
	if w.random.IntN(2) == 0 {
		w.split(i)
	} else {
		w.disconnectGo(i)
	}
	w.beams[i].Eval(w.t, "global:register_name("+etf.Format(name)+", spawn(timer, sleep, [infinity]))")
	w.heal()
	harness.Eventually(w.t, "all nodes agree on the owner of "+etf.Format(name), func() bool {
		owner, isPID := whereisOn(w.t, w.beams[0], name).(gen.PID)
		return isPID && whereisOn(w.t, w.beams[1], name) == owner && whereisOn(w.t, w.beams[2], name) == owner
	})
}

func whereisOn(t *testing.T, b *beam.Node, name any) any {
	return b.EvalTerm(t, "global:whereis_name("+etf.Format(name)+")")
}

func (w *nameWorld) connectGo(name string) {
	harness.Eventually(w.t, "the Go node reaches "+name, func() bool {
		_, err := w.g.Ping(harness.Context(w.t), name)
		return err == nil
	})
}

func (w *nameWorld) heal() {
	for i, b := range w.beams {
		for _, other := range w.beams[:i] {
			harness.EvalWithin(w.t, b, "pong", "net_adm:ping('%s')", other.Name())
		}
		w.connectGo(b.Name())
	}
}

func (w *nameWorld) requireAgreement() {
	rival, err := w.g.Mailbox("")
	require.NoError(w.t, err)
	defer rival.Close()
	for i, pid := range w.owners {
		for _, name := range namesOfOwner(i) {
			for _, b := range w.beams {
				harness.Eventually(w.t, b.Name()+" knows the owner of "+etf.Format(name), func() bool {
					return whereisOn(w.t, b, name) == pid
				})
			}
			require.ErrorIs(w.t, global.Register(harness.Context(w.t), w.g, name, rival.PID()), gen.ErrTaken)
		}
		_, err := w.g.Runtime().ProcessInfo(pid)
		require.NoError(w.t, err, "the owner is running")
	}
}
