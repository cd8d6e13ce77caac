//go:build unix

package hooks

import (
	"context"
	"crypto/hmac"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/events"
)

// receiver is an HTTP handler that records requests. It responds with each of codes in turn, and then repeats the last
// one.
type receiver struct {
	codes  []int
	header http.Header // added to each response

	mu     sync.Mutex
	got    []*http.Request
	bodies []string
	times  []time.Time
}

func (s *receiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	code := s.codes[min(len(s.got), len(s.codes)-1)]
	s.got, s.bodies, s.times = append(s.got, r), append(s.bodies, string(body)), append(s.times, time.Now())
	maps.Copy(w.Header(), s.header)
	w.WriteHeader(code)
}

func TestWebhookPostsSignedEvent(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	key := []byte("0123456789abcdef")
	require.NoError(t, os.WriteFile(secret, append(key, '\n'), 0o600))
	s := &receiver{codes: []int{204}}
	server := httptest.NewServer(s)
	defer server.Close()
	r := runHooks(t, t.Context(), Hook{URL: server.URL + "/secret-path", SecretFile: secret})
	r.hub.Publish(events.NodeUp{Node: "a@h"})
	st := r.finish(t)[0]
	require.EqualValues(t, 1, st.OK)
	require.Len(t, s.got, 1)
	req, body := s.got[0], s.bodies[0]
	require.Equal(t, "POST", req.Method)
	require.Equal(t, "application/json", req.Header.Get("Content-Type"))
	require.Equal(t, "nodeup", req.Header.Get("Gonode-Event"))
	require.Len(t, req.Header.Get("Gonode-Delivery"), 32)
	require.True(t, hmac.Equal([]byte(Sign(key, []byte(body))), []byte(req.Header.Get("Gonode-Signature-256"))))
	var ev struct{ Event, Node, Self string }
	require.NoError(t, json.Unmarshal([]byte(body), &ev))
	require.Equal(t, "nodeup a@h go@h", ev.Event+" "+ev.Node+" "+ev.Self)
}

func TestWebhookNamesProxyThatRefuses(t *testing.T) {
	for address, want := range map[string]string{
		"https://hook.test": "the HTTP proxy returned 403 Forbidden",
		"http://hook.test":  "the webhook or the HTTP proxy returned 403 Forbidden",
	} {
		log := logOfFailedPost(t, address, func(t *testing.T, transport *http.Transport) {
			network := make(pipes)
			proxy := &http.Server{Handler: &receiver{codes: []int{http.StatusForbidden}}}
			go proxy.Serve(network) // exits when the proxy is closed
			t.Cleanup(func() { proxy.Close() })
			transport.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: "proxy.test"})
			transport.DialContext = network.dial
		})
		require.Contains(t, log, `"`+want)
	}
}

// logOfFailedPost sends an event to a webhook that must fail, and returns the log. It calls configure in a synctest bubble.
func logOfFailedPost(t *testing.T, address string, configure func(*testing.T, *http.Transport)) (log string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := runHooks(t, t.Context(), Hook{URL: address})
		configure(t, r.hooks[0].client.Transport.(*http.Transport))
		r.hub.Publish(events.NodeUp{Node: "a@h"})
		time.Sleep(time.Minute) // for the retries
		require.EqualValues(t, 1, r.finish(t)[0].Failed)
		log = r.log.String()
	})
	return log
}

// The expected signature comes from openssl dgst -sha256 -hmac.
func TestSign(t *testing.T) {
	require.Equal(t, "sha256=f7bc83f430538424b13298e6aa6fb143ef4d59a14946175997479dbc2d1a3cd8",
		Sign([]byte("key"), []byte("The quick brown fox jumps over the lazy dog")))
}

// TestWebhookDoesNotRetryPermanentFailure checks that permanent failures are not retried, and that the log has only the
// host of the URL.
func TestWebhookDoesNotRetryPermanentFailure(t *testing.T) {
	for code, header := range map[int]http.Header{
		http.StatusBadRequest: nil,
		http.StatusFound:      {"Location": {"/elsewhere"}},
	} {
		s := &receiver{codes: []int{code}, header: header}
		server := httptest.NewServer(s)
		r := runHooks(t, t.Context(), Hook{URL: server.URL + "/secret-path"})
		r.hub.Publish(events.NodeUp{Node: "a@h"})
		st := r.finish(t)[0]
		require.EqualValues(t, 1, st.Failed)
		require.Zero(t, st.Retries)
		require.Len(t, s.got, 1)
		require.Contains(t, r.log.String(), fmt.Sprint(code))
		require.NotContains(t, r.log.String(), "secret-path")
		server.Close()
	}
}

func TestWebhookConnectionErrorOmitsPath(t *testing.T) {
	log := logOfFailedPost(t, "http://hook.test/secret-path", func(_ *testing.T, transport *http.Transport) {
		transport.Proxy = nil
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}
	})
	require.Contains(t, log, "refused")
	require.NotContains(t, log, "secret-path")
}

// pipes is a listener based on net.Pipe, for servers in a synctest bubble.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	c, ok := <-p
	if !ok {
		return nil, net.ErrClosed
	}
	return c, nil
}

