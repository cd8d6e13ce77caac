package cluster

import (
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"gonode/integration/needs"
)

// An alertStory is half an hour of metrics from three Go nodes, and the alerts that it must cause.
type alertStory struct {
	// series maps a series to its values in promtool's notation, at intervals of 15 seconds. A % stands for each of the
	// instances 1, 2 and 3. These series replace those of the same name in healthySeries.
	series map[string]string
	alerts []string // the labels of all alerts that ever fire
	by     string   // when they are all firing
}

// The values of a series in a story. An outage begins after 5 minutes, and ends after 12.
const (
	always  = "1x120"
	during  = "_x20 1x27 stale"      // a series that only exists during the outage
	except  = "1x19 0x27 1x72"       // a gauge that is 0 during the outage
	rising  = "0x19 1+1x27 28x72"    // a counter that rises during the outage
	once    = "0x23 3x96"            // a counter that rises after a minute of the outage
	leaving = "1x19 stale"           // a series that ends for good
	absent  = "1x19 stale _x27 1x72" // a series that doesn't exist during the outage
)

func healthySeries() map[string]string {
	return map[string]string{
		`up{instance="%"}`:                             always,
		`gonode_ready{instance="%"}`:                   always,
		`gonode_node_info{instance="%",node="go%"}`:    always,
		`gonode_connections{instance="%"}`:             "3x120",
		`gonode_wanted_nodes{instance="%",state="up"}`: always,
	}
}

