// Command gateway routes each customer's orders to one of the Elixir or Erlang nodes that are ready; see docs/routing.md.
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gonode/daemon"
	"gonode/etf"
	"gonode/node"
	"gonode/pg"
)

var settings daemon.Settings[struct {
	Listen string `config:"listen" default:"localhost:8080" help:"address on which to take orders"`
}]

func main() {
	g := &gateway{timeout: 2 * time.Second}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /orders/{customer}", g.order)
	server := &http.Server{Handler: mux, ReadTimeout: 5 * time.Second}
	daemon.Main(daemon.Options{
		Settings: &settings,
		Start: func(ctx context.Context, n *node.Node) error {
			if err := g.start(ctx, n); err != nil {
				return err
			}
			listener, err := net.Listen("tcp", settings.Get().Listen)
			if err == nil {
				go server.Serve(listener) // exits in Stop
			}
			return err
		},
		Stop: func(ctx context.Context) error {
			time.Sleep(time.Second) // lets the load balancer notice that /readyz fails
			return server.Shutdown(ctx)
		},
	})
}

type gateway struct {
	node    *node.Node
	timeout time.Duration             // for an order; the shops must drain for longer
	ready   atomic.Pointer[[]etf.PID] // a process on each node that is ready
	silent  sync.Map                  // the set of nodes that have failed their last ping
}

// start follows the group shops until n stops, and joins the group gateways. It returns once the shops are known.
func (g *gateway) start(ctx context.Context, n *node.Node) error {
	g.node = n
	groups, err := pg.Open(n, "pg")
	if err != nil {
		return err
	}
	ctx = context.WithoutCancel(ctx) // ctx ends before Stop, which still serves orders
	known := make(chan struct{})
	go func() { // exits when n stops
		for members := range groups.Watch(ctx, etf.Atom("shops")) {
			if isFirst := g.ready.Swap(&members) == nil; isFirst {
				close(known)
			}
		}
	}()
	select {
	case <-known:
	case <-n.Done():
		return pg.ErrClosed
	}
	go g.pingAll(ctx) // exits when n stops
	box, err := n.Mailbox("")
	if err != nil {
		return err
	}
	return groups.Join(etf.Atom("gateways"), box.PID())
}

// pingAll pings each ready node four times a second, because a node that hangs stays in the group.
func (g *gateway) pingAll(ctx context.Context) {
	for {
		for _, member := range *g.ready.Load() {
			go g.ping(ctx, member.Node) // exits after its timeout, at the latest
		}
		select {
		case <-time.After(250 * time.Millisecond):
		case <-g.node.Done():
			return
		}
	}
}

func (g *gateway) ping(ctx context.Context, shop etf.Atom) {
	ctx, cancel := context.WithTimeout(node.NoConnect(ctx), g.timeout/2)
	defer cancel()
	if _, err := g.node.Ping(ctx, string(shop)); errors.Is(err, context.DeadlineExceeded) {
		g.silent.Store(shop, nil)
	} else {
		g.silent.Delete(shop)
	}
}

// shopsFor returns the responsive nodes in a customer's order of preference, which is the same on all gateways.
func (g *gateway) shopsFor(customer string) (shops []etf.Atom) {
	for _, member := range *g.ready.Load() {
		if _, isSilent := g.silent.Load(member.Node); !isSilent {
			shops = append(shops, member.Node)
		}
	}
	rank := func(shop etf.Atom) []byte { return new(sha256.Sum256([]byte(string(shop) + " " + customer)))[:] }
	slices.SortFunc(shops, func(a, b etf.Atom) int { return bytes.Compare(rank(a), rank(b)) })
	return shops
}

// order passes an order to the customer's shop. It tries the next one only if the order can't have run.
func (g *gateway) order(w http.ResponseWriter, r *http.Request) {
	customer := r.PathValue("customer")
	request := etf.Tuple{etf.Atom("order"), customer, r.FormValue("item")}
	ctx, cancel := context.WithTimeout(r.Context(), g.timeout)
	defer cancel()
	for _, shop := range g.shopsFor(customer) {
		var receipt string
		err := g.node.Call(ctx, etf.ProcessID{Name: "orders", Node: shop}, request, &receipt)
		switch {
		case err == nil:
			fmt.Fprintln(w, receipt)
			return
		case !node.SafeToRetry(err):
			g.node.Logger().Warn("order may have run", "peer", string(shop), "error", err)
			http.Error(w, "the order may have been placed", http.StatusBadGateway)
			return
		}
	}
	http.Error(w, "the order was not placed", http.StatusServiceUnavailable)
}
