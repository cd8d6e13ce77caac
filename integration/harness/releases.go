package harness

import (
	"testing"

	"gonode/integration/needs"
)

// EachRelease runs a scenario against each Erlang release, in parallel with other tests. Use it for the protocol, for forming,
// and for code that relies on OTP's internals.
func EachRelease(t *testing.T, scenario func(t *testing.T, c *Cluster)) {
	t.Helper()
	eachOf(t, needs.Erlang(t), scenario)
}

// BothWays is like EachRelease, but also runs the scenario with Go nodes that are visible to Erlang; see [Cluster.Visible].
func BothWays(t *testing.T, scenario func(t *testing.T, c *Cluster)) {
	t.Helper()
	EachRelease(t, func(t *testing.T, c *Cluster) {
		t.Run("default", func(t *testing.T) {
			c.T = t
			scenario(t, c)
		})
		t.Run("visible", func(t *testing.T) {
			visible := NewCluster(t, c.Release)
			visible.Visible = true
			scenario(t, visible)
		})
	})
}

// NewestRelease runs a scenario against only the newest Erlang release, or against every release if GONODE_TEST is all. Use
// it for scenarios that are unlikely to depend on the release.
func NewestRelease(t *testing.T, scenario func(t *testing.T, c *Cluster)) {
	t.Helper()
	needs.AnyRelease(t)
	eachOf(t, Newest(t), scenario)
}

// Newest returns the releases that [NewestRelease] uses.
func Newest(t *testing.T) []string {
	t.Helper()
	releases := needs.Erlang(t)
	if needs.Asked("all") {
		return releases
	}
	return releases[len(releases)-1:]
}

func eachOf(t *testing.T, releases []string, scenario func(t *testing.T, c *Cluster)) {
	t.Helper()
	t.Parallel()
	for _, release := range releases {
		t.Run("otp"+release, func(t *testing.T) {
			t.Parallel()
			scenario(t, NewCluster(t, release))
		})
	}
}

// EachReleaseAlone is like EachRelease for scenarios that measure the test process itself, and so can't run in parallel
// with other tests in their package. Other packages run in separate processes, and may still run at the same time.
func EachReleaseAlone(t *testing.T, scenario func(t *testing.T, c *Cluster)) {
	t.Helper()
	for _, release := range needs.Erlang(t) {
		t.Run("otp"+release, func(t *testing.T) { scenario(t, NewCluster(t, release)) })
	}
}

// OneRelease runs a scenario that doesn't depend on the Erlang release, in parallel with other tests.
func OneRelease(t *testing.T, scenario func(t *testing.T, c *Cluster)) {
	t.Helper()
	needs.Erlang(t)
	needs.AnyRelease(t)
	t.Parallel()
	OneReleaseAlone(t, scenario)
}

// OneReleaseAlone is like OneRelease, but not parallel. Use it for scenarios that would stall other tests: for example,
// the race detector pauses the whole process while it checks a 100 MB message.
func OneReleaseAlone(t *testing.T, scenario func(t *testing.T, c *Cluster)) {
	t.Helper()
	releases := needs.Erlang(t)
	needs.AnyRelease(t)
	scenario(t, NewCluster(t, releases[len(releases)-1]))
}
