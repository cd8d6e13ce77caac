// Package freeport finds TCP ports for tests.
package freeport

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
)

// This range is below the ephemeral ports that outgoing connections use, so a port stays free until a server listens on it.
const first, blocks, blockSize = 10_000, 110, 200

// A test may use a port long after it was found free, so programs that run at the same time must not find the same ports.
// A program therefore reserves a block of ports by listening on its first one until it exits.
var reserved struct {
	sync.Mutex
	listeners []net.Listener
	unused    []int
}

// Get returns a free TCP port on the loopback interface. It never returns the same port twice, not even to another
// program that runs at the same time. It panics if it finds none.
func Get() int {
	reserved.Lock()
	defer reserved.Unlock()
	for {
		if len(reserved.unused) == 0 {
			reserveBlock()
		}
		port := reserved.unused[0]
		reserved.unused = reserved.unused[1:]
		if isFree(port) {
			return port
		}
	}
}

func isFree(port int) bool {
	ln, err := listen(port)
	if err != nil {
		return false
	}
	ln.Close()
	// A process that another goroutine has just forked keeps a copy of the listener until it runs its program.
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		return true
	}
	conn.Close()
	return false
}

func reserveBlock() {
	for _, block := range rand.Perm(blocks) {
		start := first + block*blockSize
		ln, err := listen(start)
		if err != nil {
			continue
		}
		reserved.listeners = append(reserved.listeners, ln)
		for port := start + 1; port < start+blockSize; port++ {
			reserved.unused = append(reserved.unused, port)
		}
		return
	}
	panic("freeport: no block of ports is free")
}

func listen(port int) (net.Listener, error) {
	return net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
}
