package health

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// onHost turns "a b" into "a@h b@h".
func onHost(names string) string {
	full := strings.Fields(names)
	for i := range full {
		full[i] += "@h"
	}
	return strings.Join(full, " ")
}

// shape returns the members of one database. Each side is written as "running / known", or as "running / known / apart".
func shape(application string, sides ...string) (nodes []Node) {
	for _, side := range sides {
		parts := strings.Split(side+"/", "/")
		for name := range strings.FieldsSeq(onHost(parts[0])) {
			n := databaseMember(name, application, onHost(parts[0]), onHost(parts[1]), onHost(parts[2]))
			n.Scan.Database.Origin = "1"
			nodes = append(nodes, n)
		}
	}
	slices.SortFunc(nodes, func(a, b Node) int { return strings.Compare(a.Name, b.Name) })
	return nodes
}

// changed returns nodes after applying changes to the one at index i.
func changed(nodes []Node, i int, changes ...func(*Node)) []Node {
	for _, change := range changes {
		change(&nodes[i])
	}
	return nodes
}

func ofKind(kind string, c Cluster) []Problem {
	return slices.DeleteFunc(Find(c), func(p Problem) bool { return p.Kind != kind })
}

// sidesIn returns the sides of each split, such as "c | a b".
func sidesIn(c Cluster) string {
	var splits []string
	for _, p := range ofKind(KindSplit, c) {
		var sides []string
		for _, side := range p.Sides {
			sides = append(sides, strings.ReplaceAll(strings.Join(side, " "), "@h", ""))
		}
		splits = append(splits, strings.Join(sides, " | "))
	}
	return strings.Join(splits, "; ")
}

func TestSidesOfSplitDatabase(t *testing.T) {
	reports := func(apart string) func(*Node) {
		return func(n *Node) { n.Scan.Database.Apart = strings.Fields(onHost(apart)) }
	}
	stopping := func(n *Node) { n.Ending = Stopped }
	for name, tt := range map[string]struct {
		nodes []Node
		want  string
	}{
		"whole":                        {shape("shop", "a b c / a b c"), ""},
		"a member is down":             {shape("shop", "a b / a b c"), ""},
		"in two":                       {shape("shop", "a b / a b c", "c / a b c"), "c | a b"},
		"in three":                     {shape("shop", "a / a b c", "b / a b c", "c / a b c"), "a | b | c"},
		"late joiners on one side":     {shape("shop", "a c d / a b c d", "b / a b"), "b | a c d"},
		"late joiners on both sides":   {shape("shop", "a c / a b c", "b d / a b d"), "a c | b d"},
		"a side of only late joiners":  {shape("shop", "b / a b", "c d / a b c d"), "b | c d"},
		"only late joiners are left":   {shape("shop", "c / a b c", "d e / a b d e"), "c | d e"},
		"a side has retired the other": {shape("shop", "a c / a c", "b / a b"), "b | a c"},
		"ejabberd with late joiners":   {shape("ejabberd", "a c / a b c", "b d / a b d"), "a c | b d"},
		"a joiner that is newer than the other side's scan": {
			changed(changed(shape("shop", "a c / a b c", "b / a b"), 1, scannedAgo(time.Minute)), 2, aged(time.Second)), "b | a c",
		},
		"a member was scanned before the split": {
			changed(shape("shop", "a b / a b c", "c / a b c"), 0, func(n *Node) { n.Scan.Database.Running = n.Scan.Database.Known }), "c | a b",
		},
		"a member was scanned before a join": {changed(shape("shop", "a b c / a b c"), 0, func(n *Node) {
			n.Scan.Database.Running = []string{"a@h", "b@h"}
			n.Scan.Database.Known = []string{"a@h", "b@h"}
		}), ""},
		"a stopping member was scanned before its replacement joined": {
			changed(shape("shop", "a / a b", "b c / a b c"), 0, stopping, func(n *Node) {
				n.Scan.Database.Running = n.Scan.Database.Known
				n.Scan.Database.first = now
			}), "",
		},

		"RabbitMQ in two":   {shape("rabbit", "a / a b c / b c", "b c / a b c / a"), "a | b c"},
		"RabbitMQ in three": {shape("rabbit", "a / a b c / b c", "b / a b c / a c", "c / a b c / a b"), "a | b | c"},
		"RabbitMQ in three, after a restart": {
			changed(changed(shape("rabbit", "a b c / a b c"), 1, reports("a c")), 2, reports("a b")), "a | b | c",
		},
		"a RabbitMQ node has joined both sides": {
			changed(changed(shape("rabbit", "a b c / a b c"), 0, reports("c")), 2, reports("a")), "a | b | c",
		},
		"RabbitMQ with late joiners on both sides": {shape("rabbit", "a c / a b c / b", "b d / a b d / a"), "a c | b d"},
		"a RabbitMQ node was removed":              {shape("rabbit", "a c / a c", "b / a b c"), ""},
	} {
		require.Equal(t, tt.want, sidesIn(Cluster{Nodes: tt.nodes}), name)
	}
}

