//go:build integration

package xds

import (
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// modelClient simulates Envoy or a gRPC client: it keeps what it accepted, follows references from clusters to
// endpoints and from listeners to routes, and answers at random times.
type modelClient struct {
	*driver
	role     ir.Role
	have     [resources.Types]map[string]string // name -> encoded resource
	versions [resources.Types]map[string]string
	// refused are the names in rejected responses that were not accepted since.
	refused [resources.Types]map[string]bool
	// nacked are the types whose last response was rejected. Types that depend on them have to wait.
	nacked [resources.Types]bool
	inHand []*answer
	// held are the resources that were last sent in an earlier version, because clients rejected the current one.
	held map[resourceKey]bool
}

func newModelClient(d *driver) *modelClient {
	c := &modelClient{driver: d, role: d.s.client.role, held: map[resourceKey]bool{}}
	for t := range c.have {
		c.have[t], c.versions[t], c.refused[t] = map[string]string{}, map[string]string{}, map[string]bool{}
	}
	c.hello()
	return c
}

// targets are the services that a gRPC client calls.
var targets = []string{"s0", "s1", "s2"}

// hello sends the first requests of a stream, including what the client has.
func (c *modelClient) hello() {
	c.inHand = nil
	switch {
	case c.role == ir.RoleGRPC:
		c.resumes = len(c.have[lds]) > 0
		for _, t := range []resources.Type{lds, rds, cds, eds} {
			c.want(t, targets...)
		}
	case c.delta:
		c.send(cds, has(c.versions[cds]))
		c.send(eds, add(sortedKeys(c.have[cds])...), has(c.versions[eds]))
		c.send(lds, has(c.versions[lds]))
		c.send(rds, add(c.routeNames()...), has(c.versions[rds]))
		if !c.s.inside && len(c.have[rds]) > 0 {
			c.send(vhs, has(c.versions[vhs]))
		}
	default:
		c.resumes = len(c.have[cds]) > 0
		c.want(cds)
		c.want(eds, sortedKeys(c.have[cds])...)
		c.want(lds)
		c.want(rds, c.routeNames()...)
	}
}

func (c *modelClient) routeNames() []string {
	if len(c.have[lds]) == 0 {
		return nil
	}
	return []string{resources.RouteName(c.role, "default")}
}

func (c *modelClient) reconnect() {
	c.disconnect()
	if c.role != ir.RoleGRPC && !c.s.inside {
		c.driver = c.connectEnvoy(c.role)
	} else {
		c.driver = c.connect(c.role, c.delta)
	}
	c.hello()
}

// take receives a response without answering it.
func (c *modelClient) take() bool {
	a := c.next()
	if a == nil {
		return false
	}
	for _, other := range c.inHand {
		if other.typ == a.typ {
			c.t.Fatalf("%v while %v is not acknowledged", a, other)
		}
	}
	for _, name := range a.names {
		e := c.s.tenant.tables[a.typ].entries[name]
		c.held[resourceKey{a.typ, name}] = e != nil && e.held != nil
	}
	c.inHand = append(c.inHand, a)
	return true
}

// reject rejects the oldest unanswered response: as a whole without a reason, or some resources by name. In the
// second case the client either accepts or drops the others; with full responses it accepts them. Of virtual hosts it
// always rejects the whole response and names none.
func (c *modelClient) reject(t *rapid.T) {
	a := c.inHand[0]
	c.inHand = c.inHand[1:]
	bad, text := append(slices.Clone(a.names), a.removed...), "no good"
	if len(a.names) > 1 && a.typ != vhs && rapid.Bool().Draw(t, "names") {
		bad = rapid.SliceOfNDistinct(rapid.SampledFrom(a.names), 1, len(a.names)-1, rapid.ID).Draw(t, "bad")
		text = "Error adding/updating cluster(s) " + strings.Join(bad, ": no good, ") + ": no good"
		if whole := !c.delta && (a.typ == cds || a.typ == lds); whole || rapid.Bool().Draw(t, "takes the others") {
			for _, name := range a.names {
				if !slices.Contains(bad, name) {
					c.keep(a, name)
				}
			}
		}
	}
	for _, name := range bad {
		c.refused[a.typ][name] = true
	}
	c.nacked[a.typ] = true
	c.reply(a.typ, &statuspb.Status{Code: 13, Message: text})
	c.checkRoutes()
}

// keep stores one resource of a response.
func (c *modelClient) keep(a *answer, name string) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(a.bodies[name])
	if err != nil {
		c.t.Fatalf("marshal: %v", err)
	}
	c.have[a.typ][name] = string(b)
	if !c.held[resourceKey{a.typ, name}] { // otherwise, the current version is still rejected
		delete(c.refused[a.typ], name)
	}
	c.versions[a.typ][name] = a.versions[name]
}

