package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"gonode/internal/util/input"
	"gonode/internal/util/lazy"
)

// The limits of a file.
const (
	maxFile   = 1 << 20 // bytes
	maxValues = 100_000 // counting each use of an alias
	maxDepth  = 32
)

// value is a part of a configuration with its place: a text, a list, a mapping, or nothing.
type value struct {
	at    Origin
	text  string
	items []value // of a list, else nil
	keys  []pair  // of a mapping, else nil
	null  bool    // nothing is written after the key
}

// pair is a key of a mapping with its value.
type pair struct {
	name string
	at   Origin // of the key
	value
}

func (v value) isText() bool { return v.items == nil && v.keys == nil && !v.null }

// String returns the value on one line.
func (v value) String() string {
	var parts []string
	for _, item := range v.items {
		parts = append(parts, item.String())
	}
	for _, p := range v.keys {
		parts = append(parts, p.name+": "+p.value.String())
	}
	switch {
	case v.items != nil:
		return "[" + strings.Join(parts, ", ") + "]"
	case v.keys != nil:
		return "{" + strings.Join(parts, ", ") + "}"
	}
	return v.text
}

// structured returns the list or mapping that was typed as one text. Other values stay as they are.
func (v value) structured() value {
	if v.isText() {
		if typed, err := parseYAML(v.text, v.at); err == nil && !typed.isText() && !typed.null {
			return typed
		}
	}
	return v
}

// document turns YAML into values.
type document struct {
	at    Origin // of all values, unless it is a whole file
	errs  Errors
	count int
}

// parseYAML reads a document. The values of a file have a line and a column.
func parseYAML(text string, at Origin) (value, error) {
	var doc yaml.Node
	dec := yaml.NewDecoder(strings.NewReader(text))
	err := dec.Decode(&doc)
	if err == nil {
		err = dec.Decode(new(yaml.Node)) // io.EOF, unless there is another document
	}
	d := &document{at: at}
	switch {
	case err == nil:
		return value{}, Errors{{Origin: at, Problem: "more than one YAML document: remove the --- line"}}
	case !errors.Is(err, io.EOF) && withoutAtoms(text) != text:
		return parseYAML(withoutAtoms(text), at)
	case !errors.Is(err, io.EOF):
		line, problem := explain(text, err)
		return value{}, Errors{{Origin: d.place(line, 1), Problem: "invalid YAML: " + problem, Err: err}}
	case len(doc.Content) == 0:
		return value{at: at, null: true}, nil
	}
	v := d.value(doc.Content[0], 1)
	return v, d.errs.err()
}

func (d *document) place(line, column int) Origin {
	at := d.at
	if at.File != "" && at.Line == 0 {
		at.Line, at.Column = line, column
	}
	return at
}

func (d *document) value(n *yaml.Node, depth int) value {
	v := value{at: d.place(n.Line, n.Column)}
	if d.count++; d.count > maxValues || depth > maxDepth {
		if d.count <= maxValues+1 {
			d.errs.add(v.at, "", fmt.Sprintf("the configuration is too large: want at most %d values, counting each use of "+
				"an alias, and %d levels", maxValues, maxDepth))
		}
		d.count = maxValues + 1 // so that reading ends
		return v
	}
	switch n.Kind {
	case yaml.AliasNode:
		alias := d.value(n.Alias, depth+1)
		alias.at = v.at
		return alias
	case yaml.SequenceNode:
		var keys []pair
		v.items = []value{}
		for _, c := range n.Content {
			item := d.value(c, depth+1)
			v.items = append(v.items, item)
			if isKeyword(c) {
				keys = append(keys, item.keys...)
			}
		}
		if keys != nil && len(keys) == len(v.items) {
			return value{at: v.at, keys: keys}
		}
	case yaml.MappingNode:
		d.mapping(&v, n, depth+1)
	default:
		v.text, v.null = n.Value, n.Tag == "!!null"
	}
	return v
}

// isKeyword reports whether a node is a key with its value in a list of Elixir, [port: 45892, secret: "x"]. For YAML,
// each of them is a mapping.
func isKeyword(n *yaml.Node) bool {
	return n.Kind == yaml.MappingNode && n.Style&yaml.FlowStyle != 0 && len(n.Content) == 2 &&
		n.Column == n.Content[0].Column && n.Line == n.Content[0].Line
}

