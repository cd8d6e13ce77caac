package main

import (
	"bufio"
	"context"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/etf"
	"gonode/internal/testkit/testenv"
	"gonode/node/nodetest"
	"gonode/pg"
)

func TestMain(m *testing.M) { testenv.Main(m) }

func TestPlay(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	peer, n := nodetest.Start(t), nodetest.Start(t)

	playing, stop := context.WithCancel(ctx)
	defer stop()
	reader, writer := io.Pipe()
	ended := make(chan error, 1)
	go func() { // exits when play returns
		err := play(playing, writer, n)
		writer.Close()
		ended <- err
	}()
	lines := bufio.NewScanner(reader)
	wait := func(want string) {
		for lines.Scan() {
			if lines.Text() == want {
				return
			}
		}
		require.Fail(t, "no such line", want)
	}
	wait("members: 1")

	require.NoError(t, peer.Connect(ctx, n.Name()))
	groups, err := pg.Open(peer, "pg")
	require.NoError(t, err)
	defer groups.Close()
	box, err := peer.Mailbox("")
	require.NoError(t, err)
	require.NoError(t, groups.Join(etf.Atom("team"), box.PID()))
	wait("members: 2")
	for members := range groups.Watch(ctx, etf.Atom("team")) {
		if len(members) == 2 {
			for _, pid := range members {
				require.NoError(t, peer.Send(ctx, pid, etf.Atom("hello")))
			}
			break
		}
	}
	wait("message: hello")
	stop()
	for lines.Scan() {
		// discard the remaining output
	}
	require.ErrorIs(t, <-ended, context.Canceled)
}
