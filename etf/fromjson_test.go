package etf

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

type payment int

var paymentNames = []string{"new", "paid"}

func (p payment) MarshalJSON() ([]byte, error) { return json.Marshal(paymentNames[p]) }

func (p *payment) UnmarshalJSON(text []byte) error {
	var name string
	err := json.Unmarshal(text, &name)
	*p = payment(slices.Index(paymentNames, name))
	return err
}

type lineItem struct {
	Count     int    `json:"qty"`
	UnitPrice int    `json:"unitPrice"`
	Photo     []byte `json:"photo"`
}

func (l lineItem) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"type": "item", "qty": l.Count, "unitPrice": l.UnitPrice, "photo": l.Photo})
}

func TestFromJSONReadsPayloadsOfGoAndErlangNodes(t *testing.T) {
	type order struct {
		OrderID int
		Status  payment
		Items   []*lineItem
	}
	sent := order{7, 1, []*lineItem{{3, 250, []byte("hi")}, nil}}
	for _, encoder := range []Encoder{{ForJSON: true}, {}} {
		data, err := encoder.AppendTerm([]byte{Version}, sent)
		require.NoError(t, err)
		var received order
		require.NoError(t, Unmarshal(data, FromJSON(&received)))
		require.Equal(t, sent, received)
	}
}
