package memory

import (
	"io/fs"
	"math"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGroupLimit(t *testing.T) {
	for _, c := range []struct {
		name, groups string
		files        map[string]string
		want         int64
	}{
		{"no groups", "", nil, math.MaxInt64},
		{"no limit", "0::/user.slice\n", map[string]string{"/sys/fs/cgroup/user.slice/memory.max": "max\n"}, math.MaxInt64},
		{"a container", "0::/\n", map[string]string{"/sys/fs/cgroup/memory.max": "134217728\n"}, 128 << 20},
		{"a service in a slice", "0::/shop.slice/shop.service\n", map[string]string{
			"/sys/fs/cgroup/shop.slice/shop.service/memory.max": "max\n", "/sys/fs/cgroup/shop.slice/memory.max": "1000000\n",
		}, 1000000},
		{"version 1, with a path of the host", "3:cpu:/a\n2:memory:/docker/17\n", map[string]string{
			"/sys/fs/cgroup/memory/memory.limit_in_bytes": "1000000\n", "/sys/fs/cgroup/memory.max": "7\n",
		}, 1000000},
		{"version 1 without a limit", "2:memory:/\n", map[string]string{
			"/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, math.MaxInt64},
		{"version 1, with the limit on a hidden parent", "2:memory:/ecs/task/app\n", map[string]string{
			"/proc/self/mountinfo":                        "40 30 0:33 /ecs/task/app /sys/fs/cgroup/memory ro master:1 - cgroup cgroup rw,memory\n",
			"/sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"/sys/fs/cgroup/memory/memory.stat":           "cache 5\nhierarchical_memory_limit 1000000\nhierarchical_memsw_limit 7\n",
		}, 1000000},
		{"version 1, mounted together with another controller", "2:cpu,memory:/shop\n", map[string]string{
			"/proc/self/mountinfo": "39 30 0:32 / /cgroup/pids rw - cgroup cgroup rw,pids\n" +
				"40 30 0:33 / /cgroup/cpu\\040memory rw - cgroup cgroup rw,cpu,memory\n",
			"/cgroup/cpu memory/shop/memory.limit_in_bytes": "1000000\n", "/cgroup/pids/shop/memory.limit_in_bytes": "7\n",
		}, 1000000},
		{"a group below the mounted one", "0::/docker/17/init.scope\n", map[string]string{
			"/proc/self/mountinfo":                 "40 30 0:33 /docker/17 /sys/fs/cgroup rw - cgroup2 cgroup rw\n",
			"/sys/fs/cgroup/init.scope/memory.max": "1000000\n", "/sys/fs/cgroup/memory.max": "2000000\n",
		}, 1000000},
		{"version 2 beside version 1", "1:name=systemd:/a/b\n0::/a/b\n", map[string]string{
			"/proc/self/mountinfo":                "40 30 0:33 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n",
			"/sys/fs/cgroup/unified/a/memory.max": "1000000\n",
		}, 1000000},
	} {
		t.Run(c.name, func(t *testing.T) {
			got := groupLimit(c.groups, func(name string) ([]byte, error) {
				if text, ok := c.files[name]; ok {
					return []byte(text), nil
				}
				return nil, fs.ErrNotExist
			})
			require.Equal(t, c.want, got)
		})
	}
}

func TestLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(128 << 20))
	require.EqualValues(t, 128<<20, Limit())
	require.Equal(t, 16<<20, Part(8, 20<<20))
	require.Equal(t, 10<<20, Part(8, 10<<20))
	debug.SetMemoryLimit(0)
	require.Equal(t, 8<<20, Part(8, 20<<20))
}

func TestLimitHeapKeepsLimitOfProgram(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for own, want := range map[int64]int64{math.MaxInt64: 900 << 20, 256 << 20: 256 << 20, 950 << 20: 950 << 20} {
		debug.SetMemoryLimit(own)
		limitHeap(1000 << 20)
		require.Equal(t, want, debug.SetMemoryLimit(-1))
	}
}
