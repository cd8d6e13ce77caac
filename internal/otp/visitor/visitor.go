// Package visitor names a short-lived node if its peer can't assign it a name.
package visitor

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"gonode/dist"
	"gonode/dist/handshake"
)

// RandomName returns a name for a node that connects to target. It picks from only 1000 names, because each name
// becomes an atom that an Erlang node never frees.
func RandomName(target string) string {
	_, host, _ := dist.ParseName(target)
	return fmt.Sprintf("gonode%d@%s", rand.N(1000), host)
}

// NeedsOwnName reports whether a handshake that asked for a name may have failed because the peer can't assign one. The
// peer hasn't sent its flags at that point: a Java node closes the connection, and a C node ignores the request.
func NeedsOwnName(err error) bool {
	e, ok := errors.AsType[*handshake.Error](err)
	if !ok || e.Step != handshake.StepReceiveStatus {
		return false
	}
	return e.Kind == handshake.ErrHangup || e.Kind == handshake.ErrMalformed
}
