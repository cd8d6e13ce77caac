package freeport

import "testing"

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
