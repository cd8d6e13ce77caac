// Command peer is the Go node that gonode/integration/bench measures. It offers the same processes and functions as an
// Erlang node that has run gonode_bench:serve(), and also serves the raise function over HTTP. It prints "ready" once
// it has started, and exits when its standard input is closed.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime/pprof"
	"slices"
	"strconv"

	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"

	"gonode/epmd"
	"gonode/etf"
	"gonode/node"
)

func main() {
	cfg := node.Config{EPMD: epmd.External, Logger: slog.New(slog.DiscardHandler)}
	flag.StringVar(&cfg.Name, "name", "go@127.0.0.1", "full name of the node")
	flag.StringVar(&cfg.Cookie, "cookie", "", "cookie")
	flag.StringVar(&cfg.TLS.OptFile, "tls-optfile", "", "use TLS with the options in this `file`")
	profile := flag.String("cpuprofile", "", "write a CPU profile to this `file`")
	onlyLoop := flag.Bool("loop", false, "don't run a node; see listenLoop")
	isPort := flag.Bool("port", false, "don't run a node; see servePort")
	module := flag.String("client", "", "don't run a node, but print an Elixir client with this `name`")
	flag.Parse()
	start := startNode
	if *onlyLoop {
		start = listenLoop
	}
	err := profiled(*profile, func() error {
		if *module != "" {
			return printClient(*module)
		}
		if *isPort {
			return servePort(os.Stdin, os.Stdout)
		}
		return run(context.Background(), cfg, start)
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "peer:", err)
		os.Exit(1)
	}
}

// profiled runs f. If file is not empty, it writes a CPU profile of the run to that file.
func profiled(file string, f func() error) error {
	if file == "" {
		return f()
	}
	out, err := os.Create(file)
	if err != nil {
		return err
	}
	defer out.Close()
	if err := pprof.StartCPUProfile(out); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	return f()
}

// run starts a node and stops it when standard input is closed.
func run(ctx context.Context, cfg node.Config, start func(context.Context, node.Config) (stop func(), err error)) error {
	stop, err := start(ctx, cfg)
	if err != nil {
		return err
	}
	defer stop()
	fmt.Println("ready")
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// startNode starts a node with everything that the driver uses.
func startNode(ctx context.Context, cfg node.Config) (stop func(), err error) {
	n, err := node.Start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	web, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil {
		err = serve(n, web)
	}
	if err != nil {
		return nil, errors.Join(err, n.Shutdown(ctx))
	}
	return func() {
		web.Close()
		if err := n.Shutdown(ctx); err != nil {
			fmt.Fprintln(os.Stderr, "peer:", err)
		}
	}, nil
}

// serve starts the actors and exports the functions that the driver uses.
func serve(n *node.Node, web net.Listener) error {
	_, err1 := n.Runtime().SpawnRegister("bench_echo", func() gen.ProcessBehavior { return &echo{} }, gen.ProcessOptions{})
	_, err2 := n.Runtime().SpawnRegister("bench_sink", func() gen.ProcessBehavior { return &sink{} }, gen.ProcessOptions{})
	_, err3 := n.Runtime().SpawnRegister("bench_source", func() gen.ProcessBehavior { return &source{} }, gen.ProcessOptions{})
	go http.Serve(web, http.HandlerFunc(raiseHTTP)) // ends when web is closed
	raiseCall := func(_ context.Context, users []user) ([]user, error) { return raise(users), nil }
	return errors.Join(err1, err2, err3, serveUploads(n), serveDownloads(n), exportPubSub(n), exportOutgoing(n),
		exportCodec(n), serveClient(n),
		node.Serve(n, "bench_service", func(_ context.Context, request int64) (int64, error) { return request, nil }),
		node.Serve(n, "bench_blob", func(_ context.Context, mib int) ([]byte, error) { return make([]byte, mib<<20), nil }),
		node.Serve(n, "bench_raise", raiseCall),
		node.Serve(n, "bench_raise_inline", raiseCall, node.Inline()),
		node.ServeMethods(n, "bench_items", node.Methods{"stream(n)": users, "list(n)": func(n int) []user {
			return slices.Collect(users(n))
		}}),
		n.Export("gonode_bench", "same", func(term any) any { return term }),
		n.Export("gonode_bench", "raise", raise),
		n.Export("gonode_bench", "http_port", func() int { return web.Addr().(*net.TCPAddr).Port }))
}

type user struct {
	Active bool       `json:"active"`
	ID     int        `json:"id"`
	Name   string     `json:"name"`
	Score  float64    `json:"score"`
	Tags   []gen.Atom `json:"tags"`
}

// users yields n users like those of gonode_bench.erl.
func users(n int) iter.Seq[user] {
	return func(yield func(user) bool) {
		tags := []gen.Atom{"admin", "staff"}
		for id := 1; id <= n && yield(user{id%2 == 0, id, fmt.Sprint("user ", id), float64(id) * 1.5, tags}); id++ {
		}
	}
}

// raise adds a point to the score of each user.
func raise(users []user) []user {
	for i := range users {
		users[i].Score++
	}
	return users
}

func raiseHTTP(w http.ResponseWriter, r *http.Request) {
	var users []user
	if err := json.NewDecoder(r.Body).Decode(&users); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	body, err := json.Marshal(raise(users))
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(body))) // a chunked body would be slower for the client
	w.Write(body)
}

// echo receives {From, Term} and sends Term to From.
type echo struct{ act.Actor }

// HandleMessage implements act.ActorBehavior.
func (e *echo) HandleMessage(_ gen.PID, message any) error {
	if m, ok := message.(etf.Tuple); ok && len(m) == 2 {
		if from, ok := m[0].(gen.PID); ok {
			return e.Send(from, m[1])
		}
	}
	return nil
}

// sink counts messages. When it receives {From, count}, it sends {count, N} to From and starts again at zero.
type sink struct {
	act.Actor
	n int
}

// HandleMessage implements act.ActorBehavior.
func (s *sink) HandleMessage(_ gen.PID, message any) error {
	if m, ok := message.(etf.Tuple); ok && len(m) == 2 && m[1] == gen.Atom("count") {
		if from, ok := m[0].(gen.PID); ok {
			n := s.n
			s.n = 0
			return s.Send(from, etf.Tuple{gen.Atom("count"), n})
		}
	}
	s.n++
	return nil
}

// source receives {From, N, Term} and sends Term to From, N times.
type source struct{ act.Actor }

// HandleMessage implements act.ActorBehavior.
func (s *source) HandleMessage(_ gen.PID, message any) error {
	m, ok := message.(etf.Tuple)
	if !ok || len(m) != 3 {
		return nil
	}
	from, isPID := m[0].(gen.PID)
	n, isInt := m[1].(int64)
	if !isPID || !isInt {
		return nil
	}
	term := m[2]
	if b, ok := term.([]byte); ok {
		term = string(b) // a []byte would be copied for each message
	}
	for range n {
		if err := s.Send(from, term); err != nil {
			return err
		}
	}
	return nil
}
