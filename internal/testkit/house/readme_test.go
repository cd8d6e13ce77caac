package house

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadmeQuotesMeasuredFigures(t *testing.T) {
	text := strings.ReplaceAll(read(t, "README.md"), "**", "") // the better figures are bold
	rows := regexp.MustCompile(`(?m)(\| [\d.,]+ \([\d.,–]+\) )+\|$`).FindAllString(text, -1)
	require.NotEmpty(t, rows)
	for _, row := range rows {
		require.Contains(t, read(t, "docs/performance.md"), row)
	}
}

// Hex shows the README, and looks for the targets of its relative links in the package.
func TestHexPackageHasTargetsOfReadmeLinks(t *testing.T) {
	var files []string
	for _, m := range regexp.MustCompile(`~w\((.*)\)`).FindAllStringSubmatch(read(t, "mix.exs"), -1) {
		files = append(files, strings.Fields(m[1])...)
	}
	for _, m := range regexp.MustCompile(`(?:\]\(|src(?:set)?=")([^)"#:]+)[)"#]`).FindAllStringSubmatch(read(t, "README.md"), -1) {
		require.True(t, slices.ContainsFunc(files, func(file string) bool { return in(m[1], file) }), "mix.exs omits %s", m[1])
	}
}
