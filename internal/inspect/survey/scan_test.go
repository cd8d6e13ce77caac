package survey

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"gonode/internal/inspect/health"
)

// The rows hold what real nodes report.
func TestStyleOfNode(t *testing.T) {
	for command, tt := range map[string]struct {
		scan scanResult
		want health.Style
	}{
		"bin/shop start":          {scanResult{Status: "started", Progress: "started", IsUnattended: true, IsRelease: true}, health.Server},
		"bin/shop start, booting": {scanResult{Status: "starting", Progress: "applications_loaded", IsUnattended: true, IsRelease: true}, health.Server},
		"bin/shop start_iex":      {scanResult{Status: "started", Progress: "started", IsRelease: true}, health.Server},
		"bin/shop eval":           {scanResult{Status: "starting", Progress: "started", IsUnattended: true}, health.Script},
		"mix phx.server":          {scanResult{Status: "started", Progress: "started", IsUnattended: true}, health.Server},
		"iex -S mix":              {scanResult{Status: "started", Progress: "started"}, health.Shell},
		"-eval, permanent":        {scanResult{Status: "starting", Progress: "started", IsUnattended: true, IsRelease: true}, health.Script},
	} {
		assert.Equal(t, tt.want, tt.scan.style(), command)
	}
}
