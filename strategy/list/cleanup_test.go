package list

import (
	"testing"

	"gonode/internal/testkit/strategytest"
)

func TestHTTPClosesConnectionWhenItStops(t *testing.T) {
	server := strategytest.Serve(t, respondWith("a@h\n"))
	r := strategytest.Run(t, &HTTP{URL: server.URL})
	r.Until("a@h")
	r.Stop()
	server.WaitUntilUnused()
}
