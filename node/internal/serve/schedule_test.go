package serve

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/scripttest"
	"gonode/internal/util/memory"
	"gonode/node/internal/peers"
	"gonode/node/internal/process"
)

// TestScheduleFollowsScriptedScenarios runs the scripts in testdata. A task's name starts with its sender: a1x is a task
// from process a1 on node a. The result of a command lists the tasks that start or are refused.
//
//	service 2 10 1000     # workers, queue and memory
//	call a1x 100          -> a1x begins
//	message a1y           -> a1y begins
//	end a1x
func TestScheduleFollowsScriptedScenarios(t *testing.T) {
	scripttest.Run(t, func() func([]string) (string, error) {
		s := &scheduleScript{tasks: make(map[string]*task), conns: make(map[string]*peers.Conn)}
		return s.run
	})
}

// TestScheduleKeepsOrder checks that no task starts before the earlier messages from its sender have been handled, no
// matter when replies are blocked. With one worker, a task must also wait for earlier calls.
func TestScheduleKeepsOrder(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		workers := 1 + 2*random.IntN(2)
		s := newSchedule(workers, 1000, 1<<20, memory.NewBudget(memory.Fixed(math.MaxInt)))
		conns := []*peers.Conn{{}, {}}
		unfinished := make(map[gen.PID][]*task) // by sender, in the order of arrival
		var running, replying []*task
		pick := func(tasks *[]*task) *task {
			i := random.IntN(len(*tasks))
			picked := (*tasks)[i]
			*tasks = slices.Delete(*tasks, i, i+1)
			return picked
		}
		for step := 0; step < 200 || len(running)+len(replying) > 0; step++ {
			switch event := random.IntN(8); {
			case event < 4 && step < 200:
				from, conn := gen.PID{ID: uint64(event)}, conns[event%2]
				added := &task{message: &process.Message{From: from, Conn: conn}}
				if random.IntN(2) == 0 {
					added = &task{call: &process.Inbound{From: from, Conn: conn}}
				}
				require.True(t, s.add(added))
				unfinished[from] = append(unfinished[from], added)
			case event < 7 && len(running) > 0:
				done := pick(&running)
				unfinished[done.from()] = slices.DeleteFunc(unfinished[done.from()], func(other *task) bool { return other == done })
				if done.call != nil && event == 6 {
					s.replyWaits(done, 1)
					replying = append(replying, done)
				}
				s.end(done)
			case len(replying) > 0:
				s.replySent(pick(&replying))
			}
			for begun := s.next(); begun != nil; begun = s.next() {
				all := unfinished[begun.from()]
				for _, earlier := range all[:slices.Index(all, begun)] {
					require.True(t, workers > 1 && earlier.call != nil, "seed %d, step %d: a task was overtaken", seed, step)
				}
				running = append(running, begun)
			}
		}
		require.True(t, s.idle(), "seed %d", seed)
	}
}

// idle reports whether there are no blocked replies, and no running or queued tasks.
func (s *schedule) idle() bool { return s.count(late) == 0 && len(s.lanes) == 0 }

// scriptBudget is the node's budget for all queues, in bytes.
const scriptBudget = 1_000_000

type scheduleScript struct {
	budget   *memory.Budget
	schedule schedule
	pool     *pool
	tasks    map[string]*task
	conns    map[string]*peers.Conn
}

func (s *scheduleScript) run(words []string) (string, error) {
	var numbers []int
	for _, word := range words[1:] {
		if n, err := strconv.Atoi(word); err == nil {
			numbers = append(numbers, n)
		}
	}
	numbers = append(numbers, 0) // the size defaults to 0 if the command omits it
	switch words[0] {
	case "service":
		s.budget = memory.NewBudget(memory.Fixed(scriptBudget))
		s.schedule = newSchedule(numbers[0], numbers[1], numbers[2], s.budget)
		return "", nil
	case "others": // the node's other queues take this many bytes
		others := s.budget.Account(scriptBudget)
		others.Add(numbers[0])
		return "", nil
	case "charged":
		return fmt.Sprint(s.budget.Used()), nil
	case "function": // "function W Q": later calls use W dedicated workers and a queue of Q; W = 0 selects the shared pool
		s.pool = nil
		if numbers[0] > 0 {
			s.pool = s.schedule.addPool(numbers[0], numbers[1])
		}
		return "", nil
	case "waiting":
		calls, messages := s.schedule.waiting()
		return fmt.Sprintf("%d calls %d messages %d bytes", calls, messages, s.schedule.size()), nil
	case "idle":
		return fmt.Sprint(s.schedule.idle()), nil
	case "clear":
		var names []string
		for _, t := range s.schedule.clear() {
			names = append(names, s.nameOf(t))
		}
		slices.Sort(names)
		return strings.Join(names, " "), nil
	case "call", "message":
		return s.add(words[0], words[1], numbers[0]), nil
	}
	t := s.tasks[words[1]]
	switch words[0] {
	case "end":
		s.schedule.end(t)
	case "waits": // the task's reply, of the given size, is waiting for a slow node
		s.schedule.replyWaits(t, numbers[0])
	case "sent": // the blocked reply has been sent
		s.schedule.replySent(t)
	case "leave": // the task's stream is closed
		s.schedule.willEnd(t)
	case "lost": // the caller is gone
		s.schedule.remove(t)
	default:
		return "", fmt.Errorf("unknown command %q", words[0])
	}
	return s.begun(), nil
}

func (s *scheduleScript) add(kind, name string, size int) string {
	node, from := name[:1], gen.PID{Node: gen.Atom(name[:1]), ID: uint64(name[1])}
	if s.conns[node] == nil {
		s.conns[node] = new(peers.Conn)
	}
	t := &task{size: size}
	if kind == "call" {
		t.pool = s.pool
		t.call = &process.Inbound{From: from, Conn: s.conns[node]}
	} else {
		t.message = &process.Message{From: from, Conn: s.conns[node]}
	}
	s.tasks[name] = t
	if !s.schedule.add(t) {
		return "refused"
	}
	return s.begun()
}

// begun starts all runnable tasks, and lists the ones that started or were refused.
func (s *scheduleScript) begun() string {
	var happened []string
	for t := s.schedule.next(); t != nil; t = s.schedule.next() {
		happened = append(happened, s.nameOf(t)+" begins")
	}
	for _, t := range s.schedule.refused {
		happened = append(happened, s.nameOf(t)+" refused")
	}
	s.schedule.refused = nil
	return strings.Join(happened, ", ")
}

func (s *scheduleScript) nameOf(task *task) string {
	for name, t := range s.tasks {
		if t == task {
			return name
		}
	}
	return "?"
}
