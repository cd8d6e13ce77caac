package epmd

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
	"gonode/internal/cluster/polls"
	"gonode/internal/testkit/strategytest"
	"gonode/strategy"
)

// anyHost is a fake Client. Each host has one node, named "n" plus the first label of the host name. The host "hang"
// doesn't respond, and the host "dead" refuses connections.
type anyHost struct {
	mu    sync.Mutex
	asked map[string]int
}

func (f *anyHost) Names(ctx context.Context, host string) ([]epmd.Node, error) {
	f.mu.Lock()
	if f.asked == nil {
		f.asked = make(map[string]int)
	}
	f.asked[host]++
	f.mu.Unlock()
	first, _, _ := strings.Cut(host, ".")
	switch first {
	case "hang":
		<-ctx.Done()
		return nil, ctx.Err()
	case "dead":
		return nil, errors.New("refused")
	}
	return []epmd.Node{{Name: "n" + first, Port: 1}}, nil
}

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func TestFollowsChangesToHostsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		path := filepath.Join(t.TempDir(), "hosts")
		write(t, path, "'a.example.org'.\n'b.example.org'.\n")
		client := &anyHost{}
		r := strategytest.Run(
			t,
			&Strategy{
				Self:       "go@c.example.org",
				HostsFiles: []string{path},
				Client:     client,
				Logger:     slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})),
			},
		)
		r.Until("na@a.example.org nb@b.example.org")

		write(t, path, "'b.example.org'.\n'c.example.org'. % new\n")
		r.Until("nb@b.example.org nc@c.example.org")
		write(t, path, "% with a comment\n'b.example.org'.\n'c.example.org'.\n")
		for range 3 {
			require.Equal(t, "nb@b.example.org nc@c.example.org", r.Text(), "the hosts are unchanged, so no result is pending")
		}

		write(t, path, "'b.example.org'\n'c.example.org'.\n")
		r.Until(
			"nb@b.example.org nc@c.example.org (" + path + ": line 1: \"'b.example.org'\" is not a host: write it in single quotes, followed by a period)",
		)
		require.NoError(t, os.Remove(path))
		set := r.Next()
		for !errors.Is(set.Partial, fs.ErrNotExist) {
			set = r.Next()
		}
		require.Len(t, set.Nodes, 2, "the hosts are still polled")
		write(t, path, "")
		r.Until("")
		require.Equal(t, 1, strings.Count(log.String(), `known ones" origin="hosts file"`))
	})
}

func TestHostRemovedFromFileIsNoLongerPolled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "hosts")
		write(t, path, "a.\nb.\n")
		client := &anyHost{}
		r := strategytest.Run(t, &Strategy{HostsFiles: []string{path}, Client: client})
		r.Until("na@a nb@b")
		write(t, path, "b.\n")
		r.Until("nb@b")
		synctest.Wait()
		client.mu.Lock()
		clear(client.asked)
		client.mu.Unlock()
		for range 5 {
			r.Next()
		}
		r.Stop()
		require.Contains(t, client.asked, "b")
		require.NotContains(t, client.asked, "a")
	})
}

func TestUnresponsiveHostInFileDoesNotDelayOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "hosts")
		write(t, path, "hang.\ndead.\na.\n")
		begin := time.Now()
		r := strategytest.Run(t, &Strategy{HostsFiles: []string{path}, Client: &anyHost{}})
		r.Until("na@a (host hang: it has not answered yet\nhost dead: refused)")
		require.Less(t, time.Since(begin), time.Second)
	})
}

// If the local node has a short name, the discovered nodes get short names too, although hosts are queried by
// their full names.
func TestDiscoveredNodesGetShortNamesIfLocalNodeHasOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "hosts")
		write(t, path, "'a.example.org'.")
		client := &anyHost{}
		r := strategytest.Run(t, &Strategy{Self: "go@c", HostsFiles: []string{path}, Client: client})
		r.Until("na@a")
		r.Stop()
		require.Contains(t, client.asked, "a.example.org")
	})
}

// The first file that exists is used, even if it is invalid.
func TestFirstExistingHostsFileIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		home := t.TempDir()
		root := t.TempDir()
		t.Chdir(dir)
		r := strategytest.Run(t, &Strategy{HostsFiles: HostsFiles(home, root), Client: &anyHost{}})
		set := r.Next()
		require.Empty(t, set.Nodes)
		require.ErrorIs(t, set.Partial, fs.ErrNotExist)
		require.ErrorContains(t, set.Partial, "no hosts file: create one of .hosts.erlang, "+home)

		write(t, filepath.Join(root, ".hosts.erlang"), "'root'.")
		r.Until("nroot@root")
		write(t, filepath.Join(home, ".hosts.erlang"), "'home'.")
		r.Until("nhome@home")
		write(t, filepath.Join(dir, ".hosts.erlang"), "'here'")
		r.Until("nhome@home (.hosts.erlang: line 1: \"'here'\" is not a host: write it in single quotes, followed by a period)")
		write(t, filepath.Join(dir, ".hosts.erlang"), "'here'.")
		r.Until("nhere@here")
	})
}

// The node would wait forever for a name that it can't dial.
func TestLocalNodeOnLoopbackHostKeepsItsName(t *testing.T) {
	for _, c := range []struct{ self, host, want string }{
		{"go@10.0.0.1", "localhost", "go@10.0.0.1 shop@localhost"},
		{"go@web", "127.0.0.1", "go@web shop@127.0.0.1"},
		{"go@web", "localhost", "go@localhost shop@localhost"}, // the node can dial that name
		{"go@10.0.0.1", "db", "go@db shop@db"},
		{"other@10.0.0.1", "localhost", "go@localhost shop@localhost"},
	} {
		synctest.Test(t, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "hosts")
			write(t, path, "'"+c.host+"'.")
			client := &fakeHosts{names: map[string]string{c.host: "go shop"}}
			r := strategytest.Run(t, &Strategy{Self: c.self, HostsFiles: []string{path}, Client: client})
			require.Equal(t, c.want, r.Text(), c)
		})
	}
}

// A node is first only if discovery has worked since it connected.
func TestRefreshReadsHostsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "hosts")
		s := &Strategy{HostsFiles: []string{path}, Interval: time.Hour, Client: &anyHost{}}
		var tracker polls.Tracker
		r := strategytest.Run(t, strategy.Func(func(ctx context.Context, out chan<- strategy.Set) error {
			return s.Run(polls.WithTracker(ctx, &tracker), out)
		}))
		require.ErrorIs(t, r.Next().Partial, fs.ErrNotExist)

		time.Sleep(time.Second)
		write(t, path, "'a'.\n")
		since := time.Now()
		require.False(t, tracker.IsFresh(since))
		tracker.Refresh(since)
		r.Until("na@a")
		synctest.Wait()
		require.True(t, tracker.IsFresh(since))
	})
}
