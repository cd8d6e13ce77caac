package compose

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/daemon/admin"
)

// finds waits until gonode doctor and gonode open have found all problems with these words. An empty list stands for a
// healthy node.
func (v server) finds(t *testing.T, node string, words ...string) {
	t.Helper()
	for _, command := range []struct {
		name string
		run  func() (string, error)
	}{
		{"gonode doctor", func() (string, error) { return v.sh("gonode doctor " + node + " || test $? = 1") }},
		{"gonode open", func() (text string, err error) {
			shown, err := v.page(node)
			for _, p := range shown.Problems {
				text += p.Level + " " + p.Text + "\n"
			}
			return text, err
		}},
	} {
		begin := time.Now()
		eventually(t, fmt.Sprintf("%s says %q", command.name, words), func() bool {
			text, err := command.run()
			require.NoError(t, err)
			if len(words) == 0 {
				if strings.Contains(text, "gonode could not check") || strings.Contains(text, "could not be checked") {
					t.Logf("%s is repeated, because a query may time out on a busy machine:\n%s", command.name, text)
					return false
				}
				require.NotRegexp(t, "(?m)^(bad|warn)", text)
			}
			return !slices.ContainsFunc(words, func(s string) bool { return !strings.Contains(text, s) })
		})
		t.Logf("%s says %q after %v", command.name, words, time.Since(begin).Round(time.Millisecond))
	}
}

// page returns what gonode open shows after it has looked at all nodes.
func (v server) page(node string) (shown admin.Members, err error) {
	out, err := v.opened(node, "members", "Checked: ")
	if err != nil {
		return shown, err
	}
	return shown, json.Unmarshal([]byte(out), &shown)
}

// opened runs gonode open until the response for a path has these words, and returns it.
func (v server) opened(node, path, words string) (string, error) {
	return v.sh(`gonode open ` + node + ` > /tmp/page 2> /dev/null & trap "kill -INT $!; wait" EXIT
		for i in $(seq 300); do
			page=$(wget -qO- "$(cat /tmp/page)` + path + `") && case $page in *'` + words + `'*) printf %s "$page"; exit; esac
			sleep 0.1
		done; exit 1`)
}

// TestFullContainer shows that gonode finds a node whose container has hardly any memory left.
func TestFullContainer(t *testing.T) {
	s := newStack(t, "gonode", "gonode-servers")
	t.Parallel()
	v := servers(t, s, "exec erl -noinput -sname shop")[0]
	v.succeeds(t, "gonode ping shop@$HOSTNAME")
	s.docker(t, "update", "--memory", "1000m", "--memory-swap", "1000m", v.name)
	v.succeeds(t, `gonode eval shop@$HOSTNAME 'spawn(fun() -> Big = binary:copy(binary:copy(<<1>>, 1000000), 920), receive stop -> Big end end)'`)
	v.finds(t, "shop@$HOSTNAME", "of its container's ")
}
