package engines

import (
	"fmt"
	"net"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

// choosy are the arguments of an Envoy that rejects rules of access policies and large expressions.
var choosy = []string{
	"--disable-extensions", "envoy.filters.http/envoy.filters.http.rbac",
	"--config-yaml", "layered_runtime: {layers: [{name: first, static_layer: {re2: {max_program_size: {error_level: 500}}}}]}",
}

var largeExpression = &pb.RouteMatch{Regex: "/[a-z]{900}"}

// returns waits until some addresses, as "host/path", have their statuses.
func (e *envoy) returns(what string, want map[string]int) {
	e.t.Helper()
	for address, status := range want {
		host, path, _ := strings.Cut(address, "/")
		wait.For(e.t, patience, fmt.Sprintf("%s: %d at %s", what, status, address), func() bool { code, _ := e.get(host, "/"+path); return code == status })
	}
}

func (s *running) mentions(text string) func() bool {
	return func() bool { return strings.Contains(s.says(), text) }
}

func (r *registryOf) protect(t *testing.T, route string, m *pb.Access) {
	t.Helper()
	m.Name, m.Target = route, routeTarget(route)
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: m}})
}

func farOnly() *pb.Access {
	return &pb.Access{Allow: []*pb.AccessRule{{Clients: []string{"10.0.0.0/8"}}}}
}

func TestEnvoy_FailsClosed(t *testing.T) {
	envoyBinary(t)
	id := newIssuer(t, "https://id.example")
	token := func() *pb.Access { return &pb.Access{Jwt: &pb.Jwt{Issuer: id.name, Jwks: id.keys()}} }
	for _, protocol := range []string{"DELTA_GRPC", "GRPC"} {
		t.Run(protocol, func(t *testing.T) {
			r := newRegistry(t)
			r.Register(t, "web", runBackend(t, "web").Port)
			r.Route(t, "any", "*", "/", "web")
			for _, host := range []string{"a", "b"} {
				for _, path := range []string{"open", "admin", "token"} {
					r.Route(t, host+"-"+path, host, "/"+path, "web")
				}
				r.protect(t, host+"-token", token())
			}
			s := start(t, r)
			run := func() *envoy {
				args := append([]string(nil), choosy...)
				args[3] = "{" + args[3] + ", dynamic_resources: {ads_config: {api_type: " + protocol + "}}}"
				return runEnvoyWith(t, envoyOptions(t, s.address), args...)
			}
			e := run()
			e.returns("at first", map[string]int{"a/admin": 200, "a/token": 401, "b/token": 401})

			r.protect(t, "a-admin", farOnly())
			closed := map[string]int{"a/admin": 503, "a//admin": 400, "a/open": 200, "a/token": 401, "b/admin": 200}
			e.returns("a rejected policy", closed)
			r.Route(t, "a-later", "a", "/later", "none")
			e.returns("a later change", map[string]int{"a/later": 503, "a/admin": 503, "a/open": 200})
			wait.For(t, patience, "traffic status", s.isRejected(t, "access a-admin", "rbac"))
			if protocol == "DELTA_GRPC" {
				wait.For(t, patience, "the policy is blamed", s.mentions("probably because of access a-admin"))
			}
			late := run()
			late.returns("a proxy that starts", map[string]int{"a/open": 200, "a/admin": 503})
			late.stop()

			r.Routing(t, "b-large", &pb.Route{Hosts: []string{"b"}, Match: largeExpression, Service: "web"})
			wait.For(t, patience, "the rejection of the route", s.isRejected(t, "route b-large", ""))
			e.returns("a rejection that exposes nothing", map[string]int{"b/token": 401, "b/admin": 200})
			r.protect(t, "b-admin", token())
			e.returns("a policy behind a rejected route", map[string]int{"b/admin": 401, "b/open": 200, "b/token": 401, "a/admin": 503})
			if protocol == "DELTA_GRPC" {
				wait.For(t, patience, "the route is blamed", s.mentions("hosts/b is rejected, probably because of route b-large"))
			}
			r.protect(t, "b-large", token())
			e.returns("a policy for the rejected route", map[string]int{"b/open": 503, "a/open": 200})

			r.DeleteRoute(t, "b-large")
			r.protect(t, "a-admin", token())
			e.returns("after the fixes", map[string]int{"a/admin": 401, "b/admin": 401, "b/open": 200})
			wait.For(t, patience, "the policy is applied", s.isApplied(t, "access a-admin"))
			wait.For(t, patience, "nothing is reported", func() bool { return strings.TrimSpace(s.says()) == "" })
		})
	}
}

