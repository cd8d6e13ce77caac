//go:build unix

package service

import (
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/internal/cli"
)

// childOf returns an App with the given standard input and value of the EMU variable.
func childOf(emulator string, stdin io.Reader) *cli.App {
	return &cli.App{Stdin: stdin, LookupEnv: func(name string) (string, bool) {
		return emulator, name == "EMU" && emulator != ""
	}}
}

func TestErlangPipeIsDetectedOnlyWhenRunAsPort(t *testing.T) {
	pipe, w, err := os.Pipe()
	require.NoError(t, err)
	defer pipe.Close()
	defer w.Close()
	null, err := os.Open(os.DevNull)
	require.NoError(t, err)
	defer null.Close()
	for _, tt := range []struct {
		name string
		app  *cli.App
		want bool
	}{
		{"port of Erlang", childOf("beam", pipe), true},
		{"program in the background, in a container or under systemd", childOf("", null), false},
		{"cron or supervisord", childOf("", pipe), false},
		{"background job of a program in a port", childOf("beam", null), false},
		{"test without standard input", childOf("beam", nil), false},
	} {
		require.Equal(t, tt.want, erlangPipe(tt.app) != nil, tt.name)
	}
}

// The test also checks that watching standard input doesn't consume the data in it.
func TestContextCanceledWhenErlangClosesStdin(t *testing.T) {
	stdin, w, err := os.Pipe()
	require.NoError(t, err)
	defer stdin.Close()
	ctx, release := withErlang(t.Context(), childOf("beam", stdin))
	defer release()
	_, err = io.WriteString(w, "for the program")
	require.NoError(t, err)
	require.NoError(t, ctx.Err())
	require.NoError(t, w.Close())
	<-ctx.Done()
	text, err := io.ReadAll(stdin)
	require.NoError(t, err)
	require.Equal(t, "for the program", string(text))
}
