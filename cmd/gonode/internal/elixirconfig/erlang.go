package elixirconfig

import (
	"slices"
	"strings"

	"gonode/internal/util/lazy"
)

// erlangEnd matches a line of code that ends with a period, and perhaps an Erlang comment. A # that doesn't open a map starts an
// Elixir comment.
var erlangEnd = lazy.Regexp(`^(?:[^#]|#\{)*\.\s*(?:%.*)?$`)

// IsErlang reports whether text is written in Erlang, as a sys.config is. Such a file ends with a period, which Elixir code can't.
func IsErlang(text string) bool {
	for _, line := range slices.Backward(strings.Split(text, "\n")) {
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "%") {
			return erlangEnd().MatchString(line)
		}
	}
	return false
}
