package daemon

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"
	"time"
)

// useLogger makes slog.Default() and package log use the configured level and format, unless the program has configured
// them itself. If the program is a child of an Elixir supervisor, package log keeps writing plain lines. The parent
// logs those lines as errors if the program exits after writing them.
func useLogger(logger *slog.Logger, isChild bool) {
	if fmt.Sprintf("%T", slog.Default().Handler()) != "*slog.defaultHandler" {
		return
	}
	out := log.Writer()
	flags := log.Flags()
	slog.SetDefault(logger) // this also redirects package log and clears its flags
	switch {
	case out != os.Stderr:
		log.SetOutput(out)
		log.SetFlags(flags)
	case isChild:
		log.SetOutput(out)
	default:
		log.SetOutput(plainLog{logger.Handler()})
	}
}

// plainLog forwards the output of package log to a slog handler. These lines have no level, so they appear at every
// log_level except off.
type plainLog struct{ handler slog.Handler }

// Write implements io.Writer.
func (l plainLog) Write(line []byte) (int, error) {
	if !l.handler.Enabled(context.Background(), slog.LevelError) {
		return len(line), nil
	}
	text := strings.TrimSuffix(string(line), "\n")
	return len(line), l.handler.Handle(context.Background(), slog.NewRecord(time.Now(), slog.LevelInfo, text, 0))
}
