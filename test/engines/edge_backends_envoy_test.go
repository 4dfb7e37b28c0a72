package engines

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

func TestEnvoy_EdgeBackends(t *testing.T) {
	g := runEdge(t)
	for name, test := range map[string]func(*testing.T, *edgeRig){
		"PROXY protocol": testSendsProxyProtocol, "sockets": testSocketInstances, "PROXY protocol and sockets": testProxyProtocolAndSockets,
		"backups": testBackupsWithoutChecks, "checked backups": testCheckedBackups, "Patroni": testPatroni, "check types": testProxyCheckTypes,
		"source hash": testSourceHash, "host names": testHostNamesOnConnections,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(t, g) })
	}
}

// check gives a service a quick proxy check.
func (g *edgeRig) check(t *testing.T, service, text string) {
	t.Helper()
	g.Resilient(t, service, fromText(t, &pb.Resilience{}, quickCheck(text)))
}

func quickCheck(text string) string {
	return "proxy_check {interval {nanos: 100000000} timeout {seconds: 10} rise: 1 fall: 1 " + text + "} "
}

// settles waits until 10 requests in a row have one result.
func settles(t *testing.T, want, address, target string) {
	t.Helper()
	wait.For(t, patience, "only "+want+" for "+target, func() bool {
		for range 10 {
			if (visitor{}).get(address, target) != want {
				return false
			}
		}
		return true
	})
}

// Pooled connections must not carry the address of an earlier client.
func testSendsProxyProtocol(t *testing.T, g *edgeRig) {
	plain, secure := listenAt(t, "tcp", "127.0.0.1:0"), listenAt(t, "tcp", "127.0.0.1:0")
	serveUntil(t, proxiedListener{plain}, sayClient)
	serveUntil(t, tls.NewListener(proxiedListener{secure}, &tls.Config{Certificates: []tls.Certificate{g.certificate}, MinVersion: tls.VersionTLS12}), sayClient)
	g.Define(t, &pb.Service{Name: "v1", ProxyProtocol: pb.ProxyProtocol_PROXY_PROTOCOL_V1})
	g.Define(t, &pb.Service{
		Name: "v2", ProxyProtocol: pb.ProxyProtocol_PROXY_PROTOCOL_V2, Tls: &pb.BackendTLS{InsecureSkipVerify: true}, FailClosed: true,
	})
	g.check(t, "v2", `type: CHECK_TYPE_HTTP expect_body: "v2 local"`)
	g.Register(t, "v1", portOf(plain))
	g.Register(t, "v2", portOf(secure))
	for _, service := range []string{"v1", "v2"} {
		g.expose(t, service)
		for _, address := range []string{g.web, g.forward(t, "TCP", service, "")} {
			visitor{from: "127.0.0.9"}.awaits(t, service+" 127.0.0.9", address, service+"/")
			for n := range 9 {
				from := fmt.Sprint("127.0.0.", 2+n%3)
				visitor{from: from}.gets(t, service+" "+from, address, service+"/")
			}
		}
	}
	visitor{prelude: claiming("198.51.100.7")}.awaits(t, "v1 198.51.100.7", g.listen(t, "proxy_protocol: true"), "v1/")
}

func testEnvoy_ProxyProtocolWithoutGateway(t *testing.T) {
	l := listenAt(t, "tcp", "127.0.0.1:0")
	serveUntil(t, proxiedListener{l}, sayClient)
	r, e := site(t, map[string][]int{"web": {runBackend(t, "plain").Port}})
	r.Define(t, &pb.Service{Name: "late", ProxyProtocol: pb.ProxyProtocol_PROXY_PROTOCOL_V2})
	r.Register(t, "late", portOf(l))
	r.Route(t, "late", "late", "/", "late")
	visitor{from: "127.0.0.9"}.awaits(t, "v2 127.0.0.9", e.listen, "late/")
}

