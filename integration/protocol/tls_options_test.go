package protocol

import (
	"encoding/pem"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/dist/tlsdist"
	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/certtest"
)

// sslAccepts contains expressions that report whether Erlang accepts a list of options as a client and as a server.
var sslAccepts = map[string]string{
	"client": `begin {ok, L} = gen_tcp:listen(0, [{ip, {127,0,0,1}}]), {ok, Port} = inet:port(L),
		Result = (catch ssl:connect("127.0.0.1", Port, [%s], 100)), gen_tcp:close(L), Result =:= {error, timeout} end`,
	"server": `case catch ssl:listen(0, [%s]) of {ok, L} -> ssl:close(L), true; _ -> false end`,
}

// The test tries each option of an -ssl_dist_optfile, as a client and as a server. If Go accepts an option that Erlang would
// refuse, the Go node must still start, but must report the option.
func TestTLSOptionsAreValidatedAsInErlang(t *testing.T) {
	needs.Long(t)
	ca := certtest.New(t)
	cert := ca.Issue("node.pem", []string{"127.0.0.1"}, certtest.IP("127.0.0.1"))
	base := fmt.Sprintf("{certfile, %q}, {keyfile, %q}, {cacertfile, %q}, {verify, verify_peer}", cert, cert, ca.File)
	dhfile := filepath.Join(t.TempDir(), "dh.pem")
	parameters := pem.EncodeToMemory(&pem.Block{Type: "DH PARAMETERS", Bytes: []byte{48, 6, 2, 1, 23, 2, 1, 5}})
	require.NoError(t, os.WriteFile(dhfile, parameters, 0o600))
	const unsupported = "options not supported"
	rows := []struct{ option, ours string }{ // ours is the Go node's startup error, if any
		{"{depth, 1}", ""},
		{"{fail_if_no_peer_cert, true}", ""},
		{"{fail_if_no_peer_cert, false}", ""},
		{"{versions, ['tlsv1.2']}", ""},
		{"{versions, ['tlsv1.3', 'tlsv1.2']}", ""},
		{"{server_name_indication, disable}", ""},
		{`{server_name_indication, "shop"}`, ""},
		{"{customize_hostname_check, [{match_fun, public_key:pkix_verify_hostname_match_fun(https)}]}", ""},
		{`{ciphers, ["ECDHE-ECDSA-AES256-GCM-SHA384"]}`, ""},
		{fmt.Sprintf("{certs_keys, [#{certfile => %q, keyfile => %q}]}", cert, cert), ""},
		{"{crl_check, false}", ""},
		{"{crl_check, true}", unsupported},
		{"{secure_renegotiate, true}", ""},
		{"{client_renegotiation, false}", ""},
		{`{password, "secret"}`, ""},
		{"{log_level, notice}", ""},
		{"{hibernate_after, 1000}", ""},
		{"{reuse_sessions, true}", ""},
		{"{honor_cipher_order, true}", ""},
		{"{honor_ecc_order, true}", ""},
		{"{middlebox_comp_mode, true}", ""},
		{"{keep_secrets, true}", ""},
		{"{log_alert, false}", ""},
		{"{session_tickets, disabled}", ""},
		{"{reuse_session, <<1>>}", ""},
		{"{sender_spawn_opts, []}", ""},
		{"{receiver_spawn_opts, []}", ""},
		{"{dh, <<48, 6, 2, 1, 23, 2, 1, 5>>}", ""},
		{fmt.Sprintf("{dhfile, %q}", dhfile), ""},
		{"{eccs, [secp256r1]}", unsupported},
		{"{signature_algs, [{sha256, ecdsa}]}", unsupported},
		{"{supported_groups, [x25519]}", unsupported},
	}
	for _, row := range slices.Clone(rows) {
		if row.ours == "" && !strings.Contains(row.option, "versions") {
			row.option += ", {versions, ['tlsv1.3']}"
			rows = append(rows, row)
		}
	}
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("a", func(*beam.Options) {})
		harness.Eval(t, b, "ok", "element(1, application:ensure_all_started(ssl))")
		release, err := strconv.Atoi(c.Release)
		require.NoError(t, err)
		for _, row := range rows {
			if release < 25 && (strings.Contains(row.option, "certs_keys") || strings.Contains(row.option, "spawn_opts")) {
				continue // these options were added in OTP 25
			}
			for role, accepts := range sslAccepts {
				if role == "server" && strings.Contains(row.option, "reuse_session,") {
					continue // on a server, its value would have to be an Erlang function
				}
				options := map[string]string{"client": base, "server": base}
				options[role] += ", " + row.option
				tls, err := tlsdist.New(
					tlsdist.Config{OptFile: harness.Optfile(ca, options["server"], options["client"])}, "go@127.0.0.1", slog.New(slog.DiscardHandler),
				)
				if row.ours != "" {
					require.ErrorContains(t, err, row.ours)
					continue
				}
				require.NoError(t, err)
				refused := strings.Join(tls.Refused(), "")
				_, rest, _ := strings.Cut(refused, "since OTP ")
				since, _ := strconv.Atoi(rest[:min(len(rest), 2)]) // zero if all releases refuse the option
				refuses := refused != "" && release >= since
				require.Equal(t, strconv.FormatBool(!refuses), b.Eval(t, fmt.Sprintf(accepts, options[role])), "%s: %s", role, row.option)
			}
		}
	})
}

