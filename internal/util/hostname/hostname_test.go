package hostname

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func noSuchHost(context.Context, string) ([]string, error) {
	return nil, &net.DNSError{IsNotFound: true}
}

func noResponse(ctx context.Context, _ string) ([]string, error) { <-ctx.Done(); return nil, ctx.Err() }

func TestOnlyOwnNameFallsBackToLoopback(t *testing.T) {
	var log strings.Builder
	r := Resolver{Logger: slog.New(slog.NewTextHandler(&log, nil)), machine: "Office.local", dns: noSuchHost}
	for _, host := range []string{"Office", "office", "OFFICE.local", "localhost"} {
		addresses, fallback, err := r.Lookup(t.Context(), host)
		require.NoError(t, err, host)
		require.True(t, fallback, host)
		require.Equal(t, []string{"127.0.0.1"}, addresses, host)
	}
	require.Equal(t, 1, strings.Count(log.String(), "host=Office"), "the fallback is logged once")
	require.Equal(t, 1, strings.Count(log.String(), "\n"))

	for _, host := range []string{"Office2", "Office.example", "local", ""} {
		_, _, err := r.Lookup(t.Context(), host)
		require.Error(t, err, host)
	}

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err := r.Lookup(canceled, "Office")
	require.Error(t, err, "a canceled lookup says nothing about the name")
}

func TestOwnNameKeepsItsAddress(t *testing.T) {
	r := Resolver{machine: "Office", dns: func(context.Context, string) ([]string, error) { return []string{"192.0.2.1"}, nil }}
	addresses, fallback, err := r.Lookup(t.Context(), "Office")
	require.NoError(t, err)
	require.False(t, fallback)
	require.Equal(t, []string{"192.0.2.1"}, addresses)
}

func TestDialReachesOwnNameWithoutDNS(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	for _, dns := range []func(context.Context, string) ([]string, error){noSuchHost, noResponse} {
		r := Resolver{machine: "Office-", dns: dns} // an invalid DNS name, so that no server is queried if the test fails
		conn, err := r.Dial(t.Context(), "Office-:"+strconv.Itoa(ln.Addr().(*net.TCPAddr).Port))
		require.NoError(t, err)
		conn.Close()
	}
}

func TestLongNameFallsBackOnlyIfDNSDoesNotHaveIt(t *testing.T) {
	serverFails := func(context.Context, string) ([]string, error) { return nil, &net.DNSError{IsTemporary: true} }
	timesOut := func(context.Context, string) ([]string, error) { return nil, &net.DNSError{IsTimeout: true} }
	for _, tt := range []struct {
		name, resolvConf, host string
		dns                    func(context.Context, string) ([]string, error)
		fallback               bool
	}{
		{"own name", "nameserver 192.0.2.1\ndomain lan\n", "desk.lan", noSuchHost, true},
		{"other case and spacing", "domain\tFritz.Box # from DHCP\r\n", "DESK.fritz.box", noSuchHost, true},
		{"last domain", "domain home\ndomain lan", "desk.lan", noSuchHost, true},
		{"overridden domain", "domain lan\ndomain home", "desk.lan", noSuchHost, false},
		{"search list", "search lan", "desk.lan", noSuchHost, false},
		{"comment", "# domain lan\ndomain", "desk.lan", noSuchHost, false},
		{"no domain", "", "desk.", noSuchHost, false},
		{"other host", "domain lan", "attic.lan", noSuchHost, false},
		{"localhost", "domain lan", "localhost.lan", noSuchHost, false},
		{"failing server", "domain lan", "desk.lan", serverFails, false},
		{"silent server", "domain lan", "desk.lan", timesOut, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := Resolver{machine: "desk", resolvConf: filepath.Join(t.TempDir(), "resolv.conf"), dns: tt.dns}
			require.NoError(t, os.WriteFile(r.resolvConf, []byte(tt.resolvConf), 0o644))
			_, fallback, err := r.Lookup(t.Context(), tt.host)
			require.Equal(t, tt.fallback, fallback)
			require.Equal(t, tt.fallback, err == nil)
		})
	}
}

func TestIsMachineName(t *testing.T) {
	resolvConf := filepath.Join(t.TempDir(), "resolv.conf")
	require.NoError(t, os.WriteFile(resolvConf, []byte("domain lan\n"), 0o600))
	canonical := func(context.Context, string) (string, error) { return "box.example.org.", nil }
	r := &Resolver{machine: "box", resolvConf: resolvConf, canonical: canonical}
	for host, want := range map[string]bool{
		"box": true, "BOX": true, "box.lan": true, "box.example.org": true,
		"box.test": false, "box.localhost": false, "localhost": false, "app.lan": false,
	} {
		require.Equal(t, want, r.IsMachineName(t.Context(), host), host)
	}
	r = &Resolver{machine: "localhost.localdomain"}
	require.False(t, r.IsMachineName(t.Context(), "localhost.localdomain"))
}
