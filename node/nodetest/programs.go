package nodetest

import (
	_ "embed"

	"gonode/internal/otp/evaluate"
)

// These are the programs that an Erlang node runs during its boot. Each file begins with a description.
var (
	//go:embed ticktime.erl
	printTickTime []byte
	//go:embed stdin.erl
	obeyStdin []byte
	//go:embed clients.erl
	startClients []byte
	//go:embed listening.erl
	printListening []byte
	//go:embed booted.erl
	printBooted []byte
)

// evalFlags returns the flags that make erl run the programs in order.
func evalFlags(programs ...[]byte) []string {
	var flags []string
	for _, program := range programs {
		flags = append(flags, "-eval", string(evaluate.Compact(program)))
	}
	return flags
}
