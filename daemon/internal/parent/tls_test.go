package parent

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/dist/tlsdist"
	"gonode/node"
)

func TestInheritTLS(t *testing.T) {
	const unsupported = "-proto_dist inet6_tls -ssl_dist_opt server_crl_check true"
	tests := []struct {
		name, flags, bindir string
		own, want           tlsdist.Config
		isolated            bool
	}{
		{name: "options without the protocol", flags: "-ssl_dist_opt server_certfile a"},
		{name: "the application's arguments", flags: "-extra " + unsupported},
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