func testSocketInstances(t *testing.T, g *edgeRig) {
	inside, outside := g.dir+"/app.sock", socketDir(t)+"/app.sock"
	serveUntil(t, listenAt(t, "unix", inside), saying("inside"))
	serveUntil(t, listenAt(t, "unix", outside), func(http.ResponseWriter, *http.Request) {
		t.Error("a socket outside the allowed directory got a request")
	})
	g.check(t, "local", "type: CHECK_TYPE_HTTP")
	g.Register(t, "local", 1, testxds.AtSocket(inside))
	g.Register(t, "local", 2, testxds.AtSocket(outside))
	g.Register(t, "local", 3, testxds.AtSocket(g.dir+"/missing.sock"))
	g.expose(t, "local")
	settles(t, "inside", g.web, "local/")
	settles(t, "inside", g.forward(t, "TCP", "local", ""), "local/")
	g.warns(t, "cluster local lacks instances at Unix sockets")

	g.Register(t, "local", runBackend(t, "named").Port, atLocalhost)
	if onEnvoy(t) {
		settles(t, "named /", g.web, "local/")
		return
	}
	visitor{}.awaits(t, "named /", g.web, "local/")
	visitor{}.awaits(t, "inside", g.web, "local/")
}

// Envoy crashes if it has to write a Unix address into a header of version 1.
func testProxyProtocolAndSockets(t *testing.T, g *edgeRig) {
	ip := listenAt(t, "tcp", "127.0.0.1:0")
	serveUntil(t, proxiedListener{ip}, sayClient)
	serveUntil(t, proxiedListener{listenAt(t, "unix", g.dir+"/proxied.sock")}, sayClient)
	for _, service := range []string{"old-ip", "old-socket"} {
		g.Define(t, &pb.Service{Name: service, ProxyProtocol: pb.ProxyProtocol_PROXY_PROTOCOL_V1})
		g.check(t, service, "type: CHECK_TYPE_HTTP")
		g.expose(t, service)
	}
	g.Register(t, "old-ip", portOf(ip))
	g.Register(t, "old-socket", 1, testxds.AtSocket(g.dir+"/proxied.sock"))
	at := func(name string) string { return fmt.Sprintf(`address: "unix:%s/%s.sock" `, g.dir, name) }
	var v visitor
	visitor{from: "127.0.0.9"}.awaits(t, "v2 127.0.0.9", g.web, "old-socket/")
	v.awaits(t, "v2 local", g.listen(t, at("http")), "old-socket/")
	for _, address := range []string{g.forward(t, "TCP", "old-ip", at("chained-tcp")+"proxy_protocol: true"), g.listen(t, at("chained-http")+"proxy_protocol: true")} {
		visitor{prelude: claiming("198.51.100.7")}.awaits(t, "v1 198.51.100.7", address, "old-ip/")
		visitor{prelude: "PROXY UNKNOWN\r\n"}.gets(t, hungUp, address, "old-ip/")
	}
	v.awaits(t, hungUp, g.forward(t, "TCP", "old-ip", at("anonymous")), "old-ip/")
	v.awaits(t, "v1 127.0.0.1", g.web, "old-ip/")
}

// Without checks, connection failures alone move requests on, and none of them fails.
func testBackupsWithoutChecks(t *testing.T, g *edgeRig) {
	for _, host := range []string{"127.0.0.1", "localhost"} {
		for _, protocol := range []string{"http", "tcp"} {
			service := protocol + "-" + strings.ReplaceAll(host, ".", "-")
			stop := map[string]func(){}
			for n, name := range []string{"primary", "first", "second"} {
				l := listenAt(t, "tcp", fmt.Sprint("127.0.0.1:", freePort(t)))
				stop[name] = serveUntil(t, l, func(w http.ResponseWriter, _ *http.Request) {
					w.Header().Set("connection", "close")
					_, _ = io.WriteString(w, name)
				})
				g.Register(t, service, portOf(l), func(in *pb.Instance) {
					in.Address, in.Backup, in.BackupOrder = host, n > 0, uint32(n/2)
				})
			}
			g.Register(t, service, freePort(t)) // a primary that never accepts
			g.Imported(t, service, runBackend(t, "far").Port)
			address := g.web
			if g.expose(t, service); protocol == "tcp" {
				address = g.forward(t, "TCP", service, "")
			}
			settles(t, "primary", address, service+"/")
			for _, step := range [][2]string{{"primary", "first"}, {"first", "second"}, {"second", "far /"}} {
				stop[step[0]]()
				for range 3 {
					visitor{}.gets(t, step[1], address, service+"/")
				}
			}
		}
	}
}