// TestTLSClientAcceptsSameServersAsErlang compares which servers Erlang and a Go node accept with the same client
// options.
func TestTLSClientAcceptsSameServersAsErlang(t *testing.T) {
	ca, stranger := certtest.New(t), certtest.New(t)
	intermediate := ca.Intermediate()
	ip := certtest.IP("127.0.0.1")
	known := ca.Issue("known.pem", []string{"127.0.0.1"}, ip)
	deep := intermediate.Issue("deep.pem", []string{"127.0.0.1"}, ip)
	named := ca.Issue("named.pem", []string{"db.shop.test"})
	wildcard := ca.Issue("wildcard.pem", []string{"*.shop.test"})
	const likeHTTPS = "{customize_hostname_check, [{match_fun, public_key:pkix_verify_hostname_match_fun(https)}]}"
	authorities := fmt.Sprintf("{cacertfile, %q}, {verify, verify_peer}", ca.File)
	rows := []struct {
		server, more, client string
		accepts              bool
	}{
		{known, "", authorities, true},
		{stranger.Issue("stranger.pem", []string{"127.0.0.1"}, ip), "", authorities, false},
		{stranger.Issue("unknown.pem", []string{"127.0.0.1"}, ip), "", "{verify, verify_none}", true},
		{deep, fmt.Sprintf(", {cacertfile, %q}", intermediate.File), authorities + ", {depth, 1}", true},
		{deep, fmt.Sprintf(", {cacertfile, %q}", intermediate.File), authorities + ", {depth, 0}", false},
		{named, "", authorities, false},
		{named, "", authorities + `, {server_name_indication, "db.shop.test"}`, true},
		{named, "", authorities + ", {server_name_indication, disable}", true},
		{wildcard, "", authorities + `, {server_name_indication, "db.shop.test"}, ` + likeHTTPS, true},
		{wildcard, "", authorities + `, {server_name_indication, "db.eu.shop.test"}, ` + likeHTTPS, false},
		{known, ", {versions, ['tlsv1.3']}", authorities + ", {versions, ['tlsv1.2']}", false},
		{known, ", {versions, ['tlsv1.2']}", authorities + ", {versions, ['tlsv1.2']}", true},
	}
	harness.EachRelease(t, func(t *testing.T, c *harness.Cluster) {
		b := c.Beam("a", func(*beam.Options) {})
		harness.Eval(t, b, "ok", "element(1, application:ensure_all_started(ssl))")
		for _, row := range rows {
			port := b.Eval(t, fmt.Sprintf(`begin Self = self(), spawn(fun() ->
				{ok, L} = ssl:listen(0, [{ip, {127,0,0,1}}, {certfile, %q}, {keyfile, %[1]q}%s]),
				{ok, {_, Port}} = ssl:sockname(L), Self ! {port, Port},
				Accept = fun Accept() -> {ok, S} = ssl:transport_accept(L), catch ssl:handshake(S, 60000), Accept() end, Accept()
				end), receive {port, Port} -> Port end end`, row.server, row.more))
			name := ""
			if !strings.Contains(row.client, "server_name_indication") { // add it, as Erlang distribution does by default
				name = `, {server_name_indication, "127.0.0.1"}`
			}
			require.Equal(t, strconv.FormatBool(row.accepts), b.Eval(t, fmt.Sprintf(
				"element(1, ssl:connect({127,0,0,1}, %s, [%s], 60000)) =:= ok", port, row.client+name)), "Erlang: %+v", row)

			file := harness.Optfile(ca, fmt.Sprintf("{certfile, %q}", known), row.client)
			tls, err := tlsdist.New(tlsdist.Config{OptFile: file}, "go@127.0.0.1", slog.New(slog.DiscardHandler))
			require.NoError(t, err)
			nc, err := net.Dial("tcp", "127.0.0.1:"+port)
			require.NoError(t, err)
			_, err = tls.Client(t.Context(), nc, "a@127.0.0.1", harness.PatientSetup)
			nc.Close()
			require.Equal(t, row.accepts, err == nil, "Go: %+v: %v", row, err)
		}
	})
}
