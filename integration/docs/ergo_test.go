package docs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"
	"ergo.services/ergo/meta"
	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/integration/harness"
	"gonode/integration/manual"
	"gonode/internal/testkit/certtest"
	"gonode/internal/testkit/freeport"
	"gonode/node/nodetest"
)

// The test checks that Elixir can call the pool in examples/ergo, that its supervisor restarts the pool, and that its
// watcher sees nodes join and leave.
func TestErgoExampleServesElixirAndWatchesCluster(t *testing.T) {
	harness.WithElixir(t, func(t *testing.T, c *harness.Cluster) {
		program := c.Example("exec ergo --name ergo@127.0.0.1 2>&1")
		program.Prints("watching the cluster")
		elixir, enter := c.Script(`
			words = {:words, :"ergo@127.0.0.1"}
			count = fn -> GenServer.call(words, %{text: "to be or not to be"}, 30_000) end
			IO.inspect(Enum.uniq(Task.async_stream(1..100, fn _ -> count.() end, timeout: :infinity)), label: "pool")
			IO.inspect(GenServer.call(words, 42, 30_000), label: "bad request")

			GenServer.stop(words, :crashed)
			restarted = Stream.repeatedly(fn -> try do count.() catch :exit, _ -> nil end end)
			IO.inspect(Enum.find(restarted, & &1), label: "restarted")
			IO.gets("")
			System.halt()`)
		const counts = `\{:ok, %\{"be" => 2, "not" => 1, "or" => 1, "to" => 2\}\}`
		elixir.Prints(`pool: \[ok: ` + counts + `\]`)
		elixir.Prints(`bad request: \{:error,`)
		elixir.Prints(`restarted: ` + counts)
		program.Prints("shop@127.0.0.1 has joined")
		enter()
		program.Prints("shop@127.0.0.1 has left")
		program.Stop(syscall.SIGTERM)
	})
}

// TestErgoDocSnippetsMatchExample checks that the code in docs/ergo.md is quoted from the example.
func TestErgoDocSnippetsMatchExample(t *testing.T) {
	example := harness.ReadFile(t, "examples/ergo/main.go") + harness.ReadFile(t, "examples/ergo/app.go")
	blocks := manual.Blocks(harness.ReadFile(t, "docs/ergo.md"), "go")
	require.NotEmpty(t, blocks)
	for _, block := range blocks {
		for line := range strings.Lines(block) {
			require.Contains(t, example, strings.TrimSpace(line))
		}
	}
}

// ported is an actor that follows the advice in examples/ergo/README.md for erlang23.GenServer. When it receives {forward, To,
// Message}, it casts Message to To.
type ported struct{ act.Actor }

func (p *ported) HandleMessage(_ gen.PID, message any) error {
	t := message.(etf.Tuple)
	return p.Send(t[1], etf.Tuple{gen.Atom("$gen_cast"), t[2]})
}

func (*ported) HandleCall(_ gen.PID, _ gen.Ref, request any) (any, error) {
	return etf.Tuple{request, "text"}, nil
}

// inbox is an actor that passes its messages to a channel.
type inbox struct {
	act.Actor
	messages chan any
}

func (i *inbox) HandleMessage(_ gen.PID, message any) error {
	i.messages <- message
	return nil
}

func TestAdviceForPortingGenServerWorks(t *testing.T) {
	harness.OneRelease(t, func(t *testing.T, c *harness.Cluster) {
		n, shop := c.GoNode("go"), c.Beam("shop")
		_, err := n.Runtime().SpawnRegister("ported", func() gen.ProcessBehavior { return &ported{} }, gen.ProcessOptions{})
		require.NoError(t, err)
		const server = "{ported, 'go@127.0.0.1'}"
		harness.Eval(t, shop, `{{a,1},<<"text">>}`, "gen_server:call(%s, {a, 1})", server)
		for _, send := range []string{"gen_server:cast", "erlang:send"} {
			harness.Eval(t, shop, "{a,1}", "%s(%s, {forward, self(), {a, 1}}), receive {'$gen_cast', M} -> M end", send, server)
		}

		messages := make(chan any, 1)
		local, err := n.Runtime().Spawn(func() gen.ProcessBehavior { return &inbox{messages: messages} }, gen.ProcessOptions{})
		require.NoError(t, err)
		require.NoError(t, n.Runtime().Send(gen.Atom("ported"), etf.Tuple{gen.Atom("forward"), local, 1}))
		require.Equal(t, etf.Tuple{gen.Atom("$gen_cast"), 1}, harness.Receive(t, messages), "a cast from an actor on the same node")
	})
}

func TestAdviceForErgoWebServerWorks(t *testing.T) {
	n := nodetest.Start(t)
	require.Nil(t, n.Runtime().CertManager())
	ca := certtest.New(t)
	file := ca.Issue("web.pem", nil, certtest.IP("127.0.0.1"))
	cert, err := tls.LoadX509KeyPair(file, file)
	require.NoError(t, err)
	port := freeport.Get()
	server, err := meta.CreateWebServer(meta.WebServerOptions{
		Host: "127.0.0.1", Port: uint16(port), Handler: http.NotFoundHandler(), CertManager: gen.CreateCertManager(cert),
	})
	require.NoError(t, err)
	_, err = n.Runtime().Spawn(func() gen.ProcessBehavior { return &web{server: server} }, gen.ProcessOptions{})
	require.NoError(t, err)

	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	conn, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", port), &tls.Config{RootCAs: roots})
	require.NoError(t, err)
	require.NoError(t, conn.Close())
}

// web is an actor that runs a web server.
type web struct {
	act.Actor
	server gen.MetaBehavior
}

func (w *web) Init(...any) error {
	_, err := w.SpawnMeta(w.server, gen.MetaOptions{})
	return err
}
