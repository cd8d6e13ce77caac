// Command files has functions that take uploads, and one that returns a download:
//
//	go run ./examples/files --name files@127.0.0.1
//
//	$ gonode client files@files@127.0.0.1 --module Shop.Files > examples/files/files.ex
//	$ iex --name shop@127.0.0.1 -r examples/files/files.ex
//	iex> Shop.Files.checksum(File.stream!("README.md", 65_536))
//	iex> Shop.Files.total(Stream.map(1..100_000, &%{sku: "tea-#{&1}", cents: 100}))
//	{:ok, 10000000}
//	iex> Shop.Files.download("README.md") |> Enum.into(File.stream!("/tmp/copy.md"))
//
// Other nodes can download every file below the working directory.
package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"iter"
	"os"

	"gonode/daemon"
	"gonode/node"
)

func main() {
	daemon.Main(daemon.Options{Start: func(_ context.Context, n *node.Node) error { return serve(n) }})
}

func serve(n *node.Node) error {
	return node.ServeMethods(n, "files", node.Methods{
		"checksum(file)": node.Method{Func: checksum, Doc: "Returns the SHA-256 sum of a file."},
		"total(rows)":    node.Method{Func: total, Doc: "Returns the sum of all prices."},
		"download(name)": node.Method{Func: download, Doc: "Returns the content of a file."},
	})
}

// checksum reads the file while the caller sends it. If the caller fails, so does io.Copy.
func checksum(file io.Reader) (string, error) {
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

type row struct {
	SKU   string
	Cents int
}

// total holds one row at a time. If it returns early, the caller stops sending.
func total(rows iter.Seq2[row, error]) (int, error) {
	cents := 0
	for r, err := range rows {
		if err != nil {
			return 0, err
		}
		if r.Cents < 0 {
			return 0, fmt.Errorf("%s has a negative price", r.SKU)
		}
		cents += r.Cents
	}
	return cents, nil
}

// download returns a file, which is closed when the stream ends.
func download(name string) (io.Reader, error) {
	return os.OpenInRoot(".", name)
}
