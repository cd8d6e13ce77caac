package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
	"gonode/pg"
)

const (
	patience  = time.Minute
	customers = 40
	orders    = etf.Atom("orders")
)

// post places an order, and returns the status and the node that has taken the order, if any.
func post(g *gateway, customer int) (status int, shop string) {
	r, w := httptest.NewRequest("POST", "/?item=tea", nil), httptest.NewRecorder()
	r.SetPathValue("customer", fmt.Sprint(customer))
	g.order(w, r)
	_, shop, _ = strings.Cut(strings.TrimSpace(w.Body.String()), " from ")
	return w.Code, shop
}

// market is a cluster of Erlang shops and gateways.
type market struct {
	*nodetest.Cluster
	t       *testing.T
	modules string // the directory of the compiled shop
	placed  int    // the number of orders that have succeeded
}

// compile compiles the shop on a node of its own.
func (m *market) compile() {
	m.Start("compiler")
	for _, module := range []etf.Atom{"shop", "shop_orders", "shop_ready"} {
		options := etf.List{etf.Atom("report"), etf.Atom("warnings_as_errors"), etf.Tuple{etf.Atom("outdir"), []rune(m.modules)}}
		m.rpc("compiler", "compile", "file", etf.OK(nil), module, options)
	}
	m.Kill("compiler")
}

// startShop starts a shop that counts its orders, and drains until the test lets it stop.
func (m *market) startShop(name string) {
	m.Start(name, "-pa", m.modules, "-shop", "drain_time", "600000", "-s", "shop", "main")
	m.rpc(name, "sys", "statistics", nil, orders, true)
}

// startGateway starts a gateway. Its context has ended by the time it is returned, as it does when a program begins to stop.
func (m *market) startGateway(name string, change ...func(*node.Config)) *gateway {
	ctx, cancel := context.WithCancel(m.t.Context())
	defer cancel()
	g := &gateway{timeout: patience}
	require.NoError(m.t, g.start(ctx, m.StartGo(name, change...)))
	return g
}

func (m *market) rpc(shop, module, function string, result any, args ...any) {
	m.t.Helper()
	require.NoError(m.t, m.Node.RPC(m.t.Context(), shop+"@127.0.0.1", module, function, result, args...))
}

func (m *market) whereis(shop string, name etf.Atom) (pid etf.PID) {
	m.rpc(shop, "erlang", "whereis", &pid, name)
	return pid
}

// handled returns the number of orders that the shops have handled.
func (m *market) handled(shops ...string) (sum int) {
	for _, shop := range shops {
		var statistics struct{ MessagesIn int }
		m.rpc(shop, "sys", "statistics", etf.OK(&statistics), orders, etf.Atom("get"))
		sum += statistics.MessagesIn
	}
	return sum
}

// await waits until get returns the given nodes.
func (m *market) await(get func() []etf.PID, want ...string) {
	m.t.Helper()
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		var names []string
		for _, pid := range get() {
			names = append(names, strings.TrimSuffix(string(pid.Node), "@127.0.0.1"))
		}
		require.ElementsMatch(c, want, names)
	}, patience, 5*time.Millisecond)
}

// routes waits until g knows the given shops, places an order for each customer, and returns the shops that have taken them.
func (m *market) routes(g *gateway, shops ...string) (taken []string) {
	m.t.Helper()
	m.await(func() []etf.PID { return *g.ready.Load() }, shops...)
	for customer := range customers {
		status, shop := post(g, customer)
		require.Equal(m.t, http.StatusOK, status)
		taken = append(taken, strings.TrimSuffix(shop, "@127.0.0.1"))
		m.placed++
	}
	require.ElementsMatch(m.t, shops, slices.Compact(slices.Sorted(slices.Values(taken))), "each shop has customers")
	return taken
}

// holdOrder suspends a shop's server, and returns once a customer's order is waiting in its mailbox.
func (m *market) holdOrder(g *gateway, shop string, customer int) <-chan int {
	m.rpc(shop, "sys", "suspend", nil, orders)
	status := make(chan int, 1)
	go func() { // exits when the order has ended
		code, _ := post(g, customer)
		status <- code
	}()
	server := m.whereis(shop, orders)
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		var info etf.Tuple
		require.NoError(c, m.Node.RPC(m.t.Context(), string(server.Node), "erlang", "process_info", &info, server, etf.Atom("message_queue_len")))
		require.EqualValues(c, 1, info[1])
	}, patience, 5*time.Millisecond)
	return status
}

