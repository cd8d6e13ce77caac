package phoenix

import (
	"context"
	"errors"
	"fmt"

	"gonode/etf"
	"gonode/internal/util/private"
	"gonode/node"
)

// This file implements the receiving side of a PubSub. Its methods must be called with ps.mu held, unless they lock it
// themselves.

// start starts this node's workers, unless an earlier subscription has already done so.
func (ps *PubSub) start() error {
	switch {
	case ps.ended:
		return ErrClosed
	case len(ps.workers) > 0:
		return nil
	}
	// The pool size is unknown until another node connects, so always start the first worker. Most pools have only one.
	if err := ps.join(etf.Atom(ps.adapter)); err != nil {
		return fmt.Errorf("subscribe to %s: %w", ps.name, err)
	}
	ps.joinAll()
	go ps.follow()
	return nil
}

// follow starts workers for groups that appear later. It returns when the node stops.
func (ps *PubSub) follow() {
	for range ps.app.scope.Changes(context.Background()) {
		ps.mu.Lock()
		ps.joinAll()
		ps.mu.Unlock()
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.ended = true
	for _, subscriptions := range ps.topics {
		for s := range subscriptions {
			s.end(ErrClosed)
		}
	}
	clear(ps.topics)
}

// joinAll starts the missing workers. If one fails to start, it is retried after the next change.
func (ps *PubSub) joinAll() {
	for _, group := range ps.groups() {
		if _, ok := ps.workers[group]; !ok {
			_ = ps.join(group)
		}
	}
}

// join starts a worker and adds it to group. The worker is registered under the group's name, so that
// Phoenix.PubSub.direct_broadcast/4 can find it.
func (ps *PubSub) join(group etf.Atom) error {
	n := ps.app.node
	refuse := func(context.Context, etf.Raw) (any, error) {
		return nil, errors.New("PubSub workers don't answer calls")
	}
	if err := node.Serve(n, string(group), refuse, node.OnMessage(ps.deliver), private.Of(n).Unrestricted); err != nil {
		return err
	}
	pid, err := n.Whereis(context.Background(), n.Name(), string(group))
	if err != nil {
		return err
	}
	if err := ps.app.scope.Join(group, pid); err != nil {
		return err
	}
	ps.workers[group] = struct{}{}
	return nil
}

// deliver handles a broadcast that a worker has received.
func (ps *PubSub) deliver(_ context.Context, f forward[etf.Raw]) {
	if overflowed := ps.push(f); overflowed {
		ps.app.node.Logger().Warn("broadcasts dropped because a subscriber is too slow", "topic", f.Topic)
	}
}

// push queues a message for every subscription to its topic, and reports whether one of them has begun to drop messages.
// It never blocks.
func (ps *PubSub) push(f forward[etf.Raw]) (overflowed bool) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	subscriptions := ps.topics[f.Topic]
	if len(subscriptions) == 0 {
		return false
	}
	b := newBroadcast(newMessage(f.Topic, f.Message))
	for s := range subscriptions {
		if s.push(b) {
			overflowed = true
		}
	}
	return overflowed
}

// ignores reports whether this node's workers would discard a message to a topic. If ps has none, they belong to a PubSub
// whose name differs only in the prefix "Elixir.", and which has its own topics.
func (ps *PubSub) ignores(topic string) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return len(ps.workers) > 0 && len(ps.topics[topic]) == 0
}

func (ps *PubSub) remove(s *Subscription) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.topics[s.topic], s)
	if len(ps.topics[s.topic]) == 0 {
		delete(ps.topics, s.topic)
	}
}
