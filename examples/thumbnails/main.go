// Command thumbnails resizes PNG images for callers in Elixir (thumbnails.ex) and Erlang (thumbnails.erl):
//
//	go run ./examples/thumbnails --name thumbnails@127.0.0.1 --http 9140
package main

import (
	"bytes"
	"context"
	"image"
	"image/png"

	"gonode/daemon"
	"gonode/node"
)

func main() {
	daemon.Main(daemon.Options{Start: func(_ context.Context, n *node.Node) error {
		return node.Serve(n, "thumbnails", shrink, node.Workers(4))
	}})
}

type job struct {
	Image []byte `etf:",required"`
	Width int    `etf:",required"`
}

func shrink(ctx context.Context, j job) ([]byte, error) {
	large, err := png.Decode(bytes.NewReader(j.Image))
	if err != nil {
		return nil, err // the caller gets {:error, text}
	}
	from := large.Bounds().Size()
	small := image.NewRGBA(image.Rect(0, 0, j.Width, from.Y*j.Width/from.X))
	for y := range small.Bounds().Max.Y {
		if ctx.Err() != nil { // the caller has given up
			break
		}
		for x := range j.Width {
			small.Set(x, y, large.At(x*from.X/j.Width, y*from.X/j.Width))
		}
	}
	var out bytes.Buffer
	err = png.Encode(&out, small)
	return out.Bytes(), err
}
