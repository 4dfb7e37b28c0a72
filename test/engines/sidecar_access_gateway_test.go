package engines

import (
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// rewritingEdge runs a gateway behind one trusted proxy, which removes the prefix /app from requests for db.
func (m *meshRig) rewritingEdge(t *testing.T) *meshCaller {
	port := freePort(t)
	m.r.AddNamespace(t, 1, "front", 7)
	m.r.Resource(t, `gateway {namespace: "front" name: "edge" proxies: "*" explicit_routes: true
		listeners {name: "web" port: %d address: "127.0.0.1" trusted_hops: 1}}`, port)
	m.r.Resource(t, `route {namespace: "front" name: "db" hosts: "db" listeners: "web" match {prefix: "/app"} rewrite {prefix: "/"}
		backends {namespace: "default" service: "db"}}`)
	m.awaitPublished(t)
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{
		ID: "edge-1", Servers: []string{m.address}, Region: "dc1", Namespace: "front", Gateway: "edge",
	})
	edge := &envoy{t: t, listen: localAddress(port), client: &http.Client{Timeout: patience}}
	edge.awaitStatus("db", "/app/", http.StatusOK)
	c := &meshCaller{t: t, address: edge.listen}
	t.Cleanup(c.hangUp)
	return c
}

func TestSidecar_DeniesRewrittenPaths(t *testing.T) {
	eachEnvoyVersion(t, func(t *testing.T, _ string) {
		m := newMeshRig(t)
		m.serve("db", handler(t, showHeaders))
		edge := m.rewritingEdge(t)
		const inside, outside = "X-Forwarded-For: 192.0.2.7", "X-Forwarded-For: 198.51.100.7"
		m.protectDB(`deny {paths: "/admin"} deny {paths: "/staff" clients: "198.51.100.0/24" clients: "127.0.0.0/8"}
			allow {clients: "192.0.2.0/24" clients: "198.51.100.0/24"}`)
		edge.awaitReply(http.StatusForbidden, "GET /app/admin", inside)
		edge.awaitReply(http.StatusForbidden, "GET /app/staff", outside, "X-Envoy-External-Address: 192.0.2.7")
		edge.awaitReply(http.StatusOK, "GET /app/staff", inside)
		edge.awaitReply(http.StatusOK, "GET /app/other", outside)

		m.protectDB(`allow {paths: "/app" paths: "/public"} allow {paths: "/staff" clients: "192.0.2.0/24"}`)
		edge.awaitReply(http.StatusForbidden, "GET /app/other", inside)
		edge.awaitReply(http.StatusForbidden, "GET /app/staff", outside)
		edge.awaitReply(http.StatusOK, "GET /app/staff", inside)
		edge.awaitReply(http.StatusOK, "GET /app/public", outside)
	})
}

func TestSidecar_JudgesTheClientOfAGatewayOnASharedPort(t *testing.T) {
	app := rigApp(t)
	p := newSharedPod(t, map[string]int{"db": app, "db-rw": app})
	edge := p.rewritingEdge(t)
	const sibling = `access {name: "rw" target {kind: SERVICE name: "db-rw"} at_destination: true %s}`
	check := func(rejected, admitted string) {
		t.Helper()
		edge.awaitReply(http.StatusForbidden, "GET /app/", "X-Forwarded-For: "+rejected, "X-Envoy-External-Address: "+admitted)
		edge.awaitReply(http.StatusOK, "GET /app/", "X-Forwarded-For: "+admitted)
	}
	p.r.Resource(t, sibling, `deny {clients: "192.0.2.7" clients: "2001:db8::/48"}`)
	check("192.0.2.7", "192.0.2.70")
	check("2001:db8::7", "2001:db8:1::7")
	p.callerAs(t, localAddress(p.port), gatewayName("front")).await(http.StatusForbidden, "GET /") // it names no client
	p.protectDB(`deny {paths: "/admin"}`)
	edge.awaitReply(http.StatusForbidden, "GET /app/admin", "X-Forwarded-For: 192.0.2.70")
	check("192.0.2.7", "192.0.2.70")
	p.r.Resource(t, sibling, `allow {clients: "127.0.0.0/8"} allow {clients: "192.0.2.7"}`)
	check("192.0.2.70", "192.0.2.7")
}

