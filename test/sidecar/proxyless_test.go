package sidecar

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/xds"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"
)

func TestProxyless_Intentions(t *testing.T) {
	u := newUser(t)
	port := u.serveGRPC(u.xdsServer(u.join("db", "--instance", "db-1")), "tcp", "127.0.0.1:0")
	u.until("a warning about the instance", func() bool {
		return strings.Contains(u.expect(0, "", "proxy", "status"), "db-"+u.namespace+": instance db/db-1 is not registered with --proxyless")
	})
	u.registerAt("db", "db-1", port, "--proxyless", "--check", "tcp", "--check-interval", "100ms")
	web, batch := u.dial(u.join("web"), "db", ""), u.dial(u.join("batch"), "db", "")
	first := u.reaches(codes.OK, web)
	if !strings.HasSuffix(first.id, "/ns/"+u.namespace+"/service/db") {
		t.Fatalf("the server is %q", first.id)
	}
	u.reaches(codes.PermissionDenied, web, "x-forwarded-client-cert", "URI=spiffe://forged")
	u.reaches(codes.Unavailable, u.connect("127.0.0.1:"+port))

	const intention = "{kind: intention, name: web-db, source: web, destination: db, "
	u.apply(intention + "action: deny}")
	u.reaches(codes.PermissionDenied, web)
	u.reaches(codes.OK, batch)
	u.apply(intention + "action: deny, http: [{prefix: /grpc.health.v1.Health, methods: [POST], headers: {X-Plan: free}}]}")
	u.reaches(codes.OK, web, "x-plan", "paid")
	u.reaches(codes.PermissionDenied, web, "x-plan", "free")
	// gRPC cannot compare this header, so the deny applies without it.
	u.apply(intention + "action: deny, http: [{path: /grpc.health.v1.Health/Check, headers: {x-trace-bin: AAAA}}]}")
	u.reaches(codes.PermissionDenied, web)
	u.expect(0, "cannot match the headers *-bin", "proxy", "status", "db-"+u.namespace)
	u.apply(intention + "action: audit}")
	u.reaches(codes.OK, web)
	u.expect(0, "does not log calls for audit", "proxy", "status", "db-"+u.namespace)
	u.apply(intention + "action: allow, http: [{regex: '.*/Check'}]}\n---\n{kind: intention, name: rest, source: '*', destination: db, action: deny}")
	u.reaches(codes.PermissionDenied, batch)
	if last := u.reaches(codes.OK, web); last.local != first.local {
		t.Errorf("the connection has changed from %s to %s", first.local, last.local)
	}
}

func TestProxyless_ServerAddresses(t *testing.T) {
	u := newUser(t)
	db, web := u.join("db"), u.join("web")
	addresses := map[string]string{"tcp4": "0.0.0.0:0"}
	if l, err := net.Listen("tcp", "[::1]:0"); err == nil && l.Close() == nil {
		addresses["tcp"] = "[::]:0"
	}
	for network, address := range addresses {
		port := u.serveGRPC(u.xdsServer(db), network, address)
		u.registerAt("db", "db-1", port, "--proxyless")
		conn := u.dial(web, "db", "")
		u.until("a call to "+address, func() bool { r := check(conn); return r.err == nil && r.port == port })

		// The server has a valid certificate, but not that of this service.
		u.registerAt("other", "other-1", port, "--proxyless")
		conn = u.dial(web, "other", "")
		u.until("a rejected certificate", func() bool {
			return strings.Contains(status.Convert(check(conn).err).Message(), "do not match any of the accepted SANs")
		})
	}
	withoutCredentials, err := xds.NewGRPCServer(xds.BootstrapContentsForTesting(db))
	u.Must(err)
	port := u.serveGRPC(withoutCredentials, "tcp", "127.0.0.1:0")
	u.reaches(codes.PermissionDenied, u.connect("127.0.0.1:"+port))
}

