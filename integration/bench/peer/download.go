package main

import (
	"io"

	"gonode/node"
)

// serveDownloads starts the service bench_files, for gonode_bench_download.erl.
func serveDownloads(n *node.Node) error {
	return node.ServeMethods(n, "bench_files", node.Methods{
		"download(size)": func(size int64) io.Reader { return io.LimitReader(zeros{}, size) },
	})
}

// zeros is an endless file.
type zeros struct{}

// Read implements io.Reader.
func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