// accept applies and acknowledges the oldest unanswered response.
func (c *modelClient) accept() {
	a := c.inHand[0]
	c.inHand = c.inHand[1:]
	c.nacked[a.typ] = false
	full := !c.delta && (a.typ == cds || a.typ == lds)
	if full {
		clear(c.have[a.typ])
	}
	for name := range a.bodies {
		c.keep(a, name)
	}
	for _, name := range a.removed {
		if a.typ == eds {
			c.t.Fatalf("endpoints removed: %v", a)
		}
		delete(c.have[a.typ], name)
		delete(c.versions[a.typ], name)
		delete(c.refused[a.typ], name)
	}
	c.checkDomains()
	if a.typ == cds && c.delta {
		c.versions[cds] = onlyKeys(c.versions[cds], c.have[cds])
	}
	c.checkRoutes()
	c.follow(a)
	c.ack(a.typ)
	c.followAcked(a)
}

func onlyKeys(m, keys map[string]string) map[string]string {
	maps.DeleteFunc(m, func(k, _ string) bool { _, ok := keys[k]; return !ok })
	return m
}

// follow subscribes to the endpoints of clusters before they are acknowledged, as Envoy does for warming clusters.
func (c *modelClient) follow(a *answer) {
	if !c.delta || a.typ != cds {
		return
	}
	var fresh []string
	for _, name := range a.names {
		fresh = append(fresh, name)
		delete(c.refused[eds], name)
	}
	c.send(eds, add(fresh...), drops(a.removed...))
	for _, name := range a.removed {
		delete(c.have[eds], name)
		delete(c.refused[eds], name)
	}
}

// followAcked subscribes to what a response refers to after it was acknowledged.
func (c *modelClient) followAcked(a *answer) {
	if c.role == ir.RoleGRPC {
		return
	}
	if a.typ == cds && !c.delta {
		for name := range c.have[eds] {
			if _, ok := c.have[cds][name]; !ok {
				delete(c.have[eds], name)
				delete(c.refused[eds], name)
			}
		}
		c.want(eds, sortedKeys(c.have[cds])...)
	}
	if a.typ == rds && !c.s.inside && !c.s.subscriptions[vhs].requested {
		c.send(vhs)
	}
	if a.typ == lds {
		if c.delta {
			c.send(rds, add(c.routeNames()...))
		} else {
			c.want(rds, c.routeNames()...)
		}
	}
}

// checkRoutes checks that no route refers to a cluster that the client lacks.
func (c *modelClient) checkRoutes() {
	if c.role == ir.RoleGRPC {
		return
	}
	var hosts []*routev3.VirtualHost
	for _, b := range c.have[rds] {
		var rc routev3.RouteConfiguration
		if err := proto.Unmarshal([]byte(b), &rc); err != nil {
			c.t.Fatalf("unmarshal: %v", err)
		}
		hosts = append(hosts, rc.GetVirtualHosts()...)
	}
	for _, vh := range append(hosts, c.virtualHosts()...) {
		for _, r := range vh.GetRoutes() {
			cluster := r.GetRoute().GetCluster()
			if cluster != "" && !c.hasCluster(cluster) {
				c.t.Fatalf("%s refers to cluster %q; the client has %v", vh.GetName(), cluster, sortedKeys(c.have[cds]))
			}
		}
	}
}