func TestGatewaysSurviveRestartsCrashAndNetsplit(t *testing.T) {
	m := &market{Cluster: nodetest.NewCluster(t), t: t, modules: t.TempDir()}
	m.compile()
	all := []string{"shop1", "shop2", "shop3"}
	for _, shop := range all {
		m.startShop(shop)
	}
	visible := func(cfg *node.Config) { cfg.Visible = true }
	one, two := m.startGateway("gateway1"), m.startGateway("gateway2", visible)
	require.Len(t, *one.ready.Load(), len(all), "a gateway starts with all shops")
	usual := m.routes(one, all...)
	require.Equal(t, usual, m.routes(two, all...))

	t.Log("a rolling restart of the shops")
	handled := 0 // by shops that have stopped
	for i, shop := range all {
		others := slices.Delete(slices.Clone(all), i, i+1)
		inFlight := m.holdOrder(one, shop, slices.Index(usual, shop))
		m.rpc(shop, "init", "stop", nil)
		moved := m.routes(one, others...)
		require.Equal(t, moved, m.routes(two, others...))
		for customer, before := range usual {
			require.True(t, before == shop || moved[customer] == before, "only the customers of %s move", shop)
		}
		m.rpc(shop, "sys", "resume", nil, orders)
		require.Equal(t, http.StatusOK, <-inFlight)
		m.placed++
		handled += m.handled(shop)
		require.NoError(t, m.Node.Exit(etf.PID{}, m.whereis(shop, "shop_ready"), etf.Atom("kill"))) // ends the drain
		m.Stop(shop)
		m.startShop(shop)
		require.Equal(t, usual, m.routes(one, all...))
		require.Equal(t, usual, m.routes(two, all...))
	}

	t.Log("a restart of a gateway")
	gateways := func() (members []etf.PID) {
		assert.NoError(t, m.Node.RPC(t.Context(), "shop1@127.0.0.1", "pg", "get_members", &members, etf.Atom("gateways")))
		return members
	}
	m.await(gateways, "gateway1", "gateway2")
	require.NoError(t, one.node.Drain(t.Context()))
	m.await(gateways, "gateway2")
	require.Equal(t, usual, m.routes(one, all...), "it serves orders while it drains")
	m.Stop("gateway1")
	one = m.startGateway("gateway1")
	require.Equal(t, usual, m.routes(one, all...))
	m.await(gateways, "gateway1", "gateway2")

	t.Log("a crash")
	handled += m.handled("shop3")
	inFlight := m.holdOrder(two, "shop3", slices.Index(usual, "shop3"))
	stale := *one.ready.Load()
	m.Kill("shop3")
	require.Equal(t, http.StatusBadGateway, <-inFlight, "the order may have run, so it isn't repeated")
	survivors := m.routes(one, "shop1", "shop2")
	late := &gateway{node: one.node, timeout: patience} // it hasn't noticed the crash, so it must retry
	late.ready.Store(&stale)
	status, _ := post(late, slices.Index(usual, "shop3"))
	require.Equal(t, http.StatusOK, status)
	m.placed++

	t.Log("a netsplit, in which each side serves all customers")
	m.Split([]string{"gateway1", "shop1"}, []string{"gateway2", "shop2"})
	m.routes(one, "shop1")
	m.routes(two, "shop2")
	m.Heal()
	require.Equal(t, survivors, m.routes(one, "shop1", "shop2"))
	require.Equal(t, survivors, m.routes(two, "shop1", "shop2"))

	require.Equal(t, m.placed, handled+m.handled("shop1", "shop2"), "each order has run once")
}

func TestHungShopIsLeftOutUntilItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, shop := nodetest.Pair(t)
		groups, err := pg.Open(shop.Node, "pg")
		require.NoError(t, err)
		ready, err := shop.Node.Mailbox("")
		require.NoError(t, err)
		require.NoError(t, groups.Join(etf.Atom("shops"), ready.PID()))
		g := &gateway{timeout: 2 * time.Second}
		require.NoError(t, g.start(t.Context(), n))
		require.Len(t, g.shopsFor("ada"), 1)

		shop.Suspend()
		time.Sleep(1300 * time.Millisecond)
		status, _ := post(g, 1)
		require.Equal(t, http.StatusServiceUnavailable, status)

		shop.Resume()
		synctest.Wait()
		require.Len(t, g.shopsFor("ada"), 1)
	})
}
