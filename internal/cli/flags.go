package cli

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"gonode/dist/tlsdist"
	"gonode/epmd"
	"gonode/internal/daemon/config"
	"gonode/internal/util/input"
	"gonode/internal/util/nearest"
	"gonode/internal/util/program"
	"gonode/strategy"
)

// value implements pflag.Value for all flags. It calls read each time the flag is set.
type value struct {
	kind  string
	texts []string
	read  func(text string) error
}

func (v *value) String() string { return strings.Join(v.texts, ",") }
func (v *value) Type() string   { return v.kind }

func (v *value) Set(text string) error {
	v.texts = append(v.texts, text)
	return v.read(text)
}

// Texts returns the raw values that were given for a flag or its variable.
func Texts(f *pflag.Flag) []string { return f.Value.(*value).texts }

// Flag describes a flag. Flags that set a configuration key are defined in package config.
type Flag = config.Key

// FlagOf returns the flag that sets a configuration key.
func FlagOf(key string) Flag {
	all := keys()
	return all[slices.IndexFunc(all, func(f Flag) bool { return f.Name == key })]
}

// keys caches config.Keys, which copies the list on each call.
var keys = sync.OnceValue(config.Keys)

// Add adds a flag that calls read with each of its values.
func Add(fs *pflag.FlagSet, read func(text string) error, f Flag) {
	name := cmp.Or(f.Flag, f.Name)
	added := fs.VarPF(&value{kind: f.Type, read: read}, name, f.Short, f.Help)
	if f.Default != "(none)" && f.Default != "(off)" {
		added.DefValue = strings.Trim(f.Default, "()")
	}
	if f.Type == "bool" {
		added.NoOptDefVal = "true"
	}
	if f.Flag != "" {
		Annotate(fs, name, KeyOf, f.Name)
	}
}

// AddValue adds a flag whose value is converted by parse and stored in p. The caller must store the default in p.
func AddValue[T any](fs *pflag.FlagSet, p *T, parse func(string) (T, error), f Flag) {
	Add(fs, func(text string) error {
		parsed, err := parse(text)
		if err == nil {
			*p = parsed
		}
		return err
	}, f)
}

// AddList adds a repeatable flag for a list. split divides each value into items, and parse converts each item.
func AddList[T any](fs *pflag.FlagSet, p *[]T, split func(string) []string, parse func(string) (T, error), f Flag) {
	Add(fs, func(text string) error {
		for _, item := range split(text) {
			parsed, err := parse(item)
			if err != nil {
				return err
			}
			*p = append(*p, parsed)
		}
		return nil
	}, f)
}

// AddBool adds a flag that needs no value.
func AddBool(fs *pflag.FlagSet, p *bool, name, short, usage string) {
	AddValue(fs, p, input.Bool, Flag{Name: name, Short: short, Type: "bool", Help: usage})
}

// AddChoice adds a flag that accepts one of words, and stores the default in p.
func AddChoice(fs *pflag.FlagSet, p *string, f Flag, words ...string) {
	*p = f.Default
	f.Type = strings.Join(words, "|")
	AddValue(fs, p, input.OneOf(words...), f)
}

// AddPeriod adds a flag for a positive duration. If def is 0, the help shows no default.
func AddPeriod(fs *pflag.FlagSet, p *time.Duration, name string, def time.Duration, usage string) {
	*p = def
	f := Flag{Name: name, Type: "duration", Help: usage}
	if def != 0 {
		f.Default = def.String()
	}
	AddValue(fs, p, input.Duration, f)
}

// ParseCount parses a positive integer.
func ParseCount(s string) (int, error) { return input.Int(1, math.MaxInt32)(s) }

// ParseNodeName parses a full node name.
var ParseNodeName = input.Checked(input.Clean, strategy.CheckName)

