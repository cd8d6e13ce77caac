package node

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/freeport"
)

func TestPermissionsMatchNodesAndFunctions(t *testing.T) {
	all := []string{"*"}
	for _, tt := range []struct {
		name        string
		permissions []Permission
		want        bool
	}{
		{"none configured", nil, true},
		{"empty list", []Permission{}, false},
		{"all nodes and functions", []Permission{{}}, true},
		{"node", []Permission{{Nodes: []string{"ops@*"}}}, true},
		{"other node", []Permission{{Nodes: []string{"shop@*"}}}, false},
		{"no node", []Permission{{Nodes: []string{}, Functions: all}}, false},
		{"no function", []Permission{{Nodes: all, Functions: []string{}}}, false},
	} {
		n := &Node{name: "go@db1", cfg: Config{Permissions: tt.permissions}}
		require.Equal(t, tt.want, n.mayCallExported("ops@db1", "math", "double"), tt.name)
		require.True(t, n.mayCallExported(n.name, "math", "double"), "the node itself needs no permission")
	}
}

func TestEveryServiceNeedsAPermission(t *testing.T) {
	t.Parallel()
	port := freeport.Get()
	shop := start(t, "shop@127.0.0.1", port, func(cfg *Config) {
		cfg.Permissions = []Permission{
			{Nodes: []string{"admin@*"}, Functions: []string{"prices:set", "greeter:*"}},
			{Functions: []string{"*:double", "prices:get"}},
		}
	})
	admin, guest := start(t, "admin@127.0.0.1", port), start(t, "guest@127.0.0.1", port)
	greeted := make(chan string, 3)
	greet := func(context.Context, string) (string, error) { return "hello", nil }
	message := func(_ context.Context, from string) { greeted <- from }
	require.NoError(t, Serve(shop, "greeter", greet, OnMessage(message)))
	require.NoError(t, Serve(shop, "unnamed", greet))
	nothing := func() {}
	require.NoError(t, ServeMethods(shop, "prices", Methods{"set": nothing, "get": nothing, "audit": nothing}))

	for _, c := range []struct {
		service, request string
		guest            string // the reply that the guest node receives
	}{
		{"prices", "get", "ok"},
		{"prices", "set", "{error,{not_allowed,<<\"guest@127.0.0.1 has no permission to call prices:set\">>}}"},
		{"prices", "audit", "{error,{not_allowed,<<\"guest@127.0.0.1 has no permission to call prices:audit\">>}}"},
		{"greeter", "x", "{error,{not_allowed,<<\"guest@127.0.0.1 has no permission to call greeter\">>}}"},
		{"unnamed", "x", "{error,{not_allowed,<<\"guest@127.0.0.1 has no permission to call unnamed\">>}}"},
	} {
		var reply any
		to := gen.ProcessID{Name: gen.Atom(c.service), Node: shop.name}
		require.NoError(t, guest.Call(testContext(t), to, gen.Atom(c.request), &reply))
		require.Equal(t, c.guest, etf.Format(reply), c.request)
		require.NoError(t, shop.Call(testContext(t), to, gen.Atom(c.request), &reply))
		require.NotContains(t, etf.Format(reply), "error", "the node itself may call everything")
		require.NoError(t, admin.Call(testContext(t), to, gen.Atom(c.request), &reply))
		require.Equal(t, c.request == "audit" || c.service == "unnamed", strings.Contains(etf.Format(reply), "not_allowed"), c.request)
	}
	to := gen.ProcessID{Name: "greeter", Node: shop.name}
	require.NoError(t, guest.Send(testContext(t), to, "guest"))
	roundTrip(t, guest, shop)
	require.NoError(t, admin.Send(testContext(t), to, "admin"))
	require.Equal(t, "admin", receive(t, greeted))
}

func TestServiceNeedsNoPermissionForItsOwnMonitors(t *testing.T) {
	t.Parallel()
	a, b := twoNodes(t, func(cfg *Config) { cfg.Permissions = []Permission{} })
	messages := make(chan any, 1)
	var watcher gen.PID
	require.NoError(t, ServeMethods(a, "watcher", Methods{"get": func() {}},
		OnMessage(func(_ context.Context, down any) { messages <- down }), OnStart(func(pid gen.PID) { watcher = pid })))
	box := mailbox(t, b, "")
	_, err := a.Monitor(testContext(t), watcher, pidSeenBy(a, box))
	require.NoError(t, err)
	box.Close()
	receive(t, messages)
}

// A pattern is an error only if it is a small typo away from a function that no permission covers.
func TestCheckPermissionsReportsMisspelledPatterns(t *testing.T) {
	t.Parallel()
	var log syncLog
	n := start(t, "shop@127.0.0.1", freeport.Get(), func(cfg *Config) {
		cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	nothing := func() {}
	require.NoError(t, Serve(n, "greeter", func(context.Context, string) (string, error) { return "hello", nil }))
	require.NoError(t, ServeMethods(n, "prices", Methods{"get": nothing, "reset": nothing}))
	require.NoError(t, n.Export("images", "scale", nothing))
	for _, tt := range []struct{ patterns, misspelled, logged string }{
		{patterns: "prices:get prices:* *:reset greeter:* images:scale * *:* erlang:node"},
		{"price:get", "price:get matches no function: did you mean prices:get?", ""},
		{"price:*", "price:* matches no function: did you mean prices:*?", ""},
		{"prices:rest", "prices:rest matches no function: did you mean prices:reset?", ""},
		{"Greter:*", "Greter:* matches no function: did you mean greeter:*?", ""},
		{"images:sclae", "images:sclae matches no function: did you mean images:scale?", ""},
		{"image:scale prices:rest", "image:scale matches no function: did you mean images:scale?\n" +
			"prices:rest matches no function: did you mean prices:reset?", ""},
		// Only a warning: images:scale is already covered, so the other pattern may be meant for another program.
		{"image:scale images:scale", "", `pattern=image:scale hint="did you mean images:scale?"`},
		{"prices:set", "", `pattern=prices:set hint="did you mean prices:get?"`},
		{"math:*", "", "pattern=math:*"},
	} {
		before := len(log.String())
		err := n.CheckPermissions([]Permission{{}, {Functions: strings.Fields(tt.patterns)}})
		if tt.misspelled == "" {
			require.NoError(t, err)
		} else {
			require.EqualError(t, err, tt.misspelled)
		}
		logged := log.String()[before:]
		require.Equal(t, tt.logged != "", strings.Contains(logged, "pattern="), tt.patterns)
		require.Contains(t, logged, tt.logged)
	}
}
