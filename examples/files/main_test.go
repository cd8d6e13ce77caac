package main

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"gonode/node/nodetest"
)

func TestFiles(t *testing.T) {
	n, elixir := nodetest.Pair(t)
	require.NoError(t, serve(n))

	elixir.Upload("files", `{:checksum, :upload}`, strings.NewReader("abc")).
		Returns(`{:ok, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"}`)
	elixir.Upload("files", `{:checksum, :upload}`, iotest.ErrReader(errors.New("no disk"))).Exits(`{:error, "no disk"}`)

	elixir.Upload("files", `{:total, :upload}`, []row{{"tea", 100}, {"rice", 250}}).Returns(`{:ok, 350}`)
	elixir.Upload("files", `{:total, :upload}`, `[%{sku: "tea", cents: -1}]`).Returns(`{:error, "tea has a negative price"}`)

	var chunks [][]byte
	elixir.Stream("files", `{:download, "main.go"}`).Store(&chunks)
	source, err := os.ReadFile("main.go")
	require.NoError(t, err)
	require.Equal(t, source, bytes.Join(chunks, nil))
	elixir.Stream("files", `{:download, "../README.md"}`).Returns(`{:error, _}`)
}
