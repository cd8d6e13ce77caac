package node_test

import (
	"bufio"
	"context"
	"fmt"
	"io"

	"gonode/etf"
	"gonode/node"
)

// A function can take an upload as an io.Reader. The generated Elixir module accepts any Enumerable for it, such as
// File.stream!(path, 65_536). A caller that has all the data can also pass it directly, as this one does.
func ExampleServeMethods_upload() {
	ctx, n := context.Background(), startExampleNode()
	defer n.Shutdown(context.Background())

	node.ServeMethods(n, "text", node.Methods{
		"count_lines(file)": func(file io.Reader) (lines int, _ error) {
			scanner := bufio.NewScanner(file)
			for scanner.Scan() {
				lines++
			}
			return lines, scanner.Err()
		},
	})

	var lines int
	err := n.Call(ctx, etf.Atom("text"), etf.Tuple{etf.Atom("count_lines"), "one\ntwo\n"}, etf.OK(&lines))
	fmt.Println(lines, err)
	// Output: 2 <nil>
}
