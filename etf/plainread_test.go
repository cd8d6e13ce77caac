package etf

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/testkit/testenv"
)

func randomObject(random *rand.Rand, depth int) (object Map) {
	keys := []any{"a", Atom("a"), "b", Atom("c"), Atom("nil"), "\xff", 1, List{100}, structKey, "__struct__"}
	for _, i := range random.Perm(pick(random, []int{4, 4, len(keys)}))[:random.IntN(3)] {
		object = append(object, Pair{keys[i], randomValue(random, depth-1)})
	}
	return object
}

func randomValue(random *rand.Rand, depth int) any {
	if depth == 0 {
		return pick(random, []any{"", "text", "\xff", 1, 1.5, true, nil, Atom("ok"), List{}, List{1}, Decimal("2.50"), time.Unix(1, 0)})
	}
	switch random.IntN(8) {
	case 0:
		return Tuple{randomValue(random, depth-1)}
	case 1:
		return ImproperList{List{randomValue(random, depth-1)}, "tail"}
	case 2, 3, 4:
		return List{randomValue(random, depth-1), randomValue(random, 0)}
	}
	return randomObject(random, depth)
}

func TestPlainIsReadDirectly(t *testing.T) {
	for _, seed := range testenv.Seeds(t, 1000) {
		random := rand.New(rand.NewPCG(seed, 0))
		raw := transmit(t, random, Map{{"value", randomValue(random, random.IntN(directLevels+4))}})
		var got map[string]any
		err := raw.Unmarshal(&got)

		var terms map[string]Raw
		wantErr := raw.Unmarshal(&terms)
		want := map[string]any{}
		for key, value := range terms {
			var term any
			if wantErr == nil {
				wantErr = value.Unmarshal(&term)
			}
			if wantErr == nil {
				want[key], wantErr = Plain(term)
			}
		}
		message := fmt.Sprintf("seed %d: %v, %v", seed, wantErr, err)
		require.Equal(t, wantErr == nil, err == nil, message)
		if err == nil {
			require.Equal(t, want, got, message)
		}
	}
}
