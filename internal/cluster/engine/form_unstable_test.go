package engine

import (
	"bytes"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"gonode/strategy"
)

func TestNodeThatKeepsLeavingIsLoggedAsWarning(t *testing.T) {
	var log bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		w := newWorld("a@h", "b@h", "c@h")
		b := &beams{sees: map[string][]string{}, version: 1, changed: make(chan struct{})}
		w.run(t, Config{
			Sources: []strategy.Source{{Name: "shop", Strategy: list("a@h", "b@h", "c@h"), Form: true}},
			Ask:     b.Ask,
			Logger:  slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
		})
		for range 60 {
			time.Sleep(time.Second)
			b.stop("c@h")
		}
	})
	require.Regexp(t, `^\S+ level=WARN msg="Erlang nodes keep losing .* strategy=shop .*: c@h \(4\);.* form_exclude"\n$`, log.String())
}
