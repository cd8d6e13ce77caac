package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/internal/otp/evaluate"
	"gonode/internal/testkit/relaytest"
	"gonode/internal/testkit/scripttest"
	"gonode/node"
)

// TestRelayBehavesLikeItsModel runs events/relay.erl and the model that the unit tests use through testdata/relay.txt and a
// random script. After each command, both must have sent the same messages. The result lists them by recipient.
//
//	start [impatient]     start a server and a relay, which may give up on a lost connection after 200 ms
//	deliver ID ITEM...    send a batch: -p detaches p, 1:a,b publishes to group 1, and p/1:a,b catches p up for group 1
//	stop, noise           send stop, or messages that the relay must ignore
//	exit p, crash         stop a subscriber, or the server
//	down, up              change the connection
func TestRelayBehavesLikeItsModel(t *testing.T) {
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("b")
		newRelays := func(t *testing.T, name string) *relayPair {
			return &relayPair{t: t, b: b, g: c.GoNode(name, harness.Quietly, func(cfg *node.Config) { cfg.Hidden = true })}
		}
		scripttest.Each(t, func(t *testing.T, s scripttest.Script) { s.Run(t, newRelays(t, "scripted").run) })

		r, random := newRelays(t, "random"), rand.New(rand.NewPCG(harness.Seed(t), 0))
		for range 100 {
			command := r.randomCommand(random)
			t.Log(command)
			_, err := r.run(strings.Fields(command))
			require.NoError(t, err)
		}
	})
}

// relayPair is a real relay and its model.
type relayPair struct {
	t *testing.T
	b *beam.Node
	g *node.Node

	relay                         gen.PID
	model                         *relaytest.Model
	server                        *node.Mailbox
	serverPID                     any // as the Erlang node sees it
	connected, crashed, impatient bool

	pids     map[string]gen.PID
	received map[gen.PID]etf.List // what the model has sent to each subscriber that is alive
	news     map[string][]string  // what the model has sent during the current command, by recipient
}

func (r *relayPair) randomCommand(random *rand.Rand) string {
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	switch x := random.IntN(10); {
	case r.model == nil || !r.model.Running():
		return "start"
	case x < 1:
		return "exit " + pick("p", "q", "r", "s")
	case x < 3 && !r.connected:
		return "up"
	case x < 2:
		return "down"
	}
	command := fmt.Sprint("deliver ", r.model.Last+int64(random.IntN(4)-1), pick("", " 1:a,b"), pick("", " 2:c"))
	for _, name := range []string{"p", "q", "r", "s"} {
		command += strings.ReplaceAll(pick("", "", "", " -X", " -X X/1:d,e", " -X X/2:"), "X", name)
	}
	return command
}

func (r *relayPair) run(words []string) (string, error) {
	r.news = make(map[string][]string)
	switch command, args := words[0], words[1:]; command {
	case "start":
		r.start(len(args) > 0)
	case "deliver":
		r.send(r.batch(args))
	case "stop":
		r.send(gen.Atom("stop"))
	case "noise":
		r.eval("[%s ! M || M <- [hello, {nodeup, '%s', []}, {timeout, make_ref(), patience}, {'DOWN', make_ref(), process, self(), normal}]]",
			r.literal(r.relay), r.g.Name())
	case "exit":
		pid := r.pid(args[0])
		r.eval("Ref = monitor(process, %s), exit(%[1]s, kill), receive {'DOWN', Ref, _, _, _} -> ok end", r.literal(pid))
		delete(r.received, pid)
		r.model.ProcessExited(pid)
	case "crash":
		r.server.Close()
		r.crashed = true
		harness.Eventually(r.t, "the server has exited", func() bool { _, err := r.g.Runtime().ProcessState(r.server.PID()); return err != nil })
	case "down":
		if r.impatient { // other nodes that connect must not prolong the wait
			r.eval("timer:send_interval(10, %s, {nodeup, other@host, []})", r.literal(r.relay))
		}
		require.True(r.t, r.g.Disconnect(r.b.Name()))
		harness.EvalWithin(r.t, r.b, "false", "lists:member('%s', nodes(connected))", r.g.Name())
		r.connected = false
		r.model.Disconnect()
	case "up":
		r.connect()
		r.model.Connect()
	default:
		return "", fmt.Errorf("unknown command %s", command)
	}
	if r.connected && r.crashed || !r.connected && r.impatient { // the model knows neither the server's life nor time
		r.model.Receive(gen.Atom("stop"))
	}
	r.compare()

	var result []string
	for _, name := range slices.Sorted(maps.Keys(r.news)) {
		result = append(append(result, name+":"), r.news[name]...)
	}
	if !r.model.Running() {
		result = append(result, "stopped")
	}
	return strings.Join(result, " "), nil
}

func (r *relayPair) connect() {
	harness.Eventually(r.t, "the nodes connect", func() bool { return r.g.Connect(harness.Context(r.t), r.b.Name()) == nil })
	r.connected = true
}

