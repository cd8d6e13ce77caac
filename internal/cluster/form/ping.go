package form

import (
	"context"
	"errors"
	"time"
)

// pingTime limits a Ping. It covers the local node's call, a witness's call and port check, and the round trip to that witness.
const pingTime = 3*identifyTime + checkTime

// ping runs a Ping. It fails if the local node isn't connected to the node, and no witness has responded.
func (a Asker) ping(ctx context.Context, q Request) (Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, pingTime)
	defer cancel()
	isConnected := !q.session.IsZero()
	if isConnected && a.responds(ctx, q.To[0], identifyTime) {
		return Answer{}, nil
	}

	type testimony struct {
		Answer
		err error
	}
	testimonies := make(chan testimony, len(q.witnesses))
	for _, witness := range q.witnesses {
		go func() { // exits when ctx is done
			answer, err := a.identify(ctx, Request{Kind: Identify, From: witness, To: q.To, orReach: true})
			testimonies <- testimony{answer, err}
		}()
	}
	result := Answer{isSilent: true}
	wasAsked := isConnected
	for range q.witnesses {
		t := <-testimonies
		if t.err != nil {
			continue
		}
		if t.ID != 0 {
			return Answer{}, nil
		}
		wasAsked = true
		if len(t.Reached) > 0 {
			result.Reached = t.Reached
		}
	}
	if !wasAsked {
		return Answer{}, errors.New("no witness has responded")
	}
	return result, nil
}

// responds reports whether a node responds to a call in time.
func (a Asker) responds(ctx context.Context, node string, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return a.RPC(ctx, node, "erlang", "node", nil) == nil
}
