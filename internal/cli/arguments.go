package cli

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"gonode/internal/util/program"
)

const mask = "xxx"

// MaskSecrets returns a copy of a command line without the values of those flags in fs that may hold a secret.
func MaskSecrets(fs *pflag.FlagSet, args []string) []string {
	masked := slices.Clone(args)
	for i := 1; i < len(args); i++ {
		flag, valueStart := findFlag(fs, args[i])
		if flag == nil {
			continue
		}
		isValueNext := valueStart == 0 && flag.NoOptDefVal == ""
		if isValueNext {
			i++
		}
		hasValue := valueStart > 0 || isValueNext && i < len(args)
		if hasValue && program.IsPrivate(EnvName(flag.Name)) {
			masked[i] = args[i][:valueStart] + mask
		}
	}
	return masked
}

// findFlag returns the flag that arg names, or nil. If arg also contains the flag's value, as --name=value and
// -Ovalue do, valueStart is the index of that value. Otherwise it is 0.
func findFlag(fs *pflag.FlagSet, arg string) (flag *pflag.Flag, valueStart int) {
	if long, isLong := strings.CutPrefix(arg, "--"); isLong {
		name, value, hasValue := strings.Cut(long, "=")
		if hasValue {
			valueStart = len(arg) - len(value)
		}
		return fs.Lookup(name), valueStart
	}
	if len(arg) < 2 || arg[0] != '-' {
		return nil, 0
	}
	if len(arg) > 2 {
		valueStart = 2
	}
	return fs.ShorthandLookup(arg[1:2]), valueStart
}
