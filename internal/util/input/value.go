package input

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"gonode/internal/util/lazy"
	"gonode/internal/util/nearest"
)

// Want returns a function that cleans a value and passes it to parse. If the value is empty or invalid, the function returns
// the error "want " + valid, so valid should describe the valid values.
func Want[T any](valid string, parse func(string) (T, error)) func(string) (T, error) {
	return func(s string) (T, error) {
		s = Clean(s)
		v, err := parse(s)
		if err != nil || s == "" {
			err = errors.New("want " + valid)
		}
		return v, err
	}
}

// Checked returns a function that cleans a string, and rejects it if check returns an error.
func Checked(clean func(string) string, check func(string) error) func(string) (string, error) {
	return func(s string) (string, error) {
		s = clean(s)
		return s, check(s)
	}
}

// Hint suggests a known word that resembles the invalid word. If there is none, it lists all known words.
func Hint(word string, known []string) string {
	if near := nearest.Word(word, known); near != "" {
		return "did you mean " + near + "?"
	}
	return "want one of " + strings.Join(known, ", ")
}

// maxQuoted is the number of characters after which Quote truncates a string.
const maxQuoted = 60

// Quote quotes a string for use in a message, and truncates long ones with an ellipsis. Paths are not truncated, so
// that users can find the file.
func Quote(s string) string {
	runes := []rune(s)
	isPath := strings.ContainsRune(s, filepath.Separator) && !strings.ContainsAny(s, "\r\n") && len(s) < 4096
	if len(runes) <= maxQuoted || isPath {
		return strconv.Quote(s)
	}
	return strconv.Quote(string(runes[:maxQuoted])) + "..."
}

// Raw parses a value that may contain any character, such as a term or a secret.
func Raw(s string) (string, error) {
	if s == "" {
		return "", errors.New("want a non-empty string")
	}
	return s, nil
}

// Name parses a name that is passed on to another program. An empty name selects the default.
var Name = Checked(Clean, func(s string) error {
	if left := Leftover(s); left != "" {
		return errors.New("it has " + left)
	}
	return nil
})

// Path parses a path. A leading "~" stands for the user's home directory.
func Path(s string) (string, error) {
	s = strip(s)
	rest, hasTilde := strings.CutPrefix(s, "~")
	if !hasTilde {
		return s, nil
	}
	if rest != "" && !os.IsPathSeparator(rest[0]) { // such as ~name
		return s, nil
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, rest), err
}

// scheme matches a listen address in URL form, as other programs write it: tcp://0.0.0.0:9140.
var scheme = lazy.Regexp(`^(?:tcp|http)://(.*?)/?$`)

// Address applies Clean to a listen address, and removes a tcp:// or http:// prefix.
func Address(s string) string { return scheme().ReplaceAllString(Clean(s), "$1") }

// Bool parses a boolean in the forms that YAML, Ansible, Windows and shells use.
var Bool = Want("true or false", func(s string) (bool, error) {
	switch s = strings.ToLower(s); s {
	case "yes", "on", "y":
		return true, nil
	case "no", "off", "n":
		return false, nil
	}
	return strconv.ParseBool(s)
})

// Duration parses a positive duration, which may contain spaces.
var Duration = Want("a duration with a unit, such as 500ms, 10s or 2m", func(s string) (time.Duration, error) {
	d, err := time.ParseDuration(strings.Join(strings.Fields(s), ""))
	if d <= 0 {
		err = strconv.ErrRange
	}
	return d, err
})

// digits matches an integer. As in Elixir, Erlang and YAML, underscores may separate groups of digits.
var digits = lazy.Regexp(`^[-+]?[0-9]+(_[0-9]+)*$`)

// Int returns a function that parses a whole number within bounds.
func Int(least, most int) func(string) (int, error) {
	return Want(fmt.Sprintf("a whole number, %d to %d", least, most), func(s string) (int, error) {
		n, err := strconv.Atoi(strings.ReplaceAll(s, "_", ""))
		if n < least || n > most || !digits().MatchString(s) {
			err = strconv.ErrRange
		}
		return n, err
	})
}

