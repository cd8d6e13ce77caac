package dashboard

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/internal/inspect/health"
)

func TestHostsWithUnknownNodesShareOneRole(t *testing.T) {
	m := Members{Members: []Member{{Node: "web2@10.0.0.1"}, {Node: "10.0.0.2"}}}
	AddHealth(&m, health.Cluster{}, nil, time.Now())
	require.Equal(t, "web", m.Members[0].Role)
	require.Equal(t, "unknown", m.Members[1].Role)
}
