package etf

import (
	"testing"

	"github.com/stretchr/testify/require"
)

type cyclicOrder struct{ Lines []cyclicLine }

type cyclicLine struct{ Order *cyclicOrder }

func (l cyclicLine) MarshalETF() (any, error) { return map[string]any{"order": l.Order}, nil }

type cyclicCopy struct{ Next *cyclicCopy }

func (c *cyclicCopy) MarshalETF() (any, error) { return *c, nil }

type cyclicKeywords struct {
	Next *cyclicKeywords `etf:",keyword"`
}

type cyclicRest struct {
	Rest Map `etf:",rest"`
}

func TestCyclicValuesFailAtAnyDepth(t *testing.T) {
	order, copied, keywords, rest := new(cyclicOrder), new(cyclicCopy), new(cyclicKeywords), new(cyclicRest)
	order.Lines = []cyclicLine{{order}}
	copied.Next = copied
	keywords.Next = keywords
	rest.Rest = Map{{"next", rest}}
	for _, v := range []any{order, copied, keywords, rest} {
		// The depth at which a cycle starts decides which of its parts reaches the limit.
		wrapped := v
		for range 5 {
			for _, e := range []*Encoder{{}, {ForJSON: true}} {
				_, err := e.AppendTerm(nil, wrapped)
				require.ErrorContains(t, err, "may contain itself", "%T", v)
			}
			wrapped = Tuple{wrapped}
		}
	}
}
