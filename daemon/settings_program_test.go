package daemon_test

import (
	"context"
	"fmt"
	"log/slog"

	"gonode/daemon"
	"gonode/strategy"
)

type imageSettings struct {
	Quality int    `config:"quality" default:"80" max:"100" help:"quality of the images"`
	Format  string `config:"format" default:"png"`
}

func (s *imageSettings) Check() error {
	if s.Format == "bmp" {
		return &strategy.FieldError{Field: "Format", Problem: "needs a license"}
	}
	return nil
}

// announcer is a strategy that logs the setting with which it was created.
type announcer struct {
	log     *slog.Logger
	quality int
}

func (a *announcer) Run(ctx context.Context, _ chan<- strategy.Set) error {
	a.log.Info("announcing", "quality", a.quality)
	<-ctx.Done()
	return ctx.Err()
}

// programWithSettings reports its settings at /readyz, and has the strategy announcer.
func programWithSettings() {
	var settings daemon.Settings[imageSettings]
	daemon.Main(daemon.Options{
		Settings: &settings,
		Ready:    func() error { return fmt.Errorf("settings %+v", settings.Get()) },
		Strategies: []strategy.Kind{{Name: "announcer", New: func(_ string, log *slog.Logger) strategy.Strategy {
			return &announcer{log: log, quality: settings.Get().Quality}
		}}},
	})
}
