package cluster

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"gonode/integration/harness"
	"gonode/integration/manual"
)

func TestCallInWaitingDocWorks(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		c.GoNode("gonode", harness.Quietly, forming(named("shop")...))
		load := fmt.Sprintf("Code.prepend_path(%q)\nCode.require_file(%q)\n", c.CompileErlangLibrary(), harness.Root+"/internal/elixir/lib/gonode/events.ex")
		p, _ := c.Script(load + manual.Blocks(harness.ReadFile(t, "docs/waiting.md"), "elixir")[0] + "true = is_pid(root)")
		p.Exits(0)
	})
}

// The new cookie would be no valid atom without quotes.
func TestCookieChangeInDeploymentDocWorks(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		peer := c.Beam("peer")
		change := regexp.MustCompile("`bin/shop rpc '(.*set_cookie.*)'`").FindStringSubmatch(harness.ReadFile(t, "docs/deployment.md"))[1]
		p, _ := c.Script(`true = Node.connect(:"peer@127.0.0.1");` + strings.Replace(change, "NEW", "5f3a", 1))
		p.Exits(0)
		harness.Eval(t, peer, "'5f3a'", "erlang:get_cookie()")
	})
}