// A server knows from the versions of a proxy's hosts which protection it has.
func TestEnvoy_FailsClosedAfterFailover(t *testing.T) {
	envoyBinary(t)
	r, id := newRegistry(t), newIssuer(t, "https://id.example")
	r.Register(t, "web", runBackend(t, "web").Port)
	for _, host := range []string{"a", "b"} {
		r.Route(t, host, host, "/", "web")
	}
	r.Route(t, "other", "a", "/other", "none")
	r.protect(t, "a", &pb.Access{Jwt: &pb.Jwt{Issuer: id.name, Jwks: id.keys()}})
	first := start(t, r)
	ahead := &registryOf{r.Clone(t)}
	ahead.Routing(t, "large", &pb.Route{Hosts: []string{"a"}, Match: largeExpression, Service: "web"})
	ahead.protect(t, "b", farOnly())
	second := start(t, ahead, func(c *xds.Config) { c.Synced = func() bool { return first.isClosed() } })
	e := runEnvoyWith(t, envoyOptions(t, first.address, second.address), choosy...)
	e.returns("at first", map[string]int{"a/": 401, "b/": 200})
	first.stop()
	e.returns("a policy that was written meanwhile", map[string]int{"b/": 503})
	wait.For(t, patience, "the rejection of the route", second.mentions("hosts/a is rejected"))
	second.acknowledged(t)
	e.returns("a policy that it has", map[string]int{"a/": 401})
	if said := second.says(); strings.Contains(said, "probably because of route large:") {
		t.Errorf("it gets a fallback although it has the protection: %s", said)
	}
}

// A listener that cannot be updated is closed if it would go on without checking its clients.
func TestEnvoy_ListenerFailsClosed(t *testing.T) {
	envoyBinary(t)
	r, ca := newRegistry(t), testca.New()
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Route(t, "web", "*", "/", "web")
	taken := testio.Listen(t)
	defer taken.Close()
	port := freePort(t)
	l := testxds.HTTPSListener("web", port, issuedFiles(t.TempDir(), ca, "shop.example"))
	r.Gateway(t, l)
	s := start(t, r)
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	serves := servesTLS(ca, port, "shop.example")
	wait.For(t, patience, "the first response", serves)
	l.Port = uint32(taken.Addr().(*net.TCPAddr).Port)
	r.Gateway(t, l)
	wait.For(t, patience, "the rejection", s.isRejected(t, "gateway edge", byEngine(t, "cannot bind", "cannot listen")))
	if !serves() {
		t.Error("a rejection that exposes nothing closes the listener")
	}
	l.Clients = &pb.ClientCertificates{Ca: testxds.PEMOf(ca.Certificate)}
	r.Gateway(t, l)
	wait.For(t, patience, "the listener is closed", func() bool { return !serves() })
	wait.For(t, patience, "proxy status", s.mentions("probably because of gateway edge: it is closed"))
	l.Port, l.Clients = uint32(port), nil
	r.Gateway(t, l)
	wait.For(t, patience, "the listener is back", serves)
	wait.For(t, patience, "the gateway is applied", s.isApplied(t, "gateway edge"))
}

// A mirror cannot pass policies, so it stops when its service gets one, even in a rejected host.
func TestEnvoy_MirrorFailsClosed(t *testing.T) {
	envoyBinary(t)
	r, copies := newRegistry(t), runBackend(t, "copies")
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Register(t, "copies", copies.Port)
	r.Routing(t, "a", &pb.Route{Hosts: []string{"a"}, Prefix: "/", Service: "web", Mirror: &pb.Mirror{Service: "copies"}})
	s := start(t, r)
	e := runEnvoyWith(t, envoyOptions(t, s.address), choosy...)
	wait.For(t, patience, "a copy arrives", func() bool { e.get("a", "/"); return copies.Hits.Load() > 0 })

	r.Routing(t, "large", &pb.Route{Hosts: []string{"a"}, Match: largeExpression, Service: "web"})
	wait.For(t, patience, "the rejection of the route", s.isRejected(t, "route large", ""))
	closed := farOnly()
	closed.Name, closed.Target = "copies", &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: "copies"}
	r.Policy(t, &pb.Resource{Value: &pb.Resource_Access{Access: closed}})
	wait.For(t, patience, "50 requests are served without a copy", func() bool {
		before := copies.Hits.Load()
		for range 50 {
			if status, _ := e.get("a", "/"); status != 200 {
				return false
			}
		}
		return copies.Hits.Load() == before
	})
}
