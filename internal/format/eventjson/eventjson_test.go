package eventjson

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"ergo.services/ergo/gen"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/events"
)

// TestJSONFormat compares complete JSON objects, because other programs depend on the format. It also checks that each
// object decodes to the original event.
func TestJSONFormat(t *testing.T) {
	at := time.Date(2026, 5, 4, 3, 2, 1, 5000, time.FixedZone("", 3600))
	const head = `{"v":1,"time":"2026-05-04T02:02:01.000005Z","event":`
	for _, c := range []struct {
		ev   events.Event
		want string
	}{
		{events.NodeUp{Node: "a@h", Hidden: true, Initial: true, Creation: 3, ConnectionID: 4, Seq: 5, Time: at},
			`"nodeup","seq":5,"node":"a@h","hidden":true,"initial":true,"creation":3,"connection_id":4,"text":"a@h is up"}`},
		{events.NodeDown{Node: "a@h", Reason: etf.Tuple{gen.Atom("bad <thing>"), int64(1)}, Err: errors.New("x"), Seq: 5, Time: at},
			`"nodedown","seq":5,"node":"a@h","hidden":false,"reason":"{'bad <thing>',1}","error":"x","creation":0,"connection_id":0,` +
				`"text":"a@h is down: {'bad <thing>',1}"}`},
		{events.NodeDown{Node: "a@h", Seq: 5, Time: at},
			`"nodedown","seq":5,"node":"a@h","hidden":false,"reason":"","creation":0,"connection_id":0,"text":"a@h is down"}`},
		{events.Synced{Members: 2, Seq: 5, Time: at}, `"synced","seq":5,"members":2}`},
		{events.Skipped{Count: 2, Seq: 5, Time: at}, `"skipped","seq":5,"count":2}`},
		{events.Decision{Kind: "failed", Node: "a@h", Source: "s", Reason: "no", Seq: 5, Time: at},
			`"decision","seq":5,"kind":"failed","node":"a@h","source":"s","reason":"no","text":"failed a@h (s): no"}`},
		{events.StrategyFailed{Source: "s", Reason: "403", Seq: 5, Time: at},
			`"strategy_failed","seq":5,"source":"s","reason":"403","text":"Discovery failed for topology s: 403"}`},
		{events.StrategyRecovered{Source: "s", Seq: 5, Time: at},
			`"strategy_recovered","seq":5,"source":"s","text":"Discovery has recovered for topology s"}`},
		{events.Problem{
			Decision: events.Decision{Kind: "problem", Node: "a@h", Reason: "a@h is missing", Seq: 5, Time: at},
			ID:       "0f", Type: "missing", Level: "bad", Cause: "It crashed.", Remedy: "Start it.",
		}, `"decision","id":"0f","seq":5,"kind":"problem","node":"a@h","reason":"a@h is missing","text":"problem a@h: a@h is missing",` +
			`"problem":"missing","level":"bad","cause":"It crashed.","remedy":"Start it."}`},
	} {
		published := New("", c.ev)
		require.Equal(t, head+c.want, string(published.JSON()))
		var back Event
		require.NoError(t, json.Unmarshal(published.JSON(), &back))
		require.Equal(t, published, back)
	}
	require.Contains(t, string(New("go@h", events.NodeUp{}).JSON()), `"self":"go@h"`)
	require.Equal(t, "Discovery has recovered for topology s (reported by go@h)", New("go@h", events.StrategyRecovered{Source: "s"}).Text)
	require.Equal(t, `{"v":1,"event":"end"}`, string(Event{V: Version, Name: End}.JSON()))
}

// TestReasonIsBoundedAndOnOneLine checks that a peer can't make an event huge or split it across lines.
func TestReasonIsBoundedAndOnOneLine(t *testing.T) {
	require.Less(t, len(*New("", events.NodeDown{Reason: strings.Repeat("x", 1<<20)}).Reason), 2*MaxReason)
	require.NotContains(t, string(New("", events.NodeDown{Reason: "two\nlines"}).JSON()), "\n")
}