func TestSidecar_DistrustsAForgeableClient(t *testing.T) {
	app := rigApp(t)
	p := newSharedPod(t, map[string]int{"db": app, "db-rw": app})
	edge := p.rewritingEdge(t)
	const (
		sibling   = `access {name: "rw" target {kind: SERVICE name: "db-rw"} at_destination: true %s}`
		transform = `transform {namespace: "front" name: "db" target {kind: ROUTE name: "db"}
			request {headers {set {key: %q value: "192.0.2.1"}}}}`
		raw = `gateway {namespace: "front" name: "raw" proxies: "none" explicit_routes: true
			listeners {name: "raw" port: 1 protocol: LISTENER_PROTOCOL_TCP forward {backends {namespace: "default" service: %q}}}}`
	)
	for _, rules := range []string{`allow {clients: "127.0.0.0/8" clients: "192.0.2.0/24"}`, `deny {clients: "198.51.100.7"}`} {
		p.r.Resource(t, sibling, rules)
		for _, forger := range [][3]string{{transform, "x-envoy-external-address", "x-other"}, {raw, "db", "other"}} {
			p.r.Resource(t, forger[0], forger[1])
			edge.awaitReply(http.StatusForbidden, "GET /app/", "X-Forwarded-For: 192.0.2.7")
			p.requireWarning(rules, `can write the client address that gateways report to service "db"`)
			p.r.Resource(t, forger[0], forger[2])
			edge.awaitReply(http.StatusOK, "GET /app/", "X-Forwarded-For: 192.0.2.7")
			p.requireWarning(rules, "")
		}
	}
	testxds.RequireNoNacks(t, p.meshRig)
}

// requireWarning checks the warning about a policy of db-rw. An empty text means that there is none.
func (p sharedPod) requireWarning(rules, want string) {
	p.t.Helper()
	var policy pb.Access
	if err := prototext.Unmarshal([]byte(`target {name: "db-rw"} at_destination: true `+rules), &policy); err != nil {
		p.t.Fatal(err)
	}
	if got := strings.Join(ir.DestinationWarnings(p.r.View(), &policy), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
		p.t.Errorf("the warning is %q, want %q", got, want)
	}
}

func TestSidecar_RejectsGatewaysOnASharedTCPPort(t *testing.T) {
	app, _ := greeter(t)
	p := newSharedPod(t, nil)
	for _, service := range []string{"db", "db-rw"} {
		p.r.Define(t, &pb.Service{Name: service, Protocol: pb.Protocol_PROTOCOL_TCP})
		p.join(service, app)
	}
	p.exposeDB("default")
	gateway, web := p.callerAs(t, localAddress(p.port), gatewayName("default")), p.callerAs(t, localAddress(p.port), rigName("web"))
	p.AwaitSidecar(localAddress(p.port), registry.ServiceOf("", "", "db"))
	wait.For(t, patience, "the gateway", gateway.greeted)
	p.r.Resource(t, `access {name: "rw" target {kind: SERVICE name: "db-rw"} at_destination: true deny {clients: "192.0.2.7"}}`)
	wait.For(t, patience, "the rejection of the gateway", func() bool { return !gateway.greeted() })
	wait.For(t, patience, "another caller", web.greeted)
	p.requireWarning(`deny {clients: "192.0.2.7"}`, `the connections of gateways to service "db" are rejected`)
	p.protectDB(`deny {clients: "192.0.2.7"}`)
	p.requireWarning(`deny {clients: "192.0.2.7"}`, "")
	wait.For(t, patience, "the gateway that rejects the same client", gateway.greeted)
	testxds.RequireNoNacks(t, p.meshRig)
}
