package service

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSplitAssignments checks that one string can set several keys, and that $(cat hosts.txt) can be a value.
func TestSplitAssignments(t *testing.T) {
	for text, want := range map[string][]string{
		"a=1":                 {"a=1"},
		"a=1\nb=2\n":          {"a=1\n", "b=2\n"},
		"hosts=a\nb\n\nc=3\n": {"hosts=a\nb\n\n", "c=3\n"},
		"a":                   {"a"}, // keyValue rejects this later
	} {
		require.Equal(t, want, assignments(text), text)
	}
}
