package tlsdist

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOptionsOfTLS12AreRefusedWithOnlyTLS13(t *testing.T) {
	for _, role := range []string{"client", "server"} {
		for _, option := range []string{"secure_renegotiate", "client_renegotiation", "reuse_sessions", "reuse_session"} {
			for _, list := range []string{"{%s, true}, {versions, ['tlsv1.3']}", "{versions, ['tlsv1.3']}, {%s, false}"} {
				client, server, err := parseOptions(fmt.Appendf(nil, "[{%s, [\n"+list+"]}].", role, option))
				require.NoError(t, err)
				refused := append(client.refused, server.refused...)
				require.Len(t, refused, 1, list)
				require.Regexp(t, "^"+role+" option "+option+` \(line 2\): Erlang nodes with this option`, refused[0])
			}
		}
	}
	client, server, err := parseOptions([]byte(`[{client, [{versions, ['tlsv1.3']}]},
		{server, [{secure_renegotiate, true}, {versions, ['tlsv1.3', 'tlsv1.2']}]}].`))
	require.NoError(t, err)
	require.Empty(t, append(client.refused, server.refused...))
}
