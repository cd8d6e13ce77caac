package ergo

import (
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

// nameHolder is a node on which a process in the given state holds every name until a certain time.
type nameHolder struct {
	Node
	state gen.ProcessState // zero if Ergo has already removed the process
	until time.Time
}

func (nameHolder) ProcessPID(gen.Atom) (gen.PID, error) { return gen.PID{ID: 1}, nil }

func (n nameHolder) ProcessState(gen.PID) (gen.ProcessState, error) {
	if n.state == 0 {
		return 0, gen.ErrProcessUnknown
	}
	return n.state, nil
}

func (n nameHolder) SpawnRegister(gen.Atom, gen.ProcessFactory, gen.ProcessOptions, ...any) (gen.PID, error) {
	if time.Now().Before(n.until) {
		return gen.PID{}, gen.ErrTaken
	}
	return gen.PID{ID: 2}, nil
}

// parentOn is a process that spawns its children on a node.
type parentOn struct {
	gen.Process
	node Node
}

func (p parentOn) SpawnRegister(name gen.Atom, f gen.ProcessFactory, options gen.ProcessOptions, _ ...any) (gen.PID, error) {
	return p.node.SpawnRegister(name, f, options)
}

func TestSpawnRegisterRetriesWhileDeadProcessHoldsName(t *testing.T) {
	for _, test := range []struct {
		state      gen.ProcessState
		held, took time.Duration
		want       error
	}{
		{gen.ProcessStateSleep, time.Second, 0, gen.ErrTaken},
		{gen.ProcessStateTerminated, time.Second, time.Second, nil},
		{0, time.Second, time.Second, nil},
		{gen.ProcessStateZombee, time.Hour, nameWait, gen.ErrTaken},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &Runtime{}
			byActor := &actorProcess{runtime: r}
			for _, spawn := range []func(gen.Atom, gen.ProcessFactory, gen.ProcessOptions, ...any) (gen.PID, error){
				r.SpawnRegister, byActor.SpawnRegister,
			} {
				began := time.Now()
				r.Node = nameHolder{state: test.state, until: began.Add(test.held)}
				byActor.Process = parentOn{node: r.Node}
				_, err := spawn("child", nil, gen.ProcessOptions{})
				require.Equal(t, test.want, err, test.state)
				require.Equal(t, test.took, time.Since(began), test.state)
			}
		})
	}
}
