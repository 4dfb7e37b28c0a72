package xds

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// hostName returns the name of an edge's virtual host.
func hostName(host string) string { return edgeRoutes + "/" + host }

func TestHosts(t *testing.T) {
	host := hostName("shop.example")
	tests := []struct {
		duty string
		run  func(t *testing.T, d *driver)
	}{
		{"only the changed host is sent, and those that inherit from it", func(t *testing.T, d *driver) {
			more, wild := hostName("more.example"), hostName("*.example")
			d.registry.Route(t, "more", "more.example", "/more", "web")
			d.registry.Route(t, "wild", "*.example", "/wild", "web")
			d.publish()
			d.expectAcked("host [" + wild + " " + more + "]")
			d.registry.Route(t, "more", "more.example", "/more", "api")
			d.publish()
			d.expectAcked("host [" + more + "]")
			d.registry.Route(t, "wild", "*.example", "/wild", "api") // shop.example has a route for everything
			d.publish()
			d.expectAcked("host [" + wild + " " + more + "]")
		}},
		{"a host without routes is removed", func(t *testing.T, d *driver) {
			d.registry.DeleteRoute(t, "web")
			d.registry.DeleteRoute(t, "api")
			d.publish()
			d.expect("host [] -[" + host + "]")
			d.nothing() // the clusters stay until the routes are gone
			d.ack(vhs)
			d.expectAcked("cluster [] -[api web]")
		}},
		{"a host waits for its cluster, and goes before the old one", func(t *testing.T, d *driver) {
			d.registry.Register(t, "new", 9010)
			d.registry.Route(t, "web", "shop.example", "/", "new")
			d.publish()
			d.expect("cluster [new]")
			d.nothing()
			d.ack(cds)
			d.expect("host [" + host + "]")
			d.nothing()
			d.ack(vhs)
			d.expectAcked("cluster [] -[web]")
		}},
		{"a cluster stays for a while after the last route to it", func(t *testing.T, d *driver) {
			d.limits.Linger = time.Minute // requests may still be on their way to it
			d.registry.DeleteRoute(t, "api")
			d.publish()
			d.expectAcked("host [" + host + "]")
			d.nothing()
			d.now = d.now.Add(time.Minute)
			d.expectAcked("cluster [] -[api]")
		}},
		{"a client that comes back gets all hosts, and is told which are gone", func(t *testing.T, d *driver) {
			d.disconnect()
			d = d.connectEnvoy(ir.RoleEdge)
			d.send(rds, add(edgeRoutes))
			d.expectAcked("route [" + edgeRoutes + "]")
			d.send(vhs, has(map[string]string{host: "1", hostName("gone.example"): "1"}))
			d.expectAcked("host [" + host + "] -[" + hostName("gone.example") + "]")
		}},
		{"hosts follow each route configuration, since Envoy does not ask again", func(t *testing.T, d *driver) {
			d.send(rds, drops(edgeRoutes))
			d.send(rds, add(edgeRoutes))
			first := d.expectAcked("route [" + edgeRoutes + "]").versions[edgeRoutes]
			d.expectAcked("host [" + host + "]")
			// Until now a cut would have left Envoy with the versions of hosts that it has dropped.
			second := d.expectAcked("route [" + edgeRoutes + "]").versions[edgeRoutes]
			if first != resources.VersionText(0) || second == first {
				t.Errorf("the route configuration had version %s before its hosts, and %s after them", first, second)
			}
			d.expectAcked("host [" + host + "]")
		}},
		{"the first answer names something even if there is no host: Envoy waits for that", func(t *testing.T, _ *driver) {
			d := newBench(t, newRegistry(t)).connectEnvoy(ir.RoleEdge)
			d.send(vhs)
			d.expectAcked("host [] -[" + hostName("*") + "]")
			d.nothing()
		}},
	}
	for _, tt := range tests {
		t.Run(tt.duty, func(t *testing.T) {
			d := settledEdge(newBench(t, shop(t)), "hosts")
			d.t = t
			tt.run(t, d)
			d.nothing()
		})
	}
}

