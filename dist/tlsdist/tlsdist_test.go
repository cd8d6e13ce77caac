package tlsdist

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/dist/handshake"
	"gonode/internal/testkit/certtest"
)

var quiet = slog.New(slog.DiscardHandler)

// shake runs a TLS handshake between two nodes. It returns the server's certificate, the server's error and the
// client's error.
func shake(t *testing.T, client, server *TLS, peer string) (seen *x509.Certificate, in, out error) {
	t.Helper()
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	done := make(chan error)
	go func() { // exits after the handshake
		_, err := server.Server(t.Context(), b, time.Second)
		b.Close()
		done <- err
	}()
	conn, out := client.Client(t.Context(), a, peer, time.Second)
	a.Close()
	if out == nil {
		seen = conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
	}
	return seen, <-done, out
}

func newTLS(t *testing.T, cfg Config) *TLS {
	t.Helper()
	s, err := New(cfg, "self@10.0.0.1", quiet)
	require.NoError(t, err)
	return s
}

// TestHostNameVerification checks which certificates are valid for a host. A certificate may list an IP address either
// as an address or as a DNS name, because OTP releases differ in which they expect.
func TestHostNameVerification(t *testing.T) { synctest.Test(t, testHostNameVerification) }

func testHostNameVerification(t *testing.T) {
	ca := certtest.New(t)
	client := newTLS(t, Config{CertFile: ca.Issue("client.pem", nil), CAFile: ca.File})
	for _, row := range []struct {
		dns      []string
		ip, host string
		ok       bool
	}{
		{[]string{"10.0.0.7"}, "10.0.0.9", "10.0.0.7", true},
		{[]string{"db1"}, "10.0.0.7", "10.0.0.7", true},
		{[]string{"db1"}, "10.0.0.9", "10.0.0.7", false},
		{nil, "fd00::7", "fd00:0::7", true},
		{[]string{"db1"}, "10.0.0.7", "db1", true},
		{[]string{"*.example.org"}, "10.0.0.7", "db1.example.org", true},
		{[]string{"*.example.org"}, "10.0.0.7", "db1", false},
	} {
		server := newTLS(t, Config{CertFile: ca.Issue("server.pem", row.dns, certtest.IP(row.ip)), CAFile: ca.File})
		_, _, err := shake(t, client, server, "a@"+row.host)
		if row.ok {
			require.NoError(t, err, row)
		} else {
			require.ErrorIs(t, err, handshake.ErrCertificate, row)
			require.ErrorContains(
				t, err,
				"handshake with a@"+row.host+": TLS: certificate refused: certificate of the peer: it is valid for "+row.dns[0],
			)
		}
	}
}

// A certificate without subject alternative names is valid for its common name, as in OTP 25 and earlier.
func TestCommonNameIsUsedWithoutAltNames(t *testing.T) {
	named := func(name string, alternatives ...string) *x509.Certificate {
		return &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: alternatives}
	}
	require.True(t, hasName(named("db1.example.org"), "db1.example.org"))
	require.True(t, hasName(named("DB1.example.org"), "db1.example.org"))
	require.False(t, hasName(named("db1.example.org"), "db2.example.org"))
	require.False(t, hasName(named("*.example.org"), "db1.example.org"))
	require.False(t, hasName(named("db1.example.org", "db2.example.org"), "db1.example.org"))
	ours := &role{leaf: named("db1.example.org")}
	ours.leaf.NotAfter = time.Now().Add(time.Hour)
	require.ErrorContains(t, ours.flaw(x509.ExtKeyUsageServerAuth, "db1.example.org"), "add the name DNS:db1.example.org")
}

var key = []byte("-----BEGIN PRIVATE KEY-----")

