package nodetest

import (
	"bytes"
	"fmt"
	"io"
	"iter"
	"reflect"
	"slices"

	"gonode/etf"
)

const (
	chunkSize    = 64 << 10 // size of the chunks read from an io.Reader
	itemOverhead = 256      // bytes added to each item's encoded size for flow control
)

// Upload calls a function that takes an io.Reader or an iterator, and sends data to it as the generated module does.
// In the request, the atom :upload is the placeholder for that argument:
//
//	peer.Upload("files", `{:checksum, :upload}`, strings.NewReader("hello")).Returns(`{:ok, _}`)
//	peer.Upload("files", `{:import, :upload}`, `[%{sku: "tea"}, %{sku: "rice"}]`).Returns(`{:ok, 2}`)
//
// data is a list of items, a binary, an io.Reader, an iter.Seq[T] or an iter.Seq2[T, error]. If the reader or the
// iterator fails, the upload is aborted as if the caller had raised an exception, and the Result exits with {:error,
// text}.
//
// Each upload has a process of its own, so its request can overtake an earlier [Peer.Cast] or [Peer.Send].
func (p *Peer) Upload(to, request, data any) *Result {
	p.t.Helper()
	c := p.process()
	defer c.end() // aborts the upload if it is unfinished
	address := p.address(to)
	message := toTerm(p.t, request)
	r := &Result{t: p.t, what: func() string { return "upload" + arguments(address, message) }}
	r.reply, r.err = p.upload(c, address, message, p.items(data))
	if r.reply == etf.Atom("shutdown") {
		r.reply = etf.Tuple{etf.Atom("error"), r.reply}
	}
	return r
}

// upload sends the items and returns the function's reply.
func (p *Peer) upload(c client, address, request any, items iter.Seq2[any, error]) (any, error) {
	ctx := p.t.Context()
	reply, err := c.call(ctx, address, request, callTime)
	var opened struct {
		_    struct{} `etf:"tuple=upload"`
		PID  etf.PID
		Room int
	}
	if err != nil || etf.Convert(reply, &opened) != nil {
		return reply, err
	}
	room := opened.Room
	for item, err := range items {
		if err != nil {
			return nil, err
		}
		encoded, err := etf.Marshal(item)
		if err == nil {
			err = c.send(ctx, opened.PID, etf.Tuple{etf.Atom("item"), item})
		}
		if err != nil {
			return nil, fmt.Errorf("send an item: %w", err)
		}
		room -= len(encoded) + itemOverhead
		if room > 0 {
			continue
		}
		reply, err := c.call(ctx, opened.PID, etf.Atom("more"), streamTime)
		var granted struct {
			_    struct{} `etf:"tuple=more"`
			Room int
		}
		if err != nil || etf.Convert(reply, &granted) != nil {
			return reply, err
		}
		room = granted.Room
	}
	return c.call(ctx, opened.PID, etf.Atom("eof"), streamTime)
}

// items returns the items of an upload.
func (p *Peer) items(data any) iter.Seq2[any, error] {
	p.t.Helper()
	if r, ok := data.(io.Reader); ok {
		return chunksOf(r)
	}
	if v := reflect.ValueOf(data); isIterator(v) {
		return itemsOf(v)
	}
	switch term := toTerm(p.t, data).(type) {
	case []byte:
		return chunksOf(bytes.NewReader(term))
	case etf.List:
		return itemsOf(reflect.ValueOf(slices.Values(term)))
	}
	p.t.Fatalf("the data of an upload must be a list, a binary, an io.Reader or an iterator, but is %v", data)
	return nil
}

func isIterator(v reflect.Value) bool {
	if v.Kind() != reflect.Func {
		return false
	}
	return v.Type().CanSeq() || v.Type().CanSeq2()
}

func chunksOf(r io.Reader) iter.Seq2[any, error] {
	return func(yield func(any, error) bool) {
		for {
			chunk := make([]byte, chunkSize)
			n, err := r.Read(chunk)
			if n > 0 && !yield(chunk[:n], nil) {
				return
			}
			if err == io.EOF {
				return
			}
			if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// itemsOf returns the items of an iter.Seq or an iter.Seq2.
func itemsOf(iterator reflect.Value) iter.Seq2[any, error] {
	return func(yield func(any, error) bool) {
		if iterator.Type().CanSeq() {
			iterator.Seq()(func(item reflect.Value) bool { return yield(item.Interface(), nil) })
			return
		}
		iterator.Seq2()(func(item, failure reflect.Value) bool {
			err, _ := failure.Interface().(error)
			return yield(item.Interface(), err)
		})
	}
}
