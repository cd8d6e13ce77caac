package kernel

import (
	"testing"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/node/internal/process"
)

func TestInitConnectListsKnownNodes(t *testing.T) {
	for name, test := range map[string]struct {
		cast    bool
		message string
		known   []gen.Atom
		ok      bool
	}{
		"OTP 25": {
			cast:    true,
			message: "{init_connect, {8, {1, 2}}, 'b@h', {locker, no_longer_a_pid, #{'a@h' => 8, {connection_id, 'a@h'} => 5, {pending, 'c@h'} => 8}, pid}}",
			known:   []gen.Atom{"a@h"}, ok: true,
		},
		"OTP 23":          {cast: true, message: "{init_connect, {5, 1}, 'b@h', {locker, x, ['a@h', 'c@h'], pid}}", known: []gen.Atom{"a@h", "c@h"}, ok: true},
		"unknown locker":  {cast: true, message: "{init_connect, {9, 1}, 'b@h', something}", ok: true},
		"another message": {cast: true, message: "{in_sync, 'b@h', true}"},
		"not a cast":      {cast: false, message: "{init_connect, {8, 1}, 'b@h', x}"},
		"nonsense":        {cast: true, message: "17"},
	} {
		t.Run(name, func(t *testing.T) {
			known, ok := parseInitConnect(process.Message{Cast: test.cast, Body: parse(t, test.message)})
			require.Equal(t, test.ok, ok)
			require.Equal(t, test.known, known)
		})
	}
}

// The integration tests cover the other rules for locks, with Erlang nodes.
func TestLocksAreLimitedPerNode(t *testing.T) {
	var s locks
	a, b := gen.PID{Node: "a@h", ID: 1}, gen.PID{Node: "b@h", ID: 1}
	id := func(resource string) lockRequest {
		return lockRequest{resource: etf.KeyOf(resource), requester: etf.KeyOf("me")}
	}
	add := func(resource string, holder gen.PID) bool {
		granted, _ := s.add(id(resource), holder, 2)
		return granted
	}
	require.True(t, add("x", a))
	require.True(t, add("y", a))
	require.True(t, add("y", a), "a already holds this lock")
	require.False(t, add("z", a), "a has reached the limit")
	require.True(t, add("z", b))
	m := new(process.Monitor)
	s.setMonitor(id("y"), a, m)
	require.Nil(t, s.remove(id("z"), a))
	require.Same(t, m, s.remove(id("y"), a))
	require.True(t, add("z", a))
	for _, resource := range []string{"x", "z"} {
		s.remove(id(resource), a)
	}
	s.remove(id("z"), b)
	require.Empty(t, s.held)
	require.Empty(t, s.holders)
}