// New connections use changed certificate files within a minute. If the new files are invalid, the old certificates
// stay in use.
func TestReloadsChangedFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := certtest.New(t)
		names := []string{"10.0.0.1"}
		cert := ca.Issue("node.pem", names, certtest.IP("10.0.0.1"))
		var log bytes.Buffer
		server, err := New(Config{CertFile: cert, CAFile: ca.File}, "self@10.0.0.1", slog.New(slog.NewTextHandler(&log, nil)))
		require.NoError(t, err)
		client := newTLS(t, Config{CertFile: cert, CAFile: ca.File})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go server.Watch(ctx)
		seen := func() *x509.Certificate {
			time.Sleep(time.Minute)
			synctest.Wait()
			seen, in, out := shake(t, client, server, "self@10.0.0.1")
			require.NoError(t, in)
			require.NoError(t, out)
			return seen
		}
		first := seen()
		require.Equal(t, first.NotAfter, server.Expires())
		require.Empty(t, log.String())

		ca.Issue("node.pem", names, certtest.IP("10.0.0.1"), func(c *x509.Certificate) { c.NotAfter = c.NotAfter.Add(time.Hour) })
		second := seen()
		require.NotEqual(t, first.SerialNumber, second.SerialNumber)
		require.Equal(t, second.NotAfter, server.Expires())
		require.Contains(t, log.String(), "certificates reloaded")

		log.Reset()
		old, err := os.ReadFile(cert)
		require.NoError(t, err)
		next, err := os.ReadFile(ca.Issue("next.pem", names, certtest.IP("10.0.0.1")))
		require.NoError(t, err)
		ca.Write("node.pem", string(next[:bytes.Index(next, key)])+string(old[bytes.Index(old, key):]))
		require.Equal(t, second.SerialNumber, seen().SerialNumber)
		require.Equal(t, 1, bytes.Count(log.Bytes(), []byte("\n")), &log)
		require.Regexp(t, `level=ERROR .*keeping the previous ones.* does not match`, log.String())
		ca.Write("node.pem", string(next))
		require.NotEqual(t, second.SerialNumber, seen().SerialNumber)
	})
}

func TestRejectsMismatchedKey(t *testing.T) {
	ca := certtest.New(t)
	_, err := New(Config{CertFile: ca.Issue("a.pem", nil), KeyFile: ca.Issue("b.pem", nil), CAFile: ca.File}, "a@b", quiet)
	require.ErrorContains(t, err, "private key does not match")
}

// PEM files with a byte order mark and CRLF line endings are accepted, and a password-protected key causes a helpful error.
func TestAcceptsWindowsPEMButNotEncryptedKey(t *testing.T) {
	ca := certtest.New(t)
	text, err := os.ReadFile(ca.Issue("node.pem", []string{"b"}))
	require.NoError(t, err)
	cert := ca.Write("windows.pem", "\ufeff"+strings.ReplaceAll(string(text), "\n", "\r\n"))
	_, err = New(Config{CertFile: cert, CAFile: ca.File}, "a@b", quiet)
	require.NoError(t, err)
	key := ca.Write("key.pem", "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n")
	_, err = New(Config{CertFile: cert, KeyFile: key, CAFile: ca.File}, "a@b", quiet)
	require.ErrorContains(t, err, "is encrypted with a password")
}

