package hosts

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"gonode/strategy"
)

// maxHosts is the maximum number of hosts that are polled.
const maxHosts = 1000

var tooManyHosts = fmt.Sprintf("the node names on more than %d hosts are only guessed: set basename to the exact name", maxHosts)

// Named wraps a strategy that discovers hosts but can only guess the names of their nodes. It replaces the guesses with
// the names registered in each host's epmd.
type Named struct {
	Find     strategy.Func // the wrapped strategy; only guessed names are replaced (see isUnnamed)
	Client   Client
	Interval time.Duration // how often each host is queried
}

// Run implements strategy.Strategy.
func (s *Named) Run(ctx context.Context, out chan<- strategy.Set) error {
	ctx, cancel := context.WithCancel(ctx)
	g := Group{
		Client: s.Client, Interval: s.Interval, Logger: slog.New(slog.DiscardHandler), Answers: make(chan Answer),
	}
	sets, ended := make(chan strategy.Set), make(chan error, 1)
	go func() { ended <- s.Find(ctx, sets) }() // exits when ctx is done
	defer g.Wait()
	defer cancel()
	var found strategy.Set
	for send := false; ; {
		select {
		case found = <-sets:
			g.follow(ctx, found.Nodes)
			send = true
		case a := <-g.Answers:
			send = g.Take(a)
		case err := <-ended:
			return err
		}
		set := g.name(found)
		if !send || set.Partial == strategy.ErrPending && len(set.Nodes) == 0 {
			continue
		}
		if err := strategy.Send(ctx, out, set); err != nil {
			<-ended
			return err
		}
	}
}

// isUnnamed reports whether the node's name must be looked up in epmd.
func isUnnamed(n strategy.Node) bool { return strategy.IsPattern(n.Basename) && n.Address == "" }

// follow starts polling the hosts of nodes whose names must be looked up, and stops polling all other hosts.
func (g *Group) follow(ctx context.Context, nodes []strategy.Node) {
	wanted := make(map[*Host]bool)
	for _, n := range nodes {
		if !isUnnamed(n) || len(wanted) == maxHosts {
			continue
		}
		h := g.hostOf(n)
		if h == nil {
			_, host, _ := strings.Cut(n.Name, "@")
			h = &Host{Name: host, Addresses: []string{host}, Basename: n.Basename}
			g.Start(ctx, h)
		}
		h.Origin = n.Origin
		wanted[h] = true
	}
	g.Remove(func(h *Host) bool { return !wanted[h] })
}

// hostOf returns the polled Host that matches n's host name and Basename, or nil if there is none.
func (g *Group) hostOf(n strategy.Node) *Host {
	_, host, _ := strings.Cut(n.Name, "@")
	for _, h := range g.hosts {
		if h.Name == host && h.Basename == n.Basename {
			return h
		}
	}
	return nil
}

// name returns the set with its guessed node names replaced by those from epmd. If a host doesn't respond, the names
// from its last response are used.
func (g *Group) name(found strategy.Set) strategy.Set {
	var unreachable error
	var unmatched []string
	named := strategy.Set{Partial: found.Partial, Warning: found.Warning, Skipped: slices.Clone(found.Skipped)}
	for _, n := range found.Nodes {
		alive, host, _ := strings.Cut(n.Name, "@")
		h := g.hostOf(n)
		if !isUnnamed(n) {
			named.Nodes = append(named.Nodes, n)
			continue
		}
		if h == nil {
			named.Nodes = append(named.Nodes, n)
			named.Warning = cmp.Or(named.Warning, tooManyHosts)
			continue
		}
		named.Warning = cmp.Or(named.Warning, h.Warning())
		named.Skipped = append(named.Skipped, h.skipped()...)
		isLikely, _ := path.Match(n.Basename, alive)
		named.Nodes = append(named.Nodes, h.Nodes...)
		unmatched = append(unmatched, h.others...)
		switch {
		case h.Err == strategy.ErrPending:
			named.Partial = h.Err // takes precedence over other errors
		case h.Err == nil || len(h.Nodes) > 0:
		case isLikely: // epmd is unreachable, but the guessed name matches the pattern, so use it
			named.Nodes = append(named.Nodes, n)
		default:
			unreachable = cmp.Or(unreachable, fmt.Errorf("the names of the nodes on %s are unknown: %w", host, h.Err))
			named.Skipped = append(named.Skipped, strategy.Skipped{Name: host, Reason: "epmd on that host is unreachable, so the names of its nodes are unknown"})
		}
	}
	named.Nodes = strategy.Merge(named.Nodes)
	switch {
	case unreachable != nil && len(named.Nodes) == 0:
		named.Partial = cmp.Or(named.Partial, unreachable)
	case unreachable != nil:
		named.Warning = cmp.Or(named.Warning, unreachable.Error())
	case len(named.Nodes) == 0 && len(unmatched) > 0:
		slices.Sort(unmatched)
		known := strings.Join(slices.Compact(unmatched), ", ")
		warning := fmt.Sprintf("no node name matches basename; epmd lists %.200s", known)
		named.Warning = cmp.Or(named.Warning, warning)
	}
	return named
}
