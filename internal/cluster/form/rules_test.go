package form

import (
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"gonode/events"
	"gonode/internal/cluster/await"
	"gonode/internal/testkit/scripttest"
)

// TestRules runs the scripts in testdata against a simulation of Erlang nodes. Each line has a time, a command and,
// after "->", the expected result. n1..n20 expands to 20 names. These commands change the simulation:
//
//	start NODE... [KEY=VALUE...]   start nodes (see startAll for the keys; over=1s spreads the starts over a second)
//	stop, kill, lose NODE...       shut nodes down, kill them, or fail their machines
//	cut, heal NODE... / NODE...    block or unblock the network between the two lists, in both directions
//	cut1, heal1                    the same, but only from left to right
//	deny TIME NODE... / NODE...    let the ports respond, but make handshakes fail after TIME; heal ends that
//	hangup NODE... / NODE...       like deny, but the ports close each connection at once
//	allow NODE... / NODE...        add the nodes on the right to the allow lists of those on the left
//	distance TIME NODE... / NODE...  set the round trip between the two lists; "go" stands for the Go nodes
//	away, back NODE...             disconnect running nodes from the Go nodes, or reconnect them
//	timeout NODE...                like away, but because of the host timeout
//	silence NODE...                make nodes stop responding without closing their connections
//	freeze NODE...                 the same, but their ports respond, as when only the process is stopped
//	stall NODE...                  let silent nodes accept new connections, although their old ones stay silent
//	resume NODE...                 make them respond again
//	pause NODE DURATION            make a node delay its requests
//	ignore NODE PEER               make a node stop responding to one peer
//	twin NAME NODE...              start nodes that are connected to a duplicate of NAME, which the Go nodes don't see
//	connect NODE NODE...           connect a node to others without involving the Go nodes
//	link NODE NODE...              the same, but global does nothing about it
//	blind NUMBER NODE...           set the nodes that one Go node can't connect to
//	disconnect NODE NODE           close the connection between two nodes
//	leave NODE                     close all connections of a node, as global:disconnect/0 does
//	goon NODE                      let an application go on after await_cluster has timed out
//	gone, listed NODE...           remove nodes from the Go nodes' member list, or add them again
//	exclude, include NODE...       change the list of exclusions
//	restart                        restart the Go nodes, which lose their state
//	gonodes COUNT                  set the number of Go nodes that run the rules
//	late DURATION                  delay some answers by up to DURATION, and lose some
//	move NODE TOPOLOGY             make another topology list a node
//	ticktime DURATION              set net_ticktime; nodes then notice a silent peer after 75 to 125% of it, not after 6 to 8 s
//	speed COUNT                    limit the nodes to COUNT probed pairs per second in total
//
// These commands inspect the simulation:
//
//	groups     the groups of connected nodes; a question mark means that the mesh is incomplete
//	peers      the nodes that the given node is connected to
//	lost       the number of healthy connections that global has closed
//	asked      the number of requests since the last call; "asked 10" prints it only if it exceeds 10
//	probed     like asked, but counts the pairs of nodes that were probed
//	intruders  the number of aliases that nodes have logged as disallowed
//	hidden     the number of attempts to open a hidden connection since the last call
//	slowest    the longest time that a requested connection has taken, if that exceeds the given one
//	told       the decisions since the last call
//	warned     how many of these decisions say that nodes can't connect
//	status     the status of the given topology
//	apart      the nodes that can't connect to the given node
//	skipped    the nodes that are left out, with the reasons
//	await      the standing of the given node and its holdups; its application goes on if it is first or has joined
//	reset      clear the requests, probes, hidden connections and decisions
func TestRules(t *testing.T) { scripttest.Run(t, startScript) }

// Each of these scripts takes seconds of CPU time.
func TestRulesInLargeClusters(t *testing.T) { scripttest.RunIn(t, "testdata/large", startScript) }

