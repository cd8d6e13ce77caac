package dist

import (
	"cmp"
	"log/slog"
	"sync/atomic"
	"time"

	"gonode/etf"
	"gonode/internal/util/memory"
	"gonode/internal/util/private"
)

// Config configures a Conn. The zero value is usable: zero fields have the defaults given below.
type Config struct {
	// Local identifies this node, and is used to translate its process identifiers between the runtime and the wire
	// format. If nil, identifiers are not translated, and the senders of outgoing signals are not checked.
	Local *etf.Identity

	// SendLimit is the number of queued bytes at which Send starts to block, like OTP's +zdbbl. The default is 1 MiB.
	// The large messages that a small signal may overtake don't count for that signal; see Conn.
	SendLimit int

	// MaxFrame is the maximum size of a received frame or fragmented message in bytes (default 128 MiB). A larger frame
	// closes the connection, and a larger fragmented message is replaced by a [TooLarge]. Memory is allocated as the
	// data arrives, not when the length is announced.
	MaxFrame int

	// MaxDecoded limits the memory that a received message may take when it is decoded; see etf.Decoder.MaxMemory. A message
	// that exceeds it is delivered as an etf.Raw, whose Unmarshal method returns an error. If zero, there is no such limit.
	MaxDecoded int

	// TickTime is how long the peer may be silent, like OTP's net_ticktime. The default is 60 seconds, and both nodes
	// should use about the same value. The connection is closed once no data has been received for TickTime, or up
	// to an eighth longer. A tick is sent in each quarter of TickTime in which no other data was sent. If negative, no
	// ticks are sent, and the peer may be silent indefinitely.
	TickTime time.Duration

	// HostTimeout, if positive, is how long the peer's host may be unreachable. A quiet connection then carries four ticks in
	// that time, regardless of TickTime. See also [Conn.SupportsHostTimeout].
	HostTimeout time.Duration

	// Budget limits the memory of all connections that share it. If nil, only the limits of this connection apply.
	Budget *Budget

	// Raw reports whether the message of a received signal should be left as an etf.Raw for another goroutine to
	// decode. The other fields of the signal are already set when Raw is called. If nil, all messages are decoded.
	Raw func(*Signal) bool

	// NilAsUndefined sends Go's nil as the atom undefined instead of nil.
	NilAsUndefined bool

	// Logger receives debug messages about missing ticks. If nil, nothing is logged.
	Logger *slog.Logger

	// The remaining fields are changed only by tests.

	postLimit        int           // Post closes the connection if more bytes than this are queued
	fragmentSize     int           // bytes per fragment of a large message
	maxFragments     int           // limit on the peer's incomplete fragmented messages
	maxFragmentBytes int           // limit on their total size
	maxFragmentAge   time.Duration // time to wait for the next fragment of a message
	closeTime        time.Duration // time that Close has to write queued signals
	readBuffer       int           // initial size of the receive buffer, which grows for larger frames
}

// withDefaults returns c with defaults filled in. A negative TickTime, which disables ticks, becomes 0.
func (c Config) withDefaults() Config {
	c.SendLimit = cmp.Or(c.SendLimit, 1<<20)
	c.MaxFrame = cmp.Or(c.MaxFrame, 128<<20)
	c.postLimit = cmp.Or(c.postLimit, 64<<20)
	c.fragmentSize = cmp.Or(c.fragmentSize, 256<<10)
	c.maxFragments = cmp.Or(c.maxFragments, 16384)
	c.maxFragmentBytes = cmp.Or(c.maxFragmentBytes, 512<<20)
	c.maxFragmentAge = cmp.Or(c.maxFragmentAge, 5*time.Minute)
	c.closeTime = cmp.Or(c.closeTime, 3*time.Second)
	c.readBuffer = cmp.Or(c.readBuffer, 64<<10)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.TickTime = max(cmp.Or(c.TickTime, time.Minute), 0)
	return c
}

// A Budget limits the memory that a group of connections uses for incomplete fragmented messages and for messages that
// peers are slow to read. A connection may use only as much as it leaves free, so a single connection can take at most
// half of the budget.
type Budget struct {
	// Limit is the total number of bytes.
	Limit int

	used atomic.Int64
	nodeShare
}

// nodeShare lets package node charge a Budget to the memory that the node's queues and streams use too.
type nodeShare = private.Value[*memory.Share]

// change records that a connection's memory use has changed, and reports whether the budget allows the new amount. The
// change is recorded either way. A nil Budget allows everything.
func (b *Budget) change(from, to int) bool {
	if b == nil || to == from {
		return true
	}
	if share := private.Of(&b.nodeShare); share != nil {
		share.Add(to - from)
	}
	free := int64(b.Limit) - b.used.Add(int64(to-from))
	return to < from || int64(to) <= free
}

// fitsShare reports whether the rest of the node leaves room for the incomplete messages of a connection, whose size has already
// been recorded. Send queues aren't checked this way, because that would disconnect a peer for memory that others have taken.
func (b *Budget) fitsShare(size int) bool {
	if b == nil {
		return true
	}
	share := private.Of(&b.nodeShare)
	return share == nil || size <= share.Limit()-share.Used()
}