func TestProxyless_OnlyTheOwnListener(t *testing.T) {
	u := newUser(t)
	ads := discoveryv3.NewAggregatedDiscoveryServiceClient(u.connect(server))
	const listener, route = "envoy.config.listener.v3.Listener", "envoy.config.route.v3.RouteConfiguration"
	own := "grpc/server/" + u.namespace + "/db"
	for _, tt := range []struct {
		service, typ, name string
		want               codes.Code
	}{
		{"db", listener, own + "/0.0.0.0:80", codes.OK},
		{"db", route, own, codes.OK},
		{"web", listener, own + "/0.0.0.0:80", codes.PermissionDenied},
		{"web", route, own, codes.PermissionDenied},
		{"", route, own, codes.PermissionDenied},
		{"db", route, "grpc/server/default/db", codes.PermissionDenied},
		{"db", listener, own + "/db:80", codes.InvalidArgument},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		t.Cleanup(cancel) // the streams stay open, so that the resources exist
		stream, err := ads.StreamAggregatedResources(ctx)
		u.Must(err)
		fields, err := structpb.NewStruct(map[string]any{"sc.role": "grpc", "sc.namespace": u.namespace, "sc.service": tt.service})
		u.Must(err)
		u.Must(stream.Send(&discoveryv3.DiscoveryRequest{
			Node:    &corev3.Node{Id: "raw", Metadata: fields},
			TypeUrl: "type.googleapis.com/" + tt.typ, ResourceNames: []string{tt.name},
		}))
		if r, err := stream.Recv(); status.Code(err) != tt.want || err == nil && len(r.GetResources()) != 1 {
			t.Errorf("%+v: got %d resources and %v", tt, len(r.GetResources()), err)
		}
	}
}

