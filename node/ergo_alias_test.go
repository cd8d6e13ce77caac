package node

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/freeport"
)

// socket is a meta process that runs until its test ends.
type socket struct {
	gen.MetaProcess
	t   *testing.T
	got chan any
}

func newSocket(t *testing.T) *socket { return &socket{t: t, got: make(chan any, 1)} }

func (s *socket) Init(p gen.MetaProcess) error                     { s.MetaProcess = p; return nil }
func (s *socket) Start() error                                     { <-s.t.Context().Done(); return nil }
func (s *socket) HandleMessage(_ gen.PID, message any) error       { s.got <- message; return nil }
func (*socket) HandleCall(gen.PID, gen.Ref, any) (any, error)      { return nil, nil }
func (*socket) HandleInspect(gen.PID, ...string) map[string]string { return nil }
func (*socket) Terminate(error)                                    {}

func TestAliasesDoNotRepeat(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	inActor(t, n, func(a *responder) error {
		listener := newSocket(t)
		if _, err := a.SpawnMeta(listener, gen.MetaOptions{}); err != nil {
			return err
		}
		for name, create := range map[string]func() (gen.Alias, error){
			"CreateAlias": a.CreateAlias,
			"SpawnMeta":   func() (gen.Alias, error) { return a.SpawnMeta(newSocket(t), gen.MetaOptions{}) },
			"Spawn":       func() (gen.Alias, error) { return listener.Spawn(newSocket(t), gen.MetaOptions{}) },
		} {
			first, err := create()
			if err != nil {
				return err
			}
			const period = 1 << 18 // of Ergo's references
			for range period - 1 {
				n.ergo.Node.MakeRef()
			}
			second, err := create()
			if err != nil {
				return err
			}
			if first == second {
				t.Errorf("%s has returned %v twice", name, first)
			}
		}
		return nil
	})
}

func TestMetaProcessIsKnownByItsAlias(t *testing.T) {
	t.Parallel()
	n := start(t, "a@127.0.0.1", freeport.Get())
	s := newSocket(t)
	var alias gen.Alias
	inActor(t, n, func(a *responder) (err error) {
		alias, err = a.SpawnMeta(s, gen.MetaOptions{})
		return err
	})
	require.Equal(t, alias, s.ID())
	require.NoError(t, n.Runtime().Send(alias, "hello"))
	require.Equal(t, "hello", receive(t, s.got))
}
