package harness

import (
	"fmt"
	"strings"

	"gonode/integration/beam"
)

// ErlangLibrary is the directory with the source of gonode_events, relative to [Root].
const ErlangLibrary = "events/erlang/gonode/src"

// CompileErlangLibrary compiles gonode_events and any other files with the cluster's release, and returns the directory of the
// modules. It fails the test if the compiler has a warning, or if a spec is missing.
func (c *Cluster) CompileErlangLibrary(others ...string) string {
	c.T.Helper()
	dir := c.T.TempDir()
	c.Shell(fmt.Sprintf("exec erlc -Werror +debug_info +warn_missing_spec -o '%s' %s/%s/*.erl %s",
		dir, Root, ErlangLibrary, strings.Join(others, " "))).Exits(0)
	return dir
}

// CodePath returns an option that adds directories to a node's code path.
func CodePath(dirs ...string) func(*beam.Options) {
	return func(o *beam.Options) { o.Args = append(append(o.Args, "-pa"), dirs...) }
}
