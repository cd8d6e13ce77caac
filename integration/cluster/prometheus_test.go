package cluster

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"gonode/integration/beam"
	"gonode/integration/harness"
	"gonode/integration/needs"
	"gonode/internal/testkit/freeport"
)

type object = map[string]any

func rulesFile(t *testing.T) string {
	path, err := filepath.Abs(filepath.Join(harness.Root, "deploy/prometheus/gonode.rules.yml"))
	require.NoError(t, err)
	return path
}

func prometheusProgram(t *testing.T, name string) string {
	lab, err := beam.Open()
	require.NoError(t, err)
	path, err := lab.Prometheus(name)
	require.NoError(t, err)
	return path
}

// prometheus is a Prometheus server with the shipped rules. It scrapes the Unix sockets of Go nodes through a proxy, so it
// reaches nodes on any host. The targets of each test have its name in the label cluster.
type prometheus struct {
	address, proxy string
	dir            string // has a JSON file for each target
	client         http.Client
}

// startPrometheus starts a server that scrapes its targets and evaluates the rules at the given interval.
func startPrometheus(t *testing.T, interval string) *prometheus {
	needs.Prometheus(t)
	proxy := httptest.NewServer(http.HandlerFunc(forwardToSocket))
	t.Cleanup(proxy.Close)
	p := &prometheus{address: fmt.Sprintf("127.0.0.1:%d", freeport.Get()), proxy: proxy.Listener.Addr().String(), dir: t.TempDir()}
	p.client.Transport = &http.Transport{DisableKeepAlives: true}
	config := filepath.Join(p.dir, "config.yml")
	writeJSON(t, config, object{
		"global":         object{"scrape_interval": interval, "evaluation_interval": interval},
		"rule_files":     []string{rulesFile(t)},
		"scrape_configs": []object{{"job_name": "gonode", "file_sd_configs": []object{{"files": []string{"*.json"}}}}},
	})
	cmd := exec.CommandContext(t.Context(), prometheusProgram(t, "prometheus"), "--config.file="+config,
		"--storage.tsdb.path="+t.TempDir(), "--web.listen-address="+p.address, "--log.level=warn")
	cmd.Dir, cmd.Stderr = p.dir, t.Output()
	harness.KillWithChildren(cmd)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	harness.Eventually(t, "Prometheus is ready", func() bool {
		resp, err := p.client.Get("http://" + p.address + "/-/ready")
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	})
	return p
}

// forwardToSocket forwards a request to the Unix socket that its parameter socket names.
func forwardToSocket(w http.ResponseWriter, r *http.Request) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "localhost"})
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy.Transport = harness.UnixTransport(r.FormValue("socket"))
	proxy.ServeHTTP(w, r)
}

// writeJSON replaces a file atomically.
func writeJSON(t *testing.T, path string, value any) {
	text, err := json.Marshal(value)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path+".new", text, 0o600))
	require.NoError(t, os.Rename(path+".new", path))
}

// httpSocket returns the path at which a Go node must serve HTTP to be scraped.
func httpSocket(c *harness.Cluster, instance string) string {
	return filepath.Join(c.Sockets, instance+".http")
}

// scrape adds a target, which remains until forget is called or the test ends.
func (p *prometheus) scrape(c *harness.Cluster, instance string) {
	labels := object{"cluster": c.T.Name(), "instance": instance, "__param_socket": httpSocket(c, instance)}
	writeJSON(c.T, p.targetFile(c, instance), []object{{"targets": []string{p.proxy}, "labels": labels}})
	c.T.Cleanup(func() { p.forget(c, instance) })
}

// forget removes a target, as service discovery does when a pod is deleted.
func (p *prometheus) forget(c *harness.Cluster, instance string) {
	writeJSON(c.T, p.targetFile(c, instance), []object{})
}

func (p *prometheus) targetFile(c *harness.Cluster, instance string) string {
	return filepath.Join(p.dir, filepath.Base(c.Sockets)+instance+".json")
}

