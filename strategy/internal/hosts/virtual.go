package hosts

import (
	"errors"
	"net"
	"strings"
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

// Advice returns the cause and the remedy, which commands print separately. The wrapped error's remedy comes first, because
// the host may have nothing to do with Kubernetes.
func (e onlyHostError) Advice() (cause, remedy string) {
	type adviser interface {
		error
		Advice() (cause, remedy string)
	}
	inner, ok := errors.AsType[adviser](e.error)
	if !ok {
		return e.error.Error(), onlyHostRemedy
	}
	cause, remedy = inner.Advice()
	cause = strings.Replace(e.error.Error(), inner.Error(), cause, 1) // keeps the context around inner
	if remedy == "" {
		return cause, onlyHostRemedy
	}
	return cause, remedy + "; " + onlyHostRemedy
}
