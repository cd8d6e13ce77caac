package client

import (
	_ "embed"
	"slices"
	"strings"

	"gonode/internal/elixir"
	"gonode/internal/format/contract"
)

// These are the parts of a self-contained module that differ from what `use Gonode.Service` adds.
var (
	//go:embed parts/about.md
	aboutSource string

	//go:embed parts/child.md
	childAboutSource string

	//go:embed parts/child_build.ex
	childBuildSource string // the body of the GoBuild module, which must follow the library to call it at compile time
)

// pauseChild is the first statement in a generated module that runs a Go program.
const pauseChild = `
  # In iex, the process that runs the Go program must pause while its code is recompiled.
  if pid = Process.whereis(__MODULE__.GoChild), do: :sys.suspend(pid, :infinity)
`

// selfContained generates a module followed by a copy of the library. c is nil if the module doesn't run a Go program.
func selfContained(s *contract.Service, o Options, c *child) string {
	var b strings.Builder
	b.WriteString("defmodule " + o.Module + " do\n" + header + heredoc("@moduledoc", about(s, o, c)))
	if c != nil {
		b.WriteString(pauseChild)
	}
	b.WriteString("\n  alias __MODULE__.Gonode\n\n" + attributes(s, o, c) + body(s))
	if !hasFunction(s, "with_timeout") {
		b.WriteString("\n" + elixir.Section("with_timeout"))
	}
	if returnsStreams(s) && !hasFunction(s, "open_stream") {
		b.WriteString("\n" + elixir.Section("open_stream"))
	}
	if c != nil {
		b.WriteString("\n" + elixir.Section("child_api") + "\n  @doc false\n  def __client__, do: @client\n")
	}
	b.WriteString("end\n\n")

	if returnsStreams(s) {
		b.WriteString("defmodule " + o.Module + ".ShutdownError do\n" + elixir.Section("shutdown_error") + "end\n\n")
	}
	b.WriteString(library(s, o))
	if c != nil {
		b.WriteString("\ndefmodule " + o.Module + ".GoBuild do\n" + strings.ReplaceAll(childBuildSource, "MODULE", o.Module) + "end\n")
	}
	return b.String()
}

func hasFunction(s *contract.Service, name string) bool {
	return slices.ContainsFunc(s.Functions, func(f contract.Function) bool { return f.Name == name })
}

// about returns the documentation of the module.
func about(s *contract.Service, o Options, c *child) string {
	text := aboutSource
	var servers, dir string
	if c == nil {
		servers = "      servers: [{" + atom(s.Name) + ", " + atom(o.Node) + "}],\n"
	} else {
		text += childAboutSource
		dir = c.dir
	}
	return strings.NewReplacer(
		"SERVICE", s.Name, "COMMAND", o.Command, "APP", o.App, "MODULE", o.Module, "SERVERS\n", servers, "DIR", dir,
	).Replace(text)
}

// attributes returns the definition of @client, a Gonode.Settings.client map that the module passes to the library. If the
// module runs a Go program, the result defines @program as well.
func attributes(s *contract.Service, o Options, c *child) string {
	define := func(name string, fields ...item) string {
		return "  " + name + " " + container{"%{", fields, "}"}.broken(2) + "\n"
	}
	client := []item{{"module:", "__MODULE__"}, {"app:", atom(o.App)}, {"service:", atom(s.Name)}}
	if c == nil {
		return define("@client", append(client, item{"node:", atom(o.Node)})...)
	}
	program := define("@program", item{"app:", "Mix.Project.config()[:app]"}, item{"name:", quote(c.program)},
		item{"dir:", quote(c.dir)}, item{"fingerprint:", quote(Fingerprint(s))})
	client = append(client, item{"node:", "{Gonode.Program, :node_name, [@program]}"}, item{"program:", "@program"})
	return program + "\n" + define("@client", client...)
}

// library returns a copy of the Elixir library modules that the generated module needs.
func library(s *contract.Service, o Options) string {
	var modules []string
	if returnsStreams(s) {
		modules = append(modules, "Download")
	}
	if slices.ContainsFunc(s.Functions, func(f contract.Function) bool { return uploadOption(f) != "" }) {
		modules = append(modules, "Upload")
	}
	modules = append(modules, "Transport")
	if o.Child != "" {
		modules = append(modules, "Build")
	}
	return elixir.Copy(o.Module, modules...)
}