// A step is "NODE:RUNNING", a scan that takes a second. With a +, it runs at the same time as the previous one.
func TestSplitNeedsScansThatShowBothSidesAtTheSameTime(t *testing.T) {
	for name, tt := range map[string]struct{ steps, sides, rescans string }{
		"whole":                          {"a:ab b:ab", "", ""},
		"two steps of a rolling restart": {"a:ab b:ab a:a a:a b:b", "", "a b"},
		"the second node's scans":        {"a:a a:a b:b b:b", "", "a"},
		"the first node has stopped":     {"a:a b:b a: b:b", "", ""},
		"two rolling restarts":           {"a:a b:b a:ab b:ab a:a b:b", "", "a b"},
		"Mnesia has restarted":           {"a:a b:b a: b:b a:a", "", "a b"},
		"one scan of each":               {"a:a +b:b", "", "a b"},
		"two scans of each":              {"a:a +b:b a:a +b:b", "a | b", ""},
		"one side is scanned more often": {"a:a b:b a:a b:b a:a a:a a:a", "a | b", ""},
		"another member comes and goes":  {"a:a b:b a:a b:b a:ac a:a", "a | b", ""},
	} {
		nodes := []Node{healthyNode("a@h"), healthyNode("b@h")}
		at := now
		for step := range strings.FieldsSeq(tt.steps) {
			step, isConcurrent := strings.CutPrefix(step, "+")
			if !isConcurrent {
				at = at.Add(2 * time.Second)
			}
			scan := &Scan{At: at.Add(time.Second)}
			if running := strings.Join(strings.Split(step[2:], ""), " "); running != "" {
				scan.Database = databaseMember("", "shop", onHost(running), onHost("a b c"), "").Scan.Database
			}
			nodes[step[0]-'a'].StoreScan(scan, at)
		}
		require.Equal(t, tt.sides, sidesIn(Cluster{Nodes: nodes}), name)
		var rescans []string
		for i := range nodes {
			if nodes[i].MustConfirmSplit(&nodes[1-i]) {
				rescans = append(rescans, nodes[i].Name)
			}
		}
		require.Equal(t, onHost(tt.rescans), strings.Join(rescans, " "), name)
		if tt.rescans != "" {
			gaps := []Gap{{Nodes: []string{"b@h"}, Others: []string{"a@h"}}}
			require.Equal(t, "a | b", sidesIn(Cluster{Nodes: nodes, Gaps: gaps}), name+", but the nodes aren't connected")
		}
	}
}

// Founders share a database and are split. Then nodes join each side, and some founders stop.
func TestSidesAreFoundAfterRandomJoinsAndStops(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 0))
		members := make([][]string, 2+r.IntN(3))
		names := strings.Fields("a b c d e f g h i j k l m n o p q r s t u v w x y z")
		r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		take := func(count int) (taken []string) {
			taken, names = slices.Clone(names[:count]), names[count:]
			return taken
		}
		for i := range members {
			members[i] = take(1 + r.IntN(3))
		}
		founders := slices.Concat(members...)
		var sides, want []string
		for _, side := range members {
			joiners := take(r.IntN(3))
			running := slices.Concat(side, joiners)
			running = slices.Sorted(slices.Values(running[r.IntN(len(running)):]))
			sides = append(sides, strings.Join(running, " ")+" / "+strings.Join(slices.Concat(founders, joiners), " "))
			want = append(want, strings.Join(running, " "))
		}
		require.ElementsMatch(t, want, strings.Split(sidesIn(Cluster{Nodes: shape("shop", sides...)}), " | "), "seed %d: %q", seed, sides)
	}
}

// options returns the comments among the commands of the first problem of a kind.
func options(kind string, nodes []Node) string {
	lines := ofKind(kind, Cluster{Nodes: nodes})[0].Run
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line[0] != '#' }), "\n")
}

func TestSplitHasRepairForEachSide(t *testing.T) {
	const mnesia = `# To keep c@h:
#   gonode call a@h mnesia set_master_nodes "[['c@h']]"
#   gonode call b@h mnesia set_master_nodes "[['c@h']]"
#   gonode call a@h init restart
#   gonode call b@h init restart
# To keep a@h and b@h:
#   gonode call c@h mnesia set_master_nodes "[['a@h','b@h']]"
#   gonode call c@h init restart`
	for application, want := range map[string]string{"shop": mnesia, "ejabberd": mnesia, "rabbit": `# To keep c@h:
#   rabbitmqctl -n a@h stop_app
#   rabbitmqctl -n b@h stop_app
#   rabbitmqctl -n a@h start_app
#   rabbitmqctl -n b@h start_app
# To keep a@h and b@h:
#   rabbitmqctl -n c@h stop_app
#   rabbitmqctl -n c@h start_app`} {
		nodes := shape(application, "a b / a b c", "c / a b c")
		require.Equal(t, want, options(KindSplit, nodes), application)
		p := ofKind(KindSplit, Cluster{Nodes: nodes})[0]
		require.Regexp(t, `c@h .*(backup|export_definitions)`, p.Run[0], application)
		require.Regexp(t, `a@h .*(backup|export_definitions)`, p.Run[1], application)
		require.Regexp(t, "^First stop all writes.*(mnesia:restore|import_definitions)", p.Fix, application)
		require.Contains(t, p.Fix, "Don't just restart a node", application)
	}
}

