package integration

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/daemon/admin"
	"gonode/integration/beam"
	"gonode/integration/needs"
)

// operator asks a running gonode over HTTP.
type operator struct {
	t      *testing.T
	client *http.Client
}

// runWithHTTP starts `gonode run` as go@127.0.0.1, which connects to a@127.0.0.1, and waits until it answers HTTP.
func (c *cluster) runWithHTTP() *operator {
	c.t.Helper()
	socket := filepath.Join(c.sockets, "http")
	c.gonode("run --name go@127.0.0.1 --strategy epmd --hosts a@127.0.0.1 --ping-interval 50ms --http unix:" + socket)
	o := &operator{c.t, &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", socket)
		},
	}}}
	eventually(c.t, "gonode answers that it is ready", func() bool {
		resp, err := o.client.Get("http://localhost/readyz")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
	return o
}

// get returns an answer, which never has the cookie in it.
func (o *operator) get(path string) string {
	o.t.Helper()
	resp, err := o.client.Get("http://localhost" + path)
	require.NoError(o.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(o.t, err)
	require.Equal(o.t, http.StatusOK, resp.StatusCode, "%s: %s", path, body)
	require.NotContains(o.t, string(body), cookie, "%s shows the cookie", path)
	return string(body)
}

// member returns what /members says about a node.
func (o *operator) member(name string) admin.Member {
	o.t.Helper()
	var answer admin.Members
	require.NoError(o.t, json.Unmarshal([]byte(o.get("/members")), &answer))
	for _, m := range answer.Members {
		if m.Node == name {
			return m
		}
	}
	return admin.Member{}
}

// metrics returns the values of /metrics by series.
func (o *operator) metrics() map[string]float64 {
	o.t.Helper()
	values := map[string]float64{}
	for line := range strings.Lines(o.get("/metrics")) {
		if series, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok && series != "#" {
			v, err := strconv.ParseFloat(value[strings.LastIndex(value, " ")+1:], 64)
			require.NoError(o.t, err, line)
			values[series] = v
		}
	}
	return values
}

// eventStream reads the server-sent events of /events.
type eventStream struct {
	t      *testing.T
	body   io.ReadCloser
	lines  *bufio.Scanner
	lastID string
}

// events begins to read events. lastID is that of the last event a reader has seen, or empty.
func (o *operator) events(lastID string) *eventStream {
	o.t.Helper()
	req, err := http.NewRequestWithContext(waiting(o.t), http.MethodGet, "http://localhost/events", nil)
	require.NoError(o.t, err)
	req.Header.Set("Last-Event-ID", lastID)
	resp, err := o.client.Do(req)
	require.NoError(o.t, err)
	o.t.Cleanup(func() { resp.Body.Close() })
	return &eventStream{o.t, resp.Body, bufio.NewScanner(resp.Body), lastID}
}

// next returns the next event with its node and reason.
func (s *eventStream) next() string {
	s.t.Helper()
	for s.lines.Scan() {
		switch field, value, _ := strings.Cut(s.lines.Text(), ": "); field {
		case "id":
			s.lastID = value
		case "data":
			var ev struct{ Event, Node, Reason string }
			require.NoError(s.t, json.Unmarshal([]byte(value), &ev))
			return strings.TrimSpace(ev.Event + " " + ev.Node + " " + ev.Reason)
		}
	}
	require.FailNow(s.t, "the events have ended", "%v", s.lines.Err())
	return ""
}

// TestEventsOverHTTP shows how an operator sees the loss and the return of a node: /events begins with the nodes that
// are connected, and gives a reader who comes back what it has missed.
func TestEventsOverHTTP(t *testing.T) {
	needs.Long(t)
	oneRelease(t, func(t *testing.T, c *cluster) {
		o := c.runWithHTTP()
		a := c.beam("a")
		eventually(t, "a is connected", func() bool { return o.member("a@127.0.0.1").Status == "up" })
		stream := o.events("")
		require.Equal(t, "nodeup a@127.0.0.1", stream.next())
		require.Equal(t, "synced", stream.next())
		a.Kill()
		require.Equal(t, "nodedown a@127.0.0.1 connection_closed", stream.next())
		stream.body.Close()

		gone := o.member("a@127.0.0.1")
		require.NotEqual(t, "up", gone.Status)
		require.Equal(t, "connection_closed", gone.LastReason)
		metrics := o.metrics()
		require.EqualValues(t, 1, metrics[`gonode_nodedowns_total{reason="connection_closed"}`])
		require.Zero(t, metrics[`gonode_connections{kind="visible",via="discovery"}`])
		require.NotContains(t, metrics, `gonode_connection_received_bytes_total{peer="a@127.0.0.1"}`)
		require.Contains(t, o.get("/explain/a@127.0.0.1?format=text"), "connected a@127.0.0.1", "the history is explained")

		c.beam("a")
		eventually(t, "a is connected again", func() bool { return o.member("a@127.0.0.1").Status == "up" })
		stream = o.events(stream.lastID)
		require.Equal(t, "nodeup a@127.0.0.1", stream.next())
		require.Equal(t, "synced", stream.next())
		require.EqualValues(t, 1, o.metrics()["gonode_reconnects_total"])
	})
}

// TestMetrics shows how /members and /metrics describe connections to Erlang nodes, and one that was refused.
func TestMetrics(t *testing.T) {
	eachRelease(t, func(t *testing.T, c *cluster) {
		o := c.runWithHTTP()
		c.beam("a")
		var m admin.Member
		eventually(t, "the round trip and the release of a are known", func() bool {
			m = o.member("a@127.0.0.1")
			return m.RTT != nil && m.Release != ""
		})
		require.Equal(t, []string{"up", "visible", "discovery", c.release}, []string{m.Status, m.Kind, m.Via, m.Release})
		require.Contains(t, m.Sources, "epmd")

		wrong := c.beam("wrong", func(o *beam.Options) { o.Cookie = "other" })
		eval(t, wrong, "pang", "net_adm:ping('go@127.0.0.1')")
		eventually(t, "the refused node is counted", func() bool {
			return o.metrics()[`gonode_handshakes_total{direction="in",result="cookie"}`] > 0
		})
		quiet := c.beam("quiet", hidden)
		eval(t, quiet, "pong", "net_adm:ping('go@127.0.0.1')")
		m = o.member("quiet@127.0.0.1")
		require.Equal(t, []string{"up", "hidden", "peer"}, []string{m.Status, m.Kind, m.Via})

		metrics := o.metrics()
		for series, want := range map[string]float64{
			`gonode_connections{kind="visible",via="discovery"}`:   1,
			`gonode_connections{kind="hidden",via="peer"}`:         1,
			`gonode_handshakes_total{direction="out",result="ok"}`: 1,
			`gonode_round_trips_failed_total`:                      0,
		} {
			require.Equal(t, want, metrics[series], series)
		}
		for _, series := range []string{
			`gonode_connection_round_trip_seconds{peer="a@127.0.0.1"}`,
			`gonode_connection_received_bytes_total{peer="a@127.0.0.1"}`,
		} {
			require.Positive(t, metrics[series], series)
		}
	})
}

// TestHooks shows that `gonode run --hook` runs a program for the events of the nodes it names, without the cookie in
// its environment.
func TestHooks(t *testing.T) {
	oneRelease(t, func(t *testing.T, c *cluster) {
		a, b := c.beam("a"), c.beam("b")
		seen := filepath.Join(t.TempDir(), "seen")
		run := c.gonode(`run --name go@127.0.0.1 --strategy epmd --hosts a@127.0.0.1,b@127.0.0.1 ` +
			`--hook 'nodedown:a@*=echo "$GONODE_EVENT $GONODE_EVENT_NODE $GONODE_EVENT_REASON$GONODE_COOKIE" >> ` + seen + `'`)
		run.prints("up")
		run.prints("up")
		for _, n := range []*beam.Node{b, a} {
			n.Kill()
			run.prints("down +" + n.Name())
		}
		run.stop(syscall.SIGTERM)
		text, err := os.ReadFile(seen)
		require.NoError(t, err)
		require.Equal(t, "nodedown a@127.0.0.1 connection_closed\n", string(text))
	})
}

// TestSystemdNotifications shows that `gonode run` tells systemd when it is ready, alive and stopping.
func TestSystemdNotifications(t *testing.T) {
	oneRelease(t, func(t *testing.T, c *cluster) {
		socket := filepath.Join(c.sockets, "http")
		systemd, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
		require.NoError(t, err)
		defer systemd.Close()
		hear := func(want string) {
			require.NoError(t, systemd.SetReadDeadline(time.Now().Add(patience)))
			for buf := make([]byte, 4096); ; {
				n, err := systemd.Read(buf)
				require.NoError(t, err, "systemd never heard %s", want)
				if strings.HasPrefix(string(buf[:n]), want) {
					return
				}
			}
		}
		run := c.shell("exec env NOTIFY_SOCKET=" + socket + " WATCHDOG_USEC=100000 gonode run --name go@127.0.0.1")
		hear("READY=1")
		hear("WATCHDOG=1")
		run.stop(syscall.SIGTERM)
		hear("STOPPING=1")
	})
}
