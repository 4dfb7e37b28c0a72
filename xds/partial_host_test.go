package xds

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"supercluster/internal/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// Proxies of the same version reject the same clusters: they share a partial host, and further clients cost nothing. Only
// hosts that lead to the cluster are affected.
func TestPartialHost_IsShared(t *testing.T) {
	for _, protocol := range protocols {
		b := newBench(t, shop(t))
		var clients []*driver
		for range 50 {
			clients = append(clients, settledEdge(b, protocol))
		}
		b.registry.register(t, "new", 9010)
		b.registry.route(t, "new", "new.example", "/", "new")
		b.publish()
		if n := b.cache.partial.built; n != 0 {
			t.Fatalf("the publisher built %d", n)
		}
		for _, d := range clients {
			d.next()
			d.refuse(cds, "new: no good")
			for a := d.next(); a.typ == cds; a = d.next() {
				d.ack(cds)
			}
			if d.ack(d.s.carrier()); d.led != "api,web" {
				t.Fatalf("%s: the routes lead to %s", protocol, d.led)
			}
		}
		b.registry.route(t, "more", "more.example", "/", "web")
		b.publish()
		for _, d := range clients {
			d.expectRoutes("api,web,web")
		}
		if n := b.cache.partial.built; n != 1 {
			t.Errorf("%s: %d partial hosts for clients that lack the same cluster, want 1", protocol, n)
		}
	}
}

// At most maxPartialHosts are kept for a host, and the next build waits three times as long as the last one took.
func TestPartialHost_IsBounded(t *testing.T) {
	w, err := resources.NewHostWriter(ir.RoleEdge, "default")
	if err != nil {
		t.Fatal(err)
	}
	source := newHostSource(w, ir.Host{Name: "a.example", Domains: []string{"a.example"}, Routes: []ir.Route{{Prefix: "/", Cluster: "a", Target: "a"}}})
	o := newPartialHosts()
	for n := range 3 * maxPartialHosts {
		h := partialHost{base: &encoded{version: uint64(n)}, host: source, without: []string{"a"}}
		o.build(context.Background(), func() []partialHost { return []partialHost{h} })
		if made := o.find(h); made == nil || made.res == h.base {
			t.Fatalf("host %d was not made", n)
		}
	}
	if len(source.partial) != maxPartialHosts {
		t.Errorf("%d forms are kept, want %d", len(source.partial), maxPartialHosts)
	}
	now := time.Now()
	o.done(now, time.Hour)
	if wait := o.next.Sub(now); wait != buildPauseFactor*time.Hour {
		t.Errorf("after hosts that took an hour the next wait %v", wait)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	built := o.built
	o.build(ctx, func() []partialHost { return []partialHost{{base: &encoded{}, host: source}} })
	if o.built != built {
		t.Error("it did not wait")
	}
}

// badCluster returns a cluster that passes validation but that Envoy rejects, since its load balancing does not fit
// its discovery type.
func badCluster(t *testing.T, name string) *resources.Resource {
	t.Helper()
	value, err := proto.Marshal(&clusterv3.Cluster{
		Name: name, ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}, LbPolicy: clusterv3.Cluster_CLUSTER_PROVIDED,
	})
	if err != nil {
		t.Fatal(err)
	}
	field := func(b []byte, n protowire.Number, v string) []byte {
		return protowire.AppendString(protowire.AppendTag(b, n, protowire.BytesType), v)
	}
	message := string(field(field(nil, 1, cds.URL()), 2, string(value)))
	return &resources.Resource{
		Name: name, Version: 1, SotW: field(nil, 2, message),
		Delta: field(nil, 2, string(field(field(field(nil, 3, name), 1, resources.VersionText(1)), 2, message))),
	}
}

// A real Envoy that rejects a cluster gets no route to it and everything else at once. The list of proxies names the
// cluster.
func TestEnvoy_RejectedCluster(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.register(t, "web", runBackend(t, "web").port)
	r.register(t, "bad", runBackend(t, "bad").port) // no route leads to it yet, so an edge does not get it
	r.route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == http.StatusOK })
	session := s.snapshot()[0].session.Load()
	session.cache.publish(session.tenant, batch{puts: []put{{typ: cds, res: badCluster(t, "bad")}}})

	good := runBackend(t, "good")
	r.register(t, "good", good.port)
	r.route(t, "bad", "bad.example", "/", "bad")
	r.route(t, "good", "good.example", "/", "good")
	wait.For(t, patience, "the route to the rejected cluster answers by itself", func() bool {
		code, body := e.get("bad.example", "/")
		return code == http.StatusServiceUnavailable && body == "no service bad\n"
	})
	for n := range 5 {
		began, host := time.Now(), fmt.Sprintf("n%d.example", n)
		r.route(t, fmt.Sprintf("n%d", n), host, "/", "good")
		wait.For(t, patience, "another route", func() bool { code, _ := e.get(host, "/"); return code == http.StatusOK })
		if took := time.Since(began); took > s.limits.Gate/2 {
			t.Errorf("a route that has nothing to do with the rejected cluster took %v", took)
		}
	}
	for _, pt := range s.Proxies()[0].GetTypes() {
		if pt.GetType() == "cluster" && !strings.Contains(pt.GetNack(), "bad") {
			t.Errorf("shown as %v", pt)
		}
		t.Log(pt)
	}
}