// Float parses a floating-point number.
var Float = Want("a number, such as 0.5", func(s string) (float64, error) {
	f, err := strconv.ParseFloat(s, 64)
	if math.IsNaN(f) || math.IsInf(f, 0) {
		err = strconv.ErrRange
	}
	return f, err
})

// Port parses a port number.
var Port = Want("a port number, 1 to 65535", Int(1, 65535))

// IP parses an IP address.
var IP = Want("an IP address, such as 127.0.0.1", func(s string) (netip.Addr, error) {
	return netip.ParseAddr(strings.Trim(s, "[]"))
})

// IPText is like IP, but returns the address as a string.
func IPText(s string) (string, error) {
	a, err := IP(s)
	return a.String(), err
}

// Size parses a number of bytes: 65536, 64KiB, or 64Ki as in Kubernetes.
var Size = Want("a number of bytes below 1 GB, such as 65536, 64KiB or 1MiB", func(s string) (int, error) {
	shift := 0
	s = strings.TrimSuffix(s, "B")
	for i, unit := range []string{"Ki", "Mi", "Gi"} {
		if number, ok := strings.CutSuffix(s, unit); ok {
			s = number
			shift = 10 * (i + 1)
		}
	}
	n, err := Int(1, 1_000_000_000>>shift)(s)
	return n << shift, err
})

// OneOf returns a function that accepts one of the given words, ignoring case.
func OneOf(words ...string) func(string) (string, error) {
	return Want("one of "+strings.Join(words, ", "), func(s string) (string, error) {
		i := slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(s, w) })
		if i < 0 {
			return "", strconv.ErrSyntax
		}
		return words[i], nil
	})
}

// CheckHost returns an error if s is not valid as the host part of a node name.
func CheckHost(s string) error {
	bad := notInHost().FindString(s)
	switch problem := hostProblem(s); {
	case problem != "":
		return errors.New(problem)
	case bad == "":
		return nil
	case Template(s) != "":
		return fmt.Errorf("%s %s", Template(s), NotReplaced)
	}
	return fmt.Errorf("a host can't contain %s", bad[len(bad)-1:])
}

var hostProblem = Explain(
	`^$`, "the host is missing",
	`[^!-~]`, "a host can't contain spaces, control characters or non-ASCII letters",
	`[][]`, "write an IPv6 address without brackets",
	`^[^:]*:[^:]*$`, "a node name can't include a port: remove it, "+
		"or use the file strategy and write the address after the name: app@db1 db1:9100",
)

// notInHost matches the characters that a host can't contain. "%" is only allowed in an address, such as fe80::1%eth0.
var notInHost = lazy.Regexp("[$(){}<>\"'`,;/\\\\|#]|^[^:]*%")

// NodePattern parses a pattern for node names, in the syntax of path.Match. It rejects patterns that cannot match any
// name, which are usually regular expressions, such as ops@.* or ^(a|b)@db1$.
var NodePattern = Want("the name of a node or a pattern, such as app@db1 or ops@*",
	pattern(`[\s,;/$|(){}+]|^\^|^@|@$|@\.|\..*@|@.*@|^[^@*?[]*$`))

// FunctionPattern parses a pattern for functions, in the syntax of path.Match. It rejects patterns that cannot match
// any function.
var FunctionPattern = Want("module:function or a pattern, such as math:*", pattern(`[\s,;/]|:.*:|^[^:*?[]*$`))

// pattern returns a parser for path.Match patterns. The parser rejects patterns that match the given regular expression.
func pattern(wrong string) func(string) (string, error) {
	found := lazy.Regexp(wrong)
	return func(s string) (string, error) {
		_, err := path.Match(s, "")
		if found().MatchString(s) {
			err = path.ErrBadPattern
		}
		return s, err
	}
}
