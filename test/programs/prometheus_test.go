package programs

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
)

const prometheusConfig = `global: {scrape_interval: 1s}
scrape_configs:
  - job_name: consul
    consul_sd_configs:
      - {server: %q, scheme: https, token: %q, tls_config: {ca_file: ca.pem}, tags: [metrics], refresh_interval: 1s}
`

// testPrometheus makes few rounds of changes, because Prometheus applies them only every 5 seconds.
func testPrometheus(s *consulSession) {
	// Prometheus merges targets that have the same address.
	backend := func() *httptest.Server { return startBackend(s.session, http.StatusOK) }
	s.register("Web_App", "web-1", backend(), "metrics", "v1")
	s.register("db", "db-0", backend(), "metrics")
	s.register("hidden", "hidden", backend())
	s.Write("prometheus.yaml", fmt.Sprintf(prometheusConfig, s.address, s.token))
	address := s.FreeAddress()
	prometheus := s.start("prometheus", s.installed("prometheus/bin/prometheus"), "--config.file=prometheus.yaml", "--web.listen-address="+address)
	await := func(want ...string) {
		s.Helper()
		s.eventually("the targets", func(ctx context.Context) error {
			got, err := scrapedTargets(ctx, s.client, address)
			if err != nil {
				return err
			}
			return same(strings.Join(got, "\n"), strings.Join(want, "\n"))
		}, prometheus)
	}
	await("dc1 Web_App web-1 passing ,metrics,v1, blue", "dc1 db db-0 passing ,metrics, blue")
	for outage := range outageCount() {
		s.loseLeader()
		id := fmt.Sprint("db-", outage+1)
		s.register("db", id, backend(), "metrics")
		s.deregister(fmt.Sprint("db-", outage))
		s.setMaintenance("web-1", outage%2 == 0)
		await("dc1 Web_App web-1 "+[]string{"maintenance", "passing"}[outage%2]+" ,metrics,v1, blue", "dc1 db "+id+" passing ,metrics, blue")
	}
}

// scrapedTargets returns the labels from Consul of each target, in order. It fails unless all targets are up.
func scrapedTargets(ctx context.Context, client *http.Client, address string) (targets []string, err error) {
	_, text, err := request(ctx, client, http.MethodGet, "http://"+address+"/api/v1/targets", "")
	if err != nil {
		return nil, err
	}
	var res struct {
		Data struct {
			ActiveTargets []struct {
				Health           string
				DiscoveredLabels map[string]string
			}
		}
	}
	if err := json.Unmarshal([]byte(text), &res); err != nil {
		return nil, err
	}
	for _, target := range res.Data.ActiveTargets {
		var labels []string
		for _, name := range []string{"dc", "service", "service_id", "health", "tags", "service_metadata_team"} {
			labels = append(labels, target.DiscoveredLabels["__meta_consul_"+name])
		}
		if target.Health != "up" {
			return nil, fmt.Errorf("the target %v is %s", labels, target.Health)
		}
		targets = append(targets, strings.Join(labels, " "))
	}
	slices.Sort(targets)
	return targets, nil
}
