package gossip

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/cluster/heard"
)

// TestMembers runs the scripts in testdata/members. Each line has a time and an event. If the event changes the list of
// nodes, the new list follows "->". If a packet is ignored, the reason follows instead.
//
//	0s    a@h from 10.0.0.1          -> a@h
//	1s    a@h from 10.0.0.1
//	2s    goodbye a@h from 10.0.0.9  -> a goodbye from another address than the node's
//	21s   sweep                      -> none
func TestMembers(t *testing.T) {
	files, err := filepath.Glob("testdata/members/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		m := &members{expire: 20 * time.Second, nodes: make(heard.Table[netip.AddrPort])}
		for line := range strings.Lines(string(text)) {
			line, _, _ = strings.Cut(line, "#")
			if command, want, _ := strings.Cut(line, "->"); strings.TrimSpace(command) != "" {
				require.Equal(t, strings.TrimSpace(want), runMembers(t, m, strings.Fields(command)), "%s: %s", file, line)
			}
		}
	}
}

func runMembers(t *testing.T, m *members, words []string) string {
	after, err := time.ParseDuration(words[0])
	require.NoError(t, err)
	now := time.Unix(1e9, 0).Add(after)
	var changed bool
	var drop Drop
	if words[1] == "sweep" {
		changed = m.nodes.Sweep(now)
	} else {
		p := Packet{
			At:   now,
			Kind: Heartbeat,
			Node: words[len(words)-3],
			From: netip.AddrPortFrom(netip.MustParseAddr(words[len(words)-1]), 45892),
		}
		if words[1] == "goodbye" {
			p.Kind = Goodbye
		}
		changed, drop = m.apply(&p)
	}
	switch {
	case drop != "":
		return string(drop)
	case !changed:
		return ""
	case len(m.nodes) == 0:
		return "none"
	}
	var names []string
	for _, n := range m.list() {
		names = append(names, n.Name)
	}
	return strings.Join(names, " ")
}

// One sender address can fill at most a quarter of the table, and the table has a maximum size.
func TestMemberTableIsBounded(t *testing.T) {
	m := &members{expire: time.Minute, nodes: make(heard.Table[netip.AddrPort])}
	now := time.Unix(1e9, 0)
	hear := func(name, source int) Drop {
		_, drop := m.apply(
			&Packet{
				At:   now,
				Kind: Heartbeat,
				Node: fmt.Sprintf("n%d@h", name),
				From: netip.AddrPortFrom(numbered(source), 45892),
			},
		)
		return drop
	}
	for i := range maxPerSource {
		require.Empty(t, hear(i, 0))
	}
	require.Equal(t, DropCrowded, hear(heard.MaxNodes, 0))
	for i := range heard.MaxNodes - maxPerSource {
		require.Empty(t, hear(maxPerSource+i, 1+i))
	}
	require.Equal(t, DropCrowded, hear(heard.MaxNodes, heard.MaxNodes))
	require.Empty(t, hear(0, 0), "known nodes stay")
	require.Len(t, m.nodes, heard.MaxNodes)
	require.True(t, m.nodes.Sweep(now.Add(time.Minute)))
	require.Empty(t, m.nodes)
}
