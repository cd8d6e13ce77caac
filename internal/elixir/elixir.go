// Package elixir is the only source of gonode's Elixir library. The mix.exs at the root of the repository compiles it as
// a Mix package, and [Copy] adds the parts that a service needs to the self-contained modules of gonode client.
//
// The modules in lib/gonode use each other's full names only in defmodule and alias, with one alias per line. That way, a
// copy can be renamed without reformatting it.
package elixir

import (
	"embed"
	"regexp"
	"slices"
	"strings"
)

// Namespace is the first part of the name of each module in the library.
const Namespace = "Gonode"

//go:embed lib/gonode/*.ex
var files embed.FS

var (
	alias     = regexp.MustCompile(`(?m)^  alias ` + Namespace + `\.(\w+)$`)
	doc       = regexp.MustCompile(`(?m)^  @(doc|typedoc) ("""\n(?s:.*?)\n  """|".*")\n`)
	moduleDoc = regexp.MustCompile(`(?m)^  @moduledoc ("""\n(?s:.*?)\n  """|".*")$`)
	wordStart = regexp.MustCompile(`\B[A-Z]`)
)

// Copy returns the source of the named modules, such as Transport, and of all modules that they use. The copies have no
// documentation, and are nested under parent: Gonode.Transport becomes Shop.Stock.Gonode.Transport.
func Copy(parent string, modules ...string) string {
	modules = slices.Clone(modules)
	var sources []string
	for i := 0; i < len(modules); i++ {
		source := read(modules[i])
		for _, match := range alias.FindAllStringSubmatch(source, -1) {
			if !slices.Contains(modules, match[1]) {
				modules = append(modules, match[1])
			}
		}
		source = doc.ReplaceAllString(source, "")
		source = moduleDoc.ReplaceAllString(source, "  @moduledoc false")
		// The "Elixir." prefix makes the name absolute. Without it, an earlier alias of Settings would change the meaning of
		// a parent such as Settings.Stock.
		source = alias.ReplaceAllString(source, "  alias Elixir."+parent+"."+Namespace+".$1")
		sources = append(sources, strings.Replace(source, "defmodule ", "defmodule "+parent+".", 1))
	}
	return strings.Join(sources, "\n")
}

// Section returns the lines of Gonode.Service between the comments "# BEGIN name" and "# END name", indented as the body of a
// module. It panics if there is no such section.
func Section(name string) string {
	_, rest, hasBegin := strings.Cut(read("Service"), "# BEGIN "+name+"\n")
	code, _, hasEnd := strings.Cut(rest, "# END "+name+"\n")
	if !hasBegin || !hasEnd {
		panic("Gonode.Service has no section " + name)
	}
	code, indent, _ := strings.CutLast(code, "\n") // the last line is the indentation of END
	return strings.ReplaceAll("\n"+code, "\n"+indent, "\n  ")[1:] + "\n"
}

// read returns the source of a module. It panics if the library has no such module.
func read(module string) string {
	source, err := files.ReadFile("lib/gonode/" + strings.ToLower(wordStart.ReplaceAllString(module, "_$0")) + ".ex")
	if err != nil {
		panic(err)
	}
	return string(source)
}
