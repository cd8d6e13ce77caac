package config

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSyntaxErrorsPointToLine checks that YAML syntax errors are reported at the line that needs to be changed.
func TestSyntaxErrorsPointToLine(t *testing.T) {
	for _, tt := range []struct {
		text string
		line int
		want string
	}{
		{"a: 1\nb: 'x',\nc: 2\n", 2, "nothing after the value"},
		{"a: 1\nb: 'it's'\nc: 2\n", 2, "nothing after the value"},
		{"a: 1\nb: \"x\" y\n# d\n\n# e\nc: 2\n", 2, "nothing after the value"},
		{"a:\n  b: 2\n c: 2\nd: 3\n", 3, "the same indentation"},
		{"a:\n  - x\n  y: 2\nc: 2\n", 3, `begins with "- "`},
		{"a: 1\nb: [a, b\nc: 2\nd: 3\n", 2, "a bracket is not closed"},
		{"a: 1\nb: [\n  a,\n  \"b\" x,\n  c\n]\nc: 2\n", 4, "a comma is missing"},
		{"{\n \"a\": \"x\"\n \"b\": 2,\n \"c\": 3\n}\n", 3, "a comma is missing"},
		{"a: 1\nb: [\n  a,\n  @b,\n  c\n]\nc: 2\n", 4, "in quotes"},
		{"a: 1\nb: [@a, @b]\nc: 2\n", 2, "in quotes"},
		{"a: 1\nb: }\nc: 2\nd: 3\n", 2, "in quotes"},
		{"a: 1\nb: @x\nc: 2\n", 2, "in quotes"},
		{"a: 1\nb: *x\nc: 2\n", 2, "in quotes"},
		{"a: 1\nb: x: y\nc: 2\n", 2, "in quotes"},
		{"a: 1\n  b: 2\nc: 2\n", 2, "indent the key like those above it"},
		{"a: 1\nb\nc: 2\n", 2, "want a key"},
		{"a: 1\nb: \"x\nc: 2\nd: 3\n", 2, "string that begins here is not closed"},
		{"a: 1\n\tb: 2\nc: 2\n", 2, "spaces instead of tabs"},
		{"a: 1\n# B\xfcro\n", 2, "not UTF-8"},
		{"a: 1\nb:\u00a02\nc: 3\n", 2, "a no-break space"},
		{"a:\u00a01\nb: 2\n", 1, "a no-break space"},
		{"# c\na:\u202f1 # d\n\n# e\nb: 2\n", 2, "a no-break space"},
		{"a:\u00a0\n  b: 2\n", 1, "a no-break space"},
		{"a:\n  b:\u00a0\n    - x\n    - y\n  c: 2\n", 2, "a no-break space"},
		{"a:\n  - b:\u00a01\n    c: 2\n", 2, "a no-break space"},
		{"a: @x\nb:\u00a02\nc: 3\n", 1, "in quotes"},
		{"# a:\u00a0b\na: 'b:\u00a0c'\nb: @x\n", 3, "in quotes"},
	} {
		_, err := Parse("f.yaml", []byte(tt.text))
		require.ErrorContains(t, err, fmt.Sprintf("f.yaml:%d:1: ", tt.line), tt.text)
		require.ErrorContains(t, err, tt.want, tt.text)
	}
}

// TestSyntaxErrorLineIsInRange checks with random input that every syntax error refers to an existing line.
func TestSyntaxErrorLineIsInRange(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := strings.Split("a|b: |\n|\n  |- |[|]|{|}|,|\"|'|# c|*x|&x |@|---\n|...\n|:| |\t|? |!t ", "|")
	for range 20_000 {
		text := ""
		for range random.IntN(25) {
			text += parts[random.IntN(len(parts))]
		}
		_, err := Parse("f.yaml", []byte(text))
		if wrong, ok := errors.AsType[*Error](err); ok && strings.Contains(err.Error(), "invalid YAML") {
			require.Positive(t, wrong.Origin.Line, "%q", text)
			require.LessOrEqual(t, wrong.Origin.Line, 1+strings.Count(text, "\n"), "%q", text)
		}
	}
}
