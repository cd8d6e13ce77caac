package main

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/needs"
)

func TestTablePrintsRatiosToBEAM(t *testing.T) {
	tables := newTables(options{release: "27", peers: []string{"go"}, run: regexp.MustCompile("round_trip$|_in$|raise_1")})
	require.Len(t, tables, 2)
	w := tables[0].workloads
	for i := range int64(3) {
		for _, f := range []struct {
			peer string
			all  []figure
		}{
			{"beam", w[0].figures(10_000, 20_000)}, {"go", w[0].figures(5_000+i*1000, 40_000)},
			{"beam", w[1].figures(200_000, 1e9)}, {"go", w[1].figures(200_000, 5e8)},
		} {
			for _, figure := range f.all {
				tables[0].add(f.peer, figure)
			}
		}
	}
	var out strings.Builder
	tables[0].print(&out)
	require.Equal(t, `| workload | beam | go |
| --- | --- | --- |
| round trip p50 (less is better) | 10.0 us | 0.60 (0.50 to 0.70) |
| round trip p99 (less is better) | 20.0 us | 2.00 (2.00 to 2.00) |
| small messages in | 200 k/s | 2.00 (2.00 to 2.00) |

`, out.String())
}

func TestEveryWorkloadRunsWithEveryPeer(t *testing.T) {
	needs.Foreign(t)
	needs.Elixir(t)
	releases := needs.Erlang(t)
	o := options{
		release: releases[len(releases)-1],
		rounds:  1,
		run:     regexp.MustCompile(""),
		peers:   []string{"go", "loop", "beamtls", "gotls", "tunedtls", "c", "java"},
		quick:   true,
	}
	var out strings.Builder
	require.NoError(t, bench(t.Context(), o, &out, io.Discard))
	require.Contains(t, out.String(), "| peak memory (less is better) |")
	_, ratios, _ := strings.Cut(out.String(), "| compared with | ratio |\n")
	ratios, _, _ = strings.Cut(ratios, "\n\n")
	require.Len(t, regexp.MustCompile(`(?m)\| [\d.]+ \(.*\) \|$`).FindAllString(ratios, -1), len(comparisons))
	for _, way := range ways {
		if strings.Contains(way.peer, "also") {
			continue
		}
		require.Regexp(t, `\| `+regexp.QuoteMeta(way.name)+` \|( [\d.]+ k \([\d.]+ to [\d.]+\), [\d.]+ us \|){4}\n`, out.String())
	}
}
