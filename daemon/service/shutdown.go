package service

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"gonode/internal/util/safe"
	"gonode/node"
)

// DrainTime is how long calls and streams get to finish by default when a program shuts down. The program exits at most
// five seconds later, which fits the 30 seconds that the systemd unit and Kubernetes' default grace period allow.
const DrainTime = 25 * time.Second

// The steps of a shutdown end at the latest this long after the drain time. The fifth second is for writing the log.
const (
	drainMargin = time.Second     // the readers of interrupted streams fetch the cause
	stopMargin  = 3 * time.Second // Program.Stop runs, and the node leaves the cluster
	exitMargin  = 4 * time.Second // hooks and HTTP requests finish
)

// shutdownLimits computes the deadlines for the steps of a shutdown. All of them count from its beginning, so that slow
// steps don't add up.
type shutdownLimits struct {
	drainEnd func() time.Time // the first call marks the beginning of the shutdown
}

// newShutdownLimits returns the limits of a shutdown that begins when ctx is done, or when a deadline is first needed.
func newShutdownLimits(ctx context.Context, drainTime time.Duration) shutdownLimits {
	drainEnd := sync.OnceValue(func() time.Time { return time.Now().Add(drainTime) })
	context.AfterFunc(ctx, func() { drainEnd() })
	return shutdownLimits{drainEnd}
}

// drain returns the deadline for calls and streams.
func (l shutdownLimits) drain() time.Time { return l.drainEnd().Add(drainMargin) }

// stop returns the deadline for the program's own code and for leaving the cluster. It is the end of the drain time,
// unless that is less than stopMargin away.
func (l shutdownLimits) stop() time.Time {
	missing := stopMargin - time.Until(l.drainEnd())
	return l.drainEnd().Add(min(max(missing, 0), stopMargin))
}

// exit returns the deadline for hooks and HTTP requests.
func (l shutdownLimits) exit() time.Time { return l.drainEnd().Add(exitMargin) }

// finish lets running calls finish, calls Program.Stop, and shuts down the node. end cancels the context of
// Program.Start.
func (r *runner) finish(n *node.Node, end func(), limits shutdownLimits) error {
	draining, cancel := context.WithDeadline(context.Background(), limits.drain())
	defer cancel()
	_ = n.Drain(draining) // Shutdown logs which calls are interrupted

	ctx, cancel := context.WithDeadline(context.Background(), limits.stop())
	defer cancel()
	limit := time.Until(limits.stop()).Round(time.Second)
	var err error
	if r.program.Stop != nil {
		end()
		err = safe.Run(ctx, func() error { return r.program.Stop(ctx) })
	}
	left := leaveError(n.Shutdown(ctx), limit)
	if _, hangs := err.(*safe.Hang); hangs {
		left = nil // there was no time
	}
	return errors.Join(safe.Blame("Options.Stop", err), left)
}

// ShutdownTime is the shutdown timeout for nodes that have no services.
const ShutdownTime = 5 * time.Second

// Leave shuts down a node or a server, and returns an error if that takes longer than limit.
func Leave(n interface{ Shutdown(context.Context) error }, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return leaveError(n.Shutdown(ctx), limit)
}

func leaveError(err error, limit time.Duration) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("leave the cluster: %w: processes or connections did not stop within %v", err, limit)
}