// EnvironmentHelp is the help topic on variables.
const EnvironmentHelp = `Environment:
  Most flags can be set with a variable: --epmd-port with GONODE_EPMD_PORT. Flags
  override variables. Empty variables are ignored, and so are those that
  Kubernetes sets for a service named gonode, like GONODE_PORT=tcp://10.0.0.1:80.
  Separate list items with commas or newlines. A variable whose name looks
  misspelled causes a warning.
  GONODE_NAME only applies to commands that run a node or read its configuration.

  ERL_EPMD_PORT, ERL_EPMD_ADDRESS, NO_COLOR and SSL_CERT_FILE have their usual
  effect.

  Commands that run a node or read its configuration also read skycluster's
  variables, which add a topology named libcluster; invalid values only cause a
  warning. Without LIBCLUSTER_STRATEGY, the other six have no effect.
    LIBCLUSTER_STRATEGY                  a strategy: Cluster.Strategy.Gossip
    LIBCLUSTER_MULTICAST_PORT            gossip: the UDP port
    LIBCLUSTER_MULTICAST_PORT_IF_ADDR    gossip: the address of the interface
    LIBCLUSTER_MULTICAST_ADDR            gossip: the multicast group
    LIBCLUSTER_MULTICAST_TTL             gossip: the TTL of packets
    LIBCLUSTER_KUBERNETES_SELECTOR       kubernetes: the label selector
    LIBCLUSTER_KUBERNETES_NODE_BASENAME  kubernetes: the name before the @
`

// Flag annotations that bindEnv uses.
const (
	NoEnv   = "gonode_no_env"   // the flag can't be set with a variable
	KeyOf   = "gonode_key"      // the configuration key that the flag sets
	fromEnv = "gonode_from_env" // set by bindEnv: the name of the variable that set the flag
)

// conflicts lists, for each flag, the flags that it can't be combined with. If one of those is on the command line, the
// flag's environment variable is ignored.
var conflicts = map[string][]string{
	"cookie":      {"cookie-file"},
	"cookie-file": {"cookie"},
	"tls-optfile": {"tls-cert", "tls-key", "tls-ca"},
	"tls-cert":    {"tls-optfile"},
	"tls-key":     {"tls-optfile"},
	"tls-ca":      {"tls-optfile"},
}

// erlangVariables maps flags to the Erlang variables that also set them.
var erlangVariables = map[string]string{
	"epmd-port": "ERL_EPMD_PORT", "epmd-address": "ERL_EPMD_ADDRESS", "address": "ERL_EPMD_ADDRESS",
}

// bindEnv reads environment variables to set the flags that weren't given on the command line. It returns an error for
// flags that can't be combined.
func bindEnv(fs *pflag.FlagSet, lookup func(string) (string, bool)) error {
	given := make(map[string]bool)
	fs.Visit(func(f *pflag.Flag) { given[f.Name] = true })
	var firstErr error
	fs.VisitAll(func(f *pflag.Flag) {
		conflict := slices.IndexFunc(conflicts[f.Name], func(other string) bool { return given[other] })
		switch {
		case given[f.Name] && conflict >= 0:
			firstErr = cmp.Or(firstErr, Usagef("--%s and --%s can't be combined", f.Name, conflicts[f.Name][conflict]))
		case given[f.Name], conflict >= 0: // the command line overrides the variable
		case HasEnv(f):
			firstErr = cmp.Or(firstErr, setFromEnv(fs, f, lookup))
		}
	})
	return firstErr
}

// setFromEnv sets a flag from the first of its variables that has a value.
func setFromEnv(fs *pflag.FlagSet, f *pflag.Flag, lookup func(string) (string, bool)) error {
	for _, name := range []string{EnvName(f.Name), erlangVariables[f.Name]} {
		text, _ := lookup(name)
		if f.Name != "cookie" { // as with erl -setcookie, a trailing newline is part of the cookie
			text = strings.TrimRight(text, "\r\n")
		}
		if text == "" || isServiceVariable(name, text) {
			continue
		}
		Annotate(fs, f.Name, fromEnv, name)
		if err := fs.Set(f.Name, text); err != nil {
			return invalidValue(name, f, text, err)
		}
		return nil
	}
	return nil
}

// misspelled returns a warning for each variable in environ that looks like a misspelled GONODE_ variable. The valid
// names come from the flags of root and its subcommands.
func misspelled(root *cobra.Command, environ []string) []string {
	known := variablesOf(root)
	slices.Sort(known)
	var warnings []string
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		word, isOurs := strings.CutPrefix(name, envPrefix)
		if !isOurs || value == "" || slices.Contains(known, word) {
			continue
		}
		isForHook := strings.HasPrefix(word, "EVENT") // gonode sets these for hooks, e.g. GONODE_EVENT_NODE
		if isForHook || isServiceVariable(name, value) {
			continue
		}
		if near := nearest.Typo(word, known); near != "" {
			warnings = append(warnings, fmt.Sprintf("%s has no effect: did you mean %s%s?", name, envPrefix, near))
		}
	}
	return warnings
}

