package ergo

import (
	"time"

	"ergo.services/ergo/gen"

	"gonode/internal/util/localruns"
)

// setCreation replaces the creation in the pids and references of a node that has no processes yet.
//
// Ergo uses the second in which the node has started, so a node that restarts at once repeats its pids. Connections
// translate the creation, but a pid that a program has stored with etf.Marshal would be valid in the next run. Ergo has
// no option for the creation, so this function writes its fields. A version of Ergo without them keeps its own creation.
func setCreation(node Node, creation uint32) {
	if creation == 0 { // Ergo would consider the node stopped
		return
	}
	current := fieldOf[int64](node, "creation")
	corePID := fieldOf[gen.PID](node, "corePID")
	if current == nil || corePID == nil {
		return
	}
	*current = int64(creation)
	corePID.Creation = int64(creation)
	// The creation is now the same in Go and on the wire, so it doesn't show how the ID of a pid is laid out.
	localruns.Add(localruns.Run{Node: string(node.Name()), Creation: int64(creation)})
}

// Uptime implements gen.Node. Ergo would compute it from the creation.
func (r *Runtime) Uptime() int64 {
	if !r.Node.IsAlive() {
		return 0
	}
	return time.Now().Unix() - r.started.Unix()
}

// Info implements gen.Node.
func (r *Runtime) Info() (gen.NodeInfo, error) {
	info, err := r.Node.Info()
	info.Uptime = r.Uptime()
	return info, err
}
