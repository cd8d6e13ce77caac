package house

import (
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"
)

// fixedCookie matches a flag, variable or Go field that is given a literal cookie, and any cookie in kubectl's arguments.
var fixedCookie = regexp.MustCompile(
	`(-setcookie|--cookie)[ =]["']?[a-z]|COOKIE=["']?[a-z]|Cookie: +"|echo \w+ > \S*cookie|--from-literal=cookie`,
)

// TestRecipesPublishNoCookie checks the text that users copy. Erlang listens on all interfaces, so anyone on their network
// could run code on a node with a published cookie.
func TestRecipesPublishNoCookie(t *testing.T) {
	var bad []string
	for _, p := range paths(t) {
		if !isRecipe(p) {
			continue
		}
		for i, line := range strings.Split(read(t, p), "\n") {
			if fixedCookie.MatchString(line) {
				bad = append(bad, fmt.Sprintf("%s:%d: %s", p, i+1, line))
			}
		}
	}
	report(t, bad, "recipes must use ~/.erlang.cookie or a random cookie")
}

func isRecipe(p string) bool {
	name := path.Base(p)
	if name == "doc.go" || name == "README.md" {
		return true
	}
	if strings.HasPrefix(name, "example_") {
		return !in(p, "dist/handshake") // its examples show handshakes over a pipe, and open no port
	}
	return inAny(p, []string{"deploy", "docs", "examples", "integration/demo"})
}
