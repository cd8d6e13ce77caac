package etf

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type chatMessage struct {
	ID, AuthorID int
	Author, Text string
	SentAt       time.Time
	Address      string
	Flagged      bool
}

// chat's MarshalJSON renames two fields of each message, and hides three.
type chat struct {
	Topic    string
	Messages []chatMessage
}

func (c chat) MarshalJSON() ([]byte, error) {
	rows := make([]any, len(c.Messages))
	for i, m := range c.Messages {
		rows[i] = map[string]any{"id": m.ID, "from": m.Author, "text": m.Text, "at": m.SentAt}
	}
	return json.Marshal(map[string]any{"topic": c.Topic, "messages": rows})
}

// BenchmarkForJSON filters a payload for browsers. The time per message must not grow with their number.
func BenchmarkForJSON(b *testing.B) {
	for _, count := range []int{200, 2000} {
		payload := chat{Topic: "tea"}
		for i := range count {
			payload.Messages = append(payload.Messages, chatMessage{
				ID: 1000 + i, AuthorID: i % 7, Author: fmt.Sprint("user", i%7), Text: fmt.Sprint("This is message number ", i),
				SentAt: time.Unix(1.7e9+int64(i), 0).UTC(), Address: "192.0.2.1", Flagged: i%50 == 0,
			})
		}
		b.Run(fmt.Sprint(count, "_messages"), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, err := (&Encoder{ForJSON: true}).AppendTerm(nil, payload)
				require.NoError(b, err)
			}
		})
	}
}
