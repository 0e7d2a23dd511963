package monitoring

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/e2e/harness"
)

const deploy = "../../../deploy/monitoring/"

func tool(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		harness.Lacking(t, err)
	}
	return exec.CommandContext(t.Context(), name, args...)
}

// matches returns the first group of each match in a file, sorted and without duplicates.
func matches(t *testing.T, file, pattern string) (all []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	must(t, err)
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		all = append(all, m[1])
	}
	if slices.Sort(all); len(all) == 0 {
		t.Fatalf("%s has no %s", file, pattern)
	}
	return slices.Compact(all)
}

func TestEachAlertIsTestedAndInTheRunbook(t *testing.T) {
	t.Parallel()
	if out, err := tool(t, "promtool", "test", "rules", deploy+"alerts_test.yml").CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
	alerts := matches(t, deploy+"alerts.yml", `- alert: (\w+)`)
	for what, names := range map[string][]string{
		"tests":           matches(t, deploy+"alerts_test.yml", `alertname: (\w+)`),
		"runbook entries": matches(t, "../../../docs/operate/runbook.md", `(?m)^### (\w+)`),
		"runbook links":   matches(t, deploy+"alerts.yml", `runbook.md#(\w+)`),
	} {
		for _, alert := range alerts {
			if len(names) != len(alerts) || !slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, alert) }) {
				t.Fatalf("the %s are %v, and the alerts %v", what, names, alerts)
			}
		}
	}
	for _, kind := range health.Kinds {
		if got := matches(t, deploy+"alerts.yml", `(?s)- alert: `+kind.Code+`\n.*?severity: (\w+)`); got[0] != kind.Severity {
			t.Errorf("%s is %s as an alert, and %s in status", kind.Code, got[0], kind.Severity)
		}
	}
}

// startPrometheus scrapes nodes and evaluates the alert rules until the test ends. It returns the server's URL.
func startPrometheus(t *testing.T, nodes ...*harness.Node) string {
	var targets []string
	for _, n := range nodes {
		targets = append(targets, "'"+strings.TrimPrefix(n.Endpoint("metrics"), "http://")+"'")
	}
	dir := t.TempDir()
	rules, err := filepath.Abs(deploy + "alerts.yml")
	must(t, err)
	must(t, os.WriteFile(dir+"/config.yml", fmt.Appendf(nil, `
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs: [{job_name: spokefs, static_configs: [{targets: [%s]}]}]
`, rules, strings.Join(targets, ", ")), 0o600))
	addr, err := harness.FreeAddr()
	must(t, err)
	server := tool(t, "prometheus", "--config.file="+dir+"/config.yml", "--storage.tsdb.path="+dir+"/data", "--web.listen-address="+addr, "--log.level=error")
	server.Stderr = os.Stderr
	must(t, server.Start())
	t.Cleanup(func() { server.Wait() }) // the test's context has ended it
	return "http://" + addr
}

// hasNumber returns an error unless a query gives at least one sample that is a number.
func hasNumber(prometheus, query string) error {
	_, body, err := get(prometheus + "/api/v1/query?query=" + url.QueryEscape(query))
	if err != nil {
		return err
	}
	var answer struct {
		Data struct{ Result []struct{ Value [2]any } }
	}
	json.Unmarshal([]byte(body), &answer) // an error leaves no samples
	for _, sample := range answer.Data.Result {
		if sample.Value[1] != "NaN" {
			return nil
		}
	}
	return fmt.Errorf("%s gives %s", query, body)
}

// dashboardQueries returns the queries of all dashboards, with their variables filled in as Grafana would.
func dashboardQueries(t *testing.T) (queries []string) {
	files, _ := filepath.Glob(deploy + "*.json")
	if len(files) == 0 {
		t.Fatal("no dashboards")
	}
	variables := strings.NewReplacer("$instance", ".+", "$__rate_interval", "5m", "$__range", "1h")
	for _, file := range files {
		var dashboard struct {
			Panels []struct {
				Type, Title string
				Targets     []struct{ Expr string }
			}
		}
		text, err := os.ReadFile(file)
		must(t, err)
		must(t, json.Unmarshal(text, &dashboard))
		for _, panel := range dashboard.Panels {
			if len(panel.Targets) == 0 && panel.Type != "row" {
				t.Errorf("%s: panel %q has no query", file, panel.Title)
			}
			for _, target := range panel.Targets {
				queries = append(queries, variables.Replace(target.Expr))
			}
		}
		queries = append(queries, matches(t, file, `label_values\((\w+), instance\)`)...)
	}
	return queries
}

func TestDashboardsAndAlertsAgainstPrometheus(t *testing.T) {
	// Some metrics exist only with a standby, or with peers.
	withStandby := fmt.Sprintf("[hub.standby]\naddress = '127.0.0.1:1'\nbucket.path = %q\n", t.TempDir())
	const withPeers = "[spoke.peer]\nlisten = '127.0.0.1:0'\n"
	w := open(t, harness.Spec{Cluster: true, Config: withStandby})
	spoke := join(t, w, harness.Spec{NFS: true, S3: true, Config: withPeers})
	prometheus := startPrometheus(t, w.Hub, spoke)
	_, err := w.Hub.Admin.Backup(t.Context())
	must(t, err)
	clients := clientsOf(t, w, spoke)
	// Rates need requests between two scrapes of the same series, and histograms appear with their first request.
	work := func(round byte) {
		for i, c := range clients {
			c.readsCold(t, w, fmt.Sprint(c.protocol, round), 3*round+byte(i))
			must(t, c.write(c.protocol+"-out", noise(100+round, 50_000)))
		}
	}
	work(0)
	harness.Eventually(t, "Prometheus scrapes both nodes", func() error { return hasNumber(prometheus, "count(spokefs_ready == 1) == 2") })
	work(1)
	_, err = w.Hub.Admin.Garbage(t.Context(), "main") // the hub then measures the bucket at once
	must(t, err)

	queries := dashboardQueries(t)
	t.Logf("%d dashboard queries", len(queries))
	// Every series that a rule selects, and every metric of the reference, must exist.
	queries = append(queries, matches(t, deploy+"alerts.yml", `(spokefs_\w+(?:\{.*?\})?)`)...)
	for _, name := range matches(t, "../../../docs/reference/metrics.md", "(?m)^\\| `(\\w+)`") {
		queries = append(queries, fmt.Sprintf("%s or %[1]s_count", name))
	}
	harness.Eventually(t, "all queries have an answer", func() error {
		for ; len(queries) > 0; queries = queries[1:] {
			if err := hasNumber(prometheus, queries[0]); err != nil {
				return err
			}
		}
		return nil
	})
	for _, n := range []*harness.Node{w.Hub, spoke} {
		_, body, err := get(n.Endpoint("metrics") + "/metrics")
		must(t, err)
		lint := tool(t, "promtool", "check", "metrics")
		lint.Stdin = strings.NewReader(body)
		if out, err := lint.CombinedOutput(); err != nil {
			t.Errorf("promtool check metrics: %v\n%s", err, out)
		}
	}

	if hasNumber(prometheus, `ALERTS{alertstate="firing"}`) == nil {
		t.Error("an alert fires on a healthy fabric")
	}
	must(t, spoke.Reload("[spoke.limits]\ndaily_egress = '1MiB'\n"+withPeers+withMetrics))
	harness.Eventually(t, "the budget's alert fires", func() error {
		return hasNumber(prometheus, `ALERTS{alertname="SpokefsEgressBudgetSpent",alertstate="firing"}`)
	})
}
