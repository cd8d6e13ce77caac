package service

import (
	"github.com/prometheus/client_golang/prometheus"

	"gonode/node/observe"
)

// metricValues returns the values of all counters and gauges for LiveDashboard.
func metricValues(metrics prometheus.Gatherer) (all []observe.Metric) {
	families, _ := metrics.Gather() // on error, Gather still returns the metrics that it could collect
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if m.Counter == nil && m.Gauge == nil {
				continue
			}
			labels := make(map[string]string, len(m.GetLabel()))
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			value := m.GetCounter().GetValue() + m.GetGauge().GetValue() // whichever of the two is absent counts as 0
			all = append(all, observe.Metric{Name: f.GetName(), Labels: labels, Value: value})
		}
	}
	return all
}