// In a sidecar a route for one of a service's names takes that name from the host of the service. Both are in one response.
func TestHosts_ADomainMovesInOneResponse(t *testing.T) {
	b := newBench(t, shop(t))
	d := b.connectEnvoy(ir.RoleSidecar)
	d.send(vhs)
	d.settle()
	b.registry.Route(t, "taken", "web.default", "/", "api")
	b.publish()
	d.expectAcked("host [sidecar.default.hosts/service:web sidecar.default.hosts/web.default]")
	b.registry.DeleteRoute(t, "taken")
	b.publish()
	d.expectAcked("host [sidecar.default.hosts/service:web] -[sidecar.default.hosts/web.default]")
}

// Envoy rejects a response with virtual hosts as a whole and does not say which one is bad. The others arrive nevertheless,
// after few responses.
func TestHosts_OneBadHostHoldsNoneUp(t *testing.T) {
	const hosts = 1000
	r := newRegistry(t)
	r.Register(t, "web", 9001)
	for n := range hosts {
		r.Route(t, fmt.Sprintf("r%d", n), fmt.Sprintf("h%d.example", n), "/", "web")
	}
	b := newBench(t, r)
	d := b.connectEnvoy(ir.RoleEdge)
	d.send(vhs)
	bad, have, responses := hostName("h777.example"), map[string]bool{}, 0
	take := func() {
		for a := d.next(); a != nil; a = d.next() {
			if responses++; slices.Contains(a.names, bad) {
				d.refuse(vhs, "Only unique values for domains are permitted")
				continue
			}
			for _, name := range a.names {
				have[name] = true
			}
			d.ack(vhs)
		}
	}
	take()
	if len(have) != hosts-1 || responses > 60 {
		t.Errorf("%d hosts arrived in %d responses, want %d in at most 60", len(have), responses, hosts-1)
	}
	b.registry.Route(t, "more", "more.example", "/", "web")
	b.publish()
	d.expectAcked("host [" + hostName("more.example") + "]")
	if got := d.s.types(d.now)[0]; got.GetType() != "host" || !strings.Contains(got.GetNack(), "unique") {
		t.Errorf("shown as %v", got)
	}
	later := b.connectEnvoy(ir.RoleEdge)
	later.send(vhs)
	if a := later.next(); len(a.names) != hosts || slices.Contains(a.names, bad) {
		t.Errorf("the next client gets %d hosts at first, want the %d good ones", len(a.names), hosts)
	}
	later.ack(vhs)
	later.expect("host [" + bad + "]")
	later.refuse(vhs, "Only unique values for domains are permitted")
	b.registry.Route(t, "r777", "h777.example", "/x", "web")
	b.registry.Route(t, "more", "more.example", "/x", "web")
	b.publish()
	for _, d := range []*driver{d, later} {
		d.expectAcked("host [" + bad + " " + hostName("more.example") + "]")
	}
}

// A client that rejects everything ends with a bounded number of responses.
func TestHosts_RejectingAllIsBounded(t *testing.T) {
	r := newRegistry(t)
	for n := range 300 {
		r.Route(t, fmt.Sprintf("r%d", n), fmt.Sprintf("h%d.example", n), "/", "web")
	}
	d := newBench(t, r).connectEnvoy(ir.RoleEdge)
	d.send(vhs)
	responses := 0
	for a := d.next(); a != nil; a = d.next() {
		responses++
		d.nack(vhs)
	}
	if responses != maxHostRetries+1 {
		t.Errorf("%d responses, want %d", responses, maxHostRetries+1)
	}
}

// routeCost publishes a change of one route and returns what it costs: resources built, and bytes sent to one Envoy.
func routeCost(t *testing.T, role ir.Role, routes int) (built uint64, bytes int) {
	t.Helper()
	r := newRegistry(t)
	r.Register(t, "web", 9001)
	r.Register(t, "api", 9002)
	for n := range routes {
		r.Route(t, fmt.Sprintf("r%05d", n), fmt.Sprintf("h%05d.example", n), "/", "web")
	}
	r.TakeChanges()
	b := newBench(t, r)
	d := b.connectEnvoy(role)
	for _, typ := range []resources.Type{cds, lds, vhs} {
		d.send(typ)
	}
	d.settle()
	before := b.pub.stats.built.Load()
	r.Route(t, "r00007", "h00007.example", "/api", "web")
	b.publish()
	for {
		answer, _ := d.s.next(d.now)
		if answer == nil {
			return b.pub.stats.built.Load() - before, bytes
		}
		bytes += answer.bytes
		d.nonce[vhs] = fmt.Sprint(d.s.subscriptions[vhs].nonce)
		d.ack(vhs)
	}
}
