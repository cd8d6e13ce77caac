package docs

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/integration/needs"
	"gonode/internal/testkit/freeport"
)

func TestRoutingDocQuotesExample(t *testing.T) {
	page := harness.ReadFile(t, "docs/routing.md")
	oneLine := func(code string) string { return strings.Join(strings.Fields(code), " ") }
	read := func(file string) string { return oneLine(harness.ReadFile(t, "examples/gateway/"+file)) }
	for language, source := range map[string]string{"elixir": read("shop.ex"), "erlang": read("shop.erl") + read("shop_ready.erl")} {
		quoted := strings.Join(manual.Blocks(page, language), "\n\n")
		require.NotEmpty(t, quoted)
		for paragraph := range strings.SplitSeq(quoted, "\n\n") {
			require.Contains(t, source, oneLine(paragraph))
		}
	}
}

func TestRoutingDocWorks(t *testing.T) {
	needs.Docs(t)
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		commands := strings.NewReplacer(
			"elixir ", "exec elixir --cookie "+harness.Cookie+" ", "&& erl ", "&& exec erl -setcookie "+harness.Cookie+" ",
			"/tmp", t.TempDir(), "go run ./examples/", "exec ",
		).Replace(manual.Blocks(harness.ReadFile(t, "docs/routing.md"), "sh")[0])
		lines := strings.Split(strings.TrimSpace(commands), "\n")
		require.Len(t, lines, 3)
		address := fmt.Sprint("127.0.0.1:", freeport.Get())
		gateway := c.Example(lines[2] + " --app-listen " + address)
		n := &harness.Newcomer{C: c}
		elixir, erlang := n.Run(lines[0]), n.Run(lines[1])

		order := func(customer int) string {
			response, err := http.PostForm(fmt.Sprintf("http://%s/orders/%d", address, customer), url.Values{"item": {"tea"}})
			if err != nil {
				return err.Error()
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return string(body)
		}
		customer := 0
		for _, shop := range []string{"shop2", "shop1"} {
			harness.Eventually(t, shop+" takes an order", func() bool {
				customer++
				return order(customer) == fmt.Sprintf("tea for %d from %s@127.0.0.1\n", customer, shop)
			})
		}

		require.NoError(t, elixir.Cmd.Process.Signal(syscall.SIGTERM))
		harness.Eventually(t, "shop2 takes over", func() bool { return strings.Contains(order(customer), "from shop2@") })
		elixir.Exits(0)
		require.NotContains(t, elixir.Stderr.String(), "warning")
		require.False(t, erlang.Ended())
		gateway.Stop(syscall.SIGTERM)
	})
}
