package admin

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"gonode/internal/inspect/health"
)

// rules is a Prometheus rule file.
type rules struct {
	Groups []struct {
		Name  string
		Rules []struct {
			Record, Alert, Expr, For string
			Labels, Annotations      map[string]string
		}
	}
}

// TestAlertsUseExistingMetrics checks the names in the rules. The tests in integration/cluster check when the alerts fire.
func TestAlertsUseExistingMetrics(t *testing.T) {
	file, err := os.Open("../../../deploy/prometheus/gonode.rules.yml")
	require.NoError(t, err)
	defer file.Close()
	var r rules
	decoder := yaml.NewDecoder(file)
	decoder.KnownFields(true)
	require.NoError(t, decoder.Decode(&r))
	require.Len(t, r.Groups, 1)
	_, url := startWithAllMetrics(t)
	known := collectLabels(scrape(t, url))
	known["up"] = map[string][]string{"instance": nil, "job": nil} // Prometheus adds this metric and the next itself
	known["ALERTS"] = map[string][]string{"alertname": nil, "alertstate": nil, "kind": health.Kinds(), "cluster": nil, "namespace": nil}
	queries := map[string]string{}
	for _, rule := range r.Groups[0].Rules {
		require.Empty(t, known.queryErrors(rule.Expr), rule.Record+rule.Alert)
		if rule.Record != "" {
			known[rule.Record] = known["gonode_node_problems"] // a recorded metric has some of these labels
			continue
		}
		require.NotContains(t, queries, rule.Alert, "duplicate alert")
		queries[rule.Alert] = rule.Expr
		require.NotEmpty(t, rule.Annotations["summary"], rule.Alert)
		require.NotEmpty(t, rule.Annotations["description"], rule.Alert)
		require.Contains(t, []string{"warning", "critical"}, rule.Labels["severity"], rule.Alert)
		for _, text := range rule.Annotations {
			for _, m := range regexp.MustCompile(`\$labels\.(\w+)`).FindAllStringSubmatch(text, -1) {
				require.Contains(t, known.labelsOf(rule.Expr), m[1], "%s: %s", rule.Alert, text)
			}
		}
	}
	require.Greater(t, len(queries), 10)
	for alert, query := range queries {
		require.NotRegexp(t, `[{,](service|node)[!=]`, query, "%s: targets often have this label themselves", alert)
	}
}

// The Prometheus Operator routes an alert by its namespace.
func TestAlertsKeepNamespace(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/prometheus/gonode.rules.yml")
	require.NoError(t, err)
	var r rules
	require.NoError(t, yaml.Unmarshal(text, &r))
	for _, rule := range r.Groups[0].Rules {
		for _, m := range groupingPattern.FindAllStringSubmatch(rule.Expr, -1) {
			if m[1] == "by" {
				require.Contains(t, m[2], "namespace", rule.Record+rule.Alert)
			}
		}
	}
}

// grafanaDashboard holds the parts of a Grafana dashboard that the tests check.
type grafanaDashboard struct {
	Title  string
	Panels []struct {
		ID      int
		Type    string
		Title   string
		GridPos struct{ H, W, X, Y int }
		Targets []struct{ Expr, LegendFormat, RefID string }
	}
	Templating struct {
		List []struct{ Name, Type, Query string }
	}
}

// TestGrafanaDashboardUsesExistingMetrics checks that the panels use existing metrics and labels, and do not overlap.
func TestGrafanaDashboardUsesExistingMetrics(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/grafana/gonode.json")
	require.NoError(t, err)
	var d grafanaDashboard
	require.NoError(t, json.Unmarshal(text, &d))
	_, url := startWithAllMetrics(t)
	known := collectLabels(scrape(t, url))
	ids := map[int]bool{}
	taken := map[[2]int]string{}
	queries := 0
	for _, p := range d.Panels {
		require.False(t, ids[p.ID], "duplicate id %d", p.ID)
		ids[p.ID] = true
		for x := range p.GridPos.W {
			for y := range p.GridPos.H {
				at := [2]int{p.GridPos.X + x, p.GridPos.Y + y}
				require.Empty(t, taken[at], p.Title)
				require.Less(t, at[0], 24, p.Title)
				taken[at] = p.Title
			}
		}
		require.Equal(t, p.Type == "row", len(p.Targets) == 0, p.Title)
		for _, target := range p.Targets {
			queries++
			require.Empty(t, known.queryErrors(target.Expr), p.Title)
			require.Contains(t, target.Expr, `instance=~"$instance"`, p.Title)
			for _, m := range regexp.MustCompile(`\{\{(\w+)\}\}`).FindAllStringSubmatch(target.LegendFormat, -1) {
				require.Contains(t, known.labelsOf(target.Expr), m[1], p.Title)
			}
		}
	}
	require.Greater(t, queries, 30)
	require.Equal(t, "label_values(gonode_node_info, instance)", d.Templating.List[1].Query)
}

