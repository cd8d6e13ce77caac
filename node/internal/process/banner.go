package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ergo.services/ergo/gen"

	"gonode/etf"
	"gonode/node/internal/peers"
)

// bannerTimeout limits how long AddBanner waits for the peer to format an exception.
const bannerTimeout = time.Second

// AddBanner asks the peer to format the Elixir exception in err, if only the peer can compute its message. That is the
// case for exceptions that implement message/1, and for runtime errors such as function_clause. If the peer doesn't
// respond in time, the error text shows the exception's fields instead.
func (t *Table) AddBanner(ctx context.Context, c *peers.Conn, err error) {
	e, ok := errors.AsType[*Exception](err)
	if !ok || !e.needsBanner() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, bannerTimeout)
	defer cancel()
	var banner string
	call := FunctionCall{Module: "Elixir.Exception", Function: "format_banner", Args: []any{e.Class, e.Reason, e.Stack}}
	if t.CallFunction(ctx, c, call, &banner) == nil {
		words := strings.Fields(strings.TrimPrefix(banner, "** "))
		e.banner = truncateText(strings.Join(words, " "))
	}
}

// needsBanner reports whether e is an Elixir error whose message only its own node can compute.
func (e *Exception) needsBanner() bool {
	if e.Class != ClassError || e.Reason == gen.Atom("undef") {
		return false
	}
	if x, isElixir := elixirExceptionOf(e.Reason); isElixir {
		return x.Message == ""
	}
	return hasElixirSource(e.Stack)
}

// hasElixirSource reports whether a stack trace includes a function from an Elixir source file.
func hasElixirSource(stack etf.List) bool {
	return slices.ContainsFunc(stack, func(term any) bool {
		var frame struct {
			_                      struct{} `etf:"tuple"`
			Module, Function, Args etf.Raw
			Location               struct{ File string }
		}
		if err := etf.Convert(term, &frame); err != nil {
			return false
		}
		return strings.HasSuffix(frame.Location.File, ".ex") || strings.HasSuffix(frame.Location.File, ".exs")
	})
}

// elixirException has the fields that all Elixir exceptions share.
type elixirException struct {
	Struct    gen.Atom `etf:"__struct__"`
	Exception bool     `etf:"__exception__"`
	Message   string   // empty if the module computes it from the other fields
	Others    etf.Map  `etf:",rest"`
}

func elixirExceptionOf(reason any) (e elixirException, ok bool) {
	fields, ok := reason.(etf.Map)
	if !ok {
		return e, false
	}
	if err := etf.Convert(fields, &e); err != nil || !e.Exception {
		return e, false
	}
	// Describe an invalid changeset ourselves, because Ecto's message includes its parameters, which may contain secrets.
	changeset, _ := e.Others.Get(gen.Atom("changeset"))
	if invalid := (&etf.Error{Reason: changeset}); e.Message == "" && etf.FieldErrors(invalid) != nil {
		e.Message = invalid.Error()
	}
	return e, true
}

// String formats the exception as Elixir does, for example "(ArgumentError) no such user".
func (e elixirException) String() string {
	message := e.Message
	if message == "" {
		message = etf.FormatElixir(e.Others, maxText)
	}
	return fmt.Sprintf("(%s) %s", strings.TrimPrefix(string(e.Struct), "Elixir."), truncateText(message))
}

func truncateText(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxText)], "") }
