package admin

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/events"
	"gonode/internal/inspect/health"
	"gonode/internal/testkit/freeport"
	"gonode/node"
)

// sse is a client of /events.
type sse struct {
	t    *testing.T
	resp *http.Response
	r    *bufio.Reader
	id   string // ID of the last event
}

// message is a received event.
type message struct {
	event, data string
	hasID       bool
}

func openStream(t *testing.T, url, lastID string) *sse {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	require.NoError(t, err)
	if lastID != "" {
		req.Header.Set("Last-Event-ID", lastID)
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req)
	require.NoError(t, err)
	t.Cleanup(func() { resp.Body.Close() })
	return &sse{t: t, resp: resp, r: bufio.NewReader(resp.Body), id: lastID}
}

// next returns the next event that a browser would see.
func (s *sse) next() message {
	s.t.Helper()
	var m message
	for {
		line, err := s.r.ReadString('\n')
		require.NoError(s.t, err)
		field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": ")
		switch field {
		case "event":
			m.event = value
		case "data":
			m.data = value
		case "id":
			s.id, m.hasID = value, true
		case "":
			if m.data != "" {
				return m
			}
			m = message{}
		}
	}
}

// until reads events up to and including the first one of the given kind, and returns them as strings.
func (s *sse) until(kind string) []string {
	s.t.Helper()
	var all []string
	for {
		m := s.next()
		var v struct {
			V           int
			Event, Node string
			Initial     bool
		}
		require.NoError(s.t, json.Unmarshal([]byte(m.data), &v))
		require.Equal(s.t, m.event, v.Event)
		require.Equal(s.t, 1, v.V)
		text := strings.TrimSpace(m.event + " " + strings.TrimSuffix(v.Node, "@127.0.0.1"))
		if v.Initial {
			require.False(s.t, m.hasID, "a stream can't be resumed among the initial members")
			text = "initial " + text
		}
		all = append(all, text)
		if m.event == kind {
			return all
		}
	}
}

func TestEventStreamSelectsProblems(t *testing.T) {
	a := start(t, "a", freeport.Get())
	_, url := serve(t, a, Config{PingInterval: -1})
	problems, all := openStream(t, url+"/events?event=problem", ""), openStream(t, url+"/events?event=all", "")
	problems.until("synced")
	all.until("synced")
	a.Events().Publish(events.Decision{Kind: "solved", Node: "b"})
	a.Events().Publish(events.Decision{Kind: "problem", Node: "c"})
	require.Equal(t, []string{"problem c"}, problems.until("problem"))
	require.Equal(t, []string{"decision b"}, all.until("decision"))
}

func TestEventStreamStartsWithMembersAndResumes(t *testing.T) {
	port := freeport.Get()
	a, b := start(t, "a", port), start(t, "b", port)
	_, url := serve(t, a, Config{PingInterval: -1})
	require.NoError(t, a.Connect(within(t), b.Name()))
	first := openStream(t, url+"/events", "")
	require.Equal(t, "text/event-stream", first.resp.Header.Get("Content-Type"))
	require.Equal(t, []string{"initial nodeup b", "synced"}, first.until("synced"))
	require.True(t, a.Disconnect(b.Name()))
	require.Equal(t, []string{"nodedown b"}, first.until("nodedown"))
	first.resp.Body.Close()

	c := start(t, "c", port)
	require.NoError(t, a.Connect(within(t), c.Name()))
	require.NoError(t, a.Connect(within(t), b.Name()))
	for name, again := range map[string]*sse{
		"by header": openStream(t, url+"/events", first.id),
		"by query":  openStream(t, url+"/events?since="+first.id, ""),
		"by number": openStream(t, url+"/events?since="+first.id[strings.Index(first.id, "-")+1:], ""),
	} {
		require.Equal(t, []string{"nodeup c", "nodeup b", "synced"}, again.until("synced"), name)
	}
	require.Equal(t, []string{"synced"}, openStream(t, url+"/events?event=nodedown", first.id).until("synced"))
	all := openStream(t, url+"/events?since=0", "")
	require.Equal(t, []string{"nodeup b", "nodedown b", "nodeup c", "nodeup b", "synced"}, all.until("synced"))

	// An ID from before a restart and an ID that was never issued both reset the stream.
	for _, id := range []string{"1-3", fmt.Sprintf("%x-%d", a.Creation(), 1<<40)} {
		require.Equal(t, []string{"reset", "initial nodeup c", "initial nodeup b", "synced"}, openStream(t, url+"/events", id).until("synced"))
	}
	for _, query := range []string{"since=x", "since=1-x", "event=nodeupp", "event=synced"} {
		code, body := get(t, url+"/events?"+query)
		require.Equal(t, http.StatusBadRequest, code, body)
	}
}

func TestEventStreamCanBeFilteredToDecisions(t *testing.T) {
	source := make(fakeStrategy)
	a := start(t, "a", freeport.Get(), discovers(source))
	_, url := serve(t, a, Config{PingInterval: -1}) // disables the health survey, which could publish a problem event
	source.publish("nobody")
	s := openStream(t, url+"/events?event=decision&since=0", "")
	var kinds []string
	for len(kinds) < 2 {
		if m := s.next(); m.event == "decision" {
			var d struct{ Kind, Node, Text string }
			require.NoError(t, json.Unmarshal([]byte(m.data), &d))
			require.Equal(t, "nobody@127.0.0.1", d.Node)
			require.NotEmpty(t, d.Text)
			kinds = append(kinds, d.Kind)
		}
	}
	require.Equal(t, []string{"wanted", "failed"}, kinds)
}

