package engines

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/intention"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

func TestSidecar_WildcardsDoNotAnswerForMissingServices(t *testing.T) {
	for _, uses := range [][]string{nil, {"pay"}} {
		m, pay := newMeshRig(t, func(c *xds.Config) { c.Domains = []string{"sc.internal"} }), rigApp(t)
		m.r.Register(t, "pay", pay)
		m.r.Register(t, "front", rigApp(t))
		m.r.Route(t, "all", "*", "/", "front")
		m.r.Route(t, "part", "cart", "/part", "front")
		web := m.sidecar(resources.EnvoyBootstrapOptions{Service: "web", Listen: localAddress(freePort(t)), Uses: uses})
		web.awaitStatus("pay", "/", http.StatusOK)
		web.awaitStatus("db.back", "/", http.StatusOK)
		m.r.Deregister(t, "pay", pay)
		m.r.AddNamespace(t, 1, "back", 9)
		for _, host := range []string{"pay", "PAY:80", "pay.default", "other.default.rpc", "pay.service.sc.internal", "db.back", "db.back.rpc", "DB.back.db:80", "cart"} {
			web.awaitStatus(host, "/", http.StatusServiceUnavailable)
		}
		for _, host := range []string{"shop.example", "www.back.example", "www.back.de:80", "db.elsewhere.rpc", "localhost:80", "127.0.0.1", "cart"} {
			web.awaitStatus(host, "/part", http.StatusOK)
		}
		m.r.Register(t, "pay", pay)
		web.awaitStatus("pay", "/", http.StatusOK)

		m.r.Resource(t, `route {name: "all" hosts: "*" short_names: true answer {status: 202}}`)
		m.r.Resource(t, `route {name: "admin" hosts: "*" prefix: "/admin" answer {status: 403}}`)
		for host, want := range map[string][2]int{
			"intranet": {202, 503}, "INTRANET:80": {202, 503}, "cart": {202, 503}, "pay": {200, 200}, "db.back": {503, 503},
			"shop.example:80": {202, 403}, "localhost:80": {202, 403}, "[::1]:80": {202, 403},
		} {
			web.awaitStatus(host, "/", want[0])
			web.awaitStatus(host, "/admin", want[1])
		}
	}
}

func TestSidecar_Trailers(t *testing.T) {
	m := newMeshRig(t)
	m.serve("db", handler(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Trailer", "X-Sum")
		_, _ = io.WriteString(w, "body")
		w.Header().Set("X-Sum", "c0ffee")
	}))
	web := m.sidecar(resources.EnvoyBootstrapOptions{Service: "web", Listen: localAddress(freePort(t)), Services: resources.ServicesOnDemand})
	web.awaitStatus("other", "/", http.StatusNotFound)
	c := m.callerAs(t, web.listen, workload.Name{})
	for range 2 { // the first request loads the host
		if res, _ := c.send("GET /", "TE: trailers"); res == nil || res.Trailer.Get("X-Sum") != "c0ffee" { //nolint:bodyclose // send has closed it
			t.Errorf("got %+v", res)
		}
	}
}

func TestSidecar_CallerLeavesADeadApplication(t *testing.T) {
	m, upstream := newMeshRig(t), localAddress(freePort(t))
	m.r.Define(t, &pb.Service{Name: "api", Protocol: pb.Protocol_PROTOCOL_GRPC})
	serve := func() *grpc.Server {
		port, rpc := freePort(t), grpc.NewServer()
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", localAddress(port))
		if err != nil {
			t.Fatal(err)
		}
		healthpb.RegisterHealthServer(rpc, health.NewServer())
		go func() { _ = rpc.Serve(l) }()
		t.Cleanup(rpc.Stop)
		m.serve("api", port)
		return rpc
	}
	m.caller("web", "api="+upstream)
	first := serve()
	conn := testgrpc.Dial(t, upstream)
	defer conn.Close()
	works := func() bool {
		_, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{})
		return err == nil
	}
	wait.For(t, patience, "a call to the first instance", works)
	serve()
	m.awaitPublished(t)
	first.Stop()
	failed := -1
	if wait.For(t, patience, "a call to the second instance", func() bool { failed++; return works() }); failed > 10 {
		t.Errorf("%d calls failed", failed)
	}
}

