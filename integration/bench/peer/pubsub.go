package main

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node"
	"gonode/phoenix"
)

// pubSub has the functions that gonode_bench_pubsub.erl describes. It is subscribed to one PubSub at a time.
type pubSub struct {
	node             *node.Node
	app              *phoenix.App
	users, greetings *phoenix.Subscription
}

type usersMessage struct {
	_     struct{} `etf:"tuple=users"`
	Users []user
}

func exportPubSub(n *node.Node) error {
	const module = "gonode_bench_pubsub"
	p := &pubSub{node: n}
	return errors.Join(
		n.Export(module, "open", sync.OnceValue(p.open)),
		n.Export(module, "subscribe", p.subscribe),
		n.Export(module, "greet", p.greet),
		n.Export(module, "is_greeted", p.isGreeted),
		n.Export(module, "consume", p.consume),
		n.Export(module, "time_delays", p.timeDelays),
		n.Export(module, "broadcast", p.broadcast))
}

func (p *pubSub) open() (err error) {
	p.app, err = phoenix.Open(p.node)
	return err
}

func (p *pubSub) subscribe(name string) error {
	p.users = p.app.PubSub(name).Subscribe(context.Background(), "users")
	p.greetings = p.app.PubSub(name).Subscribe(context.Background(), "greetings")
	return p.users.Err()
}

func (p *pubSub) timeDelays(name string, driver gen.PID, subscribers int64) {
	ctx := context.Background()
	var received atomic.Int64
	for range subscribers {
		clock := p.app.PubSub(name).Subscribe(ctx, "clock")
		go func() { // exits when the node stops
			for m := range clock.All() {
				var sent int64
				if err := m.Decode(&sent); err != nil {
					panic(err)
				}
				if received.Add(1)%subscribers == 0 {
					_ = p.node.Send(ctx, driver, etf.Tuple{gen.Atom("delay"), time.Now().UnixNano() - sent})
				}
			}
		}()
	}
}

func (p *pubSub) greet(ctx context.Context, name string, receiver gen.Atom) error {
	if err := p.node.Connect(ctx, string(receiver)); err != nil {
		return err
	}
	ps := p.app.PubSub(name)
	if err := ps.Wait(ctx); err != nil {
		return err
	}
	return ps.Broadcast(ctx, "greetings", gen.Atom("hello"))
}

func (p *pubSub) isGreeted(ctx context.Context, _ string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
	defer cancel()
	_, err := p.greetings.Next(ctx)
	return err == nil
}

func (p *pubSub) consume(ctx context.Context, _ string, n int) error {
	for range n {
		m, err := p.users.Next(ctx)
		if err != nil {
			return err
		}
		if err := m.Decode(&usersMessage{}); err != nil {
			return err
		}
	}
	return nil
}

func (p *pubSub) broadcast(ctx context.Context, name string, kind gen.Atom, users []user, n int) (err error) {
	ps := p.app.PubSub(name)
	for range n {
		if kind == "event" {
			err = ps.BroadcastEvent(ctx, "users", "changed", struct{ Users []user }{users})
		} else {
			err = ps.Broadcast(ctx, "users", usersMessage{Users: users})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
