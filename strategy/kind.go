package strategy

import "log/slog"

// A Kind makes a strategy available in configuration files by describing its name and options. Set either New
// or Options.
//
// Options are struct fields with a "config" tag, which holds the name of the option followed by any aliases.
// A field can be a string, bool, int, float64, positive duration, IP address, a type that implements
// encoding.TextUnmarshaler, or a struct with options of its own, or a slice of any of these. The following
// tags are optional:
//
//	default   the default value, or a description of it in parentheses, for documentation
//	help      the help text of the option's flag; only program settings have flags
//	min       the minimum value of an int, 1 by default; with 0, a duration may also be 0
//	max       the maximum value of an int
//	oneof     the valid strings, separated by spaces
//	path      true if the value is a path, relative to the directory of the configuration file
//	words     true for a list whose items contain no spaces, so that spaces can separate them
//	pairs     true for a list of name=value items, which can also be written as a mapping
//	command   true for a list that holds a program and its arguments
//	content   true if the value is the path of a file with a secret, which is read into the field
//	secret    true if the value must not be displayed
//	env       an environment variable that sets the option if LIBCLUSTER_STRATEGY selects this strategy
//	only      the one kind that has this option, if several kinds share the struct
//	field     the name that a FieldError uses for the field, if it differs in the strategy
type Kind struct {
	// Name is the value of the "strategy" key in a configuration file.
	Name string

	// Modules are the equivalent Elixir modules, which a configuration file can use instead of Name. Modules
	// from libcluster are listed without the prefix "Cluster.Strategy.", and others by their full name, such
	// as "LibclusterPostgres.Strategy".
	Modules []string

	// New returns a new strategy for the node named self. The result must be a pointer to a struct whose
	// fields are the options.
	New func(self string, log *slog.Logger) Strategy

	// Options returns a pointer to a new options struct. Use it instead of New if the options differ from the
	// strategy's own fields.
	Options func() Options
}

// Options holds the options of a strategy, as read from a configuration file.
type Options interface {
	// Make creates the strategy after the options have been set. If the strategy has a Check() error method,
	// that method is called next. Both should return a *[FieldError] for each invalid option, so that the
	// error message can point to its position in the file. The results of a Warnings() []error method are
	// shown as warnings in the same way. If the strategy has a FilesChecksum() (string, error) method, a reload
	// creates it again when the checksum has changed.
	Make(Env) (Strategy, error)
}

// Env describes the node on whose behalf a strategy runs.
type Env struct {
	Self     string       // the node name; in a configuration, empty means node.DefaultName
	EPMDPort int          // 0 means epmd.DefaultPort
	Logger   *slog.Logger // nil discards messages

	// Silent prevents strategies from announcing the node to others.
	Silent bool
}