func kernelCapsBackoff() bool {
	_, err := os.Stat(resources.BackoffSysctl)
	return err == nil
}

// interruptibleStreams returns a function that ends the discovery streams that are open when it is first called.
func interruptibleStreams(t *testing.T) (option grpc.ServerOption, end func()) {
	ctx, end := context.WithCancel(context.WithoutCancel(t.Context()))
	return grpc.StreamInterceptor(func(srv any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		if ctx.Err() != nil || !strings.HasSuffix(info.FullMethod, "AggregatedResources") {
			return handle(srv, s)
		}
		result := make(chan error, 1)
		go func() { result <- handle(srv, s) }()
		select {
		case err := <-result:
			return err
		case <-ctx.Done():
			return status.Error(codes.Unavailable, "this server is stopping")
		}
	}), end
}

func TestSidecar_AllowedConnectionsSurviveChanges(t *testing.T) {
	envoyBinary(t)
	parallel(t)
	interruptible, endStreams := interruptibleStreams(t)
	m := newMeshRigWith(t, []grpc.ServerOption{interruptible})
	port, upstream := freePort(t), localAddress(freePort(t))
	app, _ := greeter(t)
	m.r.Define(t, &pb.Service{Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP})
	m.r.Register(t, "db", app, withSidecarPort(port))
	m.setDefault(intention.Deny)
	applied := func(kind, name string) {
		t.Helper()
		m.awaitPublished(t)
		wait.For(t, patience, kind+" "+name+" is applied", func() bool {
			x := &pb.TrafficStatus{Kind: kind, Tenant: "default", Namespace: "default", Name: name}
			return m.Applied(t.Context(), []*pb.TrafficStatus{x}) == nil && x.GetClients() > 0 && x.GetApplied() == x.GetClients()
		})
	}
	m.Intend("web", "web", "db", intention.Allow)
	m.sidecar(resources.EnvoyBootstrapOptions{Service: "db", Instance: strconv.Itoa(app)}, "--drain-time-s", "0")
	m.sidecar(resources.EnvoyBootstrapOptions{Service: "web", Upstreams: []string{"db=" + upstream}}, "--drain-time-s", "0")
	wait.For(t, patience, "the upstream is open", func() bool {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", upstream)
		return err == nil && conn.Close() == nil
	})
	web := m.callerAs(t, upstream, workload.Name{})
	wait.For(t, patience, "the greeting", func() bool { web.dial(); return web.exchange("", "hello\n") })

	var other *meshCaller
	for n := range 3 {
		if n == 1 {
			ended := time.Now()
			endStreams()
			wait.For(t, patience, "both sidecars have a new stream", func() bool {
				all := m.Proxies()
				return len(all) == 2 && all[0].GetConnected().AsTime().After(ended) && all[1].GetConnected().AsTime().After(ended)
			})
			applied("resilience", "db")
			applied("intention", "web")
		}
		name := fmt.Sprint("other", n)
		m.r.Resource(t, `resilience {name: "db" target {kind: SERVICE name: "db"} retry {attempts: %d}}`, n+1)
		m.Intend(name, name, "db", intention.Allow)
		applied("resilience", "db")
		applied("intention", name)
		other = m.callerAs(t, localAddress(port), rigName(name))
		if wait.For(t, patience, name+" is allowed", other.greeted); !web.exchange("ping\n", "ping\n") {
			t.Fatalf("change %d closed a connection that is still allowed", n)
		}
	}
	// The rules are now the same as before the last change, which left the filter chain in place.
	m.Intend("other2", "other1", "db", intention.Allow)
	wait.For(t, patience, "the connection that is no longer allowed ends", func() bool { return !other.exchange("ping\n", "ping\n") })
	if wait.For(t, patience, "an allowed caller connects", web.greeted); other.greeted() {
		t.Error("the denied caller connected again")
	}
}

