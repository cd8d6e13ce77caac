package main

import (
	"fmt"
	"time"

	"gonode/etf"
	"gonode/node"
)

// These types match the terms of gonode_bench_codec.erl.
type (
	product struct {
		ID, ShopID, VendorID, CategoryID, Stock, Reserved, PriceCents, CostCents int

		SKU, Name, Brand, Currency, Country, Summary string
		Weight, Rating, TaxRate                      float64
		Visible, Featured                            bool
		Status                                       etf.Atom
	}
	order struct {
		ID       int
		Customer user
		Address  address
		Lines    []orderLine
	}
	address struct {
		Street, City string
		Zip          int
	}
	orderLine struct {
		SKU      string
		Quantity int
		Price    float64
	}
)

func exportCodec(n *node.Node) error {
	shapes := map[etf.Atom]func(etf.Atom, []byte, int) (int64, error){
		"small":  repeatCodec[[]user],
		"wide":   repeatCodec[[]product],
		"nested": repeatCodec[[]order],
		"one":    repeatCodec[user],
		"maps":   repeatCodec[[]map[string]any],
	}
	return n.Export("gonode_bench_codec", "repeat", func(direction, shape etf.Atom, data []byte, n int) (int64, error) {
		repeat := shapes[shape]
		if repeat == nil {
			return 0, fmt.Errorf("unknown shape %s", shape)
		}
		return repeat(direction, data, n)
	})
}

// repeatCodec encodes or decodes the T in data n times, and returns the nanoseconds that this took.
func repeatCodec[T any](direction etf.Atom, data []byte, n int) (int64, error) {
	var value T
	err := etf.Unmarshal(data, etf.DisallowUnknownFields(&value))
	start := time.Now()
	for i := 0; i < n && err == nil; i++ {
		if direction == "encode" {
			_, err = etf.Marshal(value)
		} else {
			err = etf.Unmarshal(data, new(T))
		}
	}
	return time.Since(start).Nanoseconds(), err
}