func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.IPAddr{} }

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	p <- theirs
	return ours, nil
}

// postInBubble runs a webhook against handler in a synctest bubble, and returns the hook's counters. It publishes one event,
// waits for the response, and then publishes any additional events that it is given.
func postInBubble(t *testing.T, handler http.Handler, h Hook, others ...events.Event) (Stats, *fixture) {
	t.Helper()
	return runInBubble(t, handler, h, func(r *fixture) {
		for _, ev := range others {
			r.hub.Publish(ev)
		}
	})
}

// runInBubble is like postInBubble, but calls f instead of publishing the additional events.
func runInBubble(t *testing.T, handler http.Handler, h Hook, f func(*fixture)) (Stats, *fixture) {
	t.Helper()
	network := make(pipes)
	server := &http.Server{Handler: handler}
	go server.Serve(network) // exits when the server is closed
	h.URL = "http://receiver/"
	r := &fixture{}
	var err error
	r.Runner, err = New(Config{Self: "go@h", Hub: &r.hub, Hooks: []Hook{h}})
	require.NoError(t, err)
	r.hooks[0].client.Transport.(*http.Transport).DialContext = network.dial
	r.hub.Publish(events.NodeUp{Node: "a@h"})
	done := make(chan error, 1)
	go func() { done <- r.Run(t.Context()) }() // exits when the hub is closed
	synctest.Wait()
	f(r)
	r.hub.Close()
	require.NoError(t, <-done)
	synctest.Wait() // let dials finish; a dial continues even if its request is sent over another connection
	require.NoError(t, server.Close())
	return r.Stats()[0], r
}

// TestWebhookRetriesWithBackoff checks the delays and the number of retries, and that all attempts have the same
// delivery ID.
func TestWebhookRetriesWithBackoff(t *testing.T) {
	for _, c := range []struct {
		codes []int
		retry string
		ok    uint64
		waits []time.Duration // between attempts, with 20 % jitter
	}{
		{[]int{500, 503, 429, 200}, "", 1, []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second}},
		{[]int{500}, "", 0, []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second, 4 * time.Second}},
		{[]int{429, 200}, "7", 1, []time.Duration{7 * time.Second}},
		{[]int{429, 200}, "3600", 1, []time.Duration{time.Hour}},
		// The synctest clock starts at midnight.
		{[]int{503, 200}, "Sat, 01 Jan 2000 00:10:00 GMT", 1, []time.Duration{10 * time.Minute}},
		{[]int{429, 200}, "99999999999999999999", 1, []time.Duration{24 * time.Hour}},
		{[]int{503, 400}, "", 0, []time.Duration{500 * time.Millisecond}},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &receiver{codes: c.codes, header: http.Header{"Retry-After": {c.retry}}}
			st, _ := postInBubble(t, s, Hook{})
			require.EqualValues(t, c.ok, st.OK)
			require.EqualValues(t, 1-c.ok, st.Failed)
			require.EqualValues(t, len(c.waits), st.Retries)
			require.Len(t, s.got, len(c.waits)+1)
			for i, wait := range c.waits {
				require.InDelta(t, wait, s.times[i+1].Sub(s.times[i]), float64(wait)/5+1e6)
				require.Equal(t, s.got[0].Header.Get("Gonode-Delivery"), s.got[i+1].Header.Get("Gonode-Delivery"))
			}
		})
	}
}

func TestRetryAfterPausesAllWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &receiver{codes: []int{429, 200, 200}, header: http.Header{"Retry-After": {"60"}}}
		st, _ := postInBubble(t, s, Hook{Concurrency: 2}, events.NodeUp{Node: "b@h"})
		require.EqualValues(t, 2, st.OK)
		for _, at := range s.times[1:] {
			require.Equal(t, time.Minute, at.Sub(s.times[0]))
		}
	})
}

func TestWebhookTimesOutIfReceiverDoesNotRespond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		st, _ := postInBubble(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // otherwise the server doesn't notice that the client has disconnected
			<-r.Context().Done()
		}),
			Hook{Timeout: 3 * time.Second})
		require.EqualValues(t, 1, st.TimedOut)
		require.EqualValues(t, 4, st.Retries)
		const pauses = 7500 * time.Millisecond // with 20 % jitter
		require.InDelta(t, 5*3*time.Second+pauses, time.Since(begin), float64(pauses/5))
	})
}

func TestWebhookReadsOnlyStartOfEndlessResponse(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for {
			if _, err := io.WriteString(w, strings.Repeat("x", 1<<16)); err != nil {
				return
			}
		}
	}))
	defer server.Close()
	r := runHooks(t, t.Context(), Hook{URL: server.URL})
	r.hub.Publish(events.NodeUp{Node: "a@h"})
	require.EqualValues(t, 1, r.finish(t)[0].OK)
}

func problem(kind, id, level string) events.Problem {
	return events.Problem{Decision: events.Decision{Kind: kind, Node: "a@h"}, ID: id, Level: level}
}

