package pg

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/otp/protected"
	"gonode/internal/testkit/testenv"
	"gonode/node"
	"gonode/node/nodetest"
)

// These tests share groups between Go nodes. The integration tests use Erlang nodes.

func TestMain(m *testing.M) { testenv.Main(m) }

const patience = 30 * time.Second

func open(t *testing.T, n *node.Node, name string) *Scope {
	t.Helper()
	s, err := Open(n, name)
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

func process(t *testing.T, n *node.Node) *node.Mailbox {
	t.Helper()
	box, err := n.Mailbox("")
	require.NoError(t, err)
	return box
}

// await waits until a group has the given members.
func await(t *testing.T, s *Scope, group any, want ...*node.Mailbox) {
	t.Helper()
	var pids []gen.PID
	for _, box := range want {
		pids = append(pids, box.PID())
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var members []gen.PID
	for members = range s.Watch(ctx, group) {
		if slices.Equal(sorted(members), sorted(pids)) {
			return
		}
	}
	require.Fail(t, "the group has other members", "%v, want %v", members, pids)
}

// sorted returns the node name and ID of each pid, in sorted order. It leaves out the creation field, because two nodes may
// see different values for the same process.
func sorted(pids []gen.PID) []string {
	names := []string{}
	for _, pid := range pids {
		names = append(names, fmt.Sprint(string(pid.Node), pid.ID))
	}
	slices.Sort(names)
	return names
}

// TestNodesShareGroups shows that all nodes see processes join, leave and exit, even if one of the nodes is hidden.
func TestNodesShareGroups(t *testing.T) {
	for name, hidden := range map[string]bool{"visible": false, "hidden": true} {
		t.Run(name, func(t *testing.T) {
			a, b := nodetest.Start(t), nodetest.Start(t, func(c *node.Config) { c.Hidden = hidden })
			onA, other := open(t, a, "pg"), open(t, a, "other")
			x := process(t, a)
			y := process(t, a)
			z := process(t, b)
			require.NoError(t, onA.Join("team", x.PID(), y.PID()))
			require.NoError(t, other.Join("team", x.PID()))
			require.NoError(t, a.Connect(t.Context(), b.Name()))

			onB := open(t, b, "pg")
			await(t, onB, "team", x, y)
			require.NoError(t, onB.Join("team", z.PID(), z.PID()))
			await(t, onA, "team", x, y, z, z)
			require.ElementsMatch(t, onA.Members("team"), onA.Members([]byte("team")))
			require.Empty(t, onA.Members(gen.Atom("team")), "an atom is another name")

			require.NoError(t, onB.Join(gen.Atom("team"), z.PID()))
			await(t, onA, gen.Atom("team"), z)
			require.ElementsMatch(t, []any{[]byte("team"), gen.Atom("team")}, onA.Groups())
			onB.Leave("team", z.PID())
			await(t, onA, "team", x, y, z)
			z.Close()
			await(t, onA, "team", x, y)
			await(t, onA, gen.Atom("team"))
			onA.Leave("team", y.PID(), z.PID())
			onA.Leave("team", y.PID())
			await(t, onB, "team", x)
			require.Equal(t, []any{[]byte("team")}, onB.Groups())
			await(t, other, "team", x)

			onA.Close()
			await(t, onB, "team")
			require.ErrorIs(t, onA.Join("team", x.PID()), ErrClosed)
			onA = open(t, a, "pg")
			require.NoError(t, onA.Join("team", x.PID()))
			await(t, onB, "team", x)

			require.True(t, a.Disconnect(b.Name()))
			await(t, onB, "team")
			require.NoError(t, a.Connect(t.Context(), b.Name()))
			await(t, onB, "team", x)
		})
	}
}

func TestScopeRejectsInvalidArguments(t *testing.T) {
	a := nodetest.Start(t)
	s := open(t, a, "pg")
	_, err := Open(a, "pg")
	require.ErrorIs(t, err, gen.ErrTaken)
	_, err = Open(a, "")
	require.ErrorContains(t, err, "needs a name")
	require.ErrorContains(t, s.Join("team", gen.PID{Node: "b@127.0.0.1", ID: 7}), "is on b@127.0.0.1")
	require.ErrorContains(t, s.Join(func() {}, process(t, a).PID()), "join a process group: ")
	s.Leave(func() {}, process(t, a).PID())
	require.NoError(t, s.Join("team"))
	require.Empty(t, s.Groups())
}

// An Erlang scope may crash if it receives a join or a leave before the full list of members.
func TestMemberListIsSentBeforeJoinsAndLeaves(t *testing.T) {
	a, b := nodetest.Start(t), nodetest.Start(t)
	s, x := open(t, a, "pg"), process(t, a)
	require.NoError(t, s.Join(gen.Atom("x"), x.PID()))
	peer, err := b.Mailbox("pg") // plays an Erlang scope
	require.NoError(t, err)
	require.NoError(t, a.Connect(t.Context(), b.Name()))

	var scope gen.PID
	hear := func(want string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		m, err := peer.Receive(ctx)
		require.NoError(t, err)
		scope = m.From
		require.Equal(t, want, regexp.MustCompile(`<.*?>`).ReplaceAllString(etf.Format(m.Body), "pid"))
	}
	hear("{discover,pid}")
	y := process(t, b)
	require.NoError(
		t,
		peer.Send(t.Context(), scope, protected.Sync(peer.PID(), []protected.Group{{Name: gen.Atom("x"), Members: []gen.PID{y.PID()}}})),
	)
	await(t, s, gen.Atom("x"), x, y)
	hear("{sync,pid,[{x,[pid]}]}")
	s.Leave(gen.Atom("x"), x.PID())
	require.NoError(t, s.Join(gen.Atom("z"), x.PID()))
	hear("{leave,pid,[pid],[x]}")
	hear("{join,pid,z,[pid]}")
	require.NoError(t, peer.Send(t.Context(), scope, protected.Discover(peer.PID())))
	hear("{sync,pid,[{z,[pid]}]}")

	// Simulate a nodeup that the scope handles only after the connection has been replaced. The other scope may have lost
	// our members by then, so the full list must be sent again.
	require.NoError(t, s.box.Send(t.Context(), s.box.PID(), gen.Atom(b.Name())))
	hear("{discover,pid}")
	hear("{sync,pid,[{z,[pid]}]}")
	require.NoError(t, s.Join(gen.Atom("x"), x.PID()))
	s.Leave(gen.Atom("z"), x.PID())
	x.Close()
	hear("{join,pid,x,[pid]}")
	hear("{leave,pid,[pid],[z]}")
	hear("{leave,pid,[pid],[x]}")
}

// The scope must request the members again even if the old connection's member list is still in its mailbox.
func TestBusyScopeRequestsMembersAgainAfterReconnect(t *testing.T) {
	a, b := nodetest.Start(t), nodetest.Start(t)
	s, x := open(t, a, "pg"), process(t, b)
	peer, err := b.Mailbox("pg") // plays an Erlang scope
	require.NoError(t, err)
	discovered := func() (scope gen.PID) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for {
			m, err := peer.Receive(ctx)
			require.NoError(t, err)
			if strings.HasPrefix(etf.Format(m.Body), "{discover,") {
				return m.From
			}
		}
	}
	require.NoError(t, a.Connect(t.Context(), b.Name()))
	scope := discovered()

	s.mu.Lock() // keeps the scope busy
	require.NoError(t, peer.Send(t.Context(), scope, protected.Sync(peer.PID(), []protected.Group{{Name: "old", Members: []gen.PID{x.PID()}}})))
	_, err = b.Ping(t.Context(), a.Name()) // ensures that the list has arrived
	require.NoError(t, err)
	require.True(t, a.Disconnect(b.Name()))
	require.NoError(t, a.Connect(t.Context(), b.Name()))
	s.mu.Unlock()
	discovered()
}

// A call without a reply would delay the node's shutdown.
func TestScopeAnswersUnknownCalls(t *testing.T) {
	n := nodetest.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.ErrorContains(t, n.Call(ctx, open(t, n, "pg").box.PID(), gen.Atom("unknown"), etf.OK(nil)), "badarg")
}

// TestDrainingNodeLeavesItsGroupsFirst checks that a draining node leaves its groups first, and still serves callers that
// found it earlier.
func TestDrainingNodeLeavesItsGroupsFirst(t *testing.T) {
	a, b := nodetest.Start(t), nodetest.Start(t)
	here, there := open(t, a, "pg"), open(t, b, "pg")
	require.NoError(t, a.Connect(t.Context(), b.Name()))
	require.NoError(t, node.Serve(a, "geo", func(context.Context, any) (any, error) { return nil, nil },
		node.OnStart(func(pid gen.PID) { require.NoError(t, here.Join("geo", pid)) })))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	members := func(count int) (pids []gen.PID) {
		for pids = range there.Watch(ctx, "geo") {
			if len(pids) == count {
				break
			}
		}
		return pids
	}
	geo := members(1)[0]
	late := make(chan error, 1)
	a.OnDrain(func() {
		members(0)
		late <- b.Call(ctx, geo, 1, nil)
	})
	require.NoError(t, a.Drain(ctx))
	require.NoError(t, <-late, "a caller that has found it just before")
	require.ErrorIs(t, b.Call(ctx, geo, 1, nil), gen.ErrProcessUnknown)
}

// A join sent on the old connection may have been lost, and an Erlang scope crashes if it receives a leave without the join.
func TestNoChangesAreSentOnNewConnectionBeforeMemberList(t *testing.T) {
	a, b := nodetest.Start(t), nodetest.Start(t)
	other, err := b.Mailbox("pg")
	require.NoError(t, err)
	next := func() any {
		m, err := other.Receive(t.Context())
		require.NoError(t, err)
		tuple := m.Body.(etf.Tuple)
		if cast, ok := tuple[1].(etf.Tuple); ok {
			tuple = cast
		}
		return tuple[0]
	}
	require.NoError(t, a.Connect(t.Context(), b.Name()))
	s := open(t, a, "pg")
	require.Equal(t, gen.Atom("discover"), next())
	require.NoError(t, other.Send(t.Context(), gen.ProcessID{Name: "pg", Node: gen.Atom(a.Name())}, protected.Sync(other.PID(), nil)))
	require.Equal(t, gen.Atom("sync"), next())

	s.mu.Lock() // keeps the scope from noticing the new connection
	a.Disconnect(b.Name())
	require.Eventually(t, func() bool { return a.Connect(t.Context(), b.Name()) == nil }, patience, time.Millisecond)
	s.broadcast(protected.Leave(s.box.PID(), protected.Group{Name: "team", Members: []gen.PID{s.box.PID()}}))
	s.mu.Unlock()
	require.Equal(t, gen.Atom("discover"), next())
}

// Pick waits until the group has a member. It fails if the context expires or the scope is closed first.
func TestPickWaitsForMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := nodetest.Start(t)
		s, box := open(t, n, "pg"), process(t, n)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := s.Pick(short, "web")
		require.ErrorIs(t, err, context.DeadlineExceeded)

		time.AfterFunc(time.Second, func() { _ = s.Join("web", box.PID()) })
		pid, err := s.Pick(t.Context(), "web")
		require.NoError(t, err)
		require.Equal(t, box.PID(), pid)

		s.Close()
		_, err = s.Pick(t.Context(), "web")
		require.ErrorIs(t, err, ErrClosed)
	})
}

