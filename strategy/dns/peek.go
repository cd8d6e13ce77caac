package dns

import (
	"errors"
	"net"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// queriesPerInterval limits a poll and the peeks that follow it to two queries a second; see package polls.
const queriesPerInterval = 10

// peeks decides which questions the peeks between two polls repeat, and how often. Most questions of a poll are for a search domain
// or a type that never has records. It is safe for concurrent use. A nil *peeks records nothing.
type peeks struct {
	mu     sync.Mutex
	polled int                // the number of questions in the last poll
	useful map[lookupKey]bool // the questions that have had records, and haven't failed since
}

type lookupKey struct {
	name string
	kind dnsmessage.Type
}

func newPeeks() *peeks { return &peeks{useful: make(map[lookupKey]bool)} }

// beginPoll is called before each round of lookups that isn't a peek.
func (p *peeks) beginPoll() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.polled = 0
}

// isUseful reports whether a peek repeats the question.
func (p *peeks) isUseful(key lookupKey) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.useful[key]
}

// record notes the result of a question. A failure may have taken a query to each server, so it ends the peeks until the next poll.
func (p *peeks) record(key lookupKey, isPeek bool, records int, err error) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !isPeek {
		p.polled++
	}
	if records > 0 {
		p.useful[key] = true
	} else if _, hasFailed := errors.AsType[*net.DNSError](err); hasFailed {
		delete(p.useful, key)
	}
}

// pause returns the delay between two peeks, or zero if there is no room for any.
func (p *peeks) pause() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	room, perPeek := queriesPerInterval-p.polled, len(p.useful)
	if perPeek == 0 || room < perPeek {
		return 0
	}
	return DefaultInterval / time.Duration(room/perPeek)
}
