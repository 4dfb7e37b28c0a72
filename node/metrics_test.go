//go:build integration

package node_test

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"supercluster/agent/consul"
	"supercluster/auth"
	"supercluster/internal/telemetry"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/testio"
)

var (
	// metricName is a metric in a document or an alert rule. Label names and our spans have none of these forms.
	metricName = regexp.MustCompile(`\bsupercluster_[a-z0-9_]+`)
	// scraped is a family in Prometheus text.
	scraped = regexp.MustCompile(`(?m)^# TYPE (supercluster_\S+)`)
)

var update = flag.Bool("update", false, "rewrite docs/metrics.md")

// byStranger are counters by a name that nobody knows before: of another region that a call goes to or comes from, of a service or route that
// gets requests. They begin with the first one.
var byStranger = []string{
	"supercluster_limits_decisions_total", "supercluster_mesh_calls_total",
	"supercluster_tenant_quota_rejections_total", // begins at 0 when a tenant gets a quota
	"supercluster_api_forwards_total", "supercluster_api_forwarded_total",
	"supercluster_traffic_requests_total", "supercluster_traffic_requests_within_total",
	"supercluster_traffic_route_requests_total", "supercluster_traffic_route_requests_within_total",
}

// TestMetrics keeps docs/metrics.md equal to what a server of a federated region registers, and every name of a metric in the
// documents and alert rules to one of those.
func TestMetrics(t *testing.T) {
	d := testdev.StartFederation(t, 2, nil)
	tel := d.All[0].Running().Telemetry
	known := map[string]bool{}
	var page strings.Builder
	page.WriteString(metricsPage)
	for _, i := range tel.Instruments() {
		known[i.Name] = true
		if i.Kind == "histogram" {
			known[i.Name+"_bucket"], known[i.Name+"_sum"], known[i.Name+"_count"] = true, true, true
		}
		if i.Help == "" {
			t.Errorf("%s has no description", i.Name)
		}
		fmt.Fprintf(&page, "| `%s` | %s | %s |\n", i.Name, i.Kind, i.Help)
	}
	shown := map[string]bool{}
	for _, name := range families(t, tel) {
		if shown[name] = true; !known[name] {
			t.Errorf("/metrics has %s, which is not among those that were registered", name)
		}
	}
	for _, i := range tel.Instruments() {
		if i.Kind == "counter" && !shown[i.Name] && !slices.Contains(byStranger, i.Name) {
			t.Errorf("the counter %s does not begin at 0: when it appears at 1, no alert sees that it increased", i.Name)
		}
	}
	comparePage(t, page.String())
	if _, err := auth.New(auth.Config{Meter: tel.Meter("auth")}); err != nil { // a process of its own, whose page names its metrics
		t.Fatal(err)
	}
	if _, err := consul.NewMetrics(tel.Meter("agent")); err != nil { // likewise
		t.Fatal(err)
	}
	for _, i := range tel.Instruments() {
		known[i.Name] = true
	}
	for _, pkg := range []string{"controller", "gateways"} { // another module, so it cannot be imported
		source := testio.ReadFile(t, "../kubernetes/internal/"+pkg+"/metrics.go")
		for _, name := range metricName.FindAllString(string(source), -1) {
			known[name] = true
		}
	}
	found := 0
	for _, path := range documents(t) {
		text := testio.ReadFile(t, path)
		for _, name := range metricName.FindAllString(string(text), -1) {
			if strings.HasPrefix(name, "supercluster_proxy_") {
				continue // package proxy checks these
			}
			found++
			if !known[name] {
				t.Errorf("%s names the metric %s, and nothing registers it", path, name)
			}
		}
	}
	if found < len(known)/2+10 {
		t.Errorf("only %d names were found", found)
	}
}

const metricsPage = `# Metrics

Every server exposes these metrics in the Prometheus text format at ` + "`GET /metrics`" + `, together with Go runtime, process and Dragonboat metrics.
A metric that has no value yet is omitted.
This page is generated from the registered metrics (` + "`go test -tags integration ./node -run TestMetrics -update`" + `).

[alerts.yaml](alerts.yaml) contains alerting rules, and [runbook.md](operations/runbook.md) describes how to respond to them. The rules require one scrape job per region,
with all of its nodes as targets, and no target labels named ` + "`region` or `node`" + `, because Prometheus would then rename the metrics' own labels. The instance label must
stay the same when a node restarts; on Kubernetes, relabel it to the pod name, as the Helm chart does:

` + "```yaml" + `
rule_files: [alerts.yaml]
scrape_configs:
  - job_name: dc1
    static_configs: [{targets: ["10.0.0.1:8500", "10.0.0.2:8500", "10.0.0.3:8500"]}]
    scheme: https # with tls.*; a name in the certificate must be listed in readers
    tls_config: {ca_file: ca.pem, cert_file: prometheus.pem, key_file: prometheus.key}
` + "```" + `

| metric | kind | what it is |
|---|---|---|
`

func comparePage(t *testing.T, want string) {
	t.Helper()
	const path = "../docs/metrics.md"
	if *update {
		testio.WriteFile(t, path, want)
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is not what a server registers (%v; run with -update to rewrite)", path, err)
	}
}

// families are the names that a scrape shows.
func families(t *testing.T, tel *telemetry.Telemetry) (names []string) {
	t.Helper()
	w := httptest.NewRecorder()
	tel.Metrics().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	for _, m := range scraped.FindAllStringSubmatch(w.Body.String(), -1) {
		names = append(names, m[1])
	}
	if len(names) < 20 {
		t.Errorf("a scrape shows only %v", names)
	}
	// Counters begin at 0 with every label that they may have: that must not be many, least of all for each of 60 regions.
	all, byRegion := strings.Count(w.Body.String(), "\nsupercluster_"), strings.Count(w.Body.String(), `region="`)
	if all > 410 || byRegion > 20 {
		t.Errorf("a fresh server shows %d series, %d of them about one other region", all, byRegion)
	}
	return names
}

// documents are those that name metrics for people, and the alert rules.
func documents(t *testing.T) []string {
	t.Helper()
	pages, err := filepath.Glob("../docs/*.md")
	nested, _ := filepath.Glob("../docs/*/*.md")
	pages = append(pages, slices.DeleteFunc(nested, func(page string) bool { return strings.Contains(page, "/adr/") })...)
	if err != nil || !slices.Contains(pages, "../docs/metrics.md") {
		t.Fatalf("the documents are %v (%v)", pages, err)
	}
	return append(pages, "../docs/alerts.yaml", "../README.md")
}
