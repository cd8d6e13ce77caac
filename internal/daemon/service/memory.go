package service

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// memoryReleaser returns memory to the operating system within seconds after a flood of messages. On its own, the Go
// runtime would take minutes to do so.
type memoryReleaser struct {
	allocated        uint64 // total bytes allocated at the last check
	heapAfterRelease uint64 // heap size in bytes after the last release
}

const (
	memoryInterval = 2 * time.Second
	memorySlack    = 32 << 20 // bytes; freeing less than this isn't worth a garbage collection
)

// run periodically releases unused memory until ctx is done.
func (r *memoryReleaser) run(ctx context.Context) {
	ticker := time.NewTicker(memoryInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			r.check()
		case <-ctx.Done():
			return
		}
	}
}

// check releases memory if the program is nearly idle and the heap has grown considerably since the last release.
func (r *memoryReleaser) check() {
	allocated, held := readMemory()
	quiet := allocated-r.allocated < memorySlack
	r.allocated = allocated
	r.heapAfterRelease = min(r.heapAfterRelease, held)
	if quiet && held > r.heapAfterRelease+max(r.heapAfterRelease/2, memorySlack) {
		debug.FreeOSMemory()
		_, r.heapAfterRelease = readMemory()
	}
}

// readMemory returns the total number of allocated bytes and the current size of the heap.
func readMemory() (allocated, held uint64) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64() + samples[2].Value.Uint64()
}
