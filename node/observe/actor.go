//go:build !race

package observe

import (
	"ergo.services/ergo/gen"

	"gonode/etf"
)

func (t *tools) actor(pid etf.PID) (gen.ProcessInfo, error) { return t.node.Runtime().ProcessInfo(pid) }