func (r *relayPair) start(impatient bool) {
	var err error
	r.server, err = r.g.Mailbox("")
	require.NoError(r.t, err)
	r.crashed, r.impatient = false, impatient
	r.pids, r.received = make(map[string]gen.PID), make(map[gen.PID]etf.List)
	r.connect()

	var encoded []byte
	require.NoError(r.t, r.g.RPC(harness.Context(r.t), r.b.Name(), "erlang", "term_to_binary", &encoded, r.server.PID()))
	require.NoError(r.t, etf.Unmarshal(encoded, &r.serverPID))

	variables := map[string]any{"Server": r.server.PID(), "Feed": 7, "Patience": time.Hour.Milliseconds()}
	if impatient {
		variables["Patience"] = 200
	}
	spawn := func(ctx context.Context, module, function string, result any, args ...any) error {
		return r.g.RPC(ctx, r.b.Name(), "erlang", "spawn", result, gen.Atom(module), gen.Atom(function), etf.List(args))
	}
	program := evaluate.Program{Files: os.DirFS(harness.Root + "/events"), Name: "relay.erl"}
	require.NoError(r.t, program.Run(harness.Context(r.t), spawn, variables, &r.relay))

	r.model = &relaytest.Model{
		Feed:  7,
		Run:   r.b.EvalTerm(r.t, "ets:whereis(ac_tab)").(gen.Ref),
		Alive: func(pid gen.PID) bool { return r.received[pid] != nil },
		Tell: func(tag gen.Atom, body any) {
			if !r.crashed {
				r.news["server"] = append(r.news["server"], r.describe(tag, body))
			}
		},
		Send: func(to gen.PID, message any) {
			if r.received[to] != nil {
				r.received[to] = append(r.received[to], message)
				r.news[r.name(to)] = append(r.news[r.name(to)], etf.Format(message))
			}
		},
	}
	r.model.Connect()
}

func (r *relayPair) batch(words []string) etf.Tuple {
	number := func(word string) int64 {
		n, err := strconv.ParseInt(word, 10, 64)
		require.NoError(r.t, err)
		return n
	}
	detached, published, catchUps := etf.List{}, etf.List{}, etf.List{}
	for _, item := range words[1:] {
		to, list, _ := strings.Cut(item, ":")
		messages := etf.List{}
		for message := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
			messages = append(messages, gen.Atom(message))
		}
		if name, group, ok := strings.Cut(to, "/"); ok {
			catchUps = append(catchUps, etf.Tuple{r.pid(name), messages, number(group)})
		} else if name, ok := strings.CutPrefix(to, "-"); ok {
			detached = append(detached, r.pid(name))
		} else {
			published = append(published, etf.Tuple{number(to), messages})
		}
	}
	return etf.Tuple{gen.Atom("deliver"), number(words[0]), detached, published, catchUps}
}

// send sends from the relay's own node, so that a message can also arrive just after the connection is lost.
func (r *relayPair) send(message any) {
	r.eval("%s ! %s", r.literal(r.relay), r.literal(message))
	r.model.Receive(message)
}

// compare waits until the real relay is idle and has the model's monitors, and then compares what the two have sent.
func (r *relayPair) compare() {
	if r.model.Running() {
		monitors := etf.List{}
		for _, pid := range r.model.Subscribers() {
			monitors = append(monitors, pid)
		}
		if r.connected {
			monitors = append(monitors, r.serverPID)
		}
		harness.EvalWithin(r.t, r.b, "{waiting,0,prim_eval,[],[]}", `
			[{_, Status}, {_, Queued}, {_, {Module, _, _}}, {_, Monitors}] =
				process_info(%s, [status, message_queue_len, current_function, monitors]),
			{Got, Want} = {[Pid || {process, Pid} <- Monitors], %s},
			{Status, Queued, Module, Got -- Want, Want -- Got}`, r.literal(r.relay), r.literal(monitors))
	} else {
		harness.EvalWithin(r.t, r.b, "false", "is_process_alive(%s)", r.literal(r.relay))
	}
	for pid, want := range r.received {
		require.Equal(r.t, etf.Format(want), r.eval("element(2, process_info(%s, messages))", r.literal(pid)), "messages to %s", r.name(pid))
	}
	if r.connected && !r.crashed {
		r.eval("%s ! done", r.literal(r.serverPID))
		var told []string
		for message := harness.Next(r.t, r.server); message != gen.Atom("done"); message = harness.Next(r.t, r.server) {
			t := message.(etf.Tuple)
			require.Equal(r.t, r.relay, t[1])
			told = append(told, r.describe(t[0], t[2]))
		}
		require.Equal(r.t, r.news["server"], told, "messages to the server")
	}
}

// pid returns a subscriber, which it starts if necessary. A subscriber leaves its messages in its mailbox.
func (r *relayPair) pid(name string) gen.PID {
	if _, ok := r.pids[name]; !ok {
		// Load the module first, or the code server's reply would pass through that mailbox.
		r.pids[name] = r.b.EvalTerm(r.t, "code:ensure_loaded(timer), spawn(timer, sleep, [infinity])").(gen.PID)
		r.received[r.pids[name]] = etf.List{}
	}
	return r.pids[name]
}

func (r *relayPair) name(pid gen.PID) string {
	for name, p := range r.pids {
		if p == pid {
			return name
		}
	}
	return etf.Format(pid)
}

// describe formats a message to the server. A list of subscribers is a set, so it is sorted.
func (r *relayPair) describe(tag, body any) string {
	if ready, ok := body.(etf.Tuple); ok {
		require.Equal(r.t, r.model.Run, ready[1])
		body = ready[0]
	}
	pids, isList := body.(etf.List)
	if !isList {
		return etf.Format(tag) + " " + etf.Format(body)
	}
	var names []string
	for _, pid := range pids {
		names = append(names, r.name(pid.(gen.PID)))
	}
	slices.Sort(names)
	return etf.Format(tag) + " [" + strings.Join(names, ",") + "]"
}

func (r *relayPair) eval(format string, args ...any) string {
	return r.b.Eval(r.t, fmt.Sprintf(format, args...))
}

// literal returns an Erlang expression for a term, which may contain pids.
func (r *relayPair) literal(term any) string {
	encoded, err := etf.Marshal(term)
	require.NoError(r.t, err)
	return "binary_to_term(<<" + strings.ReplaceAll(strings.Trim(fmt.Sprint(encoded), "[]"), " ", ",") + ">>)"
}