// startScript returns a function that runs the lines of a script in a new simulation.
func startScript() func(words []string) (string, error) {
	w := newWorld()
	epoch := w.now
	return func(words []string) (string, error) {
		at, err := time.ParseDuration(words[0])
		if err != nil {
			return "", err
		}
		w.runUntil(epoch.Add(at))
		return w.run(words[1], expand(words[2:]))
	}
}

// expand replaces n1..n3 with n1 n2 n3.
func expand(words []string) []string {
	var all []string
	for _, word := range words {
		first, last, ok := strings.Cut(word, "..")
		prefix := strings.TrimRight(first, "0123456789")
		from, err1 := strconv.Atoi(first[len(prefix):])
		to, err2 := strconv.Atoi(strings.TrimPrefix(last, prefix))
		if !ok || err1 != nil || err2 != nil {
			all = append(all, word)
			continue
		}
		for i := from; i <= to; i++ {
			all = append(all, prefix+strconv.Itoa(i))
		}
	}
	return all
}

// pairsIn returns each name before the slash with each name after it.
func pairsIn(args []string) iter.Seq2[string, string] {
	slash := slices.Index(args, "/")
	return func(yield func(a, b string) bool) {
		for _, a := range args[:slash] {
			for _, b := range args[slash+1:] {
				if !yield(a, b) {
					return
				}
			}
		}
	}
}