// variablesOf returns the variables for the flags of cmd and its subcommands, without envPrefix.
func variablesOf(cmd *cobra.Command) []string {
	var words []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { words = append(words, strings.TrimPrefix(EnvName(f.Name), envPrefix)) })
	for _, sub := range cmd.Commands() {
		words = append(words, variablesOf(sub)...)
	}
	return words
}

// isServiceVariable reports whether Kubernetes set a variable because the namespace has a service whose name begins
// with gonode. Examples are GONODE_PORT=tcp://10.0.0.1:80, and GONODE_EPMD_PORT for a service named gonode-epmd.
func isServiceVariable(name, value string) bool {
	protocol, _, isURL := strings.Cut(value, "://")
	return isURL && slices.Contains([]string{"tcp", "udp", "sctp"}, protocol) && strings.Contains(name+"_", "_PORT_")
}

// Variable returns the name of the variable that set f, or "".
func Variable(f *pflag.Flag) string { return strings.Join(f.Annotations[fromEnv], "") }

// sourceOf returns the name of the variable that set a flag of the running command, or else the flag itself.
func (a *App) sourceOf(name string) string {
	if !a.hasFlag(name) {
		return "--" + name
	}
	return cmp.Or(Variable(a.command.Flags().Lookup(name)), "--"+name)
}

// HasEnv reports whether f can be set with an environment variable.
func HasEnv(f *pflag.Flag) bool {
	return f.Name != "help" && f.Annotations[NoEnv] == nil
}

// invalidValue returns the error for an invalid value of f. name is the flag or variable that supplied the value, and
// err is the error from pflag.
func invalidValue(name string, f *pflag.Flag, value string, err error) error {
	if e, ok := errors.AsType[*pflag.InvalidValueError](err); ok && e.Unwrap() != nil {
		err = e.Unwrap() // drop pflag's prefix, which repeats the flag's name and value
	}
	if slices.Contains(program.PrivateVariables(), EnvName(f.Name)) { // omit the value, which may be secret
		return Usagef("%s: %w", name, err)
	}
	return Usagef("%s is %q: %w", name, value, err)
}

const envPrefix = "GONODE_"

// EnvName returns the name of the environment variable for a flag.
func EnvName(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Annotate adds an annotation to a flag, which must exist.
func Annotate(fs *pflag.FlagSet, flag, key string, values ...string) {
	_ = fs.SetAnnotation(flag, key, append([]string{}, values...))
}

// LogFlags are the flags for logging.
type LogFlags struct{ level, format string }

// Add adds the flags to fs.
func (f *LogFlags) Add(fs *pflag.FlagSet, level string) {
	of := FlagOf("log_level")
	of.Default = level
	AddChoice(fs, &f.level, of, strings.Split(of.Type, "|")...)
	of = FlagOf("log_format")
	AddChoice(fs, &f.format, of, strings.Split(of.Type, "|")...)
	f.format = "" // see App.NewLogger
}

// Logger returns a logger as configured by the flags.
func (f *LogFlags) Logger(a *App) *slog.Logger {
	log, _ := a.NewLogger(f.level, f.format)
	return log
}

// PortFlags holds the flag for epmd's port.
type PortFlags struct{ Port int }

// Add adds the flag to fs.
func (f *PortFlags) Add(fs *pflag.FlagSet) {
	f.Port = epmd.DefaultPort
	AddValue(fs, &f.Port, input.Port, FlagOf("epmd_port"))
}

// TLSFlags are the TLS flags of commands that make only outgoing connections.
type TLSFlags struct{ Files tlsdist.Config }

// Config returns the TLS configuration of the command's temporary node.
func (f *TLSFlags) Config() tlsdist.Config {
	cfg := f.Files
	cfg.ServerOptional = true
	return cfg
}

// Add adds the flags to fs.
func (f *TLSFlags) Add(fs *pflag.FlagSet) {
	AddValue(fs, &f.Files.OptFile, input.Path, FlagOf("tls.optfile"))
	AddValue(fs, &f.Files.CertFile, input.Path, FlagOf("tls.cert"))
	AddValue(fs, &f.Files.KeyFile, input.Path, FlagOf("tls.key"))
	AddValue(fs, &f.Files.CAFile, input.Path, FlagOf("tls.ca"))
}
