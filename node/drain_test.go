package node

import (
	"context"
	"testing"
	"time"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

// slowValue is a value whose MarshalETF method closes begun, and then blocks until proceed is closed.
type slowValue struct{ begun, proceed chan struct{} }

func (e slowValue) MarshalETF() (any, error) {
	close(e.begun)
	<-e.proceed
	return gen.Atom("done"), nil
}

// fixedReplyActor sends the same reply to every call.
type fixedReplyActor struct {
	act.Actor
	reply any
}

func (a *fixedReplyActor) HandleCall(gen.PID, gen.Ref, any) (any, error) { return a.reply, nil }

func TestDrainWaitsForReplyBeingEncoded(t *testing.T) {
	t.Parallel()
	for kind, serve := range map[string]func(n *Node, reply any) error{
		"mailbox": func(n *Node, reply any) error {
			box := mailbox(t, n, "box")
			go func() { // exits after replying
				if m, err := box.Receive(testContext(t)); err == nil {
					_ = m.Body.(*Request).Reply(reply)
				}
			}()
			return nil
		},
		"actor": func(n *Node, reply any) error {
			_, err := n.Runtime().SpawnRegister("box", func() gen.ProcessBehavior { return &fixedReplyActor{reply: reply} }, gen.ProcessOptions{})
			return err
		},
		"service": func(n *Node, reply any) error {
			return Serve(n, "box", func(context.Context, any) (any, error) { return reply, nil })
		},
	} {
		t.Run(kind, func(t *testing.T) {
			a, b := twoNodes(t)
			e := slowValue{make(chan struct{}), make(chan struct{})}
			require.NoError(t, serve(a, e))
			result := make(chan error, 1)
			go func() { result <- b.Call(testContext(t), gen.ProcessID{Name: "box", Node: a.name}, 1, nil) }()
			receive(t, e.begun)
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			require.ErrorIs(t, a.Drain(ctx), context.DeadlineExceeded)
			close(e.proceed)
			require.NoError(t, a.Drain(testContext(t)))
			require.NoError(t, receive(t, result))
		})
	}
}

// If Drain times out while a reply is pending, the caller must not get noproc, which would mean that the call had no
// effect.
func TestInterruptedReplyIsReportedAsShutdown(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t)
	box := mailbox(t, a, "box")
	result := make(chan error, 1)
	go func() { result <- b.Call(testContext(t), gen.ProcessID{Name: "box", Node: a.name}, 1, nil) }()
	m := nextMessage(t, box)
	e := slowValue{make(chan struct{}), make(chan struct{})}
	replied := make(chan error, 1)
	go func() { replied <- m.Body.(*Request).Reply(e) }()
	receive(t, e.begun)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, a.Drain(ctx), context.Canceled)
	box.CloseWith(gen.TerminateReasonShutdown)
	require.ErrorIs(t, receive(t, result), gen.TerminateReasonShutdown)
	close(e.proceed)
	require.NoError(t, receive(t, replied))
}
