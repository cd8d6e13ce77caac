package cli

import (
	"errors"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/node"
	"gonode/node/nodetest"
)

func TestRemedyFollowsFromCause(t *testing.T) {
	a := &App{command: &cobra.Command{}}
	a.command.Flags().String("name", "", "")
	a.command.Flags().String("tls-optfile", "", "")
	for name, tc := range map[string]struct {
		err  error
		want string
	}{
		"the peer uses TLS": {err: &handshake.Error{Kind: handshake.ErrTLS, PeerUsesTLS: true}, want: "with --tls-optfile"},
		"the peer doesn't":  {err: &handshake.Error{Kind: handshake.ErrTLS}, want: "omit --tls-optfile"},
		"hangup during TLS": {err: &handshake.Error{Kind: handshake.ErrHangup, Step: handshake.StepTLS}, want: "omit --tls-optfile"},
		"timeout in TLS":    {err: &handshake.Error{Kind: handshake.ErrTimeout, Step: handshake.StepTLS}, want: "still booting, or doesn't use TLS: in that case, omit --tls-optfile"},
		"another hangup":    {err: &handshake.Error{Kind: handshake.ErrHangup, Hint: "see its log"}, want: "see its log"},
		"mixed names":       {err: dist.CompareNames("a@h", "b@127.0.0.1"), want: "use --name a@127.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			_, hint := a.describe(tc.err)
			require.Contains(t, hint, tc.want)
		})
	}
}

func TestDoctorCanBeTheOnlyRemedy(t *testing.T) {
	_, hint := new(App).describe(&node.ConnectError{Node: "a@h", Stage: node.StageConnect, Err: errors.New("failed")})
	require.Equal(t, "to find the cause, run gonode doctor a@h", hint)
}

func TestCookieThatOthersHaveAcceptedIsNotBlamed(t *testing.T) {
	n, other := nodetest.Start(t), nodetest.Start(t)
	odd := nodetest.Start(t, func(c *node.Config) { c.Cookie = "other" })
	_, hint := new(App).describe(n.Connect(t.Context(), odd.Name()))
	require.Equal(t, cookieAdvice, hint)

	require.NoError(t, n.Connect(t.Context(), other.Name()))
	_, hint = new(App).describe(n.Connect(t.Context(), odd.Name()))
	require.Contains(t, hint, "so check that of "+odd.Name())
	require.NotContains(t, hint, cookieAdvice)
}
