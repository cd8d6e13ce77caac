package hosts

import (
	"errors"
	"net"
	"syscall"

	"gonode/internal/util/advice"
	"gonode/internal/util/syserr"
)

// ExplainOnlyHost is called with an error from dialing the only host that a strategy has found. If the host is silent, it
// adds a likely cause: the virtual address of a service looks like a firewall on the ports that the service doesn't list.
func ExplainOnlyHost(err error) error {
	e, ok := errors.AsType[*net.OpError](err)
	if !ok || e.Op != "dial" {
		return err
	}
	if !e.Timeout() && !syserr.Is(err, syscall.EHOSTUNREACH, syscall.ENETUNREACH) {
		return err
	}
	return advice.Add(err, onlyHostRemedy)
}

const onlyHostRemedy = "no other address was found: if this one belongs to a Kubernetes service, use a headless service (clusterIP: None)"
