package service

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gonode/internal/util/safe"
)

// safeCollector wraps a user's collector, so that /metrics still serves the other metrics if it panics or hangs.
type safeCollector struct {
	prometheus.Collector
	log  *slog.Logger
	gate safe.Gate
}

// wrapCollectors wraps each collector in a safeCollector.
func wrapCollectors(all []prometheus.Collector, log *slog.Logger) []prometheus.Collector {
	wrapped := make([]prometheus.Collector, len(all))
	for i, c := range all {
		wrapped[i] = &safeCollector{Collector: c, log: log}
	}
	return wrapped
}

// collectTime is the timeout for one collector.
const collectTime = 4 * time.Second

// Describe implements prometheus.Collector.
func (c *safeCollector) Describe(out chan<- *prometheus.Desc) {
	c.report(safe.Recover(func() error {
		c.Collector.Describe(out)
		return nil
	}))
}

// Collect implements prometheus.Collector.
func (c *safeCollector) Collect(out chan<- prometheus.Metric) {
	found := make(chan prometheus.Metric)
	ended := make(chan error, 1)
	go func() { // exits when the wrapped Collect returns, or soon after collectTime
		ended <- c.gate.Run(collectTime, func() error {
			defer close(found)
			c.Collector.Collect(found)
			return nil
		})
	}()
	metrics := found
	for {
		select {
		case m, ok := <-metrics:
			if !ok {
				metrics = nil
				continue
			}
			out <- m
		case err := <-ended:
			c.report(err)
			if _, hangs := err.(*safe.Hang); hangs {
				go func() { // exits when Collect returns
					for range found { // discard late metrics
					}
				}()
			}
			return
		}
	}
}

func (c *safeCollector) report(err error) {
	if err != nil {
		c.log.Error("metrics collector failed", "collector", fmt.Sprintf("%T", c.Collector), "error", err)
	}
}
