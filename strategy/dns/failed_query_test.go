package dns

import (
	"errors"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/cluster/hosts"
	"gonode/internal/testkit/dnstest"
)

// The engine keeps only the nodes that have the origin in the error.
func TestErrorOfOneQueryHasTheOriginOfItsNodes(t *testing.T) {
	server := dnstest.Start(t, "web.test. 0 IN A 10.0.0.1")
	jobs := Query{Name: "jobs.test."}
	s := &Strategy{Basename: "app", Server: server.Addr(), Queries: []Query{{Name: "web.test."}, jobs}}
	set := s.ask(t.Context(), client{server: s.Server, hadRecords: new(sync.Map)})
	require.Len(t, set.Nodes, 1)
	part, ok := errors.AsType[*hosts.PartError](set.Partial)
	require.True(t, ok, set.Partial)
	require.Equal(t, s.node(jobs, target{host: "10.0.0.2"}).Origin, part.Origin)
}
