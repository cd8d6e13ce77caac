package freeport

import (
	"context"
	"os/exec"
	"sync"
	"testing"
)

func TestGetNeverRepeatsPort(t *testing.T) {
	seen := map[int]bool{}
	for range 2000 {
		port := Get()
		if seen[port] {
			t.Fatalf("port %d was returned twice", port)
		}
		seen[port] = true
	}
}

func TestOtherProgramsCannotReserveTheBlockOfAPort(t *testing.T) {
	port := Get()
	if ln, err := listen(port - (port-first)%blockSize); err == nil {
		ln.Close()
		t.Fatalf("the block of port %d isn't reserved", port)
	}
}

func TestPortIsFreeWhileOtherGoroutinesStartPrograms(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var starters sync.WaitGroup
	defer starters.Wait()
	defer cancel()
	for range 4 {
		starters.Go(func() {
			for ctx.Err() == nil {
				_ = exec.Command("true").Run() // only the fork matters
			}
		})
	}
	for range 300 {
		ln, err := listen(Get())
		if err != nil {
			t.Fatal(err)
		}
		ln.Close()
	}
}