func (c *modelClient) virtualHosts() []*routev3.VirtualHost {
	var all []*routev3.VirtualHost
	for _, b := range c.have[vhs] {
		var vh routev3.VirtualHost
		if err := proto.Unmarshal([]byte(b), &vh); err != nil {
			c.t.Fatalf("unmarshal: %v", err)
		}
		all = append(all, &vh)
	}
	return all
}

// checkDomains checks that no two virtual hosts have the same domain, for which Envoy would reject the response.
func (c *modelClient) checkDomains() {
	seen := map[string]string{}
	for _, vh := range c.virtualHosts() {
		for _, domain := range vh.GetDomains() {
			if other, twice := seen[domain]; twice {
				c.t.Fatalf("%s and %s both have the domain %s", other, vh.GetName(), domain)
			}
			seen[domain] = vh.GetName()
		}
	}
}

// finish accepts everything that is due, then compares the result with the cache.
func (c *modelClient) finish() {
	for len(c.inHand) > 0 || c.take() {
		for len(c.inHand) > 0 {
			c.accept()
		}
	}
	if c.rejectedAny() {
		c.reconnect() // rejected resources are not sent again on this stream; a new stream gets them
		for t := range c.refused {
			clear(c.refused[t])
			c.nacked[t] = false
		}
		for c.take() {
			c.accept()
		}
	}
	for t := range c.have {
		if t := resources.Type(t); t != vhs || !c.s.inside {
			c.compare(t)
		}
	}
}

func (c *modelClient) rejectedAny() bool {
	for t := range c.refused {
		if len(c.refused[t]) > 0 || c.nacked[t] {
			return true
		}
	}
	return false
}

func (c *modelClient) compare(t resources.Type) {
	want := map[string]string{}
	for name, e := range c.s.tenant.tables[t].entries {
		if w := &c.s.subscriptions[t]; w.available(e) && w.wants(e) || t == eds && len(c.have[cds]) > 0 && c.hasCluster(name) {
			want[name] = string(bodyOf(c.t, c.s.formOf(t, e)))
		}
	}
	have := c.have[t]
	if t == eds || t == rds && c.role == ir.RoleGRPC { // these types have no removals
		have = maps.Clone(have)
		maps.DeleteFunc(have, func(name, _ string) bool { _, ok := want[name]; return !ok })
	}
	if !maps.Equal(have, want) {
		c.t.Fatalf("%s of %s: the client has %s, the server %s", t, c.role, show(have), show(want))
	}
}

func (c *modelClient) hasCluster(name string) bool {
	_, ok := c.have[cds][name]
	return ok
}

var showSeed = maphash.MakeSeed()

func show(m map[string]string) string {
	var b strings.Builder
	for _, name := range sortedKeys(m) {
		fmt.Fprintf(&b, "%s(%x) ", name, maphash.String(showSeed, m[name])&0xffff)
	}
	return b.String()
}

// bodyOf returns the published message of an entry, encoded deterministically.
func bodyOf(t failer, e *encoded) []byte {
	var m discoveryv3.DiscoveryResponse
	if err := proto.Unmarshal(e.sotw.ReadOnlyData(), &m); err != nil {
		t.Fatalf("unmarshal: %v", err)
	}
	return m.GetResources()[0].GetValue()
}

