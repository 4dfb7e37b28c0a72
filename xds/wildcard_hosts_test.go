package xds

import (
	"bytes"
	"fmt"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

var linkedDialect = resources.Dialect{Builtin: true, LinksHosts: true}

// withWildcards returns n hosts with one route each, and n redirects for all hosts.
func withWildcards(t testing.TB, n int) *registryOf {
	r := newRegistry(t)
	r.Register(t, "web", 1)
	for i := range n {
		r.Route(t, fmt.Sprint("h", i), fmt.Sprintf("h%d.example", i), "/app", "web")
		r.Resource(t, `route {name: "w%d" hosts: "*" match {path: "/old/%[1]d"} redirect {path: "/new"}}`, i)
	}
	return r
}

func edgeIn(t testing.TB, r *registryOf, dialect resources.Dialect) *driver {
	b, role := newBench(t, r), ir.RoleEdge
	b.pub.dialect = dialect
	if dialect.Builtin {
		role = resources.BuiltinRole
	}
	return b.connectNode(testxds.Node(role), true)
}

func (d *driver) publishedHost(name string) *entry {
	return d.s.tenant.tables[vhs].entries["edge.default.hosts/"+name]
}

func decodeHost(t *testing.T, message []byte) *routev3.VirtualHost {
	m := &routev3.VirtualHost{}
	if err := proto.Unmarshal(message, m); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestWildcardRoutes_SharedEncodingChangesNothing(t *testing.T) {
	r := withWildcards(t, 4)
	r.Register(t, "meshed", 2, testxds.WithSidecarPort(3))
	r.Route(t, "meshed", "h1.example", "/meshed", "meshed")
	r.Route(t, "hides", "h2.example", "/old", "web")
	r.Route(t, "wide", "*", "/wide", "web")
	r.Resource(t, `access {name: "wide" target {kind: ROUTE name: "wide"} allow {clients: "10.0.0.0/8"}}`)
	r.Resource(t, `limit {name: "w0" target {kind: ROUTE name: "w0"} scope: LIMIT_SCOPE_GLOBAL rates {requests: 5}}`)
	r.Resource(t, `transform {name: "w1" target {kind: ROUTE name: "w1"} lua: "function envoy_on_request(h) end"}`)
	r.Resource(t, `transform {name: "h3" target {kind: ROUTE name: "h3"} max_body_size: 100}`)
	for _, dialect := range []resources.Dialect{{}, {Minor: resources.OldestEnvoy}, {Stats: resources.StatsListeners}, {Builtin: true}} {
		hosts := edgeIn(t, r, dialect).s.wildcards[vhs].members
		if len(hosts) != 5 {
			t.Fatalf("%d hosts", len(hosts))
		}
		for _, e := range hosts {
			alone, err := e.res.host.writer.VirtualHost(e.res.host.host, func(string) bool { return true })
			if err != nil || !bytes.Equal(alone.Message, e.res.message) || alone.Marks != e.res.marks || alone.Missing != e.res.missing {
				t.Errorf("%+v: %s differs from the host that is built alone: %v", dialect, e.name, err)
			}
		}
	}
}

func TestWildcardRoutes_BuiltinProxyReceivesThemOnce(t *testing.T) {
	r := withWildcards(t, 3)
	r.Register(t, "meshed", 2, testxds.WithSidecarPort(3))
	r.Route(t, "meshed", "h1.example", "/meshed", "meshed")
	r.Route(t, "wide", "*", "/wide", "web")
	r.Resource(t, `limit {name: "all" target {kind: NAMESPACE} rates {requests: 5}}`)
	d := edgeIn(t, r, linkedDialect)
	d.send(vhs)
	d.settle()
	d.registry.Resource(t, `route {name: "new" hosts: "*" prefix: "/new" answer {status: 204}}`)
	d.publish()
	d.expectAcked("host [edge.default.hosts/*]")
	if own := decodeHost(t, d.publishedHost("h0.example").res.message); len(own.GetRoutes()) != 3 { // invalid, safe and other methods
		t.Errorf("the host has more than its own route: %v", own)
	}
}

func TestWildcardRoutes_AreCopiedWhereTheyDependOnTheHost(t *testing.T) {
	for name, resource := range map[string][]string{
		"preflights": {
			`route {name: "w0" hosts: "*" match {methods: "PUT"} service: "web"}`,
			`route {name: "h0" hosts: "h0.example" match {methods: "PUT"} service: "web"}`,
			`transform {name: "t" target {kind: ROUTE name: "w0"} cors {origins: "*"}}`,
		},
		"files": {
			`route {name: "w0" hosts: "*" files {root: "/var/www"}}`,
			`access {name: "a" target {kind: ROUTE name: "h0"} allow {clients: "10.0.0.0/8"}}`,
		},
	} {
		r := withWildcards(t, 1)
		for _, text := range resource {
			r.Resource(t, "%s", text)
		}
		d := edgeIn(t, r, linkedDialect)
		if m := decodeHost(t, d.publishedHost("h0.example").res.message); m.GetMetadata() != nil {
			t.Errorf("%s: the host refers to another", name)
		}
	}
}

// The marks and the fallbacks of a host cannot see the routes that it refers to.
func TestWildcardRoutes_RejectedHostExposesNothing(t *testing.T) {
	r := withWildcards(t, 1)
	r.Route(t, "wide", "*", "/wide", "web")
	r.Resource(t, `route {name: "files" hosts: "*" prefix: "/files" files {root: "/var/www"}}`)
	r.Resource(t, `access {name: "a" target {kind: ROUTE name: "h0"} allow {clients: "10.0.0.0/8"}}`)
	d := edgeIn(t, r, linkedDialect)
	d.send(vhs)
	d.settle()
	r.Forget(t, "route", "default", "files")
	d.publish()
	for a := d.next(); a != nil; a = d.next() {
		if a.bodies["edge.default.hosts/h0.example"] != nil {
			d.refuse(vhs, "no good")
		} else {
			d.ack(vhs)
		}
	}
	e := d.publishedHost("h0.example")
	if !e.isRefused() || e.held != nil {
		t.Errorf("refused: %t; a version with a copy of the routes is kept: %t", e.isRefused(), e.held != nil)
	}
	r.Resource(t, `route {name: "h0" hosts: "h0.example" match {regex: "/wide/.*"} service: "web"}`)
	r.Resource(t, `access {name: "a" target {kind: ROUTE name: "h0"} allow {clients: "10.0.0.0/8"}}`)
	d.publish()
	fallback := partialHost{base: e.res, host: e.res.host, fallback: resources.SkipExpressions}
	if m := decodeHost(t, fallback.built().res.message); e.res.host.host.Inherited == nil || m.GetMetadata() != nil {
		t.Errorf("the fallback was chosen without the inherited routes: %v", m)
	}
}

// BenchmarkWildcardRoutes measures the server's cost of changing one of n routes for `*` among n hosts.
func BenchmarkWildcardRoutes(b *testing.B) {
	for _, c := range []struct {
		name    string
		dialect resources.Dialect
		n       int
	}{{"builtin", linkedDialect, 300}, {"builtin", linkedDialect, 3000}, {"envoy", resources.Dialect{}, 300}} {
		b.Run(fmt.Sprintf("%s/n=%d", c.name, c.n), func(b *testing.B) {
			d := edgeIn(b, withWildcards(b, c.n), c.dialect)
			b.ReportAllocs()
			for n := 0; b.Loop(); n++ {
				d.registry.Resource(b, `route {name: "w0" hosts: "*" match {path: "/changed/%d"} redirect {path: "/new"}}`, n)
				d.publish()
			}
			size := 0
			for _, e := range d.s.wildcards[vhs].members {
				size += len(e.res.message)
			}
			b.ReportMetric(float64(size), "host-bytes")
		})
	}
}
