// Package memory finds out how much memory the program may use, shares it among its parts, and tunes the garbage collector.
package memory

import (
	"math"
	"os"
	"runtime/debug"
	"sync"
)

// Limit returns the number of bytes that the program may use: the limit of its container or GOMEMLIMIT, whichever is
// lower. It returns math.MaxInt64 if there is none.
func Limit() int64 {
	container := containerLimit()
	heap := debug.SetMemoryLimit(-1)
	if heap == heapPart(container) { // LimitHeap set this limit, not the user
		return container
	}
	return min(heap, container)
}

// LimitHeap makes Go collect garbage before the program exceeds its container's memory limit. Without a heap limit, the
// heap doubles before each collection, and the kernel may kill the program. It does nothing if GOMEMLIMIT is set,
// or if the program has set a limit itself.
func LimitHeap() { limitHeap(containerLimit()) }

func limitHeap(container int64) {
	if os.Getenv("GOMEMLIMIT") != "" || debug.SetMemoryLimit(-1) != math.MaxInt64 {
		return
	}
	if container < math.MaxInt64 {
		debug.SetMemoryLimit(heapPart(container))
	}
}

// heapPart returns the 90% of a container's memory that Go may use. The rest is left for the kernel's socket buffers.
func heapPart(container int64) int64 { return container / 10 * 9 }

// containerLimit returns the limit of the container or the control group, or math.MaxInt64 if there is none. The limit
// is read once, because that involves several files.
var containerLimit = sync.OnceValue(func() int64 {
	groups, _ := os.ReadFile("/proc/self/cgroup") // this file exists only on Linux
	return groupLimit(string(groups), os.ReadFile)
})

// Part returns min(Limit()/n, most). The program itself needs 64 MiB, so a lower Limit counts as 64 MiB.
func Part(n, most int) int { return int(min(max(Limit(), 64<<20)/int64(n), int64(most))) }
