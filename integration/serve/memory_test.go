package serve

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/needs"
)

var imageTime = flag.Duration("images", 20*time.Second, "how `long` the memory limit test sends images")

// The program is limited to 128 MiB, as in deploy/kubernetes. 200 processes send it requests of 1 MB, and six send
// requests of 15 MB. It must answer or refuse each request, and keep running.
func TestLargeRequestsStayWithinMemoryLimit(t *testing.T) {
	needs.Memory(t)
	harness.OneReleaseAlone(t, func(t *testing.T, c *harness.Cluster) {
		const limit = 128 << 20
		program := c.Example(limitMemory(t, limit) + "exec payloads --name images@127.0.0.1")
		c.Gonode("wait images@127.0.0.1 --timeout 1m").Exits(0)
		const sizes = "lists:duplicate(200, 1000000) ++ lists:duplicate(6, 15000000)"
		results := c.Beam("shop").Eval(t,
			fmt.Sprintf("gonode_payloads:send({images, 'images@127.0.0.1'}, %s, %d)", sizes, imageTime.Milliseconds()))
		require.False(t, program.Ended(), "%s", results)
		// Exclude the pages of the executable file. The kernel can evict them, and charges them to whichever process read
		// them first.
		files := harness.FileMemory(t, program)
		peak := harness.PeakMemory(t, program) - files
		t.Logf("within %v: %s; the program had up to %d MiB, and %d MiB of files", *imageTime, results, peak>>20, files>>20)
		require.Contains(t, results, "{1000000,ok}")
		require.Contains(t, results, "{15000000,")
		require.NotContains(t, results, "gone", "some calls had neither an answer nor an error")
		require.NotContains(t, results, "invalid", "another server could answer a call that is refused for lack of memory")
		require.LessOrEqual(t, peak, limit)
		program.Stop(syscall.SIGTERM)
	})
}

// Each of the three could take half of the memory if it were alone.
func TestQueuesStreamsAndRequestsShareMemoryLimit(t *testing.T) {
	needs.Memory(t)
	harness.OneReleaseAlone(t, func(t *testing.T, c *harness.Cluster) {
		const limit = 128 << 20
		program := c.Example("GOMEMLIMIT=128MiB exec payloads --name images@127.0.0.1")
		c.Gonode("wait images@127.0.0.1 --timeout 1m").Exits(0)
		shop := c.Beam("shop")
		harness.Eval(t, shop, "{error,overloaded}", "gonode_payloads:fill('images@127.0.0.1')")
		results := shop.Eval(t, "gonode_payloads:send({images, 'images@127.0.0.1'}, [100 | lists:duplicate(6, 15000000)], 2000)")
		peak := harness.PeakMemory(t, program) - harness.FileMemory(t, program)
		t.Logf("%s; the program had up to %d MiB", results, peak>>20)
		require.Contains(t, results, "{100,ok}")
		require.NotContains(t, results, "{100,{", "small calls are unaffected")
		require.NotContains(t, results, "gone", "some calls had neither an answer nor an error")
		require.LessOrEqual(t, peak, limit)
	})
}

// limitMemory returns a shell prefix that limits the memory of the command after it. As root, it uses a cgroup, like a
// container. Otherwise, it only sets GOMEMLIMIT.
func limitMemory(t *testing.T, limit int) string {
	t.Helper()
	for _, file := range []string{"/sys/fs/cgroup/memory/%s/memory.limit_in_bytes", "/sys/fs/cgroup/%s/memory.max"} {
		file = fmt.Sprintf(file, fmt.Sprintf("gonode-test-%d", os.Getpid()))
		group := filepath.Dir(file)
		if os.Mkdir(group, 0o700) != nil {
			continue
		}
		t.Cleanup(func() {
			harness.Eventually(t, "the control group is empty", func() bool { return os.Remove(group) == nil })
		})
		f, err := os.OpenFile(file, os.O_WRONLY, 0)
		if err != nil {
			continue // this hierarchy has no memory controller
		}
		_, err = f.WriteString(strconv.Itoa(limit))
		require.NoError(t, err)
		require.NoError(t, f.Close())
		return "echo $$ > " + group + "/cgroup.procs; "
	}
	t.Log("without root, only Go's memory is limited")
	return fmt.Sprintf("export GOMEMLIMIT=%d; ", limit/10*9)
}
