package list

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"gonode/internal/util/program"
	"gonode/strategy"
)

// Exec is a strategy that periodically runs a program and reads a list of nodes from its standard output. If
// the program fails, the previous nodes are kept, and the error includes the program's standard error output.
type Exec struct {
	// Command is the program and its arguments, such as {"consul-nodes", "-tag", "erlang"}. If the program
	// name contains no slash, it is looked up in $PATH. No shell is involved; to use one, run {"sh", "-c",
	// "..."}. Required.
	Command []string `config:"command" command:"true"`

	// Interval is the delay between the end of one run and the start of the next. If zero, 10 seconds is
	// used.
	Interval time.Duration `config:"interval" default:"10s"`

	// Timeout limits each run. When it expires, the program is killed, on Unix together with its process
	// group. If zero, 10 seconds is used.
	Timeout time.Duration `config:"timeout" default:"10s"`

	// Dir is the program's working directory. If empty, the current directory is used.
	Dir string `config:"dir" path:"true" default:"(gonode's working directory)"`

	// Env is the program's environment, as NAME=value entries. If nil, the program inherits the current
	// environment, except for GONODE_COOKIE, RELEASE_COOKIE and other variables that may contain gonode's secrets.
	Env []string `config:"env" default:"(gonode's environment)" secret:"true"`
}

// String returns "exec", the strategy's name for logs.
func (*Exec) String() string { return "exec" }

// Check validates the fields without checking that the program exists. It returns a *[strategy.FieldError]
// for each invalid field, combined with errors.Join.
func (e *Exec) Check() error {
	var errs []error
	if len(e.Command) == 0 || e.Command[0] == "" {
		errs = append(errs, &strategy.FieldError{Strategy: "exec", Field: "Command",
			Problem: "is missing: specify a program and its arguments as separate list items"})
	}
	for i, pair := range e.Env {
		if name, _, ok := strings.Cut(pair, "="); !ok || name == "" {
			errs = append(errs, &strategy.FieldError{Strategy: "exec", Field: fmt.Sprintf("Env[%d]", i),
				Problem: "want NAME=value"}) // omit the value, which may be a secret
		}
	}
	return errors.Join(errs...)
}

// Run implements [strategy.Strategy]. It sends a set after each run of the program.
func (e *Exec) Run(ctx context.Context, out chan<- strategy.Set) error {
	if err := e.Check(); err != nil {
		return err
	}
	return poll("program "+e.Command[0], e.Interval, e.output).Run(ctx, out)
}

func (e *Exec) output(ctx context.Context) ([]byte, error) {
	p := program.Program{Command: e.Command, Dir: e.Dir, Env: e.Env, Timeout: cmp.Or(e.Timeout, 10*time.Second)}
	return p.Output(ctx, maxBytes)
}
