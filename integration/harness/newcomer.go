package harness

import (
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

// Newcomer simulates a user who follows the manual. It runs shell commands, each in its own process, and types lines
// into erl or iex.
type Newcomer struct {
	C     *Cluster
	Erl   *Program // the last command that started erl or iex
	stdin io.Writer
	Flags string // added to GOFLAGS
	env   []string
}

// WithoutCookie returns a Newcomer who has never started a node: the home directory is empty, and no variable holds a cookie.
func WithoutCookie(c *Cluster) *Newcomer {
	c.T.Helper()
	env := []string{"HOME=" + c.T.TempDir(), "GONODE_COOKIE="}

	// The go command keeps its caches and settings.
	names := []string{"GOCACHE", "GOMODCACHE", "GOPATH", "GOENV"}
	values, err := exec.Command("go", append([]string{"env"}, names...)...).Output()
	require.NoError(c.T, err)
	for i, value := range strings.Split(strings.TrimSuffix(string(values), "\n"), "\n") {
		env = append(env, names[i]+"="+value)
	}
	config, err := os.UserConfigDir()
	require.NoError(c.T, err)
	return &Newcomer{C: c, env: append(env, "XDG_CONFIG_HOME="+config)}
}

// Run starts a shell command in the root of the repository.
func (n *Newcomer) Run(command string) *Program {
	n.C.T.Helper()
	var stdin io.Writer
	p := n.C.Shell(command, func(cmd *exec.Cmd) {
		cmd.Dir = Root
		cmd.Env = append(cmd.Env, "GOFLAGS=-buildvcs=false "+n.Flags, "TERM=dumb")
		cmd.Env = append(cmd.Env, n.env...)
		var err error
		stdin, err = cmd.StdinPipe()
		require.NoError(n.C.T, err)
	})
	if IsShell(command) {
		n.Erl, n.stdin = p, stdin
	}
	return p
}

// IsShell reports whether a command starts erl or iex.
func IsShell(command string) bool { return regexp.MustCompile(`(^| )(erl|iex) `).MatchString(command) }

// Enter types a line into the most recently started erl or iex.
func (n *Newcomer) Enter(line string) *Program {
	n.C.T.Helper()
	require.NotNil(n.C.T, n.Erl, "no erl or iex runs yet for %s", line)
	_, err := io.WriteString(n.stdin, line+"\n")
	require.NoError(n.C.T, err)
	return n.Erl
}

// Says enters an expression into iex and waits until iex prints the given output.
func (n *Newcomer) Says(expression, output string) {
	n.C.T.Helper()
	n.Shows(n.Enter(expression), output)
}

// normalize replaces the parts of a program's output that vary between runs.
func normalize(text string) string {
	for _, r := range [][2]string{
		{`\d{4}-\d\d-\d\dT[\d:.]+Z`, "TIME"}, {`\x1b\[\d+m`, ""}, {`\b[0-9a-f]{16}\b`, "COOKIE"}, {`ERL_EPMD_PORT=\d+ `, ""},
		{`http://127.0.0.1:\d+`, "PAGE"}, {` address=127.0.0.1:\d+`, " address=ADDRESS"},
		{`^\d\d:\d\d:\d\d (INFO) ([A-Za-z ]+)( \w+=|$)`, `level=$1 msg="$2"$3`}, // the manual shows logs in the terminal format
		{`^\d\d:\d\d:\d\d (up|down) `, "$1 "},
	} {
		text = regexp.MustCompile(r[0]).ReplaceAllString(text, r[1])
	}
	return text
}

// Shows waits until a program has printed text. The timeout is long, since the program may have to be compiled first.
func (n *Newcomer) Shows(p *Program, text string) {
	n.C.T.Helper()
	for begin := time.Now(); ; Pause(begin) {
		ended := p.Ended()
		if strings.Contains(normalize(p.Stdout.String()+p.Stderr.String()), normalize(text)) {
			return
		}
		require.False(n.C.T, ended, "%q ended without printing %s", p.line, text)
		require.Less(n.C.T, time.Since(begin), 5*time.Minute, "%q never printed %s", p.line, text)
	}
}
