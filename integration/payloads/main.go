// Command payloads is a node for tests that limit memory. Its "images" service echoes the image that it receives, its
// "frames" service has streaming functions, and nobody reads its mailboxes "unread1" to "unread8".
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"gonode/daemon"
	"gonode/node"
)

func main() {
	daemon.Main(daemon.Options{Start: func(_ context.Context, n *node.Node) error {
		for i := range 8 {
			if _, err := n.Mailbox(fmt.Sprint("unread", i+1)); err != nil {
				return err
			}
		}
		return errors.Join(
			node.Serve(n, "images", func(_ context.Context, image []byte) ([]byte, error) { return image, nil }),
			node.ServeMethods(n, "frames", node.Methods{
				"render(size, background)": render,
				"store(file)": node.Method{Workers: 1000, Func: func(file io.Reader) (int64, error) {
					return io.Copy(io.Discard, file)
				}},
			}),
		)
	}})
}

// render yields an endless sequence of newly allocated frames. The iterator keeps background in memory while it runs.
func render(size int, background []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for yield(bytes.Repeat(background[:1], size)) {
		}
	}
}
