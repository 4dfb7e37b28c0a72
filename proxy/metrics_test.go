package proxy

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/filter/access"
	"supercluster/proxy/internal/filter/firewall"
	"supercluster/proxy/internal/filter/limit"
	"supercluster/proxy/internal/overview"
	"supercluster/proxy/internal/stats"
	"supercluster/test/testutil/testio"
)

var metricName = regexp.MustCompile(`\bsupercluster_proxy_[a-z0-9_]+`)

func TestDocs_NameRegisteredMetrics(t *testing.T) {
	known, found := registeredMetrics(t), 0
	top, _ := filepath.Glob("../docs/*.md")
	nested, _ := filepath.Glob("../docs/*/*.md")
	for _, path := range slices.Concat(top, nested, []string{"../docs/alerts.yaml", "../README.md"}) {
		text := testio.ReadFile(t, path)
		for _, name := range metricName.FindAllString(string(text), -1) {
			found++
			if !known[name] {
				t.Errorf("%s names the metric %s, which the proxy does not register", path, name)
			}
		}
	}
	if found <= len(known)/2 {
		t.Errorf("the docs name only %d of %d metrics", found, len(known))
	}
}

func registeredMetrics(t *testing.T) map[string]bool {
	all := prometheus.NewRegistry()
	all.MustRegister(new(stats.Registry), certs.NewStore(), overview.Metrics(nil))
	env := filter.Env{Metrics: all, Log: slog.New(slog.DiscardHandler)}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	err := errors.Join(limit.New(env).Run(ended), firewall.New(env, Firewall{}).Run(ended), access.New(env, Access{}).Run(ended))
	if err != nil {
		t.Fatal(err)
	}
	descriptions := make(chan *prometheus.Desc, 100)
	all.Describe(descriptions)
	close(descriptions)
	known := map[string]bool{}
	for description := range descriptions {
		known[metricName.FindString(description.String())] = true
	}
	return known
}