func TestSidecar_Methods(t *testing.T) {
	m := newMeshRig(t)
	m.Intend("keep", "*", "db", intention.Deny, &pb.HTTPRule{Methods: []string{"DELETE"}})
	db, web := m.serve("db", rigApp(t)), m.caller("web")
	m.r.Resource(t, `access {name: "guarded" target {kind: SERVICE name: "guarded"} deny {methods: %q}}`, "DELETE")
	m.r.Register(t, "guarded", rigApp(t))
	web.awaitStatus("db", "/", http.StatusOK)
	web.awaitStatus("guarded", "/", http.StatusOK)
	for _, http2 := range []bool{false, true} {
		transport := &http.Transport{Protocols: new(http.Protocols), DisableKeepAlives: true}
		transport.Protocols.SetHTTP1(!http2)
		transport.Protocols.SetUnencryptedHTTP2(http2)
		for _, to := range [][2]string{{db.listen, "db"}, {web.listen, "db"}, {web.listen, "guarded"}} {
			for method, want := range map[string]int{"LIST": 200, "X_Y-Z": 200, "delete": 400, "Delete": 400, "put": 400, "DELETE1": 400} {
				if to[1] == "db" && strings.EqualFold(method, "DELETE") { // the intention is checked first, and ignores the case
					want = http.StatusForbidden
				}
				req, _ := http.NewRequestWithContext(t.Context(), method, "http://"+to[0], nil)
				req.Host = to[1]
				res, err := transport.RoundTrip(req)
				if err != nil {
					t.Errorf("%s to %v, HTTP/2 %t: %v", method, to, http2, err)
					continue
				}
				body, _ := io.ReadAll(res.Body)
				if _ = res.Body.Close(); res.StatusCode != want || want == 400 && string(body) != "invalid method\n" {
					t.Errorf("%s %s to %v: %d %q, want %d", res.Proto, method, to, res.StatusCode, body, want)
				}
			}
		}
	}
}

func TestSidecar_PrivateConnections(t *testing.T) {
	m := newMeshRig(t)
	m.r.Define(t, &pb.Service{Name: "db", PrivateConnections: true})
	m.serve("db", handler(t, sayClient))
	web := m.sidecar(resources.EnvoyBootstrapOptions{Service: "web", Listen: localAddress(freePort(t)), Services: resources.ServicesOnDemand})
	web.awaitStatus("other", "/", http.StatusNotFound)
	users := map[string]int{} // by the connection that the application sees
	for user := range 3 {
		c := m.callerAs(t, web.listen, workload.Name{})
		for range 3 {
			_, conn := c.send("GET /") //nolint:bodyclose // send has closed it
			if first, used := users[conn]; used && first != user || !strings.HasPrefix(conn, "127.") {
				t.Fatalf("client %d got connection %q; so far: %v", user, conn, users)
			}
			users[conn] = user
		}
	}
	if len(users) == 9 {
		t.Error("no client kept its connection")
	}
}

