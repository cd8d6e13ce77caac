//go:build linux

package run

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
)

// The test builds a release as docs/events.md describes. One node dies and another starts while its Go node is replaced by one
// with another address, as in Kubernetes.
func TestRebar3ReleaseGetsEventsThroughTheReplacementOfItsGoNode(t *testing.T) {
	needs.Rebar(t)
	harness.NewestRelease(t, func(t *testing.T, c *harness.Cluster) {
		if c.Release < "25" { // otp.sh has no rebar3 for it
			return
		}
		shop := startRebarRelease(c, buildSubscriberRelease(c), withVMArgs(t, "-name shop@127.0.0.1"))
		shop.name = "shop@127.0.0.1"
		start := func(name string) *beam.Node { return c.Beam(name, func(o *beam.Options) { o.Cookie = "shop_cookie" }) }
		form := func(address string) *harness.Program {
			return c.Gonode("run --name gonode@" + address + " --cookie shop_cookie --form --strategy epmd " +
				"--hosts shop@127.0.0.1,web@127.0.0.1,jobs@127.0.0.1,cache@127.0.0.1")
		}

		web, first := start("web"), form("127.0.0.1")
		shop.Prints("nodeup web@")
		jobs := start("jobs")
		shop.Prints("nodeup jobs@")

		require.NoError(t, first.Cmd.Process.Kill())
		<-first.Done
		jobs.Kill()
		shop.Prints("nodedown jobs@")
		start("cache")
		form("127.0.0.2")
		shop.Prints("nodeup cache@")
		web.Kill()
		shop.Prints("nodedown web@")

		require.Equal(t, []string{"nodeup shop", "nodeup web", "nodeup jobs", "nodedown jobs", "nodeup cache", "nodedown web"},
			regexp.MustCompile(`node(up|down) \w+`).FindAllString(shop.Stdout.String(), -1))
		shop.eval(`{["cache@127.0.0.1", "shop@127.0.0.1"], ["gonode@127.0.0.2"]} =
			{[atom_to_list(N) || N <- lists:sort(gonode_events:members())], [atom_to_list(N) || N <- gonode_events:sources()]}`)
	})
}

// buildSubscriberRelease replaces the Go program of examples/rebar3 with the dependency and the child in docs/events.md, and a
// subscriber. It builds the release without Go or Elixir, and returns its script.
func buildSubscriberRelease(c *harness.Cluster) string {
	t := c.T
	t.Helper()
	p := copyRebarExample(t, c.Release)
	repository := &mixProject{c: c, dir: t.TempDir(), bin: p.bin}
	commitCopy(repository)
	repository.run("git -C gonode branch -M main")

	blocks := manual.Blocks(harness.ReadFile(t, "docs/events.md"), "erlang")
	dependency, children := blocks[0], blocks[1]
	p.edit("rebar.config", `\{pre_hooks.*`, "{deps, ["+dependency+"]}.")
	p.edit("rebar.config", `"https:.*?\}`, fmt.Sprintf(`"file://%s/gonode", {branch, "main"}`, repository.dir))
	p.edit("src/shop.app.src", `stdlib`, "stdlib, gonode")
	p.edit("src/shop_sup.erl", `(?s)Children = .*\}\}\],`, children)
	p.edit("src/shop_sup.erl", `Children\}`, "Children ++ [#{id => printer, start => {printer, start_link, []}}]}")
	p.write("src/printer.erl", harness.ReadFile(t, "integration/run/testdata/rebar3/printer.erl"))

	absent := t.TempDir()
	p.run(fmt.Sprintf("for tool in go elixir mix; do ln -s /bin/false '%s'/$tool; done", absent))
	p.run(fmt.Sprintf("PATH='%s':$PATH rebar3 as prod compile", absent))

	// The ERL_LIBS of docs/testing.md must find the dependency, which rebar3 leaves in a subdirectory.
	libs := regexp.MustCompile(`"ERL_LIBS", "(.*)"`).FindStringSubmatch(harness.ReadFile(t, "docs/testing.md"))
	require.NotNil(t, libs)
	p.run("rebar3 compile && ERL_LIBS=" + libs[1] + ` erl -noinput -eval '
		ok = application:load(shop), ok = application:start(gonode), gonode_events:module_info(), halt().'`)
	return buildRebarRelease(p)
}
