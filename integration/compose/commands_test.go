package compose

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// composeCommand matches a documented line that runs Compose or sets its cookie, in a code block or in a YAML comment.
var composeCommand = regexp.MustCompile(`(?m)^(?:#   )?((?:export |docker compose |GONODE_COOKIE=).*)$`)

// Every Compose command needs the cookie, so the documented commands must leave it set in the user's shell. In this test, each
// of them only loads its file. Other tests start the containers.
func TestDocumentedCommandsLeaveCookieSet(t *testing.T) {
	s := newStack(t, "gonode-erlang:27")
	t.Parallel()
	program := strings.Join(s.compose[:len(s.compose)-4], " ") // without -p and -f
	for page, file := range map[string]string{
		"integration/docker-compose.yml": "integration/docker-compose.yml",
		"docs/strategies.md":             "integration/docker-compose.yml",
		"deploy/form/compose.yaml":       "deploy/form/compose.yaml",
	} {
		text, err := os.ReadFile("../../" + page)
		require.NoError(t, err)
		script := fmt.Sprintf("cd ../..; unset GONODE_COOKIE; docker() { command %s -f %s config -q; }\n", program, file)
		for _, match := range composeCommand.FindAllStringSubmatch(string(text), -1) {
			script += match[1] + "\n"
		}
		_, err = s.run("sh", "-ec", script+"docker compose ps")
		require.NoError(t, err, page)
	}
}
