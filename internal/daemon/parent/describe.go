package parent

import (
	"context"
	"errors"
	"strings"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/internal/format/client"
	"gonode/internal/format/contract"
	"gonode/node"
)

// description is the value in the reply to a describe call.
type description struct {
	Source      string // source code of the service's Elixir module
	Fingerprint string
}

// describe returns the reply to the call {describe, Service, Options}: {ok, Description} or {error, Text}.
func describe(ctx context.Context, n *node.Node, body any) etf.Tuple {
	d, err := generate(ctx, n, body)
	if err != nil {
		return etf.Tuple{gen.Atom("error"), strings.TrimPrefix(err.Error(), "error ")}
	}
	return etf.Tuple{gen.Atom("ok"), d}
}

func generate(ctx context.Context, n *node.Node, body any) (d description, err error) {
	var service gen.Atom
	var options client.Options
	request, _ := body.(etf.Tuple)
	if len(request) != 3 || request[0] != gen.Atom("describe") {
		return d, errors.New("unknown request")
	}
	if err := errors.Join(etf.Convert(request[1], &service), etf.Convert(request[2], &options)); err != nil {
		return d, err
	}
	var s contract.Service
	// NoConnect keeps the call out of the program's middleware and statistics.
	if err := n.RPC(node.NoConnect(ctx), n.Name(), contract.Module, contract.Func, etf.OK(&s), service); err != nil {
		return d, err
	}
	d.Fingerprint = client.Fingerprint(&s)
	d.Source, err = client.Module(&s, options)
	return d, err
}