// switchable starts an instance whose path /health can be made to fail.
func switchable(t *testing.T, name string) (port int, failing *atomic.Bool) {
	failing = new(atomic.Bool)
	return handler(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/health" && failing.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = io.WriteString(w, name)
	}), failing
}

func testCheckedBackups(t *testing.T, g *edgeRig) {
	const service = "checked"
	// zones spill over early, backups must not
	g.Resilient(t, service, fromText(t, &pb.Resilience{}, quickCheck(`type: CHECK_TYPE_HTTP path: "/health"`)+"balance {zone_aware: true}"))
	failing := map[string]*atomic.Bool{}
	ports := map[string]int{}
	for _, name := range []string{"a", "b", "c", "backup"} {
		ports[name], failing[name] = switchable(t, name)
		g.Register(t, service, ports[name], func(in *pb.Instance) { in.Backup = name == "backup" })
	}
	leaving, _ := switchable(t, "draining")
	g.Register(t, service, leaving, testxds.Draining)
	g.expose(t, service)
	failing["a"].Store(true)
	failing["b"].Store(true)
	settles(t, "c", g.web, service+"/")
	failing["c"].Store(true)
	settles(t, "backup", g.web, service+"/")

	failing["backup"].Store(true)
	seen := map[string]bool{}
	wait.For(t, patience, "all instances when none passes", func() bool {
		seen[visitor{}.get(g.web, service+"/")] = true
		return seen["a"] && seen["b"] && seen["c"]
	})
	if seen["draining"] || seen["503"] {
		t.Errorf("results without fail_closed: %v", seen)
	}
	g.Define(t, &pb.Service{Name: service, FailClosed: true})
	settles(t, "503", g.web, service+"/")
	failing["backup"].Store(false)
	failing["a"].Store(false)
	settles(t, "a", g.web, service+"/")
	g.Deregister(t, service, ports["a"]) // Envoy by default keeps an endpoint while it passes
	settles(t, "backup", g.web, service+"/")
}

// Connections go to one port, and an HTTP check on another one finds the leader.
func testPatroni(t *testing.T, g *edgeRig) {
	for _, host := range []string{"127.0.0.1", "localhost"} {
		service := "pg-" + strings.ReplaceAll(host, ".", "-")
		g.Define(t, &pb.Service{Name: service, Protocol: pb.Protocol_PROTOCOL_TCP, FailClosed: true})
		g.check(t, service, `type: CHECK_TYPE_HTTP port: "api" path: "/health" method: "OPTIONS" close_connections: true`)
		standby, ports := map[string]*atomic.Bool{}, map[string]int{}
		for _, name := range []string{"one", "two"} {
			var api int
			api, standby[name] = switchable(t, "")
			standby[name].Store(name == "two")
			ports[name] = handler(t, saying(name))
			g.Register(t, service, ports[name], func(in *pb.Instance) {
				in.Address, in.Ports = host, map[string]uint32{"api": uint32(api)}
			})
		}
		address := g.forward(t, "TCP", service, "")
		settles(t, "one", address, "db/")
		session, err := visitor{}.dial(address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = session.Close() })
		if got := requestOn(session, "db/"); got != "one" {
			t.Fatalf("the session reaches %q", got)
		}
		if host != "localhost" { // the servers may notice first
			g.maintenance(t, service, fmt.Sprint(ports["one"]), true)
			settles(t, hungUp, address, "db/")
		}
		standby["one"].Store(true)
		settles(t, hungUp, address, "db/")
		wait.For(t, patience, "the end of the session to the former leader", func() bool { return requestOn(session, "db/") == hungUp })
		standby["two"].Store(false)
		settles(t, "two", address, "db/")
	}
}