func alertStories() map[string]alertStory {
	const shopIsMissing = `{alertname="GonodeNodeProblem",node="shop",kind="missing"}`
	const goIsMissing = `{alertname="GonodeNodeProblem",node="go1",kind="missing"}`
	return map[string]alertStory{
		"a member hangs": {
			series: map[string]string{
				`gonode_node_problems{instance="%",node="shop",kind="silent",level="bad"}`:  "_x20 1x2 stale",
				`gonode_node_problems{instance="%",node="shop",kind="missing",level="bad"}`: "_x23 1x24 stale",
				`gonode_problems{instance="%",kind="missing"}`:                              "0x22 1x24 0x72",
				`gonode_ready{instance="%"}`:                                                "1x22 0x24 1x72",
				`gonode_wanted_nodes{instance="%",state="waiting"}`:                         "0x22 1x24 0x72",
				`gonode_connection_send_queue_bytes{instance="%",peer="shop"}`:              "0x18 1000000x4 stale",
				`gonode_tick_misses_total{instance="%"}`:                                    once,
				`gonode_round_trips_failed_total{instance="%"}`:                             "0x19 1+1x3 4x96",
				`gonode_handshakes_total{instance="%",direction="out",result="timeout"}`:    rising,
			},
			alerts: []string{shopIsMissing}, by: "6m",
		},
		"targets have the labels node and service": {
			series: map[string]string{
				`gonode_node_problems{instance="%",node="host%",service="s%",exported_node="shop",kind="missing",level="bad"}`: during,
				`gonode_node_problems{instance="%",node="host%",service="s%",exported_node="go1",exported_service="stock",` +
					`kind="service",level="bad"}`: during,
			},
			alerts: []string{shopIsMissing, `{alertname="GonodeServiceProblem",service="stock"}`}, by: "6m",
		},
		"targets have namespaces": {
			series: map[string]string{
				`gonode_node_problems{namespace="prod",instance="4",node="shop",kind="errors",level="bad"}`:                 during,
				`gonode_node_problems{namespace="test",instance="5",node="go1",service="stock",kind="service",level="bad"}`: during,
			},
			alerts: []string{
				`{alertname="GonodeNodeProblem",namespace="prod",node="shop",kind="errors"}`,
				`{alertname="GonodeServiceProblem",namespace="test",service="stock"}`,
			},
			by: "6m",
		},
		"the last pod is no longer a target": {
			series: map[string]string{
				`up{instance="%"}`: absent, `gonode_ready{instance="%"}`: "stale", `gonode_ready{namespace="prod",instance="4"}`: absent,
			},
			alerts: []string{`{alertname="GonodeDown",namespace="prod"}`}, by: "7m",
		},
		"one problem doesn't hide another": {
			series: map[string]string{
				`gonode_node_problems{instance="%",node="shop",kind="missing",level="bad"}`:             during,
				`gonode_node_problems{instance="%",node="web",kind="errors",level="bad"}`:               during,
				`gonode_node_problems{instance="%",node="mail",kind="errors",level="warn"}`:             during,
				`gonode_node_problems{cluster="b",instance="4",node="shop",kind="missing",level="bad"}`: during,
			},
			alerts: []string{
				shopIsMissing, `{alertname="GonodeNodeProblem",node="web",kind="errors"}`, `{alertname="GonodeClusterProblem",kind="errors"}`,
				`{alertname="GonodeNodeProblem",cluster="b",node="shop",kind="missing"}`,
			},
			by: "10m",
		},
		"a member keeps crashing": {
			series: map[string]string{
				`gonode_node_problems{instance="%",node="shop",kind="crashes",level="bad"}`: during,
				`gonode_node_problems{instance="%",node="shop",kind="missing",level="bad"}`: "_x20 1x8 stale 1x8 stale",
				`gonode_reconnects_total{instance="%"}`:                                     rising,
			},
			alerts: []string{`{alertname="GonodeNodeProblem",node="shop",kind="crashes"}`}, by: "6m",
		},
		"the cluster is partitioned": {
			series: map[string]string{
				`gonode_node_problems{instance="%",node="shop",kind="gap",level="bad"}`: during,
				`gonode_node_problems{instance="%",node="web",kind="gap",level="bad"}`:  during,
				`gonode_form_clusters{instance="%",source="dns"}`:                       "1x19 2x27 1x72",
			},
			alerts: []string{`{alertname="GonodeNodeProblem",kind="gap"}`}, by: "6m",
		},
		"a singleton runs twice": {
			series: map[string]string{
				`gonode_node_problems{instance="%",node="shop",kind="global",level="bad"}`: during,
				`gonode_node_problems{instance="%",node="web",kind="global",level="bad"}`:  during,
			},
			alerts: []string{`{alertname="GonodeNodeProblem",kind="global"}`}, by: "6m",
		},
		"a Go node is killed": {
			series: map[string]string{
				`up{instance="1"}`:                          except,
				`gonode_ready{instance="1"}`:                absent,
				`gonode_node_info{instance="1",node="go1"}`: absent,
				`gonode_node_problems{instance="2",node="go1",kind="missing",level="bad"}`: during,
			},
			alerts: []string{goIsMissing}, by: "6m",
		},
		"no Go node can be scraped": {
			series: map[string]string{`up{instance="1"}`: except, `gonode_ready{instance="%"}`: absent},
			alerts: []string{`{alertname="GonodeDown",instance="1"}`}, by: "7m",
		},
		"no Go node is a target": {
			series: map[string]string{`up{instance="%"}`: absent, `gonode_ready{instance="%"}`: absent},
			alerts: []string{`{alertname="GonodeDown"}`}, by: "7m",
		},
		"a Go node has the wrong cookie": {
			series: map[string]string{
				`gonode_connections{instance="1"}`:                                         except,
				`gonode_ready{instance="1"}`:                                               except,
				`gonode_node_problems{instance="1",node="go2",kind="missing",level="bad"}`: during,
				`gonode_node_problems{instance="2",node="go1",kind="missing",level="bad"}`: during,
				`gonode_node_problems{instance="3",node="go1",kind="missing",level="bad"}`: during,
				`gonode_wanted_nodes{instance="%",state="waiting"}`:                        during,
				`gonode_handshakes_total{instance="%",direction="in",result="cookie"}`:     rising,
				`gonode_handshakes_total{instance="%",direction="out",result="cookie"}`:    rising,
			},
			alerts: []string{goIsMissing, `{alertname="GonodeWrongCookie"}`}, by: "6m",
		},
		"all Go nodes are cut off": {
			series: map[string]string{
				`gonode_connections{instance="%"}`:                                          except,
				`gonode_ready{instance="%"}`:                                                except,
				`gonode_node_problems{instance="%",node="shop",kind="missing",level="bad"}`: during,
				`gonode_node_problems{instance="%",node="web",kind="missing",level="bad"}`:  during,
				`gonode_tick_misses_total{instance="%"}`:                                    once,
			},
			alerts: []string{`{alertname="GonodeAlone"}`}, by: "6m",
		},
		"the only member crashes": {
			series: map[string]string{
				`gonode_connections{instance="%"}`:                                          except,
				`gonode_node_problems{instance="%",node="shop",kind="missing",level="bad"}`: during,
			},
			alerts: []string{shopIsMissing}, by: "6m",
		},
		"DNS is down": {
			series: map[string]string{
				`gonode_discovery_up{instance="%",source="dns"}`: except,
				`gonode_problems{instance="%",kind="discovery"}`: during,
			},
			alerts: []string{`{alertname="GonodeDiscoveryFails",source="dns"}`}, by: "10m",
		},
		"the last listed node has left": {
			series: map[string]string{
				`gonode_discovery_up{instance="%",source="dns"}`:    except,
				`gonode_problems{instance="%",kind="discovery"}`:    "0x120",
				`gonode_connections{instance="%"}`:                  except,
				`gonode_wanted_nodes{instance="%",state="waiting"}`: during,
			},
		},
		"listed nodes have stopped cleanly, and stay away": {
			series: map[string]string{
				`gonode_connections{instance="1"}`:                  except,
				`gonode_wanted_nodes{instance="%",state="waiting"}`: during,
			},
			alerts: []string{`{alertname="GonodeAlone"}`, `{alertname="GonodeNodesMissing"}`}, by: "10m",
		},
		"callers time out": {
			series: map[string]string{
				`gonode_node_problems{instance="%",node="web",kind="waiting",level="warn"}`:                during,
				`gonode_node_problems{instance="%",node="go1",service="stock",kind="service",level="bad"}`: during,
				`gonode_node_problems{instance="%",node="go2",service="stock",kind="service",level="bad"}`: during,
				`gonode_node_problems{instance="%",node="shop",kind="errors",level="bad"}`:                 during,
				`gonode_problems{instance="%",kind="service"}`:                                             during,
			},
			alerts: []string{`{alertname="GonodeServiceProblem",service="stock"}`}, by: "6m",
		},
		"a program isn't ready": {
			series: map[string]string{`gonode_ready{instance="%"}`: except},
			alerts: []string{`{alertname="GonodeNotReady"}`}, by: "7m",
		},
		"there are too few members": {
			series: map[string]string{`gonode_ready{instance="%"}`: except, `gonode_problems{instance="%",kind="min_members"}`: during},
			alerts: []string{`{alertname="GonodeNotReady"}`}, by: "7m",
		},
		"a rolling update": {
			series: map[string]string{
				`gonode_ready{instance="1"}`:            "_x20 0x5 1x94",
				`gonode_ready{instance="2"}`:            "_x25 0x5 1x89",
				`gonode_connections{instance="%"}`:      "28x120",
				`gonode_reconnects_total{instance="%"}`: rising,
			},
		},
		"other programs close their connections during the handshake": {
			series: map[string]string{`gonode_handshakes_total{instance="%",direction="in",result="closed"}`: rising},
		},
		"handshakes time out, and connections are lost briefly": {
			series: map[string]string{
				`gonode_handshakes_total{instance="%",direction="out",result="timeout"}`: rising,
				`gonode_tick_misses_total{instance="%"}`:                                 once,
				`gonode_reconnects_total{instance="%"}`:                                  rising,
			},
			alerts: []string{`{alertname="GonodeHandshakesFail",result="timeout"}`, `{alertname="GonodeTickMisses"}`, `{alertname="GonodeFlapping"}`},
			by:     "10m",
		},
		"late messages to a node that has left cleanly": {
			series: map[string]string{
				`gonode_connection_start_time_seconds{instance="%",peer="shop"}`: leaving,
				`gonode_lost_messages_total{instance="%",peer="shop"}`:           once,
			},
		},
		"messages keep going to a node that has left": {
			series: map[string]string{
				`gonode_connection_start_time_seconds{instance="%",peer="shop"}`: leaving,
				`gonode_lost_messages_total{instance="%",peer="shop"}`:           rising,
			},
			alerts: []string{`{alertname="GonodeMessagesLost",peer="shop"}`}, by: "10m",
		},
		"messages are lost in a short crash": {
			series: map[string]string{
				`gonode_node_problems{instance="%",node="shop",kind="missing",level="bad"}`: "_x23 1 1 stale",
				`gonode_connection_start_time_seconds{instance="%",peer="shop"}`:            always,
				`gonode_lost_messages_total{instance="%",peer="shop"}`:                      once,
			},
			alerts: []string{`{alertname="GonodeMessagesLost",peer="shop"}`}, by: "6m",
		},
	}
}

