package hosts

import (
	"errors"
	"net"
	"syscall"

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
	return onlyHostError{err}
}

const onlyHostRemedy = "no other address was found: if this one belongs to a Kubernetes service, use a headless service (clusterIP: None)"

type onlyHostError struct{ error }

func (e onlyHostError) Error() string { return e.error.Error() + "; " + onlyHostRemedy }

func (e onlyHostError) Unwrap() error { return e.error }

// Advice returns the cause and the remedy, which commands print separately.
func (e onlyHostError) Advice() (cause, remedy string) { return e.error.Error(), onlyHostRemedy }
