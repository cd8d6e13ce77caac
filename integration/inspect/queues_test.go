package inspect

import (
	"testing"

	"gonode/integration/harness"
)

func TestLongRabbitMQQueueIsFoundWithoutStatistics(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		harness.Eval(t, c.Beam("web1"), "ok", "gonode_rabbit:start()")
		want := []string{"Queue orders on web1 has 300,000 messages and no consumer"}
		requireReports(c, "gonode doctor", want, func() string {
			return runDoctor(c, 0) // the exit code is 0, because this problem is only a warning
		})
	})
}