func TestParsesErlangOptionsFile(t *testing.T) {
	ca := certtest.New(t)
	cert := ca.Issue("node.pem", []string{"10.0.0.7"})
	t.Setenv("NODE_CERTS", "/certs")
	client, server, err := parseOptions([]byte(`%% comment
		[{server, [{certfile, "/a"}, {keyfile, <<"/b">>}, {secure_renegotiate, true}, {versions, ['tlsv1.3', 'tlsv1.2']}]},
		 {client, [{cacertfile, "/c"}, {verify, verify_none}, {depth, 2}, {server_name_indication, "db"}]}].`))
	require.NoError(t, err)
	require.Equal(t, options{certfile: "/a", keyfile: "/b", depth: 10, oldest: tls.VersionTLS12, newest: tls.VersionTLS13}, server)
	require.Equal(t, options{cacertfile: "/c", depth: 2, sni: "db"}, client)

	// These forms appear in RabbitMQ's Kubernetes operator and in Erlang's documentation.
	client, server, err = parseOptions([]byte("% B\xfcro\r\n" + `[{server, [{certfile, os:getenv("NODE_CERTS") ++ "/tls.crt"}, {keyfile, "/certs"
			"/tls.key"}, {log_level, warning}, {verify, verify_peer}]},
		{client, [{certfile, os:getenv("NODE_CERT", "/a")}, {customize_hostname_check, [
			{match_fun, public_key:pkix_verify_hostname_match_fun(https)}]}]}].`))
	require.NoError(t, err)
	require.Equal(t, options{certfile: "/certs/tls.crt", keyfile: "/certs/tls.key", depth: 10, verify: true, required: true}, server)
	require.Equal(t, options{certfile: "/a", depth: 10, verify: true, wildcards: true}, client)

	_, _, err = parseOptions([]byte("[{server,\n[{certfile, \"/b\xfcro.pem\"}]}]."))
	require.EqualError(t, err, "ssl_dist.conf: line 2: the text is not UTF-8: save the file as UTF-8")

	// This form appears in RabbitMQ's guide.
	_, server, err = parseOptions([]byte(`[{server, [{certfile, "/a"}, {password, "bunnies"}, {secure_renegotiate, true},
		{ciphers, ["ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-ECDSA-CHACHA20-POLY1305", {rsa,aes_128_cbc,sha}, "unknown"]}]}].`))
	require.NoError(t, err)
	require.Equal(t, []uint16{
		tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
		tls.TLS_RSA_WITH_AES_128_CBC_SHA,
	}, server.ciphers)

	for _, row := range []struct{ text, problem string }{
		{`[{server, [`, "syntax error"},
		{"[{server, [{certfile, \"a\"},\n {verify, verify_peer} {depth, 1}]}].", `ssl_dist.conf: line 2: syntax error: unexpected "{", expected , or ]`},
		{"[{server, [{certfile,\n filename:join(\"a\", \"b\")}]}].", "line 2: syntax error: function calls are not evaluated here; write its result instead of filename:..."},
		{"[{server, []},\n % {verify, x}\n {client, [\n{verify, yes}]}].", "line 4: client option verify: want verify_peer or verify_none"},
		{`[{client, [{customize_hostname_check, [{match_fun, fun a:b/2}]}]}]`, "want [{match_fun, public_key:pkix_verify_hostname_match_fun(https)}]"},
		{`[{client, [{crl_check, true}]}]`, "options not supported: crl_check of client"},
		{`{server, []}`, "want [{server, ["},
		{`[{peer, []}]`, "want [{server, ["},
		{`[{server, [{buffer, 65536}, {nodelay, true}, {raw, 6, 4, <<1>>}, {ip, {10, 0, 0, 1}}]}]`, "options not supported: ip of server (line 1):"},
		{`[{server, [inet6]}]`, "options not supported: inet6 of server"},
		{"[\x00]\x00.\x00", "as in UTF-16"},
		{`[{server, [{srp_identity, x}, {depth, 1}]}, {client, [{ktls, true}]}]`, "options not supported: srp_identity of server (line 1), ktls of client (line 1)"},
		{`[{client, [{verify, yes}]}]`, "want verify_peer or verify_none"},
		{`[{client, [{versions, [sslv3]}]}]`, "unknown version sslv3"},
		{`[{client, [{versions, []}]}]`, "want a list"},
		{`[{client, [{depth, many}]}]`, "client option depth"},
		{`[{client, [{ciphers, all}]}]`, "want a list such as"},
		{`[{server, [{fail_if_no_peer_cert, true}]}]`, "add {verify, verify_peer}"},
		{`[{server, [{verify, verify_none}, {fail_if_no_peer_cert, true}]}]`, "add {verify, verify_peer}"},
		{`[{client, []}]`, "no CA file"},
		{`[{client, []}]`, "use {verify, verify_none}"},
	} {
		path := ca.Write("ssl_dist.conf", row.text)
		_, err := New(Config{OptFile: path}, "a@b", quiet)
		require.ErrorContains(t, err, row.problem, row.text)
	}
	_, err = New(Config{OptFile: ca.Write("ssl_dist.conf", "[]."), CertFile: cert}, "a@b", quiet)
	require.ErrorContains(t, err, "either an options file")
}

func TestVerifyPeerRequiresCertificateByDefault(t *testing.T) {
	ca := certtest.New(t)
	files := fmt.Sprintf("{certfile, %q}, {cacertfile, %q}", ca.Issue("node.pem", []string{"b"}), ca.File)
	for _, c := range []struct {
		server string
		like   *ErlangNode
		admits bool
	}{
		{server: "{verify, verify_peer}"},
		{server: "{verify, verify_peer}, {fail_if_no_peer_cert, true}"},
		{server: "{verify, verify_peer}, {fail_if_no_peer_cert, false}", admits: true},
		{server: "{verify, verify_none}", admits: true},
		{server: "{verify, verify_peer}", like: &ErlangNode{BeforeOTP26: true}, admits: true},
	} {
		path := ca.Write("ssl_dist.conf", fmt.Sprintf("[{server, [%s, %s]}, {client, [%[1]s]}].", files, c.server))
		server := newTLS(t, Config{OptFile: path, Like: c.like}).current.Load().server
		err := server.check(tls.ConnectionState{}, x509.ExtKeyUsageClientAuth, "")
		if c.admits {
			require.NoError(t, err, c.server)
		} else {
			require.ErrorIs(t, err, handshake.ErrCertificate, c.server)
		}
	}
}

