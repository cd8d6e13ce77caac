package health

import (
	"cmp"
	"time"
)

// DifferenceTime is how long nodes must differ in the same way. They differ briefly whenever a change is on its way, and for
// seconds while they join.
const DifferenceTime = 30 * time.Second

// A span is the time during which every comparison of the nodes has shown the same difference.
type span struct{ first, last time.Time }

// extended returns the span after one more comparison. A zero span begins then.
func (s span) extended(now time.Time) span { return span{cmp.Or(s.first, now), now} }

func (s span) length() time.Duration { return s.last.Sub(s.first) }

// A difference embeds a span.
type difference interface{ length() time.Duration }

// lasting returns the differences that have lasted at least d, in no particular order.
func lasting[K comparable, D difference](all map[K]D, d time.Duration) (found []D) {
	for _, one := range all {
		if one.length() >= d {
			found = append(found, one)
		}
	}
	return found
}

// oldest returns how long the oldest of the differences has lasted, and whether there is any.
func oldest[K comparable, D difference](all map[K]D) (longest time.Duration, exists bool) {
	for _, one := range all {
		longest = max(longest, one.length())
	}
	return longest, len(all) > 0
}
