package survey

import (
	"context"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/health"
)

const (
	stuckTime = 5 * time.Second // for which a process has to do nothing
	idleWork  = 500             // reductions in that time that don't matter: questions about a process cost it some

	diskTime = 2 * time.Second // that one operation of a slow disk takes
)

// findStuck marks the processes in mailboxes that do nothing for a while. It only waits if there may be any.
func (s *Survey) findStuck(ctx context.Context, node string, mailboxes []health.Mailbox) {
	var suspects []*health.Mailbox
	for i := range mailboxes {
		if m := &mailboxes[i]; m.MayBeStuck() {
			suspects = append(suspects, m)
		}
	}
	if len(suspects) == 0 {
		return
	}
	pause(ctx, stuckTime, nil)
	for _, m := range suspects {
		var now struct {
			Reductions int64
			Messages   int64 `etf:"message_queue_len"`
		}
		items := etf.List{gen.Atom("reductions"), gen.Atom("message_queue_len")}
		err := s.ask(ctx, node, call{"erlang", "process_info", []any{m.PID, items}, pulseTime}, &now)
		m.Stuck = err == nil && now.Messages >= m.Messages && now.Reductions < m.Reductions+idleWork
	}
}

// findSlowDisk returns a process that stays in its operation on a file, or nil. It only waits while one does.
func (s *Survey) findSlowDisk(ctx context.Context, node string, inFiles []health.Mailbox) *health.Mailbox {
	const steps = 8
	stays := func(m health.Mailbox) bool {
		for range steps {
			pause(ctx, diskTime/steps, nil)
			var now struct{ Reductions int64 }
			items := etf.List{gen.Atom("reductions")}
			err := s.ask(ctx, node, call{"erlang", "process_info", []any{m.PID, items}, pulseTime}, &now)
			if err != nil || now.Reductions != m.Reductions {
				return false
			}
		}
		return true
	}
	for _, m := range inFiles {
		if m.WaitsForDisk() && stays(m) {
			return &m
		}
	}
	return nil
}
