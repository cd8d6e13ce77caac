package admin

import (
	"regexp"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"gonode/internal/inspect/health"
)

func TestUnknownFiguresAreNotExported(t *testing.T) {
	now := time.Now()
	for name, tt := range map[string]struct {
		figures health.Figures
		want    []string // besides the metrics that every node has
	}{
		"nothing":          {},
		"CPU time":         {health.Figures{CPUTime: time.Second}, []string{"cpu_seconds_total"}},
		"memory":           {health.Figures{Memory: 1}, []string{"memory_bytes"}},
		"start":            {health.Figures{Started: now}, []string{"start_time_seconds"}},
		"empty mailboxes":  {health.Figures{Sampled: now}, []string{"longest_mailbox_messages"}},
		"idle Go services": {health.Figures{IsGo: true}, []string{"longest_mailbox_messages"}},
	} {
		metrics := make(chan prometheus.Metric, 20)
		collectFigures(metrics, "a@h", &tt.figures)
		close(metrics)
		var got []string
		for m := range metrics {
			got = append(got, regexp.MustCompile(`gonode_node_(\w+)`).FindStringSubmatch(m.Desc().String())[1])
		}
		require.ElementsMatch(t, append(tt.want, "processes", "run_queue"), got, name)
	}
}
