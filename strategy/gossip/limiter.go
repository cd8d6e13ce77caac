package gossip

import (
	"net/netip"
	"time"
)

const (
	maxRate    = 500  // packets per second from one address; the rest are ignored
	maxSources = 1024 // maximum number of addresses that get their own counter
)

// limiter counts the packets received from each address in the current second.
type limiter struct {
	since   time.Time
	packets map[netip.Addr]int
}

// allow reports whether another packet from source is within the limit.
func (l *limiter) allow(source netip.Addr, now time.Time) bool {
	if now.Sub(l.since) >= time.Second {
		l.packets = make(map[netip.Addr]int)
		l.since = now
	}
	if _, known := l.packets[source]; !known && len(l.packets) >= maxSources {
		source = netip.Addr{} // all further addresses share one counter, so that forged addresses can't grow the map
	}
	l.packets[source]++
	return l.packets[source] <= maxRate
}
