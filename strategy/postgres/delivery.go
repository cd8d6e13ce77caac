package postgres

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// probeChannel carries the notifications that test delivery. Elixir nodes would treat them as node names if they
	// were sent on the cluster's channel.
	probeChannel = "gonode_probe"

	// probeTime is the timeout for sending a test notification, and also for waiting for it to arrive.
	probeTime = 3 * time.Second
)

var errNoDelivery = errors.New("PostgreSQL does not deliver notifications on this connection: " +
	"connect to the server directly, or through a pooler in session mode instead of transaction mode")

// checkDelivery tests that c receives notifications while idle, and returns errNoDelivery if it doesn't. It sends a test
// notification from a second connection. Sending it on c would prove nothing: even behind a pooler in transaction mode, a
// connection receives its own notifications along with the response to the statement.
func (r *run) checkDelivery(ctx context.Context, c *conn) error {
	if err := c.listen(ctx, probeChannel); err != nil {
		return err
	}
	r.probe = rand.Text()
	if err := r.sendProbe(ctx); err != nil { // not fatal: the database role may be limited to one connection
		r.s.logger().Debug("skipped the test of PostgreSQL notifications", "error", err)
		return nil
	}
	for deadline := time.Now().Add(probeTime); r.probe != ""; {
		if !time.Now().Before(deadline) {
			return errNoDelivery
		}
		if err := c.wait(ctx, deadline); err != nil {
			return err
		}
	}
	return nil
}

// sendProbe sends r.probe on a separate connection.
func (r *run) sendProbe(ctx context.Context) error {
	sending, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	c, err := r.connect(sending, func(*pgconn.Notification) {})
	if err != nil {
		return err
	}
	defer r.close(ctx, c)
	return c.notify(sending, probeChannel, r.probe)
}
