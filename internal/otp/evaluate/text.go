package evaluate

import (
	"context"
	"testing/fstest"
)

// Run is like [Program.Run], for a program that consists of one file with the given text.
func Run(ctx context.Context, call Call, text []byte, variables map[string]any, result any) error {
	const name = "program.erl"
	return Program{Files: fstest.MapFS{name: {Data: text}}, Name: name}.Run(ctx, call, variables, result)
}
