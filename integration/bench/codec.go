package main

// codecTable compares the time that each node needs to encode and decode a term.
func codecTable(o options) *table {
	var workloads []workload
	for _, direction := range []string{"encode", "decode"} {
		for _, shape := range []struct {
			function, name string
			n              int
		}{
			{"small", "50 small structs", 20_000},
			{"wide", "50 wide structs", 6000},
			{"nested", "50 nested structs", 6000},
			{"one", "1 small struct", 500_000},
			{"maps", "50 Go maps", 6000},
		} {
			function := "gonode_bench_codec:" + direction + "_" + shape.function
			workloads = append(workloads, workload{function: function, n: shape.n, name: direction + " " + shape.name, unit: "us each"})
		}
	}
	return newTable("encoding and decoding", o.beamAndGo(""), workloads)
}
