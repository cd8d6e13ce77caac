package doctor

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/daemon/service"
	"gonode/internal/testkit/freeport"
	"gonode/internal/testkit/testenv"
	"gonode/node"
)

// Tests that need an Erlang node are in integration/inspect.

func TestMain(m *testing.M) { testenv.Main(m) }

func TestMulticastNeedsUsableInterface(t *testing.T) {
	lo := net.Interface{Name: "lo", Flags: net.FlagUp | net.FlagLoopback | net.FlagMulticast}
	down := net.Interface{Name: "eth1", Flags: net.FlagMulticast}
	plain := net.Interface{Name: "eth2", Flags: net.FlagUp}
	eth := net.Interface{Name: "eth0", Flags: net.FlagUp | net.FlagMulticast}
	require.Equal(t, "supported on eth0", multicast([]net.Interface{lo, down, plain, eth}, nil).Text)
	for _, f := range []Finding{multicast([]net.Interface{lo, down, plain}, nil), multicast(nil, errors.New("x"))} {
		require.Equal(t, LevelNote, f.Level)
		require.Equal(t, causeMulticast, f.Cause)
		require.NotEmpty(t, f.Fix)
	}
}

func TestConnectivityCheckSkipsEPMDIfPortIsFixed(t *testing.T) {
	n, err := node.Start(
		t.Context(),
		node.Config{Name: "a@127.0.0.1", Cookie: "secret", EPMD: epmd.None, Logger: slog.New(slog.DiscardHandler)},
	)
	require.NoError(t, err)
	defer service.Leave(n, service.ShutdownTime)
	port := uint16(n.Addr().(*net.TCPAddr).Port)
	d := &Doctor{
		Self:        "gonode@127.0.0.1",
		Cookie:      "secret",
		NodePort:    port,
		EPMDPort:    freeport.Get(),
		StepTimeout: 10 * time.Second,
	}
	found := d.Path(t.Context(), "a@127.0.0.1")
	require.Equal(t, LevelOK, found[len(found)-1].Level, found)
	d.NodePort = 0
	found = d.Path(t.Context(), "a@127.0.0.1")
	require.Equal(t, causeNoEPMD, found[len(found)-1].Cause, found)
}

func TestEPMDDescriptionIncludesOwnerAndNodes(t *testing.T) {
	a, b := epmd.Node{Name: "a", Port: 1}, epmd.Node{Name: "b", Port: 2}
	process, inNode := epmd.Owner{Program: "gonode", PID: 7}, epmd.Owner{Program: "gonode", PID: 7, Node: "a"}
	for _, tt := range []struct {
		owner epmd.Owner
		nodes []epmd.Node
		level string
		text  string
	}{
		{epmd.Owner{}, nil, LevelOK, "Erlang's epmd is running on this host; registered: no nodes"},
		{epmd.Owner{}, []epmd.Node{a, b}, LevelOK, "Erlang's epmd is running on this host; registered: a:1 b:2"},
		{process, []epmd.Node{a}, LevelOK, "gonode's epmd (process 7) is running on this host; registered: a:1"},
		{inNode, []epmd.Node{a}, LevelOK, "epmd in node a (gonode, process 7) is running on this host; registered: a:1"},
		{inNode, []epmd.Node{a, b}, LevelNote, "epmd in node a (gonode, process 7) is running on this host; registered: a:1 b:2"},
	} {
		f := describeEPMD(tt.owner, tt.nodes)
		require.Equal(t, tt.text, f.Text)
		require.Equal(t, tt.level, f.Level)
		require.Equal(t, tt.level == LevelNote, f.Fix != "")
	}
}

func TestDescribeFullMesh(t *testing.T) {
	require.Equal(t, "a@h isn't connected to any other visible node", describeFullMesh([]string{"a@h"}))
	require.Equal(t, "all 2 visible nodes are connected to each other: a@h b@h", describeFullMesh([]string{"a@h", "b@h"}))
}

func TestHostNameIsOnlyCheckedIfNodesMayUseIt(t *testing.T) {
	for _, tt := range []struct {
		self      string
		nodes     []string
		isChecked bool
	}{
		{"gonode@10.0.0.1", []string{"a@10.0.0.1", "b@fdaa::2"}, false},
		{"go@10.0.0.1", nil, false},
		{"gonode@10.0.0.1", []string{"a@10.0.0.1", "b@db.example.org"}, true},
		{"me@desk.lan", []string{"a@10.0.0.1"}, true},
		{"", nil, true},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // no DNS server is asked
		f := (&Doctor{Self: tt.self}).hostname(ctx, tt.nodes)
		require.Equal(t, tt.isChecked, strings.Contains(f.Text, "resolve"), "%v: %s", tt, f.Text)
		if !tt.isChecked {
			require.Equal(t, LevelOK, f.Level)
		}
	}
}

func TestLoopbackNamesAreNotRemote(t *testing.T) {
	for self, want := range map[string]bool{
		"a@127.0.0.1": false,
		"a@localhost": false,
		"a@::1":       false,
		"a@10.0.0.1":  true,
		"a@host":      true,
	} {
		require.Equal(t, want, (&Doctor{Self: self}).isSelfRemote(), self)
	}
}
