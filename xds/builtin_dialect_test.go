package xds

import (
	"strings"
	"testing"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// settledBuiltin connects a built-in proxy that has acknowledged everything.
func settledBuiltin(t *testing.T, r *registryOf) *driver {
	b := newBench(t, r)
	b.pub.dialect.Builtin = true
	d := b.connectNode(testxds.Node(resources.BuiltinRole), true)
	d.send(cds)
	d.send(lds)
	d.send(rds, add(resources.RouteName(ir.RoleEdge, "default")))
	d.send(vhs)
	d.settle()
	return d
}

func TestBuiltinDialect_ClosesAndNamesWhatItLacks(t *testing.T) {
	const onBackend = `name: "x" target {kind: SERVICE name: "api"} `
	for _, c := range []struct{ kind, text, field string }{
		{"transform", onBackend + `lua: "function envoy_on_request(h) end"`, "lua"},
		{"transform", onBackend + `ext_proc {service: "web"}`, "ext_proc"},
	} {
		t.Run(c.field, func(t *testing.T) {
			r := newRegistry(t)
			r.Register(t, "web", 1)
			r.Register(t, "api", 2)
			r.Route(t, "other", "other.example", "/", "web")
			r.Resource(t, `route {name: "split" hosts: "shop.example" backends {service: "web" weight: 1}
				backends {service: "api" weight: 1}}`)
			d := settledBuiltin(t, r)
			r.Resource(t, "%s {%s}", c.kind, c.text)
			d.publish()
			const name = "edge.default.hosts/shop.example"
			a := d.expectAcked("host [" + name + "]")
			closed := false
			for _, entry := range a.bodies[name].(*routev3.VirtualHost).GetRoutes() {
				if entry.GetRoute() != nil {
					t.Errorf("an entry still forwards: %v", entry)
				}
				body := entry.GetDirectResponse().GetBody().GetInlineString()
				closed = closed || entry.GetDirectResponse().GetStatus() == 503 && strings.Contains(body, c.kind+": "+c.field)
			}
			if _, marks := resources.ParseMarks(a.versions[name]); !closed || marks.Security == 0 {
				t.Errorf("marks %v, host %v", marks, a.bodies[name])
			}
			warnings := strings.Join(newNeeds(r.View(), time.Now()).warnings(d.s), "\n")
			if want := c.kind + " x: the built-in proxy does not support `" + c.field; !strings.HasPrefix(warnings, want) {
				t.Errorf("warnings %q, want %q", warnings, want)
			}
			if got := d.applied([]*driver{d}, c.kind+" x"); !strings.HasPrefix(got, "0/1") || !strings.Contains(got, c.field) {
				t.Errorf("traffic status: %s", got)
			}
		})
	}
}

func TestBuiltinDialect_ChangedListenerSendsNoHosts(t *testing.T) {
	d := settledBuiltin(t, shop(t))
	traced := testgrpc.FromText(t, &pb.Resource{}, `telemetry {name: "x" target {kind: TARGET_KIND_NAMESPACE} tracing {service: "web"}}`)
	if got := d.previewed([]*driver{d}, traced); !strings.Contains(got, "listener 127.0.0.1:10000") {
		t.Errorf("preview: %s", got)
	}
	d.registry.Policy(t, traced)
	d.publish()
	d.expectAcked("listener [" + edgeListener + "]")
	d.nothing()
	if got := newNeeds(d.registry.View(), time.Now()).warnings(d.s); len(got) != 0 {
		t.Errorf("warnings: %q", got)
	}
}

// The mark lets a server close a host whose protection a proxy has not accepted.
func TestBuiltinDialect_MarksProtectedHosts(t *testing.T) {
	for text, protects := range map[string]bool{
		`access {allow {clients: "10.0.0.0/8"}`: true, `waf {`: true, `transform {max_body_size: 1000`: false,
	} {
		r := newRegistry(t)
		r.Register(t, "web", 1)
		r.Route(t, "shop", "shop.example", "/", "web")
		d := settledBuiltin(t, r)
		r.Resource(t, `%s name: "x" target {kind: SERVICE name: "web"}}`, text)
		d.publish()
		const name = "edge.default.hosts/shop.example"
		if _, marks := resources.ParseMarks(d.expectAcked("host [" + name + "]").versions[name]); (marks.Security != 0) != protects {
			t.Errorf("%s: marks %v", text, marks)
		}
	}
}

func TestEnvoyDialect_NamesTheFieldsOfTheBuiltinProxy(t *testing.T) {
	for field, text := range map[string]string{
		"rates.delay":          `limit {rates {requests: 1 per {seconds: 1} delay {seconds: 5}}`,
		"connections.queue":    `limit {scope: LIMIT_SCOPE_GLOBAL connections {max: 1 queue: 5}`,
		"bounds.per_instance":  `resilience {bounds {per_instance: 1}`,
		"bounds.queue_timeout": `resilience {bounds {requests: 1 queue_timeout {seconds: 1}}`,
		"forward_body: spool":  `transform {forward_body: BODY_FORWARDING_SPOOL`,
		"buffer_responses":     `transform {buffer_responses: true`,
	} {
		r := shop(t)
		r.Resource(t, `%s name: "x" target {kind: SERVICE name: "web"}}`, text)
		warnings := func(d *driver) string { return strings.Join(newNeeds(r.View(), time.Now()).warnings(d.s), "\n") }
		if got := warnings(settledEdge(newBench(t, r), "hosts")); !strings.Contains(got, "`"+field+"` requires the built-in proxy") {
			t.Errorf("%s with Envoy: %q", field, got)
		}
		envoy := settledEdge(newBench(t, r), "hosts")
		if got := envoy.applied([]*driver{envoy}, strings.Fields(text)[0]+" x"); got != "1/1" { // rollouts use the same count
			t.Errorf("%s with Envoy has the traffic status %s", field, got)
		}
		if got := warnings(settledBuiltin(t, r)); got != "" {
			t.Errorf("%s with the built-in proxy: %q", field, got)
		}
	}
}
