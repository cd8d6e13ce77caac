package service

import (
	"context"
	"errors"
	"os"
	"strings"

	"gonode/internal/cli"
)

// withErlang returns a context that is canceled when the Erlang or Elixir node that started this program exits, for example
// if the program runs as a Phoenix watcher.
func withErlang(ctx context.Context, a *cli.App) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	release := func() { cancel(nil) }
	if !descendsFromErlang(a) {
		return ctx, release
	}
	if port := findPortWithoutInput(); port != nil {
		go func() { // exits when ctx is done
			if port.awaitNodeExit(ctx) {
				cancel(errors.New("the Erlang node that started this program has exited"))
			}
		}()
	} else if pipe := erlangPipe(a); pipe != nil {
		go func() { // runs until the Erlang node or this process exits
			awaitClosed(pipe)
			cancel(errors.New("the Erlang node that started this program has closed its standard input"))
		}()
	}
	return ctx, release
}

// descendsFromErlang reports whether an Erlang node has started this program or one of its ancestors.
func descendsFromErlang(a *cli.App) bool {
	emulator, _ := a.LookupEnv("EMU") // the erl script sets this, and the emulator's children inherit it
	return strings.HasPrefix(emulator, "beam")
}

// erlangPipe returns standard input if this program or an ancestor was started as an Erlang port, as by System.cmd. That
// pipe closes when the Erlang node exits or is killed; the program receives no signal.
//
// For other programs it returns nil, because a closed standard input is no reason for them to exit. For example, cron
// closes it immediately.
func erlangPipe(a *cli.App) *os.File {
	stdin, isFile := a.Stdin.(*os.File)
	if !isFile || !descendsFromErlang(a) {
		return nil
	}
	if info, err := stdin.Stat(); err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		return nil
	}
	return stdin
}
