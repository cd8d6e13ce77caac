package form

import (
	"errors"
	"time"
)

// pingTime limits a Ping. It covers the local node's call, a member's call and port check, and the round trip to that member.
const pingTime = 3*identifyTime + checkTime

// Ping tests whether To responds to the local node, or else to one of a few members. It fails if nobody could ask the node.
type Ping struct {
	To string

	members []string  // those to ask
	session time.Time // the node's Listing.Up
}

// Run implements [Request].
func (q *Ping) Run(remote Remote, done func(Answer, error)) {
	deadline := remote.Now().Add(pingTime)
	if q.session.IsZero() {
		q.askMembers(remote, deadline, done)
		return
	}
	remote.Echo(Call{Node: q.To, Deadline: remote.Now().Add(identifyTime)}, func(err error) {
		if err != nil {
			q.askMembers(remote, deadline, done)
			return
		}
		done(Answer{}, nil)
	})
}

// askMembers has the members call a node that hasn't responded to the local node. The first response ends the Ping.
func (q *Ping) askMembers(remote Remote, deadline time.Time, done func(Answer, error)) {
	var replies []Answer
	open := len(q.members)
	if open == 0 {
		done(q.silence(nil))
	}
	for _, member := range q.members {
		call := Identify{From: member, To: q.To, orCheckPort: true}
		call.run(remote, Call{Node: member, Limit: identifyTime, Deadline: deadline}, func(a Answer, err error) {
			if open == 0 {
				return
			}
			if a.ID != 0 {
				open = 0
				done(Answer{}, nil)
				return
			}
			if err == nil {
				replies = append(replies, a)
			}
			if open--; open == 0 {
				done(q.silence(replies))
			}
		})
	}
}

// silence returns the result for a node that has responded to nobody. replies are the members' port checks.
func (q *Ping) silence(replies []Answer) (Answer, error) {
	if q.session.IsZero() && len(replies) == 0 {
		return Answer{}, errors.New("no member has responded")
	}
	return Answer{isSilent: true, Reached: merge(replies).Reached}, nil
}

func (q *Ping) record(rules *Rules, a Answer, err error, now time.Time) { rules.pinged(q, a, err, now) }