func testProxyCheckTypes(t *testing.T, g *edgeRig) {
	picky := handler(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			return
		}
		w.WriteHeader(http.StatusFound)
		_, _ = fmt.Fprint(w, strings.Repeat(" ", 5000), r.Method, " ", r.Host, " ", r.Header.Get("x-load"))
	})
	const moved = `type: CHECK_TYPE_HTTP path: "/moved" `
	const ping = `type: CHECK_TYPE_TCP send: "GET / HTTP/1.0\r\n\r\n" `
	for n, tt := range []struct{ check, want string }{
		{moved, "503"},
		{moved + `expect_status: "200-399" method: "POST" host: "probe" headers {key: "X-Load" value: "50%"} expect_body: "POST probe 50%"`, ""},
		{moved + `expect_status: "302" expect_body: "other"`, "503"},
		{ping + `expect_body: "200 OK"`, ""},
		{ping + `expect_body: "PONG"`, "503"},
		{`type: CHECK_TYPE_GRPC`, ""}, // only connects
	} {
		service := fmt.Sprint("picky-", n)
		g.Define(t, &pb.Service{Name: service, FailClosed: true})
		g.check(t, service, tt.check)
		g.Register(t, service, picky)
		g.expose(t, service)
		settles(t, tt.want, g.web, service+"/")
	}
	for service, want := range map[string]string{"serving": "415", "unknown": "503"} { // gRPC servers reject a plain request
		g.Define(t, &pb.Service{Name: service, Protocol: pb.Protocol_PROTOCOL_HTTP2, FailClosed: true})
		g.check(t, service, fmt.Sprintf("type: CHECK_TYPE_GRPC path: %q", strings.TrimPrefix(service, "serving")))
		g.Register(t, service, testxds.GRPCBackend(t))
		g.expose(t, service)
		settles(t, want, g.web, service+"/")
	}
}

func testSourceHash(t *testing.T, g *edgeRig) {
	g.Resilient(t, "sticky", &pb.Resilience{Balance: &pb.Balance{Hash: &pb.Hash{Source: true}}})
	for _, name := range []string{"a", "b", "c"} {
		g.Register(t, "sticky", handler(t, saying(name)))
	}
	address := g.forward(t, "TCP", "sticky", "proxy_protocol: true")
	from := func(n int) visitor { return visitor{prelude: claiming(fmt.Sprint("198.51.100.", n%250))} }
	seen, n := map[string]bool{}, 0
	wait.For(t, patience, "all instances", func() bool { n++; seen[from(n).get(address, "x/")] = true; return seen["a"] && seen["b"] && seen["c"] })
	for n := range 5 {
		first := from(n).get(address, "x/")
		for range 3 {
			from(n).gets(t, first, address, "x/")
		}
	}
}

func testHostNamesOnConnections(t *testing.T, g *edgeRig) {
	for network, port := range map[string]int{"tcp": echoTCP(t), "udp": echoUDP(t)} {
		g.Register(t, "echo-"+network, port, atLocalhost)
		address := g.forward(t, strings.ToUpper(network), "echo-"+network, "idle_timeout {seconds: 5}")
		echoes(t, network, func() (net.Conn, error) { return net.Dial(network, address) })
	}
}

// A path means something else on the machine of another tenant's gateway.
func TestEnvoy_SocketsOfOtherTenants(t *testing.T) {
	g := runEdge(t)
	g.Tenants(t)
	path, ofAcme := g.dir+"/private.sock", func(in *pb.Instance) { in.Tenant = "acme" }
	serveUntil(t, listenAt(t, "unix", path), saying("private"))
	g.Register(t, "web", 1, testxds.AtSocket(path), ofAcme)
	g.Register(t, "web", handler(t, saying("own")), ofAcme)
	g.Routing(t, "all", &pb.Route{Tenant: "acme", Hosts: []string{"acme.example"}, Service: "web"})
	g.Serve(t, int(g.listeners[0].GetPort()), &pb.ServedHosts{Tenant: "acme", Hosts: []string{"acme.example"}})
	settles(t, "own", g.web, "acme.example/")
}

// In the mesh, the instance's sidecar sends the header, and a proxy check does not go through the sidecar.
func testEnvoy_ProxyProtocolInTheMesh(t *testing.T) {
	m, l := newMeshRig(t), listenAt(t, "tcp", "127.0.0.1:0")
	serveUntil(t, proxiedListener{l}, sayClient)
	m.r.Define(t, &pb.Service{Name: "web", ProxyProtocol: pb.ProxyProtocol_PROXY_PROTOCOL_V2, FailClosed: true})
	m.r.Resilient(t, "web", fromText(t, &pb.Resilience{}, quickCheck(`type: CHECK_TYPE_HTTP expect_body: "never"`)))
	m.serve("web", portOf(l))
	visitor{from: "127.0.0.9"}.awaits(t, "v2 127.0.0.1", m.caller("shop").listen, "web/")
}
