package ergo

import (
	"log/slog"
	"strings"
	"testing"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"
)

func TestOnlyUnexpectedPanicsInRoutingAreLogged(t *testing.T) {
	var missing *Runtime
	for name, tc := range map[string]struct {
		route  func() error
		logged bool
	}{
		"nil in Ergo":   {route: func() error { (*act.Actor)(nil).SetTrapExit(true); return nil }},
		"nil elsewhere": {route: func() error { missing.name = ""; return nil }, logged: true},
		"another panic": {route: func() error { panic("broken") }, logged: true},
	} {
		t.Run(name, func(t *testing.T) {
			var log strings.Builder
			r := &Runtime{log: slog.New(slog.NewTextHandler(&log, nil))}
			require.Equal(t, gen.ErrProcessUnknown, r.recoverMissingMailbox(tc.route))
			require.Equal(t, tc.logged, log.Len() > 0, log.String())
		})
	}
}
