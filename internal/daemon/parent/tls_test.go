package parent

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/dist/tlsdist"
	"gonode/node"
)

func TestInheritTLS(t *testing.T) {
	const unsupported = "-proto_dist inet6_tls -ssl_dist_opt server_crl_check true"
	unverified := filepath.Join(t.TempDir(), "ssl_dist.conf")
	require.NoError(t, os.WriteFile(unverified, []byte("[{server, [{fail_if_no_peer_cert, true}]}]."), 0o600))
	tests := []struct {
		name, flags, bindir string
		own, want           tlsdist.Config
		isolated            bool
	}{
		{name: "options without the protocol", flags: "-ssl_dist_opt server_certfile a"},
		{name: "options with TCP", flags: "-proto_dist inet6_tcp -ssl_dist_optfile a"},
		{name: "custom protocol without options", flags: "-proto_dist shop"},
		{
			name: "custom protocol with a file", flags: "-proto_dist shop -ssl_dist_optfile a",
			want: tlsdist.Config{OptFile: "a", Like: &tlsdist.ErlangNode{}},
		},
		{
			name: "custom protocol with options", flags: "-proto_dist shop -ssl_dist_opt client_verify verify_none",
			want: tlsdist.Config{Like: &tlsdist.ErlangNode{Options: []string{"client_verify", "verify_none"}}},
		},
		{
			name: "no verify_peer", isolated: true,
			flags: "-proto_dist inet_tls -ssl_dist_opt client_verify verify_none server_fail_if_no_peer_cert true",
		},
		{name: "no verify_peer in own file", own: tlsdist.Config{OptFile: unverified}, isolated: true},
		{name: "own certificate", flags: unsupported, own: tlsdist.Config{CertFile: "a"}, want: tlsdist.Config{CertFile: "a"}},
		{name: "own file", flags: unsupported, own: tlsdist.Config{OptFile: "a"}, want: tlsdist.Config{OptFile: "a"}},
		{name: "unsupported", flags: unsupported, isolated: true},
		{
			name: "a missing file may come back", flags: "-proto_dist inet_tls -ssl_dist_optfile ./a", own: tlsdist.Config{OptFile: "a"},
			want: tlsdist.Config{OptFile: "./a", Like: &tlsdist.ErlangNode{}},
		},
		{name: "no options", flags: "-proto_dist inet_tls", bindir: "/erts-14.0/bin", isolated: true},
		{
			name: "OTP 25", flags: "-proto_dist inet_tls -ssl_dist_opt server_depth 1 -- other", bindir: "/erts-13.2/bin",
			want: tlsdist.Config{Like: &tlsdist.ErlangNode{Options: []string{"server_depth", "1"}, BeforeOTP26: true}},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Setenv("BINDIR", test.bindir)
			p := &Parent{flags: parseFlags(strings.Fields(test.flags))}
			cfg := node.Config{Name: "shop_stock@localhost", TLS: test.own, Logger: slog.New(slog.DiscardHandler)}
			p.inheritTLS(&cfg)
			require.Equal(t, test.want, cfg.TLS)
			_, isolated := cfg.Listener.(*noListener)
			require.Equal(t, test.isolated, isolated)
		})
	}
}