func TestNodeThatKnowsNoKeptNodeJoinsAsNewOne(t *testing.T) {
	require.Contains(t, options(KindSplit, shape("shop", "b / a b", "c / a b c")), `# To keep c@h:
#   First stop b@h, and move its Mnesia directory away.
#   Then start b@h, and let it join the database as a new node.`)
}

func TestRepairIsOmittedIfAnyNameIsUnsafe(t *testing.T) {
	require.Empty(t, options(KindSplit, shape("rabbit", "a b'x / a b'x c", "c / a b'x c")))
}

func TestRepairOfLargeSplitFitsInEnvironmentVariable(t *testing.T) {
	var names, sides []string
	for i := range 150 {
		names = append(names, fmt.Sprintf("shop-%d.shop.production.svc.cluster.local", i))
	}
	for _, name := range names {
		sides = append(sides, name+" / "+strings.Join(names, " "))
	}
	run := strings.Join(ofKind(KindSplit, Cluster{Nodes: shape("shop", sides...)})[0].Run, "\n")
	require.Less(t, len(run), 64<<10)
	require.Contains(t, run, `#   gonode call OTHER mnesia set_master_nodes "[['KEPT']]"`)
}

func holds(rows map[string]int64) func(*Node) {
	return func(n *Node) {
		n.Copies = &Copies{Origin: "1", Running: n.Scan.Database.Running, Rows: rows, Steady: []string{"orders"}}
	}
}

func TestSplitShowsRowCounts(t *testing.T) {
	why := func(a, c map[string]int64) string {
		nodes := changed(changed(shape("shop", "a b / a b c", "c / a b c"), 1, holds(a)), 2, holds(c))
		_, rows, _ := strings.Cut(ofKind(KindSplit, Cluster{Nodes: nodes})[0].Why, "since.")
		return rows
	}
	require.Equal(t, " The table orders has 5 rows on c, and 7,000 on a and b. The table carts has 1 row on c, and 0 on a and b.",
		why(map[string]int64{"orders": 7000, "carts": 0, "users": 3, "logs": 1}, map[string]int64{"orders": 5, "carts": 1, "users": 3}))
	require.Equal(t, " Their tables have the same numbers of rows, but the contents may differ.",
		why(map[string]int64{"orders": 5}, map[string]int64{"orders": 5}))
	require.Empty(t, why(nil, map[string]int64{"orders": 5}))
}

func TestUnequalCopiesShowHiddenSplit(t *testing.T) {
	for name, tt := range map[string]struct {
		counts [][3]int64 // on a, b and c, every 10 seconds; -1 if the node doesn't respond
		want   []string
	}{
		"lasting": {
			[][3]int64{{7, 7, 5}, {7, 7, 5}, {7, 7, 5}, {7, 7, 5}},
			[]string{"Mnesia has different copies of a table: orders has 5 rows on c, and 7 on a and b"},
		},
		"while a third node restarts": {
			[][3]int64{{7, 7, 5}, {-1, 7, 5}, {7, 7, 5}, {7, 7, 5}},
			[]string{"Mnesia has different copies of a table: orders has 5 rows on c, and 7 on a and b"},
		},
		"too short":         {[][3]int64{{7, 7, 7}, {7, 7, 5}, {7, 7, 5}, {7, 7, 5}}, []string{}},
		"a copy lags":       {[][3]int64{{7, 7, 6}, {8, 8, 7}, {9, 9, 8}, {10, 10, 9}}, []string{}},
		"a queue is in use": {[][3]int64{{0, 0, 1}, {1, 1, 0}, {0, 0, 1}, {0, 0, 1}}, []string{}},
		"repaired":          {[][3]int64{{7, 7, 5}, {7, 7, 5}, {7, 7, 5}, {7, 7, 5}, {7, 7, 7}}, []string{}},
	} {
		var tracker RowTracker
		nodes := shape("shop", "a b c / a b c")
		for round, counts := range tt.counts {
			copies := map[string]*Copies{}
			for i, rows := range counts {
				if rows >= 0 {
					copies[nodes[i].Name] = changed(nodes, i, holds(map[string]int64{"orders": rows}))[i].Copies
				}
			}
			tracker.Update(now.Add(time.Duration(round)*10*time.Second), copies)
		}
		found := Find(Cluster{Nodes: nodes, Unequal: tracker.Lasting(DifferenceTime)})
		require.Equal(t, tt.want, texts(found), name)
		for _, p := range found {
			require.Equal(t, Warn, p.Level, name)
			visible := Find(Cluster{Nodes: shape("shop", "a b / a b c", "c / a b c")})[0]
			require.Equal(t, visible.ids(), p.ids(), "hiding a split doesn't end its incident")
			require.Equal(t, visible.Run, p.Run)
		}
	}
}
