package node_test

import (
	"bytes"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/node"
)

// tickless discards the ticks that it receives. A Go peer would otherwise adapt its ticks to ours, unlike an Erlang node.
type tickless struct{ net.Conn }

func (c tickless) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if isTick := bytes.Equal(b[:n], []byte{0, 0, 0, 0}); !isTick {
			return n, err
		}
	}
}

func TestVisitorAdoptsLongerTickTime(t *testing.T) {
	for _, tickTime := range []time.Duration{time.Minute, 5 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			link := func(nc net.Conn) net.Conn { return tickless{nc} }
			visitor, _ := linkedPair(t, link, func(c *node.Config) {
				if c.Name == "b@127.0.0.1" {
					c.TickTime = tickTime
					return
				}
				c.Hidden = true
				c.Visits = func(string) bool { return true }
			})
			time.Sleep(tickTime)
			require.Len(t, visitor.Nodes(), 1)
			time.Sleep(tickTime)
			require.Empty(t, visitor.Nodes(), "a silent peer is still dropped")
		})
	}
}