// get calls Prometheus's API, and decodes the field data of the response.
func (p *prometheus) get(t *testing.T, path string, data any) {
	t.Helper()
	resp, err := p.client.Get("http://" + p.address + "/api/v1/" + path)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s: %s", path, body)
	require.NoError(t, json.Unmarshal(body, &struct{ Data any }{data}))
}

type querySeries struct{ Metric map[string]string }

func (p *prometheus) query(t *testing.T, expr string) []querySeries {
	t.Helper()
	var data struct{ Result []querySeries }
	p.get(t, "query?query="+url.QueryEscape(expr), &data)
	return data.Result
}

// sees waits until a query has a result.
func (p *prometheus) sees(t *testing.T, expr string) {
	t.Helper()
	p.await(t, expr, func() bool { return len(p.query(t, expr)) > 0 })
}

// active returns the alerts of the test's cluster that are pending or firing, as "state name: summary".
func (p *prometheus) active(t *testing.T) (alerts []string) {
	t.Helper()
	var data struct {
		Alerts []struct {
			State               string
			Labels, Annotations map[string]string
		}
	}
	p.get(t, "alerts", &data)
	for _, a := range data.Alerts {
		if a.Labels["cluster"] == t.Name() {
			alerts = append(alerts, a.State+" "+a.Labels["alertname"]+": "+a.Annotations["summary"])
		}
	}
	return alerts
}

// await waits until ok returns true. It allows for the timers and ranges in the rules.
func (p *prometheus) await(t *testing.T, sentence string, ok func() bool) {
	t.Helper()
	for begin := time.Now(); !ok(); time.Sleep(2 * time.Second) {
		if time.Since(begin) > 5*time.Minute+harness.Patience {
			require.FailNow(t, "never became true: "+sentence, "alerts: %q", p.active(t))
		}
	}
}

// fires waits for alerts, each of which is given as its name, a colon and the start of its summary.
func (p *prometheus) fires(t *testing.T, alerts ...string) {
	t.Helper()
	for _, alert := range alerts {
		p.await(t, alert, func() bool {
			return slices.ContainsFunc(p.active(t), func(a string) bool { return strings.HasPrefix(a, "firing "+alert) })
		})
	}
}

// clears waits until no alert is pending or firing, and checks that only the given ones have ever fired, each once.
func (p *prometheus) clears(t *testing.T, alerts ...string) {
	t.Helper()
	p.await(t, "all alerts have cleared", func() bool { return len(p.active(t)) == 0 })
	var want, got []string
	for _, alert := range alerts {
		name, _, _ := strings.Cut(alert, ":")
		want = append(want, name)
	}
	fired := p.query(t, fmt.Sprintf(`max_over_time(ALERTS{alertstate="firing",cluster=%q}[1h])`, t.Name()))
	for _, series := range fired {
		got = append(got, series.Metric["alertname"])
	}
	require.ElementsMatch(t, want, got, "%v", fired)
}

// checkDashboard checks that each query of the Grafana dashboard has had a result.
func (p *prometheus) checkDashboard(t *testing.T) {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	require.NoError(t, json.Unmarshal([]byte(harness.ReadFile(t, "deploy/grafana/gonode.json")), &dashboard))
	require.NotEmpty(t, dashboard.Panels)
	variables := strings.NewReplacer("$instance", ".*", "$__rate_interval", "1m")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			// The comparison drops NaN, which Grafana doesn't draw.
			assert.NotEmpty(t, p.query(t, "count_over_time((("+variables.Replace(target.Expr)+") >= 0)[1h:15s])"), target.Expr)
		}
	}
}

// sideBySide runs subtests that mostly wait. They all run at once, however low the flag -parallel is.
func sideBySide(t *testing.T, tests map[string]func(*testing.T)) {
	var running sync.WaitGroup
	for _, name := range slices.Sorted(maps.Keys(tests)) {
		running.Go(func() { t.Run(name, tests[name]) }) // exits when the subtest ends
	}
	running.Wait()
}
