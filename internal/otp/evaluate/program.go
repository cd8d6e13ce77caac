package evaluate

import (
	"bytes"
	"embed"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"ergo.services/ergo/gen"

	"gonode/etf"
)

// shared has the files that every program may use.
//
//go:embed *.erl syntax
var shared embed.FS

//go:embed syntax/evaluate.erl.bin
var evaluator []byte

// evaluatorName is the file that evaluates all others. It is already running when a program uses it.
const evaluatorName = "evaluate.erl"

// A Program names an Erlang program. The files that it uses are looked up in Files, and then in this package.
type Program struct {
	Files fs.FS
	Name  string // such as scan.erl
}

// A linker collects the files of a program.
type linker struct {
	source fs.FS
	main   string // the program's own file
	added  map[string]bool
	files  etf.List // the input Program of evaluate.erl
	inputs []string // of all files, sorted
	// tree is the syntax tree of a program that has one, and uses no other file.
	tree []byte
}

func (p Program) link() (*linker, error) {
	l := &linker{source: p.Files, main: p.Name, added: map[string]bool{evaluatorName: true}}
	if err := l.add(p.Name); err != nil {
		return nil, err
	}
	slices.Sort(l.inputs)
	l.inputs = slices.Compact(l.inputs)
	return l, nil
}

// add appends a file, after the files that it uses.
func (l *linker) add(name string) error {
	if l.added[name] {
		return nil
	}
	l.added[name] = true
	files := l.source
	text, err := fs.ReadFile(files, name)
	if errors.Is(err, fs.ErrNotExist) {
		files = shared
		text, err = fs.ReadFile(files, name)
	}
	if err != nil {
		return err
	}
	header := ParseHeader(text)
	for _, use := range header.Uses {
		if err := l.add(use.File); err != nil {
			return err
		}
	}
	l.inputs = append(l.inputs, header.Inputs...)
	code, isTree := codeOf(files, name, Compact(text))
	l.files = append(l.files, etf.Tuple{code, Atoms(header.Needs()), Atoms(header.Defines)})
	if isTree && name == l.main && len(header.Uses) == 0 {
		l.tree = code
	}
	return nil
}

// entry returns the syntax tree that a node evaluates first, and its sorted bindings. That is evaluate.erl, unless there is
// nothing to parse or to link: interpreting it takes longer than a short program does.
func (l *linker) entry(inputs map[gen.Atom]any) (tree []byte, bindings etf.List) {
	if l.tree == nil {
		return evaluator[checksumSize:], etf.List{etf.Tuple{gen.Atom("Inputs"), inputs}, etf.Tuple{gen.Atom("Program"), l.files}}
	}
	bindings = make(etf.List, len(l.inputs))
	for i, name := range l.inputs {
		bindings[i] = etf.Tuple{gen.Atom(name), inputs[gen.Atom(name)]}
	}
	return l.tree, bindings
}

// Atoms converts names to a list of atoms.
func Atoms(names []string) etf.List {
	list := make(etf.List, len(names))
	for i, name := range names {
		list[i] = gen.Atom(name)
	}
	return list
}

// Compact returns a file without indentation and lines of comments, so that a node doesn't have to scan them. The result
// ends with a period.
func Compact(text []byte) []byte {
	code := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		line = bytes.TrimLeft(line, " \t\r\n")
		if !bytes.HasPrefix(line, []byte("%")) {
			code = append(code, line...)
		}
	}
	return append(bytes.TrimRight(code, ",.\r\n"), '.')
}

// A Header has the variables that the first comment of a file declares.
type Header struct {
	Inputs  []string
	Uses    []Use
	Defines []string
}

// A Use names variables that another file defines.
type Use struct {
	File  string
	Names []string
}

// ParseHeader returns the header of a file. The package's documentation describes the format.
func ParseHeader(text []byte) Header {
	var h Header
	for line := range bytes.Lines(text) {
		comment, ok := bytes.CutPrefix(line, []byte("%%"))
		if !ok {
			break
		}
		entry, value, _ := strings.Cut(strings.TrimSpace(string(comment)), ":")
		subject, details, _ := strings.Cut(strings.TrimSpace(value), " - ")
		switch entry {
		case "Input":
			h.Inputs = append(h.Inputs, subject)
		case "Uses":
			h.Uses = append(h.Uses, Use{File: subject, Names: strings.Split(details, ", ")})
		case "Defines":
			h.Defines = append(h.Defines, strings.Split(subject, ", ")...)
		}
	}
	return h
}

// Needs returns the variables that are bound when the file is evaluated.
func (h Header) Needs() []string {
	needs := slices.Clone(h.Inputs)
	for _, use := range h.Uses {
		needs = append(needs, use.Names...)
	}
	return needs
}