// mapping reads the keys of a mapping. If none has a value, it is a tuple of Elixir: {230, 1, 1, 251}.
func (d *document) mapping(v *value, n *yaml.Node, depth int) {
	v.keys = []pair{}
	lines := make(map[string]int)
	var words []string
	for i := 0; i < len(n.Content); i += 2 {
		key := n.Content[i]
		p := pair{key.Value, d.place(key.Line, key.Column), d.value(n.Content[i+1], depth)}
		switch {
		case p.null && p.text == "":
			words = append(words, p.name)
		case key.Kind != yaml.ScalarNode:
			d.errs.add(p.at, "", "a key must be a plain string")
		case key.Tag == "!!merge":
			d.errs.add(p.at, "", "merge keys (<<) are not supported: write the keys out, or use an alias (*) for a whole value")
		case lines[p.name] > 0:
			d.errs.add(p.at, "", fmt.Sprintf("key %s is already set in line %d", input.Quote(p.name), lines[p.name]))
		}
		lines[p.name] = key.Line
		v.keys = append(v.keys, p)
	}
	if n.Style&yaml.FlowStyle != 0 && words != nil && len(words) == len(v.keys) {
		*v = value{at: v.at, text: "{" + strings.Join(words, ",") + "}"}
	}
}

// elixir matches what YAML text in brackets consists of, and atoms of Elixir, which YAML doesn't allow there.
var elixir = lazy.Regexp(`"(?:[^"\\]|\\.)*"|'[^']*'|(?:^|\s)#.*|` + // texts and comments
	`:"[^"]*"|:'[^']*'|:[\pL_]|` + // atoms
	`[^\s\[\]{},:"']+:*|[][{}]`)

// withoutAtoms replaces the colons of Elixir's atoms in brackets by spaces, so that the places of all values stay the
// same.
func withoutAtoms(text string) string {
	depth := 0
	return elixir().ReplaceAllStringFunc(text, func(part string) string {
		switch part[0] {
		case '[', '{':
			depth++
		case ']', '}':
			depth--
		case ':':
			if depth > 0 {
				return " " + part[1:]
			}
		}
		return part
	})
}

// remedy explains an error of the YAML library.
var remedy = input.Explain(
	"did not find expected key", "want a key like those above it, with the same indentation and nothing after the value",
	"did not find expected '-' indicator",
	`want an item that begins with "- ", with the same indentation as those above it`,
	"did not find expected node content", "want a value: write it in quotes if it begins with a special character",
	"did not find expected ',' or", "a bracket is not closed, or a comma is missing",
	"found unexpected end of stream", "the quoted string that begins here is not closed",
	"mapping values are not allowed", `unexpected ":": indent the key like those above it, or write the value in quotes`,
	"could not find expected ':'", "want a key with a colon and a space, such as \"name: ...\"",
	"unknown anchor", "write values that begin with * in quotes",
	"cannot start any token", "indent with spaces instead of tabs, and write values that begin with @, % or ` in quotes",
	"found a tab character", "indent with spaces instead of tabs",
)

var reported = lazy.Regexp(`^(?:yaml: )?(?:line (\d+): )?`)

// explain returns the line of a syntax error, and what is wrong there.
//
// The library reports the line of quotation marks without an end and of some other mistakes. For the rest, it reports
// the line before the beginning of the block or list that it couldn't read: parser.fail in its decode.go forgets that
// the lines of yaml_PARSER_ERROR begin at 0.
func explain(text string, err error) (line int, problem string) {
	m := reported().FindStringSubmatch(err.Error())
	line, _ = strconv.Atoi(m[1])
	problem = err.Error()[len(m[0]):]
	if line == 0 || strings.Contains(problem, "did not find expected") {
		line = locate(text, line, problem)
	}
	wrong := strings.Split(text, "\n")[max(line, 1)-1]
	if left := input.Leftover(input.Clean(wrong)); left != "" {
		return line, "the line has " + left
	}
	return line, cmp.Or(remedy(problem), problem)
}

// locate returns the line where the parser finds a problem: the first one with which the text before it has the same
// problem, whatever follows. start is the index of the line where the block or list begins.
func locate(text string, start int, problem string) int {
	lines := strings.SplitAfter(text, "\n")
	at := sort.Search(len(lines)-1, func(i int) bool {
		before := strings.TrimRight(strings.Join(lines[:i+1], ""), "\n")
		return !slices.ContainsFunc([]string{"", "\n,", "\n x"}, func(next string) bool {
			err := yaml.Unmarshal([]byte(before+next), new(yaml.Node))
			return err == nil || !strings.Contains(err.Error(), problem)
		})
	})
	indent := func(i int) int { return len(lines[i]) - len(strings.TrimLeft(lines[i], " ")) }
	if start < at && strings.Contains(problem, "',' or") && indent(at) <= indent(start) {
		at = start // the bracket has no end
	}
	return at + 1
}