// A server must keep its listener when it reconnects, and when the process also dials a service that does not exist.
func TestProxyless_ListenerSurvivesOtherSubscriptions(t *testing.T) {
	u := newUser(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(u.connect(server)).StreamAggregatedResources(ctx)
	u.Must(err)
	fields, err := structpb.NewStruct(map[string]any{"sc.role": "grpc", "sc.namespace": u.namespace, "sc.service": "db"})
	u.Must(err)
	request := &discoveryv3.DiscoveryRequest{
		Node: &corev3.Node{Id: "raw", Metadata: fields}, TypeUrl: "type.googleapis.com/envoy.config.listener.v3.Listener", VersionInfo: "earlier",
	}
	for _, name := range []string{"grpc/server/" + u.namespace + "/db/[::]:80", "missing"} {
		request.ResourceNames = append(request.ResourceNames, name)
		u.Must(stream.Send(request))
		r, err := stream.Recv()
		u.Must(err)
		request.ResponseNonce = r.GetNonce()
		if !slices.ContainsFunc(r.GetResources(), func(packed *anypb.Any) bool {
			var l listenerv3.Listener
			return packed.UnmarshalTo(&l) == nil && l.GetAddress().GetSocketAddress().GetAddress() == "::"
		}) {
			t.Errorf("after subscribing to %s, the server's listener is missing", name)
		}
	}
}

func TestProxyless_JoinsTheMeshWithoutAFailedCall(t *testing.T) {
	u := newUser(t)
	one, two := u.plainServer(), u.plainServer()
	u.registerAt("db", "db-1", one)
	u.registerAt("db", "db-2", two)
	conn := u.dial(u.join("web"), "db", "")
	u.reaches(codes.OK, conn)
	mutual := u.serveGRPC(u.xdsServer(u.join("db")), "tcp", "127.0.0.1:0")
	u.until("the server to get its listener", func() bool {
		out, _ := u.command(binary, "proxy", "status", "db-"+u.namespace).Output() // it may not be connected yet
		return strings.Count(string(out), " ACK ") == 2
	})
	defer load(t, func() result { return check(conn) })()
	uses := func(port string) {
		t.Helper()
		u.until("a call to "+port, func() bool { r := check(conn); return r.port == port && (r.id != "") == (port == mutual) })
	}
	for range 2 {
		u.registerAt("db", "db-3", mutual, "--proxyless")
		uses(two) // a third of the instances is not enough
		u.expect(0, "", "service", "deregister", "db", "db-2")
		uses(mutual)
		u.registerAt("db", "db-2", two)
		uses(two)
	}
	u.expect(0, "", "service", "deregister", "db", "db-3")
	u.expect(0, "", "service", "deregister", "db", "db-2")
	for range 2 { // the only instance changes
		uses(one)
		u.registerAt("db", "db-1", mutual, "--proxyless")
		uses(mutual)
		u.registerAt("db", "db-1", one, "--proxyless=false")
	}
	u.registerAt("db", "db-2", two)
	u.registerAt("db", "db-3", mutual, "--proxyless")
	u.apply("{kind: mesh, name: db, target: {kind: service, name: db}, mtls: strict}")
	uses(mutual)
}

func TestProxyless_WithSidecars(t *testing.T) {
	t.Parallel()
	for _, engine := range []string{envoy, builtin} {
		t.Run(engine, func(t *testing.T) { testProxylessWithSidecar(newUser(t), engine) })
	}
}

func testProxylessWithSidecar(u *user, engine string) {
	t := u.T
	u.apply("{kind: service, name: db, protocol: grpc}\n---\n{kind: service, name: cart, protocol: grpc}")
	sidecar, listen := u.FreePort(), u.FreePort()
	u.registerAt("cart", "cart-1", u.plainServer(), "--sidecar-port", sidecar, "--named-port", "admin="+u.plainServer())
	db := u.join("db")
	u.registerAt("db", "db-1", u.serveGRPC(u.xdsServer(db), "tcp", "127.0.0.1:0"), "--proxyless")
	u.sidecar(engine, "cart-1", "--service cart --instance cart-1 --listen 127.0.0.1:%s", listen)

	toCart, toDB := u.dial(db, "cart", ""), u.connect("127.0.0.1:"+listen, grpc.WithAuthority("db"))
	if r := u.reaches(codes.OK, toCart); r.port != sidecar || !strings.HasSuffix(r.id, "/service/cart") {
		t.Errorf("the call went to %+v", r)
	}
	u.reaches(codes.OK, toDB)
	// Without SNI, the sidecar would forward this call to the default port.
	if r := check(u.dial(db, "cart", "admin")); status.Code(r.err) != codes.Unavailable || r.port != "" {
		t.Errorf("a call to a named port: %+v", r)
	}
	u.apply("{kind: intention, name: a, source: db, destination: cart, action: deny}\n---\n{kind: intention, name: b, source: cart, destination: db, action: deny}")
	u.reaches(codes.PermissionDenied, toCart)
	u.reaches(codes.PermissionDenied, toDB)
}

func TestProxyless_Commands(t *testing.T) {
	u := newUser(t)
	once := []string{"agent", "--once", "--service", "web", "--cert-dir", "certs", "--cert-reload"}
	u.expect(2, "was not reloaded", append(once, "false")...)
	certificate := u.Read("certs/cert.pem")
	for range 2 { // the first repeats the failed reload
		u.expect(0, "", append(once, "echo reloaded >> reloads")...)
	}
	if u.Read("reloads") != "reloaded\n" || certificate == "" || u.Read("certs/cert.pem") != certificate {
		t.Errorf("the reloads are %q, or the certificate was not reused", u.Read("reloads"))
	}
	u.Must(os.RemoveAll(u.Group.Dir + "/certs"))
	u.Write("agent.yaml", "certificates: [{service: web, directory: certs, reload: cat certs/cert.pem certs/ca.pem > loaded}]")
	u.start("agent", "--config", "agent.yaml")
	u.await("loaded", "END CERTIFICATE")
	u.expect(2, "both --service and --cert-dir", "agent", "--service", "web")
	u.expect(2, "there are none", "agent", "--service", "web", "--cert-dir", "certs", "--dry-run")
	u.expect(2, "--cert-dir", "proxy", "bootstrap", "--grpc", "a", "--service", "web")
	u.expect(2, "requires --grpc and --service", "proxy", "bootstrap", "--grpc", "a", "--cert-dir", "certs")
	register := []string{"service", "register", "db", "--address", "127.0.0.1", "--port", u.FreePort(), "--proxyless", "--check"}
	u.expect(2, "can never pass", append(register, "grpc")...)
	u.expect(0, "", append(register, "ttl:1m")...)
}

// The sidecar runs as an account that no service is named after, and the client sends no server name.
func TestProxyless_ReachesTheDefaultServiceOfASidecar(t *testing.T) {
	onEachPair(t, func(u *user, e engines) {
		port := u.FreePort()
		const instance = "{kind: instance, id: pod, address: 127.0.0.1, identity: account, " +
			"sidecar_port: %s, service: %s, port: %s, metadata: {%s}}"
		u.apply("{kind: service, name: db, protocol: grpc}")
		u.apply(fmt.Sprintf(instance, port, "admin", u.serveHTTP(http.NotFound), ""))
		u.apply(fmt.Sprintf(instance, port, "db", u.plainServer(), "supercluster.io/default-service: 'true'"))
		u.sidecar(e.callee, "pod-"+u.namespace, "--service account --instance pod")
		web := u.dial(u.join("web"), "db", "")
		if r := u.reaches(codes.OK, web); !strings.HasSuffix(r.id, "/service/account") {
			u.Errorf("the server is %q", r.id)
		}
		u.apply("{kind: intention, name: web-db, source: web, destination: db, action: deny}")
		u.reaches(codes.PermissionDenied, web)
	})
}
