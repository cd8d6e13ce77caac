package node

import (
	"math"

	"gonode/internal/util/memory"
)

// shares divides the program's memory among the three parts of a node that keep data for a while. Each may use half of it, and
// together they may use three quarters. The rest is left for running functions and the garbage collector.
type shares struct {
	queues      *memory.Share // services, mailboxes, subscriptions and the console
	streams     *memory.Share // downloads and uploads
	connections *memory.Share // partly received messages and unsent replies
}

func newShares(c *Config) shares {
	half := memory.Part(2, math.MaxInt/2)
	largest := max(half, c.maxMemory()) // the connections get more than half if the user has raised MaxFrame
	pool := memory.NewPool(largest + half/2)
	share := func(limit int) *memory.Share { return pool.Share(limit/4, limit) }
	return shares{queues: share(c.maxQueued), streams: share(half), connections: share(c.maxMemory())}
}