// run executes a command and returns its result.
func (w *world) run(command string, args []string) (string, error) {
	switch command {
	case "groups":
		return w.groups(), nil
	case "peers":
		return strings.Join(slices.Sorted(maps.Keys(w.nodes[args[0]].sees)), " "), nil
	case "warned":
		return strconv.Itoa(strings.Count("\n"+strings.Join(w.decisions, "\n"), "\n"+events.KindApart)), nil
	case "lost":
		return strconv.Itoa(w.lost), nil
	case "slowest":
		limit, err := time.ParseDuration(args[0])
		if w.slowestConnection > limit {
			return w.slowestConnection.String(), err
		}
		return "", err
	case "intruders":
		return strconv.Itoa(w.intruders), nil
	case "hidden":
		n := w.hidden
		w.hidden = 0
		return strconv.Itoa(n), nil
	case "asked", "probed":
		n := w.requests() - w.asked
		if command == "probed" {
			n, w.probed = w.probed, 0
		} else {
			w.asked += n
		}
		if len(args) == 0 {
			return strconv.Itoa(n), nil
		}
		limit, err := strconv.Atoi(args[0])
		if n > limit {
			return strconv.Itoa(n), err
		}
		return "", err
	case "told":
		decisions := strings.Join(w.decisions, "; ")
		w.decisions = nil
		return decisions, nil
	case "status":
		return w.status(strings.Join(args, ""))
	case "apart":
		var all []string
		for _, p := range w.rules[0].Apart(args[0]) {
			all = append(all, p.Node+" "+p.Peer+": "+p.Reason)
		}
		return strings.Join(all, "; "), nil
	case "skipped":
		var all []string
		for _, s := range w.rules[0].Skipped() {
			all = append(all, s.Node+": "+s.Reason)
		}
		return strings.Join(all, "; "), nil
	case "await":
		standing := w.await(w.nodes[args[0]])
		text := strings.Join(append([]string{string(standing.State)}, standing.Holdups...), " ")
		if standing.mustLeave() {
			_, err := w.run("leave", args)
			return "leave " + strings.Join(standing.Holdups, " "), err
		}
		return text, nil
	case "goon":
		w.rules[0].SetStage(args[0], StageWentOn)
		return "", nil
	case "link":
		for _, name := range args[1:] {
			w.link(w.nodes[args[0]], w.nodes[name])
		}
		return "", nil
	case "blind":
		i, err := strconv.Atoi(args[0])
		w.unreachable[w.rules[i]] = args[1:]
		return "", err
	case "reset":
		w.asked = w.requests()
		w.probed = 0
		w.hidden = 0
		w.decisions = nil
		return "", nil
	case "gonodes":
		n, err := strconv.Atoi(args[0])
		for len(w.rules) < n {
			w.rules = append(w.rules, New(w.random.Float64))
		}
		return "", err
	case "speed":
		n, err := strconv.Atoi(args[0])
		w.speed = n
		return "", err
	case "late":
		var err error
		w.lateness, err = time.ParseDuration(args[0])
		return "", err
	case "ticktime":
		var err error
		w.tickTime, err = time.ParseDuration(args[0])
		w.tickSpread = w.tickTime / 2
		return "", err
	case "pause":
		d, err := time.ParseDuration(args[1])
		w.nodes[args[0]].pausedUntil = w.now.Add(d)
		return "", err
	case "ignore":
		w.nodes[args[0]].ignored = args[1]
		return "", nil
	case "move":
		w.nodes[args[0]].topology = args[1]
		return "", nil
	case "restart":
		for i := range w.rules {
			w.rules[i] = New(w.random.Float64)
		}
		w.asked = 0
		return "", nil
	case "start":
		return "", w.startAll(args)
	case "connect":
		w.connect(w.nodes[args[0]], args[1:])
		return "", nil
	case "disconnect":
		w.unlink(w.nodes[args[0]], w.nodes[args[1]])
		return "", nil
	case "distance", "deny":
		times := map[string]map[[2]string]time.Duration{"distance": w.roundTrips, "deny": w.denied}[command]
		d, err := time.ParseDuration(args[0])
		for a, b := range pairsIn(args[1:]) {
			times[[2]string{a, b}], times[[2]string{b, a}] = d, d
		}
		return "", err
	case "hangup":
		for a, b := range pairsIn(args) {
			w.denied[[2]string{a, b}], w.denied[[2]string{b, a}] = time.Millisecond, time.Millisecond
			w.hangsUp[[2]string{a, b}], w.hangsUp[[2]string{b, a}] = true, true
		}
		return "", nil
	case "allow":
		for a, b := range pairsIn(args) {
			w.nodes[a].allowList = append(slices.Clip(w.nodes[a].allowList), b)
		}
		return "", nil
	case "twin":
		return "", w.twin(args[0], args[1:])
	case "cut", "heal", "cut1", "heal1":
		left, right, ok := strings.Cut(strings.Join(args, " "), "/")
		if !ok {
			return "", fmt.Errorf("%s needs a slash", command)
		}
		w.wire(command, strings.Fields(left), strings.Fields(right))
		return "", nil
	}
	for i, name := range args {
		n := w.nodes[name]
		switch command {
		case "gone", "listed":
			n.gone = command == "gone"
		case "away":
			n.up = time.Time{}
		case "timeout":
			for _, rules := range w.rules {
				rules.HostTimedOut(name)
			}
			n.up = time.Time{}
		case "silence", "freeze", "resume":
			n.silent = command != "resume"
			n.isFrozen = command == "freeze"
			n.isStalled = false
		case "stall":
			n.isFrozen = true
			n.isStalled = true
		case "back": // reconnect the nodes one at a time
			n.isPending = true
			w.after(time.Duration(i)*30*time.Millisecond, func() { n.up, n.isPending = w.now, false })
		case "stop":
			n.stopping = true
			w.after(2*time.Second, func() { w.kill(n, false) })
		case "kill", "lose":
			w.kill(n, command == "lose")
		case "leave":
			for _, other := range n.sees {
				w.unlink(n, other)
			}
		case "exclude", "include":
			w.excluded[name] = command == "exclude"
		default:
			return "", fmt.Errorf("unknown command %q", command)
		}
	}
	return "", nil
}

// await asks the first Go node as gonode_events:await_cluster/1 does.
func (w *world) await(n *beam) Standing {
	w.rules[0].Update(w.listings(), w.now)
	w.rules[0].SetStage(n.name, StageWaiting)
	standing, _ := w.rules[0].Await(n.name, await.Evidence{IsDiscovered: true}, w.now)
	if standing.State == StateFirst || standing.State == StateJoined {
		w.goOn(n)
	}
	return standing
}