// A scope lives as long as its node, so it must keep nothing for members, watchers and peers that have gone.
func TestScopeForgetsWhatHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peer := nodetest.Pair(t)
		s, remote := open(t, n, "pg"), open(t, peer.Node, "pg")
		leaves, exits, far := process(t, n), process(t, n), process(t, peer.Node)
		require.NoError(t, s.Join("near", leaves.PID(), exits.PID()))
		require.NoError(t, remote.Join("far", far.PID()))
		await(t, s, "far", far)
		await(t, s, "only watched")
		s.mu.Lock()
		monitor := s.members[leaves.PID()].monitor
		s.mu.Unlock()

		s.Leave("near", leaves.PID())
		exits.Close()
		peer.Disconnect()
		synctest.Wait()

		s.mu.Lock()
		defer s.mu.Unlock()
		require.False(t, s.box.Demonitor(monitor), "a process that has left is still monitored")
		require.Zero(t, len(s.members), "members")
		require.Zero(t, len(s.peers), "peers")
		require.Zero(t, len(s.groups), "groups")
	})
}

func TestClosedScopeHasNoMembers(t *testing.T) {
	n := nodetest.Start(t)
	s := open(t, n, "pg")
	require.NoError(t, s.Join("team", process(t, n).PID()))
	s.Close()
	require.Empty(t, s.Members("team"))
}
