package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/epmd"
)

// The test isn't parallel, because it replaces the resolver.
func TestLookTellsWhereADialWouldFailAsBefore(t *testing.T) {
	useDNS(t, "web.test. 0 IN A 127.0.0.1")
	n, _ := twoNodes(t)
	for name, c := range map[string]struct {
		node, ip string
		reason   epmd.Reason
		want     string
	}{
		"still unregistered":       {"shop@web.test", "", epmd.ReasonNotFound, "127.0.0.1"},
		"an address needs no DNS":  {"shop@unknown.test", "127.0.0.1", epmd.ReasonNotFound, "127.0.0.1"},
		"the name doesn't resolve": {"shop@unknown.test", "", epmd.ReasonNotFound, ""},
		"epmd has started":         {"shop@web.test", "", epmd.ReasonNoServer, ""},
		"the node has started":     {"b@web.test", "", epmd.ReasonNotFound, ""},
	} {
		require.Equal(t, c.want, n.look(t.Context(), c.node, c.ip, c.reason), name)
	}
}
