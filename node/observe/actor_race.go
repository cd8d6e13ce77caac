//go:build race

package observe

import (
	"ergo.services/ergo/gen"

	"gonode/etf"
)

// actor returns only the actor's name in race builds. Ergo's ProcessInfo reads counters without synchronization. That
// is harmless, but the race detector would fail the tests of any program that uses this package.
func (t *tools) actor(pid etf.PID) (info gen.ProcessInfo, err error) {
	info.Name, err = t.node.Runtime().ProcessName(pid)
	return info, err
}
