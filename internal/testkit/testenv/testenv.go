// Package testenv gives tests the same environment on every machine.
package testenv

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

// Main calls Clean, runs the package's tests, and fails if they leak goroutines.
func Main(m goleak.TestingM, options ...goleak.Option) {
	Clean()
	goleak.VerifyTestMain(m, options...)
}

// foreign contains the prefixes of environment variables that affect the programs under test.
var foreign = []string{
	"GONODE_", "ERL_", "ELIXIR_", "IEX_", "RELEASE_", // nodes
	"KUBERNETES_", "LISTEN_", "NOTIFY_", "OTEL_", "WATCHDOG_", // service managers and tracing
	"CLICOLOR", "COLUMNS=", "FORCE_COLOR=", "LANG=", "LANGUAGE=", "LC_", "LINES=", "NO_COLOR=", "PAGER=", // terminals
}

// own contains the prefixes of the variables that Clean keeps, because they configure the tests. These include the
// GONODE_TEST_... variables that make a test binary run as a helper program.
var own = []string{"GONODE_TEST", "GONODE_OTP="}

// Clean removes the environment variables that the user has set for nodes, terminals and the like. Call it in TestMain,
// after checking the variables that make a test binary run as a helper program.
func Clean() {
	for _, pair := range os.Environ() {
		if hasPrefix(pair, foreign) && !hasPrefix(pair, own) {
			name, _, _ := strings.Cut(pair, "=")
			os.Unsetenv(name)
		}
	}
}

func hasPrefix(pair string, prefixes []string) bool {
	name, _, _ := strings.Cut(pair, "=")
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(strings.ToUpper(name)+"=", prefix) })
}

// Asked reports whether GONODE_TEST lists the given requirement, or "all". See package integration/needs.
func Asked(name string) bool { return Listed(name) || Listed("all") }

// Listed reports whether GONODE_TEST lists name itself. It is for choices that "all" doesn't imply.
func Listed(name string) bool {
	return slices.Contains(strings.Fields(os.Getenv("GONODE_TEST")), name)
}

// Seeds returns the seeds for the runs of a random test. The first one is the value of GONODE_TEST_SEED, or 0 if that is unset.
func Seeds(t testing.TB, count uint64) []uint64 {
	t.Helper()
	first, err := strconv.ParseUint(cmp.Or(os.Getenv("GONODE_TEST_SEED"), "0"), 10, 64)
	if err != nil {
		t.Fatal("GONODE_TEST_SEED:", err)
	}
	seeds := make([]uint64, count)
	for i := range count {
		seeds[i] = first + i
	}
	return seeds
}