// status describes a cluster in the form "3 nodes, 2 clusters, 1 joins, 2 pairs apart".
func (w *world) status(topology string) (string, error) {
	s := w.rules[0].Status(topology)
	for range 10 {
		if again := w.rules[0].Status(topology); !reflect.DeepEqual(s, again) {
			return "", fmt.Errorf("the status changes by itself from %v to %v", s, again)
		}
	}
	text := fmt.Sprintf("%d nodes, %d clusters, %d joins, %d pairs apart", s.Members, s.Clusters, s.Joins, s.ApartPairs())
	if s.Partition != nil {
		parts, _, _ := strings.Cut(s.Partition.String(), ": ")
		text += "; " + parts
		// The pair is chosen at random, so check only that it belongs to the partition.
		if tried := s.Partition.Tried; !s.Partition.Has(tried.Node) || !s.Partition.Has(tried.Peer) {
			text += "; no pair was tried"
		}
	}
	if s.Reason != "" {
		text += "; " + s.Reason
	}
	return text, nil
}

func (w *world) startAll(args []string) error {
	model := beam{topology: "t", release: 27}
	var over time.Duration
	var names []string
	for _, arg := range args {
		key, value, ok := strings.Cut(arg, "=")
		if !ok {
			names = append(names, arg)
			continue
		}
		n, _ := strconv.Atoi(value)
		switch key {
		case "over":
			over, _ = time.ParseDuration(value)
		case "otp":
			model.release, model.nonStrict = n, n < 25
		case "topology":
			model.topology = value
		case "host":
			model.host = value
		case "cookie":
			model.cookie = int64(n)
		case "allow":
			model.allowList = expand(strings.Split(value, ","))
		case "tls":
			model.tls = value
		case "module":
			model.module = value
		case "longnames":
			model.hasLongNames = true
		case "hidden":
			model.hidden = true
		case "alien":
			model.notErlang = true
		case "go":
			model.notErlang, model.isGo = true, true
		case "refuses":
			model.refuses = true
		case "unlisted":
			model.gone = true
		case "inbound":
			model.inbound = value
		case "manual":
			model.manual = true
		case "awaits":
			model.awaits = true
		case "alone":
			model.noConnectAll = true
		default:
			return fmt.Errorf("unknown key %q", key)
		}
	}
	for i, name := range names {
		n := model
		n.name = name
		w.after(over*time.Duration(i)/time.Duration(len(names)), func() { w.start(&n) })
	}
	return nil
}

// twin starts nodes that are connected to each other and to a second node called name.
func (w *world) twin(name string, others []string) error {
	original := w.nodes[name]
	w.start(&beam{name: name, topology: original.topology, release: original.release})
	twin := w.nodes[name]
	w.nodes[name] = original
	err := w.startAll(others)
	w.after(time.Millisecond, func() {
		twin.up = time.Time{}
		w.connect(twin, others)
	})
	return err
}

// wire cuts or heals the network between nodes.
func (w *world) wire(command string, left, right []string) {
	for _, a := range left {
		for _, b := range right {
			w.cut[[2]string{a, b}] = strings.HasPrefix(command, "cut")
			w.cutAt[[2]string{a, b}], w.cutAt[[2]string{b, a}] = w.now, w.now
			if command == "cut" || command == "heal" {
				w.cut[[2]string{b, a}] = command == "cut"
			}
			if command == "heal" {
				delete(w.denied, [2]string{a, b})
				delete(w.denied, [2]string{b, a})
				delete(w.hangsUp, [2]string{a, b})
				delete(w.hangsUp, [2]string{b, a})
			}
			if command == "cut" && w.nodes[a] != nil && w.nodes[b] != nil {
				w.sever(w.nodes[a], w.nodes[b])
			}
		}
	}
}