func TestAlertsAndDashboardCoverMostMetrics(t *testing.T) {
	var texts string
	for _, path := range []string{"../../../deploy/prometheus/gonode.rules.yml", "../../../deploy/grafana/gonode.json"} {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		texts += string(text)
	}
	missing := 0
	for name := range catalog(t) {
		if !strings.Contains(texts, name) {
			missing++
		}
	}
	require.Less(t, missing, len(catalog(t))/3)
}

// metricLabels maps each metric name to its labels, and each label to its values.
type metricLabels map[string]map[string][]string

func collectLabels(families map[string]*dto.MetricFamily) metricLabels {
	known := metricLabels{}
	for name, f := range families {
		labels := map[string][]string{"instance": nil, "job": nil, "cluster": nil, "namespace": nil} // added by Prometheus
		for _, m := range f.Metric {
			for _, l := range m.Label {
				labels[l.GetName()] = append(labels[l.GetName()], l.GetValue())
				labels["exported_"+l.GetName()] = nil // Prometheus renames a label like this if it clashes with a target label
			}
		}
		if name == "gonode_node_problems" {
			labels["kind"], labels["level"] = health.Kinds(), []string{health.Bad, health.Warn}
		}
		known[name] = labels
		if f.GetType() == dto.MetricType_HISTOGRAM {
			bucket := maps.Clone(labels)
			bucket["le"] = nil
			known[name+"_bucket"], known[name+"_sum"], known[name+"_count"] = bucket, labels, labels
		}
	}
	return known
}

var (
	selectorPattern = regexp.MustCompile(`\b([a-zA-Z_:][a-zA-Z0-9_:]*)(\{[^}]*\})?`)
	matcherPattern  = regexp.MustCompile(`([a-zA-Z_]\w*)\s*(=~|!~|!=|=)\s*"([^"]*)"`)
	groupingPattern = regexp.MustCompile(`\b(by|without|on|ignoring)\s*\(([^)]*)\)`)
	rangePattern    = regexp.MustCompile(`\[[^\]]*\]|,\s+"[^"]*"`) // also matches string arguments
)

// promQLKeywords lists the PromQL operators and functions that the queries use.
var promQLKeywords = strings.Fields(`sum count max rate increase by on and or unless group_left offset time histogram_quantile absent
	max_over_time label_replace`)

// queryErrors returns the mistakes in a query: unknown metrics, labels and label values.
func (known metricLabels) queryErrors(expr string) []string {
	var bad []string
	for name, matchers := range selectors(expr) {
		labels, ok := known[name]
		if !ok {
			bad = append(bad, "no metric "+name)
			continue
		}
		for _, m := range matcherPattern.FindAllStringSubmatch(matchers, -1) {
			values, ok := labels[m[1]]
			if !ok {
				bad = append(bad, name+" has no label "+m[1])
			}
			for want := range strings.SplitSeq(m[3], "|") {
				if !slices.Contains(values, want) && values != nil {
					bad = append(bad, name+" has no "+m[1]+" "+want)
				}
			}
		}
	}
	for _, m := range groupingPattern.FindAllStringSubmatch(expr, -1) {
		for label := range strings.FieldsSeq(strings.ReplaceAll(m[2], ",", " ")) {
			if !slices.Contains(known.labelsOf(expr), label) {
				bad = append(bad, "no label "+label)
			}
		}
	}
	if len(selectors(expr)) == 0 {
		bad = append(bad, "no metric at all")
	}
	return bad
}

// labelsOf returns the labels of the metrics in a query.
func (known metricLabels) labelsOf(expr string) []string {
	var all []string
	for name := range selectors(expr) {
		for label := range known[name] {
			all = append(all, label)
		}
	}
	return all
}

// selectors returns the metrics in a query with their matchers.
func selectors(expr string) map[string]string {
	expr = rangePattern.ReplaceAllString(groupingPattern.ReplaceAllString(expr, ""), "")
	found := map[string]string{}
	for _, m := range selectorPattern.FindAllStringSubmatch(expr, -1) {
		if !slices.Contains(promQLKeywords, m[1]) {
			found[m[1]] += m[2]
		}
	}
	return found
}

func TestQueryCheckFindsUnknownMetricsAndLabels(t *testing.T) {
	known := metricLabels{"a_total": {"x": {"1", "2"}, "instance": nil}, "b": {"instance": nil}}
	for expr, want := range map[string]string{
		`a_total`: "",
		`sum by (instance) (rate(a_total{x=~"1|2",instance=~"$instance"}[5m])) > 5e5`: "",
		`c`: "no metric c", `rate(c_total[5m])`: "no metric c_total", `b{x="1"}`: "b has no label x",
		`a_total{x="3"}`: "a_total has no x 3", `sum by (y) (b)`: "no label y", `a_total + d`: "no metric d",
		`1 > 0`: "no metric at all",
	} {
		got := strings.Join(known.queryErrors(expr), "; ")
		require.Equal(t, want, got, expr)
	}
}
