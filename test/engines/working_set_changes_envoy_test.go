package engines

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds"
	"supercluster/xds/resources"
)

func TestEnvoy_WorkingSetOutlivesServers(t *testing.T) {
	large := func(c *xds.Config) { c.Limits.LargeNamespace = 2 } // the sidecar has more, but not all
	d := newDemandRig(t, large)
	for _, name := range []string{"called", "deleted", "later", "never"} {
		d.r.Register(t, name, d.app)
	}
	d.r.Routing(t, "wide", &pb.Route{Hosts: []string{"*.example.org"}, Service: "called"})
	other := start(t, d.r, patientLoading, large, func(c *xds.Config) { c.Authority = d.ca })
	d.run(declaring, other.address)
	first := d.running
	if first.ProxyCount() == 0 {
		first, other = other, first
	}
	for _, host := range []string{"called", "deleted", "www.example.org"} {
		d.first(t, host, "/", "200")
	}
	first.stop()
	d.r.Deregister(t, "deleted", d.app)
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

func TestEnvoy_LoadingTimesOut(t *testing.T) {
	d := newDemandRig(t, func(c *xds.Config) { c.Limits.Load = 50 * time.Millisecond })
	d.r.Register(t, "never", d.app)
	d.run(declaring)
	d.running.stop()
	for _, host := range []string{"never", "unknown", "never"} {
		d.first(t, host, "/", "503 the sidecar cannot load this host")
	}
	d.first(t, "declared", "/", "200")
}

// A sidecar whose namespace becomes large keeps what it has, and loads the rest on demand.
func testEnvoy_NamespaceGrows(t *testing.T) {
	d := newDemandRig(t, func(c *xds.Config) { c.Limits.LargeNamespace = 3 })
	d.r.Register(t, "old", d.app)
	d.r.Routing(t, "wide", &pb.Route{Hosts: []string{"*.example.org"}, Service: "old"})
	d.run(resources.EnvoyBootstrapOptions{})
	if w := workingSetOf(d.running); w.GetMode() != "all" {
		t.Fatalf("in a small namespace: %v", w)
	}
	for n := range 5 {
		d.r.Register(t, fmt.Sprint("new", n), d.app)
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

func testEnvoy_SurvivesAFloodOfHosts(t *testing.T) {
	const maxAskedNames = 2000 // the most hosts that a sidecar loads on demand
	d := newDemandRig(t)
	d.r.Register(t, "other", d.app)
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
