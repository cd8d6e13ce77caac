package node

import (
	"context"
	"errors"

	"gonode/etf"
)

var errNotAllowed = errors.New("it is not among the allowed nodes")

// allows reports whether Config.Allow permits a connection with peer. If that function panics or hangs, it doesn't.
func (n *Node) allows(ctx context.Context, peer etf.Atom) bool {
	if n.cfg.Allow == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, n.cfg.SetupTime)
	defer cancel()
	err := runCallback(ctx, n.log, "Config.Allow", func() error {
		if !n.cfg.Allow(ctx, string(peer)) {
			return errNotAllowed
		}
		return nil
	})
	return err == nil
}
