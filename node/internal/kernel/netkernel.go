package kernel

import (
	"ergo.services/ergo/gen"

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

// IsAuth returns the server name and the request for a ping from the node named self, as net_adm:ping/1 would send it. The
// expected reply is yes. An Erlang node disconnects if its ping gets any other reply, or none.
func IsAuth(self gen.Atom) (name gen.Atom, request etf.Tuple) {
	return netKernelName, etf.Tuple{gen.Atom("is_auth"), self}
}
