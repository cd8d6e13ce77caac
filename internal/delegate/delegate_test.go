package delegate

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/node"
)

// Each case lists nodes in the order in which they connected. A node's name says whether it is hidden, hung, slow, a Go
// node, or late to connect. The search ends at the first node that has the wanted item.
func TestSearch(t *testing.T) {
	tests := []struct {
		name, nodes string
		deadline    time.Duration
		wantUsed    string
		wantTime    time.Duration
		wantErr     error
	}{
		{name: "no nodes"},
		{name: "the oldest is enough", nodes: "z-has a-has", wantUsed: "z-has"},
		{name: "responses are in order", nodes: "a b-slow c", wantUsed: "a b-slow c", wantTime: headStart / 2},
		{name: "hidden nodes are ignored", nodes: "hidden-has a", wantUsed: "a"},
		{name: "hidden nodes are the last resort", nodes: "hidden-has go", wantUsed: "go hidden-has"},
		{name: "a hung node loses its turn", nodes: "hung a-has", wantUsed: "a-has", wantTime: headStart},
		{name: "hung nodes don't add up", nodes: "hung1 hung2 hung3 a-has", wantUsed: "a-has", wantTime: 2 * headStart},
		{name: "a hung node is skipped", nodes: "hung a", wantUsed: "a", wantTime: patience},
		{name: "a short deadline is met", nodes: "hung a", deadline: 200 * time.Millisecond, wantUsed: "a",
			wantTime: 50 * time.Millisecond},
		{name: "a hidden node doesn't replace a hung one", nodes: "hung hidden-has", wantTime: time.Minute,
			wantErr: context.DeadlineExceeded},
		{name: "a new node takes part", nodes: "hung late-has", wantUsed: "late-has", wantTime: 5 * time.Second},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if tt.deadline == 0 {
					tt.deadline = time.Minute
				}
				ctx, cancel := context.WithTimeout(t.Context(), tt.deadline)
				defer cancel()
				began := time.Now()
				var used []string
				err := Search[bool]{
					Nodes: func() []node.Peer { return connected(tt.nodes, began) },
					Query: func(ctx context.Context, peer node.Peer) (bool, error) {
						name := peer.Name
						if strings.Contains(name, "hung") {
							<-ctx.Done()
						}
						if strings.Contains(name, "slow") {
							time.Sleep(headStart / 2)
						}
						return strings.Contains(name, "has"), ctx.Err()
					},
					Use: func(peer node.Peer, has bool, _ error) Verdict {
						used = append(used, peer.Name)
						switch {
						case peer.Name == "go":
							return Unsuitable
						case has:
							return Done
						}
						return Continue
					},
				}.Run(ctx)
				require.ErrorIs(t, err, tt.wantErr)
				require.Equal(t, tt.wantUsed, strings.Join(used, " "))
				require.Equal(t, tt.wantTime, time.Since(began))
			})
		})
	}
}

func connected(names string, began time.Time) (peers []node.Peer) {
	for i, name := range strings.Fields(names) {
		if strings.Contains(name, "late") && time.Since(began) < 5*time.Second {
			continue
		}
		peers = append(peers, node.Peer{
			Name: name, Hidden: strings.Contains(name, "hidden"), Since: time.Unix(int64(i), 0), ConnectionID: uint64(i),
		})
	}
	slices.Reverse(peers)
	return peers
}
