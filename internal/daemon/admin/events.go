package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"gonode/events"
	"gonode/internal/format/eventjson"
	"gonode/internal/util/web"
)

const (
	maxStreams = 64
	retryTime  = 2 * time.Second // how long clients wait before they reconnect
)

// stream writes server-sent events to one /events client.
type stream struct {
	server *Server
	w      http.ResponseWriter
	rc     *http.ResponseController
	kinds  []string // as returned by requestedKinds
	id     string   // "id:" line of the latest event, even if it was filtered out; empty until the stream can be resumed
}

// events serves /events. An event ID consists of the node's creation and the event's sequence number, so that IDs from
// before a restart can be recognized. The events for the initial members have no ID, because a stream can be resumed
// only after the synced event that follows them.
func (s *Server) events(w http.ResponseWriter, r *http.Request) {
	opts, resume, err := s.subscriptionOptions(r)
	if err != nil {
		web.WriteText(w, http.StatusBadRequest, err.Error()+"\n")
		return
	}
	select {
	case s.streams <- struct{}{}:
		defer func() { <-s.streams }()
	default:
		s.metrics.streamsRefused.Inc()
		w.Header().Set("Retry-After", "5")
		web.WriteText(w, http.StatusServiceUnavailable, fmt.Sprintf("too many clients of /events: the limit is %d\n", cap(s.streams)))
		return
	}
	s.conns.Exempt(r)
	ctx := r.Context() // Shutdown cancels it, which ends the stream
	st := &stream{server: s, w: w, rc: http.NewResponseController(w), kinds: requestedKinds(r)}
	_ = st.rc.SetReadDeadline(time.Time{}) // otherwise the request's read timeout would close the stream
	sub := s.node.Events().Subscribe(ctx, opts...)
	defer sub.Close()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no")
	begin := fmt.Sprintf("retry: %d\n\n", retryTime.Milliseconds())
	if resume && !sub.Resumed() {
		begin += frame(eventjson.Event{V: eventjson.Version, Name: eventjson.Reset})
	}
	if st.write(begin) == nil {
		st.follow(ctx, sub)
	}
}

// subscriptionOptions returns the subscription options that r requests. resume is true if the client is resuming an
// earlier stream.
func (s *Server) subscriptionOptions(r *http.Request) (opts []events.Option, resume bool, err error) {
	opts = append(opts, events.Buffer(s.streamBuffer))
	for _, kind := range requestedKinds(r) {
		if !slices.Contains(eventjson.Selectable(), kind) {
			return nil, false, fmt.Errorf("unknown event %q: want all, %s", kind, strings.Join(eventjson.Selectable(), ", "))
		}
		if !eventjson.IsNode(kind) {
			opts = append(opts, events.Problems())
		}
	}
	id := cmp.Or(r.Header.Get("Last-Event-ID"), r.URL.Query().Get("since"))
	switch id {
	case "":
		return opts, false, nil
	case "recent":
		return append(opts, events.Recent()), false, nil
	}
	creation, seq, err := s.parseEventID(id)
	if err != nil {
		return nil, false, errors.New("invalid since or Last-Event-ID: want the id of an event, or recent")
	}
	if creation == s.creation() {
		opts = append(opts, events.Since(seq))
	}
	return opts, true, nil
}

// parseEventID splits an event ID. A bare sequence number, as in since=17, refers to the node's current creation.
func (s *Server) parseEventID(id string) (creation string, seq uint64, err error) {
	creation, number, found := strings.Cut(id, "-")
	if !found {
		creation = s.creation()
		number = id
	}
	seq, err = strconv.ParseUint(number, 10, 64)
	return creation, seq, err
}

func (s *Server) creation() string { return strconv.FormatUint(uint64(s.node.Creation()), 16) }

// requestedKinds returns the event kinds that a client selected, as in event=nodeup,nodedown. It returns nil for the
// default, which is all events except discovery decisions.
func requestedKinds(r *http.Request) []string {
	switch text := r.URL.Query().Get("event"); text {
	case "":
		return nil
	case "all":
		return eventjson.Selectable()
	default:
		return strings.Split(text, ",")
	}
}

// follow writes events to the client. It returns when the client disconnects, a write times out, or the node shuts down.
func (st *stream) follow(ctx context.Context, sub *events.Subscription) {
	for {
		waiting, cancel := context.WithTimeout(ctx, st.server.keepAlive)
		ev, err := sub.Next(waiting)
		cancel()
		switch {
		case err == nil:
			err = st.event(ev)
		case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
			err = st.write(st.id + ": keep-alive\n\n") // the ID updates the client's resume position without delivering an event
		default:
			_ = st.write(frame(eventjson.Event{V: eventjson.Version, Name: eventjson.End}))
		}
		if err != nil {
			return
		}
	}
}

// event writes ev if the client selected it.
func (st *stream) event(ev events.Event) error {
	e := eventjson.New("", ev)
	id := ""
	if isResumable(e) {
		id = fmt.Sprintf("id: %s-%d\n", st.server.creation(), *e.Seq)
		st.id = id
	}
	e, isSelected := st.selects(e)
	if !isSelected {
		return nil
	}
	return st.write(id + frame(e))
}

// isResumable reports whether a client can resume after e. It can't if later events may have lower sequence numbers.
func isResumable(e eventjson.Event) bool {
	isInitial := e.Initial != nil && *e.Initial
	return !isInitial && e.Name != eventjson.Skipped
}

// selects reports whether the client has selected e, and returns the event that it receives.
func (st *stream) selects(e eventjson.Event) (eventjson.Event, bool) {
	if st.kinds == nil || !slices.Contains(eventjson.Selectable(), e.Name) {
		return e, true
	}
	return e.Select(func(name string) bool { return slices.Contains(st.kinds, name) })
}

// frame encodes e as a server-sent event, without the ID.
func frame(e eventjson.Event) string {
	return fmt.Sprintf("event: %s\ndata: %s\n\n", e.Name, e.JSON())
}

// write sends text to the client. It fails if that takes longer than streamTime.
func (st *stream) write(text string) error {
	_ = st.rc.SetWriteDeadline(time.Now().Add(st.server.streamTime))
	if _, err := st.w.Write([]byte(text)); err != nil {
		return err
	}
	return st.rc.Flush()
}