// outage is a receiver that fails until a certain time, and then records the events that it accepts.
type outage struct {
	end time.Time

	mu       sync.Mutex
	accepted []string
}

func (o *outage) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var ev struct{ Event, ID string }
	if json.NewDecoder(r.Body).Decode(&ev) != nil || time.Now().Before(o.end) {
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.accepted = append(o.accepted, ev.Event+" "+ev.ID)
}

func TestProblemsOutlastOutageOfReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		receiver := &outage{end: time.Now().Add(5 * time.Minute)}
		st, _ := runInBubble(t, receiver, Hook{Events: Filter{"problem", "solved"}}, func(r *fixture) {
			hub := &r.hub
			hub.Publish(problem("problem", "1", "bad"))
			hub.Publish(problem("problem", "2", "warn"))
			hub.Publish(problem("solved", "1", "bad"))
			for range 10 * DefaultQueue { // a deployment must not push the problems out of the queue
				hub.Publish(events.Decision{Kind: "wanted"})
			}
			time.Sleep(6 * time.Minute)
		})
		require.Equal(t, []string{"problem 1", "problem 2", "solved 1"}, receiver.accepted)
		require.Zero(t, st.Failed)
	})
}

func TestRetriesOfProblemsEnd(t *testing.T) {
	for name, c := range map[string]struct {
		hook   Hook
		wait   time.Duration
		failed uint64 // before the shutdown
	}{
		"at a shutdown":           {Hook{}, time.Minute, 0},
		"after five minutes each": {Hook{}, 12 * time.Minute, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			var closed time.Time
			c.hook.Events = Filter{"problem"}
			var before Stats
			st, _ := runInBubble(t, &receiver{codes: []int{500}}, c.hook, func(r *fixture) {
				r.hub.Publish(problem("problem", "1", "bad"))
				r.hub.Publish(problem("problem", "2", "bad"))
				time.Sleep(c.wait)
				before, closed = r.Stats()[0], time.Now()
			})
			require.Equal(t, c.failed, before.Failed, name)
			require.EqualValues(t, 2, st.Failed, name)
			require.Zero(t, time.Since(closed), name)
		})
	}
}

func TestProblemIsRetriedForFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &receiver{codes: []int{500}}
		runInBubble(t, s, Hook{Events: Filter{"problem"}}, func(r *fixture) {
			r.hub.Publish(problem("problem", "1", "bad"))
			time.Sleep(time.Hour)
		})
		require.GreaterOrEqual(t, s.times[len(s.times)-1].Sub(s.times[0]), 5*time.Minute)
	})
}

func TestHookCanSelectOnlyBadProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, err := Parse("bad_problem:a@*=http://receiver/")
		require.NoError(t, err)
		require.True(t, h.Events.NeedsHealthChecks())
		receiver := &outage{}
		runInBubble(t, receiver, h, func(r *fixture) {
			for _, words := range []string{"problem 1 warn", "problem 2 warn", "problem 1 bad", "solved 2 warn", "solved 1 bad"} {
				w := strings.Fields(words)
				r.hub.Publish(problem(w[0], w[1], w[2]))
			}
		})
		require.Equal(t, []string{"problem 1", "solved 1"}, receiver.accepted)
	})
}

func TestTextOfWebhookHasNoMentionsOrDisguisedLinks(t *testing.T) {
	for reason, want := range map[string]string{
		"shop@all and <0.1.0> & <<1>>": "shop@all and &lt;0.1.0&gt; &amp; &lt;&lt;1&gt;&gt;",
		"<https://a.example|runbook>":  "&lt;https://a.example|runbook&gt;",
		"[runbook](https://a.example)": "[runbook]\u200b(https://a.example)",
		"<!channel> <!subteam^S1>":     "&lt;!channel&gt; &lt;!subteam^S1&gt;",
		"<@U1> <#C1>":                  "&lt;@\u200bU1&gt; &lt;#C1&gt;",
		"@here a-@all _a_@channel":     "@\u200bhere a-@\u200ball _a_@\u200bchannel",
		"&#64;all &commat;all &x;@all": "&amp;#64;all &amp;commat;all &amp;x;@\u200ball",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &receiver{codes: []int{200}}
			postInBubble(t, s, Hook{Events: Filter{"decision"}}, events.Decision{Kind: "failed", Node: "a@h", Reason: reason})
			var got struct{ Text, Reason string }
			require.NoError(t, json.Unmarshal([]byte(s.bodies[0]), &got))
			require.Equal(t, "failed a@h: "+want, got.Text)
			require.Equal(t, reason, got.Reason)
		})
	}
}

func TestStartOfRefusalIsLoggedWithoutURL(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "no_text in "+r.RequestURI+strings.Repeat("x", 1000), http.StatusBadRequest)
	}))
	defer server.Close()
	r := runHooks(t, t.Context(), Hook{URL: server.URL + "/secret-path?key=secret-key"})
	r.hub.Publish(events.NodeUp{Node: "a@h"})
	r.finish(t)
	require.Contains(t, r.log.String(), "no_text in /***?key=***xxx")
	require.NotContains(t, r.log.String(), strings.Repeat("x", maxQuote))
}
