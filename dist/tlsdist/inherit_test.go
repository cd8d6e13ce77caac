package tlsdist

import (
	"crypto/tls"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOptionsOfErlangNode(t *testing.T) {
	tests := []struct {
		name, words, file string
		beforeOTP26       bool
		client, server    options
		err               string
	}{
		{
			name: "each kind of value",
			words: "server_certfile größe.pem server_verify verify_peer server_fail_if_no_peer_cert false server_depth 2 " +
				"client_versions tlsv1.2 client_ciphers ECDHE-RSA-AES256-GCM-SHA384 client_crl_check false other x",
			client: options{verify: true, depth: 10, oldest: tls.VersionTLS12, newest: tls.VersionTLS12,
				ciphers: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384}},
			server: options{certfile: "größe.pem", verify: true, requiredIsSet: true, depth: 2},
		},
		{
			name: "the file overrides flags", words: "server_certfile a server_verify verify_peer", file: `[{server, [{certfile, "b"}]}].`,
			client: options{verify: true, depth: 10},
			server: options{certfile: "b", verify: true, required: true, depth: 10},
		},
		{
			name: "the file replaces flags", beforeOTP26: true, words: "server_verify verify_peer", file: `[{server, [{certfile, "b"}]}].`,
			client: options{verify: true, depth: 10},
			server: options{certfile: "b", depth: 10},
		},
		{
			name: "earlier defaults", beforeOTP26: true, words: "server_certfile a",
			client: options{depth: 10},
			server: options{certfile: "a", depth: 10},
		},
		{
			name: "no certificate is required by default without verify_peer", words: "server_certfile a",
			client: options{verify: true, depth: 10},
			server: options{certfile: "a", depth: 10},
		},
		{
			name: "the file adds verify_peer", words: "server_fail_if_no_peer_cert true", file: `[{server, [{verify, verify_peer}]}].`,
			client: options{verify: true, depth: 10},
			server: options{verify: true, required: true, requiredIsSet: true, depth: 10},
		},
		{name: "no verify_peer", words: "server_fail_if_no_peer_cert true", err: "-ssl_dist_opt: " + ErrNoVerifyPeer.Error()},
		{name: "unsupported", words: "server_crl_check true", err: "-ssl_dist_opt server_crl_check: unsupported option"},
		{name: "no value", words: "server_certfile", err: "-ssl_dist_opt: an option has no value"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			cfg := Config{Like: &ErlangNode{Options: strings.Fields(test.words), BeforeOTP26: test.beforeOTP26}}
			if test.file != "" {
				cfg.OptFile = "ssl_dist.conf"
			}
			client, server, err := cfg.options(func(string) ([]byte, error) { return []byte(test.file), nil })
			if test.err != "" {
				require.EqualError(t, err, test.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, test.client, client)
			require.Equal(t, test.server, server)
		})
	}
}

// parseOptions returns the options of a node that has only an options file.
func parseOptions(file []byte) (client, server options, err error) {
	return Config{OptFile: "ssl_dist.conf"}.options(func(string) ([]byte, error) { return file, nil })
}
