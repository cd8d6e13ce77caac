package web

import (
	"cmp"
	"net/http"
	"time"
)

// WithPings returns a copy of base, which may be nil, that makes a client close HTTP/2 connections that have stopped
// responding. Without pings, a request that times out leaves its connection open, and the next request uses it again.
//
// timeout is the time limit of the client's requests. The server gets as long to respond to a ping.
func WithPings(base *http.HTTP2Config, timeout time.Duration) *http.HTTP2Config {
	var c http.HTTP2Config
	if base != nil {
		c = *base
	}
	c.SendPingTimeout = cmp.Or(c.SendPingTimeout, max(timeout/2, time.Second))
	c.PingTimeout = cmp.Or(c.PingTimeout, timeout)
	return &c
}
