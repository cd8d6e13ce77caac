package events

import (
	"fmt"

	"gonode/etf"
)

// The atoms of requests and replies.
const (
	atomSubscribe   etf.Atom = "subscribe"
	atomUnsubscribe etf.Atom = "unsubscribe"
	atomMembers     etf.Atom = "members"
	atomForms       etf.Atom = "forms_cluster"
	atomOK          etf.Atom = "ok"
	atomError       etf.Atom = "error"
	atomBadArg      etf.Atom = "badarg"
	atomSystemLimit etf.Atom = "system_limit"
)

// The atoms of options.
const (
	atomInfo         etf.Atom = "info"
	atomReplay       etf.Atom = "replay"
	atomVisitors     etf.Atom = "visitors"
	atomNodeType     etf.Atom = "node_type"
	atomReason       etf.Atom = "nodedown_reason"
	atomConnectionID etf.Atom = "connection_id"
	atomVisible      etf.Atom = "visible"
	atomHidden       etf.Atom = "hidden"
	atomAll          etf.Atom = "all"
)

type request struct {
	action  etf.Atom // atomSubscribe, atomUnsubscribe or atomMembers
	pid     etf.PID
	options options
}

// options determine which events a subscriber receives, and in which format; see docs/events.md.
type options struct {
	replay   bool
	visitors bool
	nodeType etf.Atom // empty if the option wasn't given

	info         bool
	reason       bool
	connectionID bool
	isMap        bool // the options were a map, so event details are sent as a map

	unsubscribed bool // the subscriber wants no further events
}

// parseRequest parses {subscribe, Pid}, {subscribe, Pid, Options}, {unsubscribe, Pid} and {members, Options}.
func parseRequest(term any) (request, error) {
	var r request
	if !r.parse(term) {
		const want = "{subscribe, Pid}, {subscribe, Pid, Options}, {unsubscribe, Pid} or {members, Options}"
		return request{}, fmt.Errorf("events: invalid request %s, want %s", etf.FormatLimit(term, 200), want)
	}
	return r, nil
}

// parse reads a request, and reports whether it is valid.
func (r *request) parse(term any) bool {
	t, _ := term.(etf.Tuple)
	if len(t) < 2 {
		return false
	}
	r.action, _ = t[0].(etf.Atom)
	if r.action == atomMembers {
		return len(t) == 2 && r.options.parse(t[1])
	}
	pid, ok := t[1].(etf.PID)
	if !ok {
		return false
	}
	r.pid = pid
	switch len(t) {
	case 2:
		return r.action == atomSubscribe || r.action == atomUnsubscribe
	case 3:
		return r.action == atomSubscribe && r.options.parse(t[2])
	}
	return false
}

// parse reads options from a property list or a map, and reports whether they are valid.
func (o *options) parse(term any) bool {
	pairs, isMap := term.(etf.Map)
	list, isList := term.(etf.List)
	for _, item := range list {
		pair := etf.Pair{Key: item, Value: etf.Atom("true")}
		if t, ok := item.(etf.Tuple); ok && len(t) == 2 {
			pair = etf.Pair{Key: t[0], Value: t[1]}
		}
		pairs = append(pairs, pair)
	}
	for _, pair := range pairs {
		key, _ := pair.Key.(etf.Atom)
		value, _ := pair.Value.(etf.Atom)
		if !o.set(key, value) {
			return false
		}
	}
	o.isMap = isMap
	return isMap || isList
}

// set sets one option, and reports whether it is valid.
func (o *options) set(key, value etf.Atom) bool {
	on := value == "true"
	switch key {
	case atomNodeType:
		if o.nodeType != "" && o.nodeType != value {
			return false
		}
		o.nodeType = value
		return value == atomVisible || value == atomHidden || value == atomAll
	case atomReplay:
		o.replay = on
	case atomVisitors:
		o.visitors = on
	case atomInfo:
		o.info = on
	case atomReason:
		o.reason = on
	case atomConnectionID:
		o.connectionID = on
	default:
		return false
	}
	return on || value == "false"
}

// wants reports whether a subscriber with these options receives a NodeUp or NodeDown.
func (o options) wants(ev nodeEvent) bool {
	if o.unsubscribed {
		return false
	}
	if ev.isVisitor() && !o.visitors {
		return false
	}
	return o.nodeType == "" || o.nodeType == atomAll || o.nodeType == ev.nodeType()
}
