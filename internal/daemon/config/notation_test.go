package config

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
)

// notations are the different ways in which people write a single value.
var notations = map[string]func(string) string{
	"plain":          func(s string) string { return s },
	"spaces":         func(s string) string { return " " + s + " \n" },
	"Windows":        func(s string) string { return s + "\r\n" },
	"double quotes":  func(s string) string { return `"` + s + `"` },
	"single quotes":  func(s string) string { return "'" + s + "'" },
	"curly quotes":   func(s string) string { return "“" + s + "”" },
	"no-break space": func(s string) string { return s + "\u00a0" },
	"byte order":     func(s string) string { return "\ufeff" + s },
}

// listNotations are the different ways in which people write a list.
var listNotations = map[string]func([]string) string{
	"commas":        func(l []string) string { return strings.Join(l, ",") },
	"spaces":        func(l []string) string { return strings.Join(l, " ") },
	"lines":         func(l []string) string { return "# all\n" + strings.Join(l, " # one\r\n") + "\r\n" },
	"YAML":          func(l []string) string { return "- " + strings.Join(l, "\n- ") },
	"brackets":      func(l []string) string { return "[" + strings.Join(l, ", ") + "]" },
	"JSON":          func(l []string) string { return `["` + strings.Join(l, `","`) + `"]` },
	"JSON on lines": func(l []string) string { return "[\n  \"" + strings.Join(l, "\",\n  \"") + "\"\n]\n" },
	"Erlang":        func(l []string) string { return "['" + strings.Join(l, "', '") + "']." },
	"binaries":      func(l []string) string { return `[<<"` + strings.Join(l, `">>, <<"`) + `">>]` },
	"Elixir":        func(l []string) string { return `[:"` + strings.Join(l, `", :"`) + `"]` },
	"sigil":         func(l []string) string { return "~w(" + strings.Join(l, " ") + ")a" },
	"shell":         func(l []string) string { return `("` + strings.Join(l, `" "`) + `")` },
}

// everySetting returns the settings of the node, of each strategy and of a sample program, indexed by name. Each map value
// is a function that returns the option, bound to a fresh field.
func everySetting() map[string]func() option {
	all := make(map[string]func() option)
	add := func(prefix string, options func() []option) {
		for i, o := range flat("", options()) {
			if o.to.IsValid() {
				all[prefix+o.Name] = func() option { return flat("", options())[i] }
			}
		}
	}
	add("", func() []option { return new(Config).options() })
	add("app.", func() []option { return fields(new(shopSettings), "") })
	for _, k := range kinds(more()) {
		add(k.Name+".", func() []option {
			options, _ := optionsOf(k, strategy.Env{Self: "me@h"})
			return options
		})
	}
	return all
}

// flat returns options with each group replaced by its members.
func flat(prefix string, options []option) []option {
	var all []option
	for _, o := range options {
		o.Name = prefix + o.Name
		if o.parts != nil {
			all = append(all, flat(o.Name+".", o.parts)...)
		} else {
			all = append(all, o)
		}
	}
	return all
}

// sample returns a valid value of an option.
func sample(t *testing.T, o option) string {
	t.Helper()
	text := cmp.Or(o.Example, o.Default)
	switch {
	case o.content:
		path := filepath.Join(t.TempDir(), "secret")
		require.NoError(t, os.WriteFile(path, []byte("xyzzy"), 0o600))
		return path
	case o.Name == "hooks.run":
		return "[nodeup=page, nodedown=page]"
	case o.Name == "type":
		return "A"
	case text != "" && !strings.HasPrefix(text, "("):
		return text
	case o.items != nil:
		return "[]"
	}
	ofType := map[string]string{"bool": "true", "number": "3", "duration": "7s", "ip": "127.0.0.1"}
	return cmp.Or(ofType[strings.TrimSuffix(o.Type, ",...")], "shop")
}

// notationsOf returns a sample value for o, written in every notation that o accepts.
func notationsOf(t *testing.T, o option) map[string]string {
	t.Helper()
	plain := sample(t, o)
	all := map[string]string{"plain": plain}
	switch {
	case o.secret || o.items != nil: // skip these: a secret may contain any punctuation, and a list of mappings must be YAML
	case o.split == nil:
		for name, write := range notations {
			all[name] = write(plain)
		}
	default:
		items := strings.Split(strings.NewReplacer("[", "", "]", "", `"`, "").Replace(plain), ", ")
		if len(items) == 1 {
			items = append(items, items[0])
		}
		all["plain"] = "[" + strings.Join(items, ", ") + "]"
		for name, write := range listNotations {
			isText := len(o.split("a b")) == 1
			isCode := slices.Contains([]string{"lines", "Erlang", "binaries", "Elixir", "shell"}, name)
			if !(isText && (name == "spaces" || name == "sigil")) && !(o.private && isCode) {
				all[name] = write(items)
			}
		}
	}
	return all
}

// sources returns text as it would be read from a variable, a flag and a file.
func sources(t *testing.T, text string) map[string]value {
	t.Helper()
	quoted, err := json.Marshal(text)
	require.NoError(t, err)
	only := func(l *Layer) value { return l.values[0].keys[0].value }
	return map[string]value{
		"variable": only(given(t, Value{Key: "x", Text: text, Origin: Origin{Name: "GONODE_X"}})),
		"flag":     only(given(t, Value{Key: "x", YAML: text, Origin: flagOrigin("set x")})),
		"file":     only(layer(t, "f.yaml", "x: "+string(quoted))),
	}
}

// TestSettingsParseToSameValueInEveryNotation checks that each setting parses to the same value in every notation, whether
// it comes from a variable, a flag or a file.
func TestSettingsParseToSameValueInEveryNotation(t *testing.T) {
	read := func(o option, v value) (any, *reader) {
		r := newReader()
		r.option(o, o.Name, "", []value{v})
		return o.to.Interface(), r
	}
	all := everySetting()
	require.Greater(t, len(all), 80)
	for name, setting := range all {
		texts := notationsOf(t, setting())
		want, r := read(setting(), sources(t, texts["plain"])["file"])
		require.Empty(t, r.errs, name)
		for notation, text := range texts {
			for source, v := range sources(t, text) {
				got, r := read(setting(), v)
				require.Empty(t, r.errs, "%s in %s of a %s: %q", name, notation, source, text)
				require.Empty(t, r.warnings, "%s in %s of a %s: %q", name, notation, source, text)
				require.Equal(t, want, got, "%s in %s of a %s: %q", name, notation, source, text)
			}
		}
	}
}

// Every setting must cause a warning or an error if it contains an unexpanded variable, a curly quote or an invisible
// character.
func TestUnexpandedVariablesAndStrayCharactersAreReported(t *testing.T) {
	for name, setting := range everySetting() {
		for text, problem := range map[string]string{
			"a-${HOST}": "was not replaced", "a-%H": "was not replaced", "“a": "a curly quotation mark",
			"a\u00a0b": "a no-break space", "a\u200bb": "an invisible character",
		} {
			o := setting()
			isSeparator := o.split != nil && text == "a\u00a0b"
			if o.private || o.command || o.items != nil || isSeparator {
				continue // such text can be valid here; in a command, for example, the shell expands variables
			}
			for source, v := range sources(t, text) {
				r := newReader()
				r.option(o, o.Name, "", []value{v})
				messages := strings.Join(r.warnings, "\n")
				if len(r.errs) > 0 {
					messages += r.errs.Error()
				}
				require.Contains(t, messages, problem, "%s is %q in a %s", name, text, source)
			}
		}
	}
}
