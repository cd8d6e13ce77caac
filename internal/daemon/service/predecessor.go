package service

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"ergo.services/ergo/gen"

	"gonode/dist"
	"gonode/dist/handshake"
	"gonode/epmd"
	"gonode/etf"
	"gonode/events"
	"gonode/internal/daemon/sdnotify"
	"gonode/internal/util/pace"
	"gonode/internal/util/syserr"
	"gonode/node"
)

const (
	// predecessorPause is the interval at which a program checks whether its predecessor has closed its ports.
	predecessorPause = 50 * time.Millisecond

	// signalTime is how long to wait for a running node with the same name to begin shutting down, in case it received
	// its signal just as this program started.
	signalTime = 500 * time.Millisecond

	// closingTime is how long to wait for a node to release its name once it has stopped accepting connections.
	closingTime = 6 * time.Second
)

// holderState is the state of the node that currently holds this program's node name.
type holderState int

const (
	holderRunning holderState = iota // it keeps running, or its state can't be determined
	holderClosing                    // it accepts no connections, as in the last step of a shutdown
	holderLeft                       // it was shutting down, and has now closed its connections
)

// awaitPredecessor waits until a previous instance that is shutting down has released the node name in cfg. It reports
// whether the name was in use. If the other node isn't shutting down, awaitPredecessor returns after a moment and
// leaves it to node.Start to report the conflict.
func awaitPredecessor(ctx context.Context, cfg node.Config, systemd *sdnotify.Notifier) (held bool) {
	cfg.Name = cmp.Or(cfg.Name, node.DefaultName)
	waiting, cancel := context.WithCancel(ctx)
	var extending sync.WaitGroup
	defer extending.Wait()
	defer cancel()
	announce := sync.OnceFunc(func() {
		const status = "waiting for the node with the same name to shut down"
		cfg.Logger.Info(status, "name", cfg.Name)
		extending.Go(func() { systemd.Extend(waiting, status) }) // exits when waiting is canceled
	})
	since := time.Now()
	for {
		address := holderAddress(ctx, cfg)
		if address == "" {
			return held
		}
		held = true
		pause := signalTime
		timeout := signalTime
		switch probeHolder(ctx, cfg, address, announce) {
		case holderLeft:
			since = time.Now()
			pause = predecessorPause
		case holderClosing:
			pause = 4 * predecessorPause
			timeout = closingTime
		}
		if time.Since(since) > timeout {
			return true
		}
		if !pace.Sleep(ctx, pause) {
			return true
		}
	}
}

// holderAddress returns the address of the node on this host that holds the name in cfg, or "" if there is none.
// Without epmd, it assumes that whatever listens on the configured port is that node.
func holderAddress(ctx context.Context, cfg node.Config) string {
	alive, host, err := dist.ParseName(cfg.Name)
	if err != nil {
		return ""
	}
	address := cfg.Listen
	if !strings.Contains(address, ":") { // the host comes from the node's name
		address = net.JoinHostPort(host, cfg.Listen)
	}
	host, port, _ := net.SplitHostPort(address)
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	if cfg.EPMD != epmd.None {
		client := epmd.Client{Port: cfg.EPMDPort, Timeout: cfg.SetupTime}
		found, err := client.Lookup(ctx, "localhost", alive)
		if err != nil {
			return ""
		}
		return net.JoinHostPort(host, strconv.Itoa(int(found.Port)))
	}
	if cfg.Listener != nil || port == "" {
		return ""
	}
	if !isInUse(address) {
		return ""
	}
	return net.JoinHostPort(host, port)
}

// isInUse reports whether another socket listens at address.
func isInUse(address string) bool {
	ln, err := net.Listen("tcp", address)
	if err == nil {
		ln.Close()
	}
	return syserr.Is(err, syscall.EADDRINUSE)
}

// probeHolder connects to the node at address as a temporary hidden node. If that node is shutting down, probeHolder
// calls announce and waits for it to close the connection.
func probeHolder(ctx context.Context, cfg node.Config, address string, announce func()) holderState {
	visitor := node.Config{
		NamedBy: cfg.Name, Cookie: cfg.Cookie, TLS: cfg.TLS, TickTime: cfg.TickTime, SetupTime: cfg.SetupTime,
		Resolve:    func(context.Context, string) (string, error) { return address, nil },
		EventNames: []string{}, Logger: slog.New(slog.DiscardHandler),
	}
	n, err := node.Start(ctx, visitor)
	// epmd ignores the host part of names, so the holder's host may differ from ours. Retry with the holder's name.
	if e, ok := errors.AsType[*handshake.Error](err); ok && e.Same {
		visitor.NamedBy = e.Other
		n, err = node.Start(ctx, visitor)
	}
	switch {
	case syserr.Is(err, syscall.ECONNREFUSED), errors.Is(err, handshake.ErrHangup):
		return holderClosing
	case err != nil:
		return holderRunning
	}
	defer Leave(n, ShutdownTime)
	sub := n.Events().Subscribe(ctx)
	if !isShuttingDown(ctx, n, visitor.NamedBy) {
		return holderRunning
	}
	announce()
	if len(n.Nodes()) > 0 {
		for event := range sub.All() {
			if _, down := event.(events.NodeDown); down {
				break
			}
		}
	}
	return holderLeft
}

// isShuttingDown reports whether a connected node is shutting down. During a shutdown, a Go node refuses calls even to
// its built-in functions, and an Erlang node returns stopping from init:get_status/0.
func isShuttingDown(ctx context.Context, n *node.Node, name string) bool {
	ctx, cancel := context.WithTimeout(node.NoConnect(ctx), node.DefaultSetupTime)
	defer cancel()
	if err := n.RPC(ctx, name, "erlang", "node", nil); err != nil {
		return errors.Is(err, gen.ErrNoConnection)
	}
	var status etf.Tuple
	if err := n.RPC(ctx, name, "init", "get_status", &status); err != nil {
		return false
	}
	return len(status) > 0 && status[0] == gen.Atom("stopping")
}
