package main

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"gonode/etf"
	"gonode/node"
	"gonode/node/nodetest"
)

// TestRestart checks that a restarted program continues with the numbers in its file.
func TestRestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "numbers.json")
	for _, want := range []string{`{:ok, 1}`, `{:ok, 2}`} {
		n, elixir := nodetest.Pair(t)
		if err := start(t.Context(), n, file, ""); err != nil {
			t.Fatal(err)
		}
		elixir.Call("numbers", `{:next, "invoice"}`).Returns(want)
	}
	if err := os.WriteFile(file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := start(t.Context(), nodetest.Start(t), file, ""); err == nil {
		t.Fatal("a damaged file must not begin with 1 again")
	}
}

// TestHandOver upgrades the program during calls. No call fails, and no number is skipped or issued twice.
func TestHandOver(t *testing.T) {
	dir := t.TempDir()
	v1, elixir := nodetest.Pair(t)
	v2 := nodetest.Start(t)
	run := func(n *node.Node, file, from string) {
		if err := start(t.Context(), n, filepath.Join(dir, file), from); err != nil {
			t.Fatal(err)
		}
	}
	run(v1, "v1.json", "")

	const callers, calls = 4, 50
	var mu sync.Mutex
	given := make(map[int]bool)
	service := etf.ProcessID{Name: "numbers", Node: etf.Atom(v1.Name())}
	var calling sync.WaitGroup
	begun := make(chan struct{}, callers*calls)
	for range callers {
		calling.Go(func() { // ends after its calls
			for range calls {
				var number int
				err := elixir.Node.Call(t.Context(), service, etf.Tuple{etf.Atom("next"), "invoice"}, etf.OK(&number))
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				given[number] = true
				mu.Unlock()
				begun <- struct{}{}
			}
		})
	}
	<-begun
	run(v2, "v2.json", v1.Name())
	calling.Wait()
	for number := 1; number <= callers*calls; number++ {
		if !given[number] {
			t.Fatalf("number %d is missing", number)
		}
	}

	// After a restart, the new version doesn't repeat the handover, and the old one still forwards to it.
	again := nodetest.Start(t)
	run(again, "v2.json", v1.Name())
	restarted, elixir := nodetest.Pair(t)
	run(restarted, "v1.json", "")
	elixir.Call("numbers", `{:next, "invoice"}`).Returns(`{:ok, 201}`)
	elixir.Call("numbers", `{:hand_over, "v3@localhost"}`).Returns(`{:error, _}`)
}