// TestModel applies random changes and random client behaviour.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newRegistry(t)
		b := newBench(t, r)
		clients := []*modelClient{
			newModelClient(b.connectEnvoy(ir.RoleEdge)), newModelClient(b.connectEnvoy(ir.RoleSidecar)),
			newModelClient(b.connect(ir.RoleSidecar, true)), newModelClient(b.connect(ir.RoleEdge, false)),
			newModelClient(b.connect(ir.RoleGRPC, false)),
		}
		writes := &modelRegistry{t: t, r: r, instances: map[string]map[int]bool{}, routes: map[string]bool{}}
		which := rapid.IntRange(0, len(clients)-1)
		client := func(t *rapid.T) *modelClient { return clients[which.Draw(t, "client")] }
		t.Repeat(map[string]func(*rapid.T){
			"instance": func(t *rapid.T) { writes.instance(t) },
			"define":   func(t *rapid.T) { writes.define(t) },
			"route":    func(t *rapid.T) { writes.route(t) },
			"publish":  func(*rapid.T) { b.publish() },
			"take":     func(t *rapid.T) { client(t).take() },
			"wait":     func(*rapid.T) { b.now = b.now.Add(b.limits.Gate) },
			"accept": func(t *rapid.T) {
				if c := client(t); len(c.inHand) > 0 {
					c.accept()
				}
			},
			"reject": func(t *rapid.T) {
				if c := client(t); len(c.inHand) > 0 {
					c.reject(t)
				}
			},
			"resubscribe": func(t *rapid.T) {
				if c := client(t); c.delta {
					c.send(eds, add(sortedKeys(c.have[cds])...))
				}
			},
			"reconnect": func(t *rapid.T) { client(t).reconnect() },
		})
		b.publish()
		for _, c := range clients {
			c.finish()
			c.disconnect()
		}
		for _, tenant := range b.pub.tenants {
			for _, ks := range tenant.kinds {
				if ks != nil && len(ks.groups)+len(ks.listeners) > 0 {
					t.Fatalf("audiences are left after all clients went")
				}
			}
		}
	})
}

// modelRegistry makes random writes.
type modelRegistry struct {
	t         failer
	r         *registryOf
	instances map[string]map[int]bool
	routes    map[string]bool
}

func drawService(t *rapid.T) string {
	return fmt.Sprintf("s%d", rapid.IntRange(0, 4).Draw(t, "service"))
}

func (m *modelRegistry) instance(t *rapid.T) {
	service, port := drawService(t), rapid.IntRange(1, 3).Draw(t, "port")
	if m.instances[service] == nil {
		m.instances[service] = map[int]bool{}
	}
	if m.instances[service][port] && rapid.Bool().Draw(t, "leave") {
		m.r.Deregister(m.t, service, port)
		delete(m.instances[service], port)
		return
	}
	m.r.Register(m.t, service, port, func(in *pb.Instance) {
		in.Draining = rapid.Bool().Draw(t, "draining")
		in.Zone = rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "zone")
	})
	m.instances[service][port] = true
}

func (m *modelRegistry) define(t *rapid.T) {
	service := drawService(t)
	if _, ok := m.r.View().Service(registry.ServiceOf("", "", service)); ok && rapid.Bool().Draw(t, "undefine") {
		if sv, _ := m.r.View().Service(registry.ServiceOf("", "", service)); sv.Definition == nil {
			return
		}
		op, err := registry.DeleteResourceOp(m.r.View(), registry.RefTo(record.KindService, "", "", service), 0, registry.Write{})
		m.r.Write(m.t, op, err)
		return
	}
	m.r.Define(m.t, &pb.Service{
		Name: service, Protocol: pb.Protocol(rapid.IntRange(1, 4).Draw(t, "protocol")),
		Ports: []*pb.Port{{Name: "admin", Port: 8080}},
	})
}

func (m *modelRegistry) route(t *rapid.T) {
	name := fmt.Sprintf("r%d", rapid.IntRange(0, 3).Draw(t, "route"))
	if m.routes[name] && rapid.Bool().Draw(t, "delete") {
		m.r.DeleteRoute(m.t, name)
		delete(m.routes, name)
		return
	}
	m.r.Route(m.t, name, rapid.SampledFrom([]string{"h0.example", "h1.example", "*", "s0", "s1.default"}).Draw(t, "host"),
		rapid.SampledFrom([]string{"/", "/a", "/a/b"}).Draw(t, "prefix"), drawService(t))
	m.routes[name] = true
}
