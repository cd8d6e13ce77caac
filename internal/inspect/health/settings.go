package health

import (
	"fmt"
	"strings"
)

var settingsRule = rule{
	area:  "settings",
	kinds: []string{KindTicks, KindOverlapping},
	needs: []Query{QuerySettings},
	find:  join(ticks, overlapping),
	on:    anyNode,
}

// ticks finds nodes with different values of net_ticktime.
func ticks(v *view) []Problem {
	times := map[int64][]string{}
	for _, n := range v.connected {
		if seconds := n.Scan.Settings.TickTime; seconds > 0 {
			times[seconds] = append(times[seconds], n.Name)
		}
	}
	if len(times) < 2 {
		return nil
	}
	order := rarestFirst(times)
	var parts []string
	for _, seconds := range order {
		parts = append(parts, fmt.Sprintf("%ds on %s", seconds, list(v.shorts(times[seconds]))))
	}
	return []Problem{{
		Kind:   KindTicks,
		shared: true,
		Level:  Bad,
		Nodes:  times[order[0]],
		Text:   "net_ticktime differs: " + strings.Join(parts, ", "),
		Note:   "net_ticktime",
		Why:    "A node with a lower value drops its connections to the other nodes when they are idle.",
		Fix:    "Set the same value everywhere: erl -kernel net_ticktime 60, gonode run --tick-time 60s.",
	}}
}

// overlapping finds nodes with different values of prevent_overlapping_partitions.
func overlapping(v *view) []Problem {
	values := map[bool][]string{}
	for _, n := range v.connected {
		if n.Scan.Release != "" {
			values[n.Scan.Settings.Strict] = append(values[n.Scan.Settings.Strict], n.Name)
		}
	}
	on, off := values[true], values[false]
	if len(on) == 0 || len(off) == 0 {
		return nil
	}
	rare := on
	if len(off) < len(on) {
		rare = off
	}
	return []Problem{{
		Kind:   KindOverlapping,
		shared: true,
		Level:  Warn,
		Nodes:  rare,
		Text: fmt.Sprintf("prevent_overlapping_partitions is on for %s and off for %s", list(v.shorts(on)),
			list(v.shorts(off))),
		Note: "partitions",
		Why:  "If two nodes lose their connection, only some of the other nodes will disconnect from them.",
		Fix:  "Set the same value everywhere: erl -kernel prevent_overlapping_partitions true.",
	}}
}
