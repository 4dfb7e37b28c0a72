package xds

import (
	"fmt"
	"net/http"
	"regexp"
	"sync"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/resources"
)

func TestEnvoy_WorkingSetOutlivesServers(t *testing.T) {
	d := newDemandRig(t)
	for _, name := range []string{"called", "deleted", "later", "never"} {
		d.r.register(t, name, d.app)
	}
	d.r.routing(t, "wide", &pb.Route{Hosts: []string{"*.example.org"}, Service: "called"})
	other := start(t, d.r, patientLoading, func(c *Config) { c.Authority = d.ca })
	d.run(declaring, other.address)
	first := d.running
	if first.ProxyCount() == 0 {
		first, other = other, first
	}
	for _, host := range []string{"called", "deleted", "www.example.org"} {
		d.first(t, host, "/", "200")
	}
	first.stop()
	d.r.deregister(t, "deleted", d.app)
	d.awaitStatus("deleted", "/", http.StatusNotFound)
	d.first(t, "later", "/", "200")
	if w := workingSetOf(other); w.GetHosts() != 4 || w.GetClusters() != 3 {
		t.Errorf("after reconnecting the sidecar has %v", w)
	}
	other.stop()
	for _, host := range []string{"declared", "declared.default", "called", "later", "www.example.org"} {
		d.first(t, host, "/", "200")
	}
}

func TestEnvoy_ReconnectsWithAWorkingSet(t *testing.T) {
	d, tap := newDemandRig(t), &wiretap{}
	for _, name := range []string{"called", "later"} {
		d.r.register(t, name, d.app)
	}
	d.r.routing(t, "wide", &pb.Route{Hosts: []string{"*.example.org"}, Service: "called"})
	cfg := testConfig(t, d.r)
	patientLoading(&cfg)
	cfg.Authority, cfg.Synced = d.ca, d.isClosed
	other := startWith(t, cfg, tap.option())
	d.run(declaring, other.address)
	calls := func() {
		d.first(t, "called", "/", "200")
		d.first(t, "www.example.org", "/", "200")
		d.first(t, "unknown", "/", "404")
	}
	calls()
	d.awaitQuiet(t, time.Time{})
	d.running.stop()
	other.awaitQuiet(t, time.Time{})
	if sent := tap.take(); len(sent) > 0 {
		t.Errorf("a current sidecar was sent %q", sent)
	}
	d.first(t, "later", "/", "200")
	calls()
}

func TestEnvoy_LoadingTimesOut(t *testing.T) {
	d := newDemandRig(t, func(c *Config) { c.Limits.Load = 50 * time.Millisecond })
	d.r.register(t, "never", d.app)
	d.run(declaring)
	d.running.stop()
	for _, host := range []string{"never", "unknown", "never"} {
		d.first(t, host, "/", "503 the sidecar cannot load this host")
	}
	d.first(t, "declared", "/", "200")
}

// A sidecar whose namespace becomes large keeps what it has, and loads the rest on demand.
func TestEnvoy_NamespaceGrows(t *testing.T) {
	d := newDemandRig(t, func(c *Config) { c.Limits.LargeNamespace = 3 })
	d.r.register(t, "old", d.app)
	d.r.routing(t, "wide", &pb.Route{Hosts: []string{"*.example.org"}, Service: "old"})
	d.run(resources.EnvoyBootstrapOptions{})
	if w := workingSetOf(d.running); w.GetMode() != "all" {
		t.Fatalf("in a small namespace: %v", w)
	}
	for n := range 5 {
		d.r.register(t, fmt.Sprint("new", n), d.app)
	}
	for range 200 {
		d.first(t, "www.example.org", "/", "200")
	}
	d.awaitStatus("new3", "/", http.StatusOK)
	d.first(t, "www.example.org", "/", "200")
	if w := workingSetOf(d.running); w.GetMode() != "on-demand" || w.GetHosts() != 4 {
		t.Errorf("in a large namespace: %v", w)
	}
}

func TestEnvoy_SurvivesAFloodOfHosts(t *testing.T) {
	d := newDemandRig(t)
	d.r.register(t, "other", d.app)
	d.run(declaring)
	connected := d.Proxies()[0].GetConnected().AsTime()
	var all sync.WaitGroup
	for worker := range 16 {
		all.Go(func() {
			for n := range maxAskedNames / 12 {
				d.first(t, fmt.Sprintf("unknown-%d-%d", worker, n), "/", "404")
			}
		})
	}
	all.Wait()
	d.first(t, "other", "/", "200")
	if p := d.Proxies()[0]; p.GetWorkingSet().GetMode() != "all" || !p.GetConnected().AsTime().Equal(connected) || len(p.GetWarnings()) != 1 {
		t.Errorf("the status is %v", p)
	}
}

// A request must outlast the time in which Envoy notices that its server hangs, and then connects to another.
func TestLimits_LoadOutlastsKeepalive(t *testing.T) {
	bootstrap, err := resources.EnvoyBootstrap(resources.EnvoyBootstrapOptions{ID: "a", Servers: []string{"127.0.0.1:1"}, Listen: "127.0.0.1:2"})
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`connection_keepalive:\s+interval: (\S+)\s+timeout: (\S+)`).FindSubmatch(bootstrap)
	if found == nil {
		t.Fatalf("no keepalive in %s", bootstrap)
	}
	interval, _ := time.ParseDuration(string(found[1]))
	timeout, _ := time.ParseDuration(string(found[2]))
	const jitter, reconnect = 1.15, 3 * time.Second
	if load, need := (Limits{}).withDefaults().Load, time.Duration(jitter*float64(interval))+timeout+reconnect; timeout == 0 || load < need {
		t.Errorf("a request waits %s, but Envoy may need %s", load, need)
	}
}