// TestAlertsFireOncePerCause evaluates the shipped rules in simulated time. The tests of a normal and a bad day run them
// with real nodes.
func TestAlertsFireOncePerCause(t *testing.T) {
	needs.Prometheus(t)
	t.Parallel()
	for name, story := range alertStories() {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "test.yml")
			writeJSON(t, file, object{"rule_files": []string{rulesFile(t)}, "evaluation_interval": "15s", "tests": []object{story.test()}})
			out, err := exec.Command(prometheusProgram(t, "promtool"), "test", "rules", file).CombinedOutput()
			require.NoError(t, err, "%s", out)
		})
	}
}

// test returns the story as a test group for promtool.
func (s alertStory) test() object {
	values := map[string]string{}
	for _, series := range []map[string]string{healthySeries(), s.series} {
		for name, v := range series {
			for _, instance := range []string{"1", "2", "3"} {
				values[strings.ReplaceAll(name, "%", instance)] = v
			}
		}
	}
	var input, alerts []object
	for _, name := range slices.Sorted(maps.Keys(values)) {
		input = append(input, object{"series": name, "values": values[name]})
	}
	for _, labels := range s.alerts {
		alerts = append(alerts, object{"labels": labels, "value": 1})
	}
	expect := func(at, firing string, alerts []object) object {
		return object{"eval_time": at, "expr": "count without (alertstate, severity) (" + firing + ")", "exp_samples": alerts}
	}
	const firing = `ALERTS{alertstate="firing"}`
	checks := []object{expect("30m", "max_over_time("+firing+"[30m])", alerts), expect("30m", firing, nil)}
	if s.by != "" {
		checks = append(checks, expect(s.by, firing, alerts))
	}
	return object{"interval": "15s", "input_series": input, "promql_expr_test": checks}
}
