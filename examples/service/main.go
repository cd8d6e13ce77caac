// Command service converts Markdown to HTML for Elixir and Erlang. Copy this directory to start your own service:
//
//	go run ./examples/service --name service@127.0.0.1 --app-max-length 5000
//
// Then, in iex --name a@127.0.0.1:
//
//	iex> GenServer.call({:markdown, :"service@127.0.0.1"}, %{text: "# hi"})
//	{:ok, "<h1>hi</h1>"}
package main

import (
	"context"
	"errors"
	"fmt"
	"html"
	"strings"

	"gonode/daemon"
	"gonode/node"
)

// settings holds the app section of the configuration file. The settings are also listed by --help.
var settings daemon.Settings[struct {
	MaxLength int `config:"max_length" default:"100000" help:"length of the longest text, in bytes"`
}]

func main() {
	daemon.Main(daemon.Options{
		Settings: &settings,
		Start:    func(_ context.Context, n *node.Node) error { return start(n, render) },
	})
}

type request struct {
	Text string `etf:",required"`
}

// start starts the service on a node. Tests call it with their own render function.
func start(n *node.Node, render func(context.Context, string) (string, error)) error {
	return node.Serve(n, "markdown", func(ctx context.Context, r request) (string, error) {
		if r.Text == "" {
			return "", errors.New("the text is empty")
		}
		if longest := settings.Get().MaxLength; len(r.Text) > longest {
			return "", fmt.Errorf("the text has more than %d bytes", longest)
		}
		return render(ctx, r.Text)
	})
}

// render converts Markdown to HTML. It supports only headings and paragraphs.
func render(_ context.Context, text string) (string, error) {
	if title, ok := strings.CutPrefix(text, "# "); ok {
		return "<h1>" + html.EscapeString(title) + "</h1>", nil
	}
	return "<p>" + html.EscapeString(text) + "</p>", nil
}