// TestProblemEventsAreSentOnce checks that subscribers receive one event when a problem appears and one when it is
// resolved.
func TestProblemEventsAreSentOnce(t *testing.T) {
	source, port := make(fakeStrategy), freeport.Get()
	a := start(t, "a", port, discovers(source))
	server, url := serve(t, a, Config{PingInterval: -1})
	server.report() // a strategy that has no result yet doesn't count as a problem
	b := start(t, "b", port, refusesPeers)
	source.publish("b")
	require.Eventually(t, func() bool {
		server.report()
		return server.counts[health.KindMissing] == 1
	}, patience, time.Millisecond)
	server.report()
	require.NoError(t, shutdown(b))
	start(t, "b", port)
	require.NoError(t, a.Discovery().WaitMembers(within(t), 1))
	server.report()
	server.report()
	a.Events().Publish(events.Decision{Kind: "last"})

	s := openStream(t, url+"/events?event=decision&since=0", "")
	var received, ids []string
	for {
		var d struct{ Kind, Node, Reason, ID, Problem, Level, Cause, Remedy string }
		m := s.next()
		require.NoError(t, json.Unmarshal([]byte(m.data), &d))
		if d.Kind == "last" {
			break
		}
		if d.Kind == "problem" || d.Kind == "solved" {
			require.Equal(t, "b@127.0.0.1 is missing", d.Reason)
			require.Equal(t, "bad missing", d.Level+" "+d.Problem)
			require.NotEmpty(t, d.Cause)
			require.Contains(t, d.Remedy, "\ngonode doctor b@127.0.0.1")
			received, ids = append(received, d.Kind+" "+d.Node), append(ids, d.ID)
		}
	}
	require.Equal(t, []string{"problem b@127.0.0.1", "solved b@127.0.0.1"}, received)
	require.Equal(t, []string{"24f6aea25c05bca0", "24f6aea25c05bca0"}, ids, "all versions must use the same ID")
}

// TestEventStreamEndsOnShutdown checks that a stream finishes with an end event when the node or the server shuts down.
func TestEventStreamEndsOnShutdown(t *testing.T) {
	port := freeport.Get()
	for what, end := range map[string]func(*node.Node, *Server) error{
		"node":   func(n *node.Node, _ *Server) error { return shutdown(n) },
		"server": func(_ *node.Node, s *Server) error { return shutdown(s) },
	} {
		t.Run(what, func(t *testing.T) {
			n := start(t, what, port)
			server, url := serve(t, n, Config{})
			s := openStream(t, url+"/events", "")
			s.until("synced")
			ended := make(chan error, 1)
			go func() { ended <- end(n, server) }() // returns when all streams have closed
			require.Equal(t, []string{"end"}, s.until("end"))
			require.NoError(t, <-ended)
		})
	}
}

// Each keep-alive comment also advances the client's event ID past the events that were filtered out.
func TestIdleEventStreamReceivesKeepAlives(t *testing.T) {
	a := start(t, "a", freeport.Get())
	_, url := serve(t, a, Config{}, func(s *Server) { s.keepAlive = 10 * time.Millisecond })
	s := openStream(t, url+"/events?event=nodedown", "")
	s.until("synced")
	before := s.id
	a.Events().Publish(events.NodeUp{Node: "x@h"})
	for keepAlives := 0; keepAlives < 3 || s.id == before; {
		line, err := s.r.ReadString('\n')
		require.NoError(t, err)
		if strings.HasPrefix(line, ":") {
			keepAlives++
		}
		if id, ok := strings.CutPrefix(line, "id: "); ok {
			s.id = strings.TrimSpace(id)
		}
	}
}

// Refused clients are counted, and a slot becomes free when a client disconnects.
func TestEventStreamsBeyondLimitAreRefused(t *testing.T) {
	a := start(t, "a", freeport.Get())
	_, url := serve(t, a, Config{}, func(s *Server) { s.streams = make(chan struct{}, 1) })
	s := openStream(t, url+"/events", "")
	s.until("synced")
	code, _ := get(t, url+"/events?since=0")
	require.Equal(t, http.StatusServiceUnavailable, code)
	_, text := get(t, url+"/metrics")
	require.Contains(t, text, "gonode_event_streams_refused_total 1\n")
	require.Contains(t, text, "gonode_event_streams 1\n")
	s.resp.Body.Close()
	require.Eventually(t, func() bool {
		_, text := get(t, url+"/metrics")
		return strings.Contains(text, "gonode_event_streams 0\n")
	}, patience, time.Millisecond)
	openStream(t, url+"/events", "").until("synced")
}

// TestSlowEventClientIsDisconnected checks that a client that stops reading is disconnected, and that few events are
// queued until then.
func TestSlowEventClientIsDisconnected(t *testing.T) {
	a := start(t, "a", freeport.Get())
	s, url := serve(t, a, Config{PingInterval: -1}, func(s *Server) {
		s.streamBuffer, s.streamTime = 16, 200*time.Millisecond
	})
	c, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.(*net.TCPConn).SetReadBuffer(4096))
	fmt.Fprintf(c, "GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n")
	require.Eventually(t, func() bool { return len(s.streams) == 1 }, patience, time.Millisecond)
	deadline := time.Now().Add(patience)
	for len(s.streams) == 1 {
		require.Less(t, time.Now(), deadline, "the client is never disconnected")
		a.Events().Publish(events.NodeUp{Node: "x@h"})
		a.Events().Publish(events.NodeDown{Node: "x@h", Reason: strings.Repeat("x", 4000)})
		require.LessOrEqual(t, a.Events().Stats().Queued, 3*events.DefaultBuffer, "including the queues of the event servers")
	}
	require.NotZero(t, a.Events().Stats().Skipped)
}
