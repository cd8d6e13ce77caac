package engine

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/cluster/form"
	"gonode/strategy"
)

// b@h returns on another host while a@h is still connected to its predecessor. A handshake between the two would replace that
// connection, which is safe only if the old host is known to be unreachable.
func TestOnlyHostTimeoutLetsNodeReplaceItsPredecessor(t *testing.T) {
	for _, c := range []struct {
		name     string
		report   func(*Engine, string)
		replaces bool
	}{
		{"host timeout", (*Engine).HostTimedOut, true},
		{"tick timeout", (*Engine).TimedOut, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, nodes := newWorld("a@h", "b@h"), &movingPair{}
				e := w.run(t, Config{Sources: []strategy.Source{{Name: "shop", Strategy: list("a@h", "b@h"), Form: true}}, Ask: nodes.Ask})
				time.Sleep(time.Minute)

				c.report(e, "b@h")
				w.stop("b@h")
				nodes.moved.Store(true)
				w.start("b@h")
				time.Sleep(10 * time.Second)
				require.Equal(t, "a@h b@h", w.members())
				require.Equal(t, c.replaces, nodes.replaced.Load())
			})
		})
	}
}

// movingPair simulates the connected nodes a@h and b@h. Once b@h has moved, only a@h reports the connection.
type movingPair struct{ moved, replaced atomic.Bool }

// Ask implements Config.Ask.
func (p *movingPair) Ask(ctx context.Context, q form.Request) (form.Answer, error) {
	<-time.After(time.Millisecond)
	switch q := q.(type) {
	case *form.Watch:
		if view := p.view(q.From); view.Version != q.Version {
			return form.Answer{View: view}, nil
		}
		<-ctx.Done()
		return form.Answer{}, ctx.Err()
	case *form.Replace:
		p.replaced.Store(true)
	}
	_, to := endsOf(q)
	return form.Answer{Reached: to}, nil
}

func (p *movingPair) view(name string) form.View {
	view := form.View{Version: 1, Release: 27, ConnectAll: true, Strict: true}
	switch {
	case name == "a@h":
		view.ID, view.Nodes = 1, []string{"b@h"}
	case !p.moved.Load():
		view.ID, view.Nodes = 2, []string{"a@h"}
	default:
		view.ID = 3
	}
	return view
}