func TestEnvoy_AllowedClientsKeepTheirConnections(t *testing.T) {
	m, port := newMeshRig(t), freePort(t)
	m.r.Register(t, "db", handler(t, saying("db")))
	m.r.Telemetry(t, fromText(t, &pb.Telemetry{},
		fmt.Sprintf(`name: "log" target {kind: TARGET_KIND_GATEWAY name: "edge"} access_log {to: %q}`, t.TempDir()+"/log")))
	listen := func(clients string) {
		m.r.Gateway(t, fromText(t, &pb.GatewayListener{},
			fmt.Sprintf(`name: "db" address: "127.0.0.1" port: %d protocol: LISTENER_PROTOCOL_TCP forward {service: "db"} %s`, port, clients)))
	}
	connect := func(from string) (open func() bool) {
		visitor{from: from}.awaits(t, "db", localAddress(port), "db/")
		conn, err := visitor{from: from}.dial(localAddress(port))
		if err != nil || requestOn(conn, "db/") != "db" {
			t.Fatalf("%s cannot connect: %v", from, err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return func() bool { _ = conn.SetDeadline(time.Now().Add(time.Minute)); return requestOn(conn, "db/") == "db" }
	}
	listen(`allow_clients: ["127.0.0.2", "127.0.0.4", "127.0.1.0/24"]`)
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{m.address}, Region: "dc1", Gateway: "edge"}, "--drain-time-s", "0")
	stays, removed, denied := connect("127.0.0.2"), connect("127.0.0.4"), connect("127.0.1.1")

	m.r.Resource(t, `resilience {name: "db" target {kind: SERVICE name: "db"} retry {attempts: %d}}`, 1)
	m.awaitPublished(t)
	if wait.For(t, patience, "the policy is applied", m.isApplied(t, "resilience db")); !stays() {
		t.Fatal("a change of retry.attempts closed a connection")
	}
	listen(`allow_clients: ["127.0.0.2", "127.0.0.6", "127.0.1.0/24"] deny_clients: "127.0.1.1"`)
	wait.For(t, patience, "the connections that are no longer allowed end", func() bool { return !removed() && !denied() })
	if connect("127.0.0.6"); !stays() {
		t.Error("a change of other clients closed a connection")
	}
	visitor{from: "127.0.1.1"}.gets(t, hungUp, localAddress(port), "db/")
	visitor{from: "127.0.1.2"}.gets(t, "db", localAddress(port), "db/")
	requireNoNacks(t, m.running)

	// A log that cannot be opened does not keep a restriction from the proxy.
	m.r.Telemetry(t, fromText(t, &pb.Telemetry{}, fmt.Sprintf(`name: "log" target {kind: TARGET_KIND_GATEWAY name: "edge"}
		access_log {to: %q}`, t.TempDir()+"/none/log")))
	wait.For(t, patience, "the rejection", m.isRejected(t, "telemetry log", ""))
	connect("127.0.0.2")
	listen(`allow_clients: "127.0.0.8"`)
	connect("127.0.0.8")
	visitor{from: "127.0.0.2"}.gets(t, hungUp, localAddress(port), "db/")
}

func TestEnvoy_EachDeniedClientLosesItsHTTPConnection(t *testing.T) {
	m, port := newMeshRig(t), freePort(t)
	m.r.Register(t, "web", handler(t, saying("web")))
	m.r.Route(t, "web", "web", "/", "web")
	denied := []string{"127.0.0.9"}
	listen := func() {
		m.r.Gateway(t, &pb.GatewayListener{
			Name: "web", Address: "127.0.0.1", Port: uint32(port), DenyClients: denied, TrustedNetworks: []string{"127.0.1.0/24"},
		})
	}
	listen()
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{m.address}, Region: "dc1", Gateway: "edge"}, "--drain-time-s", "0")
	for _, client := range []visitor{{from: "127.0.0.2"}, {from: "127.0.1.2"}} { // trusted proxies have their own chain
		client.awaits(t, "web", localAddress(port), "web/")
		conn, err := client.dial(localAddress(port))
		if err != nil || requestOn(conn, "web/") != "web" {
			t.Fatalf("%s cannot connect: %v", client.from, err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		denied = append(denied, client.from)
		listen()
		client.awaits(t, hungUp, localAddress(port), "web/")
		wait.For(t, patience, "the open connection of "+client.from+" ends", func() bool { return requestOn(conn, "web/") == hungUp })
	}
	visitor{}.gets(t, "web", localAddress(port), "web/")
	requireNoNacks(t, m.running)
}
