package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gonode/internal/cli/output"
	"gonode/internal/util/input"
	"gonode/internal/util/nearest"
	"gonode/strategy"
)

// App holds the state that all of a program's commands share.
type App struct {
	Name           string // name of the program in messages; empty means gonode
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	LookupEnv      func(string) (string, bool)
	Environ        []string        // the result of os.Environ, used to warn about misspelled variables; may be nil
	Log            LogQueue        // writes to Stderr
	Strategies     []strategy.Kind // in addition to the built-in ones
	Self           string          // path of this executable, for starting it as epmd; empty if that isn't possible
	Settings       Settings        // the program's own settings
	IsChild        bool            // an Elixir supervisor runs the program and reads its log

	command      *cobra.Command         // the running command, set once its flags are parsed
	warned       sync.Map               // the warnings that warnOnce has printed
	cookieSource atomic.Pointer[string] // the flag, variable or file from which the cookie was first loaded
}

// Settings gives access to a program's own settings; see config.Own. The zero value means that the program has none.
type Settings struct {
	New func() any         // returns a pointer to a new struct
	Use func(settings any) // receives a validated struct at startup and after each reload
}

// OwnCommands adapts a help text to this program, by replacing "gonode run" and "gonode config" with the program's
// equivalents.
func (a *App) OwnCommands(text string) string {
	if a.Name == "" {
		return text
	}
	return strings.NewReplacer("gonode run", a.Name, "gonode config", a.Name+" config").Replace(text)
}

// Prepare sets up the root command's output and error handling, and lets environment variables set its flags.
func (a *App) Prepare(root *cobra.Command) {
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		a.command = cmd
		for _, warning := range misspelled(root, a.Environ) {
			a.Notef("warning: %s", warning)
		}
		return bindEnv(cmd.Flags(), a.LookupEnv)
	}
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetOut(a.Stdout)
	root.SetErr(a.Stderr)
	root.SetFlagErrorFunc(flagError)
	setHelp(root)
}

// flagError suggests a similar flag if the flag is unknown.
func flagError(cmd *cobra.Command, err error) error {
	if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		err = invalidValue("--"+e.GetFlag().Name, e.GetFlag(), e.GetValue(), err)
		if e.GetFlag().Name == "name" && IsHostless(e.GetValue()) {
			return WithHint(err, "%s", NameAdvice(e.GetValue()))
		}
		isOption := strings.Contains(e.GetValue(), "=") && cmd.Flags().ShorthandLookup("O") != nil
		if e.GetFlag().Shorthand == "o" && isOption {
			return WithHint(err, "for a strategy option, use -O with a capital letter")
		}
		return err
	}
	usage := &UsageError{Err: err}
	name, isUnknown := strings.CutPrefix(err.Error(), "unknown flag: --")
	if !isUnknown {
		return usage
	}
	var known []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { known = append(known, f.Name) })
	if near := nearest.Word(name, known); near != "" {
		return WithHint(usage, "did you mean --%s?", near)
	}
	return usage
}

// UntilSignal returns a context that is canceled by SIGINT or SIGTERM. A second signal kills the program.
func UntilSignal() context.Context {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // restore default signal handling, so that a second signal kills the process
	return ctx
}

// Execute runs the command in args, prints its error and returns the exit code.
func (a *App) Execute(ctx context.Context, root *cobra.Command, args []string) int {
	a.Log.To = a.Stderr
	defer a.Log.Flush()
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil || output.IsClosedPipe(err) {
		return ExitOK
	}
	code := ExitCode(err)
	if _, reported := errors.AsType[*ReportedError](err); reported {
		return code
	}
	if erlErr := erlFlagError(cmd, args); code == ExitUsage && erlErr != nil {
		err = erlErr
	}
	if _, isUsage := errors.AsType[*UsageError](err); isUsage && hintOf(err) == "" {
		err = WithHint(err, "see %s --help", cmd.CommandPath())
	}
	a.Report(err)
	return code
}

// Report prints an error on one line, followed by a hint on a second line if a remedy is known.
func (a *App) Report(err error) {
	line, hint := a.describe(err)
	a.Notef("%s", line)
	if hint != "" {
		a.Hint(hint)
	}
}

// Hint prints the remedy for the error that was printed last.
func (a *App) Hint(text string) { fmt.Fprintf(&a.Log, "hint: %s\n", text) }

// Notef prints a message on standard error, prefixed with the program's name.
func (a *App) Notef(format string, args ...any) {
	fmt.Fprintf(&a.Log, cmp.Or(a.Name, "gonode")+": "+format+"\n", args...)
}

// warnOnce prints a warning, unless it has been printed before.
func (a *App) warnOnce(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if _, printed := a.warned.LoadOrStore(text, true); !printed {
		a.Notef("warning: %s", text)
	}
}

// Takes returns a validator that accepts between least and most arguments. A negative most means no upper limit. The string
// `what` names the arguments, as in the usage line. Those named NODE are cleaned in place with input.Clean.
func Takes(what string, least, most int) cobra.PositionalArgs {
	words := strings.Fields(what)
	return func(cmd *cobra.Command, args []string) error {
		for i := range args {
			if words[min(i, len(words)-1)] == "NODE" {
				args[i] = input.Clean(args[i])
			}
		}
		switch {
		case len(args) < least:
			missing := what
			if len(args) > 0 {
				missing = strings.Join(words[len(args):], " and ")
			}
			return Usagef("no %s given", missing)
		case most >= 0 && len(args) > most:
			err := Usagef("unexpected argument %q", args[most])
			if isYAMLFile(args[most]) && showsFlag(cmd, "config") {
				return WithHint(err, "use -f %s", args[most])
			}
			return err
		}
		return nil
	}
}

func isYAMLFile(path string) bool {
	ext := filepath.Ext(path)
	return ext == ".yaml" || ext == ".yml"
}

// Group adds subcommands to cmd, which prints its help when it is run alone.
func Group(cmd *cobra.Command, commands ...*cobra.Command) *cobra.Command {
	cmd.AddCommand(commands...)
	for _, c := range commands {
		c.Flags().SortFlags = false // list flags in the order they were added, so that the command's own come first
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return nil
		}
		cmd.SuggestionsMinimumDistance = 2
		err := Usagef("unknown command %q", args[0])
		if like := cmd.SuggestionsFor(args[0]); len(like) > 0 {
			return WithHint(err, "did you mean %s?", strings.Join(like, " or "))
		}
		return err
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	return cmd
}
