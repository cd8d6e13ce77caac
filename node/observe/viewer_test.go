package observe

import (
	"testing"
	"testing/synctest"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// withViewer runs test with an observed node, and a viewer on another node.
func withViewer(t *testing.T, test func(t *testing.T, target, from *node.Node, viewer *node.Mailbox)) {
	synctest.Test(t, func(t *testing.T) {
		target := nodetest.Start(t)
		require.NoError(t, Serve(target, Options{}))
		from := nodetest.Start(t)
		viewer, err := from.Mailbox("")
		require.NoError(t, err)
		test(t, target, from, viewer)
	})
}

func TestProcessesEndWithTheirViewer(t *testing.T) {
	for name, open := range map[string]func(t *testing.T, target, from *node.Node, viewer gen.PID){
		"statistics": func(t *testing.T, target, from *node.Node, viewer gen.PID) {
			go from.RPC(t.Context(), target.Name(), "observer_backend", "fetch_stats", nil, viewer, 1000) // exits with the viewer
		},
		"applications": func(t *testing.T, target, from *node.Node, viewer gen.PID) {
			require.NoError(t, from.RPC(t.Context(), target.Name(), "appmon_info", "start_link2", nil, viewer, viewer, 0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withViewer(t, func(t *testing.T, target, from *node.Node, viewer *node.Mailbox) {
				count := newTools(target, Options{}).processCount
				before := count()
				open(t, target, from, viewer.PID())
				synctest.Wait()
				require.Greater(t, count(), before)
				viewer.Close()
				synctest.Wait()
				require.Equal(t, before, count())
			})
		})
	}
}

func TestApplicationViewerIgnoresSubscriptionOfUnknownForm(t *testing.T) {
	withViewer(t, func(t *testing.T, target, from *node.Node, viewer *node.Mailbox) {
		var server gen.PID
		require.NoError(t, from.RPC(t.Context(), target.Name(), "appmon_info", "start_link2", etf.OK(&server), viewer.PID(), viewer.PID(), 0))
		for _, kind := range []any{etf.Tuple{1}, etf.List{1}, etf.Map{}, []byte("app"), gen.Atom("app_ctrl")} {
			cast := etf.Tuple{viewer.PID(), kind, gen.Atom("key"), gen.Atom("true"), etf.List{}}
			require.NoError(t, viewer.Send(t.Context(), server, etf.Tuple{gen.Atom("$gen_cast"), cast}))
		}
		delivery, err := viewer.Receive(t.Context())
		require.NoError(t, err)
		require.Equal(t, gen.Atom("app_ctrl"), delivery.Body.(etf.Tuple)[2])
	})
}

func TestPagesAreClosedWithTheirViewer(t *testing.T) {
	withViewer(t, func(t *testing.T, target, from *node.Node, viewer *node.Mailbox) {
		require.NoError(t, from.RPC(t.Context(), target.Name(), dashboardModule, "capabilities_callback", nil, etf.List{}))
		open := func(viewer gen.PID) error {
			start := etf.Tuple{gen.Atom("m"), gen.Atom("start_link"), etf.List{etf.Tuple{viewer, etf.List{}}}}
			server := gen.ProcessID{Name: supervisor, Node: gen.Atom(target.Name())}
			return from.Call(t.Context(), server, etf.Tuple{gen.Atom("start_child"), etf.Tuple{start}}, etf.OK(nil))
		}
		for range maxPages {
			require.NoError(t, open(viewer.PID()))
		}
		other := from.Runtime().PID()
		require.ErrorContains(t, open(other), "max_children")
		viewer.Close()
		synctest.Wait()
		require.NoError(t, open(other))
	})
}
