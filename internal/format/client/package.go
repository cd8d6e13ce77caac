package client

import (
	"strings"

	"gonode/internal/format/contract"
)

const useService = "  use Gonode.Service,"

// UsesPackage reports whether source is a module that was generated with Options.Package.
func UsesPackage(source string) bool { return strings.Contains(withoutDocs(source), "\n"+useService) }

// withPackage generates a module that uses the Mix package. c is nil if the module doesn't run a Go program.
func withPackage(s *contract.Service, o Options, c *child) string {
	command := "mix gonode.gen"
	options := []item{{"name:", atom(s.Name)}}
	if c != nil {
		options = append(options, item{"dir:", quote(c.dir)}, item{"fingerprint:", quote(Fingerprint(s))})
	} else {
		command += " " + s.Name + "@" + o.Node + " --module " + o.Module
		options = append(options, item{"node:", atom(o.Node)})
		if o.App != "" {
			command += " --app " + o.App
		}
	}
	if o.App != "" {
		options = append(options, item{"otp_app:", atom(o.App)})
	}
	if returnsStreams(s) {
		options = append(options, item{"streams:", "true"})
	}
	use := useService + " " + container{items: options}.flat()
	if !fits(use) {
		use = useService + strings.TrimRight(container{items: options}.broken(2), " \n")
	}
	doc := "Client for the Go service `" + s.Name + "`; see `Gonode.Service`. To update it, run:\n\n    " + command
	return "defmodule " + o.Module + " do\n" + header + heredoc("@moduledoc", doc) + "\n" + use + "\n" + body(s) + "end\n"
}
