package kernel

import (
	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/etf"
	"gonode/node/internal/process"
)

const netKernelName gen.Atom = "net_kernel"

// netKernel replies to net_adm:ping/1. Like Erlang's net_kernel, it ignores unknown calls.
type netKernel struct{ noopTarget }

func (netKernel) Call(in *process.Inbound) {
	if _, tag := tagged(in.Request, 2); tag == "is_auth" {
		in.Post(gen.Atom("yes"))
		return
	}
	in.Drop(nil)
}

// IsAuth returns the call for a ping by the process from on the node named self, as net_adm:ping/1 would send it. The
// expected reply is yes. An Erlang node disconnects if its ping gets any other reply, or none.
func IsAuth(self gen.Atom, from gen.PID) dist.Signal {
	return dist.Signal{From: from, Target: dist.ToName, ToName: netKernelName, Message: etf.Tuple{gen.Atom("is_auth"), self}}
}
