package polls

import "time"

const (
	// MinPause is the shortest delay between two peeks.
	MinPause = 250 * time.Millisecond

	// pausePerQuery keeps the peeks of an idle node below 1% of a core.
	pausePerQuery = 30 * time.Millisecond
)

// Pause returns the delay between two rounds of peeks that make the given number of epmd queries.
func Pause(queries int) time.Duration { return max(MinPause, time.Duration(queries)*pausePerQuery) }

// A Beat lets peeks happen at the same moment, because waking the process costs more than a query does. The zero value is ready to use.
type Beat struct{ next time.Time }

// Next returns the time of the next round, which is at most pause from now.
func (b *Beat) Next(now time.Time, pause time.Duration) time.Time {
	if latest := now.Add(pause); !b.next.After(now) || b.next.After(latest) {
		b.next = latest
	}
	return b.next
}
