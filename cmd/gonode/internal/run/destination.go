package run

import (
	"io"
	"os"

	"gonode/internal/cli"
	"gonode/internal/cli/output"
)

// destination tells whether the printed events and the log go to the same place. Both report that a node is up or down, and
// one reader should see that only once.
type destination int

const (
	separate            destination = iota // they have different readers
	sharedTerminal                         // the log omits the events
	sharedFile                             // the same, in a file, a pipe or systemd's journal
	sharedStructuredLog                    // a regular file for which the user has chosen a log format, so only the log has the events
)

// destinationOf returns the destination of the events that p prints. Call it after the log has been configured.
func destinationOf(a *cli.App, p output.Printer) destination {
	switch {
	case !p.Text():
		return separate
	case cli.IsTerminal(a.Stdout) && cli.IsTerminal(a.Stderr):
		return sharedTerminal
	case !isSameFile(a.Stdout, a.Stderr):
		return separate
	case a.Log.Format == "":
		return sharedFile
	case !stat(a.Stdout).Mode().IsRegular(): // only printing the events shows that the reader of a pipe has gone
		return separate
	}
	return sharedStructuredLog
}

// isSameFile reports whether two streams write to the same file, pipe or socket.
func isSameFile(a, b io.Writer) bool {
	return os.SameFile(stat(a), stat(b))
}

// stat describes the file that w writes to. It returns nil if there is none.
func stat(w io.Writer) os.FileInfo {
	f, ok := w.(*os.File)
	if !ok {
		return nil
	}
	info, _ := f.Stat()
	return info
}
