package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"gonode/node"
)

// startWithTraps is slow while the file $HOLD exists, and fails if $FAIL is set. It adds a service that misbehaves.
func startWithTraps(ctx context.Context, n *node.Node) error {
	slog.Info("starting", "pid", os.Getpid(), "args", os.Args[1:], "greeting", os.Getenv("GREETING"))
	for exists(os.Getenv("HOLD")) && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	if text := os.Getenv("FAIL"); text != "" {
		return errors.New(text)
	}
	err := node.ServeMethods(n, "traps", node.Methods{
		"crash": func() { go panic("out of tea") },
		"print": func() {
			slog.Error("größe\n~p")
			fmt.Println("plain \xe4")
		},
		"flood": func() {
			for range 300_000 {
				fmt.Println("\x1eIflood")
			}
		},
	})
	defer slog.Info("serving")
	return errors.Join(err, start(ctx, n))
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}
