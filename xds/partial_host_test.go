package xds

import (
	"context"
	"testing"
	"time"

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
		b.registry.Register(t, "new", 9010)
		b.registry.Route(t, "new", "new.example", "/", "new")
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
		b.registry.Route(t, "more", "more.example", "/", "web")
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
	w, err := resources.Dialect{}.HostWriter(ir.RoleEdge, "default")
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
