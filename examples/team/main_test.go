package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/etf"

	"gonode/node/nodetest"
)

const timeout = 30 * time.Second

// output receives the lines that a node prints.
type output chan string

func (o output) Write(line []byte) (int, error) {
	o <- strings.TrimSpace(string(line))
	return len(line), nil
}

// await reads until the node has printed all the lines, in any order.
func (o output) await(t *testing.T, lines ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	for len(lines) > 0 {
		select {
		case printed := <-o:
			lines = slices.DeleteFunc(lines, func(line string) bool { return line == printed })
		case <-ctx.Done():
			t.Fatalf("the node has not printed %q", lines)
		}
	}
}

func TestPoolSurvivesCrashAndNetsplit(t *testing.T) {
	cluster := nodetest.NewCluster(t)
	shop := cluster.Start("shop", "-kernel", "start_pg", "true")
	join := func(name string) output {
		out := make(output, 100)
		require.NoError(t, start(t.Context(), out, cluster.StartGo(name)))
		return out
	}
	// callMembers waits until shop's group has the given size, and calls each member.
	callMembers := func(size int) (members []etf.PID) {
		t.Helper()
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			require.NoError(c, cluster.Node.RPC(t.Context(), shop.Name(), "pg", "get_members", &members, team))
			require.Len(c, members, size)
		}, timeout, 10*time.Millisecond)
		for _, pid := range members {
			shop.Call(pid, `"Ada"`).Returns(fmt.Sprintf(`{:ok, "Hello, Ada, from %s"}`, string(pid.Node)))
		}
		return members
	}

	one, two := join("team1"), join("team2")
	join("team3")
	one.await(t, "up: shop@127.0.0.1", "up: team2@127.0.0.1", "up: team3@127.0.0.1", "members: 3")
	two.await(t, "up: shop@127.0.0.1", "up: team1@127.0.0.1", "up: team3@127.0.0.1", "members: 3")
	for _, pid := range callMembers(3) {
		shop.Send(pid, ":hello")
	}
	one.await(t, "message: hello")

	cluster.Kill("team3")
	one.await(t, "down: team3@127.0.0.1", "members: 2")
	two.await(t, "down: team3@127.0.0.1", "members: 2")
	callMembers(2)

	// Each side takes itself for the whole pool.
	cluster.Split([]string{"shop", "team1"}, []string{"team2"})
	one.await(t, "down: team2@127.0.0.1", "members: 1")
	two.await(t, "down: team1@127.0.0.1", "down: shop@127.0.0.1", "members: 1")
	require.EqualValues(t, "team1@127.0.0.1", callMembers(1)[0].Node)

	cluster.Heal()
	one.await(t, "up: team2@127.0.0.1", "members: 2")
	two.await(t, "up: team1@127.0.0.1", "up: shop@127.0.0.1", "members: 2")
	callMembers(2)
}