// TestVerificationOptions checks the options that change which certificates are valid.
func TestVerificationOptions(t *testing.T) { synctest.Test(t, testVerificationOptions) }

func testVerificationOptions(t *testing.T) {
	ca, other := certtest.New(t), certtest.New(t)
	server := newTLS(t, Config{CertFile: ca.Issue("node.pem", []string{"db"}), CAFile: ca.File})
	identity := `{certfile, "` + ca.Issue("client.pem", nil) + `"}`
	for _, row := range []struct {
		options string
		ok      bool
	}{
		{`{cacertfile, "` + ca.File + `"}`, false},
		{`{cacertfile, "` + ca.File + `"}, {server_name_indication, "db"}`, true},
		{`{cacertfile, "` + ca.File + `"}, {server_name_indication, disable}`, true},
		{`{cacertfile, "` + other.File + `"}, {server_name_indication, disable}`, false},
		{`{verify, verify_none}`, true},
	} {
		client := newTLS(t, Config{OptFile: ca.Write("ssl_dist.conf", `[{client, [`+identity+`, `+row.options+`]}].`)})
		_, _, err := shake(t, client, server, "a@10.0.0.7")
		require.Equal(t, row.ok, err == nil, "%s: %v", row.options, err)
	}
}

// A node sends the intermediate certificates from its CA file, as Erlang does.
func TestSendsIntermediateCAs(t *testing.T) { synctest.Test(t, testSendsIntermediateCAs) }

func testSendsIntermediateCAs(t *testing.T) {
	root := certtest.New(t)
	between := root.Intermediate()
	one, err := os.ReadFile(root.File)
	require.NoError(t, err)
	two, err := os.ReadFile(between.File)
	require.NoError(t, err)
	both := root.Write("both.pem", string(one)+string(two))
	others := newTLS(t, Config{CertFile: root.Issue("other.pem", []string{"db"}), CAFile: root.File})
	node := newTLS(t, Config{CertFile: between.Issue("node.pem", []string{"db"}), CAFile: both})
	for _, pair := range [][2]*TLS{{node, others}, {others, node}} {
		_, in, out := shake(t, pair[0], pair[1], "a@db")
		require.NoError(t, in)
		require.NoError(t, out)
	}
}

func TestParsesCertsKeysOption(t *testing.T) {
	client, _, err := parseOptions([]byte(`[{client, [{certs_keys, [#{certfile => "/a", keyfile => "/b"}]}]}].`))
	require.NoError(t, err)
	require.Equal(t, []string{"/a", "/b"}, []string{client.certfile, client.keyfile})
	_, _, err = parseOptions([]byte(`[{client, [{certs_keys, []}]}].`))
	require.ErrorContains(t, err, "want [#{certfile")
}

// A wildcard certificate causes a warning, unless the options make Erlang nodes accept it.
func TestWarnsAboutWildcardCertificate(t *testing.T) {
	ca := certtest.New(t)
	cert := ca.Issue("node.pem", []string{"*.shop.test"})
	both := `{certfile, "` + cert + `"}, {cacertfile, "` + ca.File + `"}`
	const match = ", {customize_hostname_check, [{match_fun, public_key:pkix_verify_hostname_match_fun(https)}]}"
	for more, warns := range map[string]bool{"": true, match: false} {
		var log bytes.Buffer
		path := ca.Write("ssl_dist.conf", `[{server, [`+both+`]}, {client, [`+both+more+`]}].`)
		_, err := New(Config{OptFile: path}, "a@db.shop.test", slog.New(slog.NewTextHandler(&log, nil)))
		require.NoError(t, err)
		require.Equal(t, warns, strings.Contains(log.String(), "only as a wildcard"), log.String())
	}
}
