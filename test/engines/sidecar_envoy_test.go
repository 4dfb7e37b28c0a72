package engines

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// showHeaders answers with the headers of a request, or echoes a WebSocket.
func showHeaders(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Upgrade") != "websocket" {
		_ = r.Header.Write(w)
		return
	}
	conn, rw, err := w.(http.Hijacker).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
	_, _ = io.Copy(conn, rw)
}

// seenHeaders returns what showHeaders saw of a request with some headers, in lower case.
func seenHeaders(t *testing.T, e *envoy, host string, headers map[string]string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+e.listen, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host = host
	for name, value := range headers {
		req.Header[name] = []string{value}
	}
	res, err := e.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("status %d, %q, %v", res.StatusCode, body, err)
	}
	return strings.ToLower(string(body))
}

func dialLocal(t *testing.T, address string) *net.TCPConn {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	return conn.(*net.TCPConn)
}

func TestSidecar_HTTP(t *testing.T) {
	m := newMeshRig(t)
	checks, rpc := health.NewServer(), grpc.NewServer()
	healthpb.RegisterHealthServer(rpc, checks)
	l := testio.Listen(t)
	go func() { _ = rpc.Serve(l) }()
	t.Cleanup(rpc.Stop)
	m.r.Define(t, &pb.Service{Name: "db", Ports: []*pb.Port{
		{Name: "rpc", Port: uint32(l.Addr().(*net.TCPAddr).Port), Protocol: pb.Protocol_PROTOCOL_GRPC},
		{Name: "h2", Port: uint32(rigApp(t)), Protocol: pb.Protocol_PROTOCOL_HTTP2},
	}})
	upstream := localAddress(freePort(t))
	web, db := m.caller("web", "db="+upstream), m.serve("db", handler(t, showHeaders))
	web.awaitStatus("db", "/", http.StatusOK)
	caller := "uri=" + rigName("web").ID(testxds.TrustDomain)

	t.Run("forged headers", func(t *testing.T) {
		forged := map[string]string{"X-Forwarded-Client-Cert": "URI=forged", "X_Forwarded_Client_Cert": "URI=forged", "X-Forwarded_Client-Cert": "URI=forged"}
		if got := seenHeaders(t, web, "db", forged); !strings.Contains(got, caller) || strings.Contains(got, "forged") {
			t.Errorf("with mutual TLS:\n%s", got)
		}
		for _, name := range []string{"X-Forwarded-Proto", "X_Forwarded_Proto", "X-Envoy-Internal", "X-Envoy-External-Address", "X-Envoy-Original-Path", "X-Envoy-Peer"} {
			forged[name] = "forged"
		}
		forged["X-Forwarded-For"] = "192.0.2.7"
		got := seenHeaders(t, db, "db", forged)
		if strings.Contains(got, "forged") || strings.Contains(got, "client-cert") || !strings.Contains(got, "x-forwarded-proto: http\r") || !strings.Contains(got, "192.0.2.7,") {
			t.Errorf("in plaintext:\n%s", got)
		}
	})
	t.Run("a gateway's headers stay", func(t *testing.T) {
		name := rigName("edge")
		gateway := m.direct(db, m.clientTLS(m.leaf(name), "db"))
		got := seenHeaders(t, gateway, "shop.example", map[string]string{"X-Forwarded-For": "192.0.2.7", "X-Forwarded-Proto": "http", "X-Envoy-External-Address": "192.0.2.7"})
		for _, want := range []string{
			"x-forwarded-for: 192.0.2.7\r", "x-forwarded-proto: http\r", "x-envoy-external-address: 192.0.2.7\r",
			"uri=" + name.ID(testxds.TrustDomain),
		} {
			if !strings.Contains(got, want) {
				t.Errorf("no %q in:\n%s", want, got)
			}
		}
	})
	t.Run("WebSocket", func(t *testing.T) {
		conn := dialLocal(t, web.listen)
		fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: db\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
		in := bufio.NewReader(conn)
		res, err := http.ReadResponse(in, nil)
		if err != nil || res.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("%v, %v", res, err)
		}
		defer res.Body.Close()
		fmt.Fprintln(conn, "ping")
		if line, err := in.ReadString('\n'); line != "ping\n" {
			t.Errorf("%q, %v", line, err)
		}
	})
	t.Run("named ports", func(t *testing.T) {
		if got := web.awaitStatus("db.default.h2", "/", http.StatusOK); !strings.HasSuffix(strings.ToLower(got), caller) {
			t.Errorf("the HTTP/2 port saw %q", got)
		}
		config := m.clientTLS(m.leaf(rigName("job")), "db")
		config.ServerName = "other.db.default.mesh"
		if code, body := m.direct(db, config).get("db", "/"); code != 0 {
			t.Errorf("an unknown port answered %d %q", code, body)
		}
		config.ServerName = ""
		m.direct(db, config).awaitStatus("db", "/", http.StatusOK)
	})
	t.Run("both HTTP versions through an upstream", func(t *testing.T) {
		var h2c http.Protocols
		h2c.SetUnencryptedHTTP2(true)
		for _, protocols := range []*http.Protocols{nil, &h2c} {
			client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{Protocols: protocols, DisableKeepAlives: true}}
			(&envoy{t: t, listen: upstream, client: client}).awaitStatus("db", "/", http.StatusOK)
		}
	})
	t.Run("gRPC", func(t *testing.T) { testSidecarGRPC(t, web, checks) })
	t.Run("invalid certificates", func(t *testing.T) {
		now, id := time.Now(), rigName("job").ID(testxds.TrustDomain)
		for name, c := range map[string]struct {
			ca          *testxds.CA
			from, until time.Duration
		}{
			"expired": {m.ca, -2 * time.Hour, -time.Hour}, "not yet valid": {m.ca, time.Hour, 2 * time.Hour}, "another root": {
				testxds.NewCA(t, testxds.TrustDomain, "dc1"), -time.Hour, time.Hour,
			},
		} {
			leaf, err := c.ca.Sign(id, now.Add(c.from), now.Add(c.until))
			if err != nil {
				t.Fatal(err)
			}
			if code, _ := m.direct(db, m.clientTLS(leaf, "db")).get("db", "/"); code != 0 {
				t.Errorf("%s: status %d", name, code)
			}
		}
	})
}

// testSidecarGRPC checks that a stream delivers messages as they come, and that trailers arrive.
func testSidecarGRPC(t *testing.T, web *envoy, checks *health.Server) {
	conn := testgrpc.Dial(t, web.listen, grpc.WithAuthority("db.default.rpc"))
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	client := healthpb.NewHealthClient(conn)
	wait.For(t, patience, "a unary call", func() bool { _, err := client.Check(ctx, &healthpb.HealthCheckRequest{}); return err == nil })
	if _, err := client.Check(ctx, &healthpb.HealthCheckRequest{Service: "other"}); status.Code(err) != codes.NotFound {
		t.Errorf("the status of a failed call: %v", err)
	}
	stream, err := client.Watch(ctx, &healthpb.HealthCheckRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []healthpb.HealthCheckResponse_ServingStatus{healthpb.HealthCheckResponse_SERVING, healthpb.HealthCheckResponse_NOT_SERVING} {
		if got, err := stream.Recv(); got.GetStatus() != want {
			t.Fatalf("got %v, %v; want %v", got, err, want)
		}
		checks.SetServingStatus("", healthpb.HealthCheckResponse_NOT_SERVING)
	}
}

// mailServer starts a server that speaks first, and reports how many bytes it read after the client's half-close.
func mailServer(t *testing.T) int {
	return serveTCP(t, func(conn net.Conn) {
		fmt.Fprintln(conn, "220 ready")
		n, _ := io.Copy(io.Discard, conn)
		fmt.Fprint(conn, n)
	})
}

// greeted reports whether a client that sends nothing receives the greeting.
func greeted(address string) bool {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	line, _ := bufio.NewReader(conn).ReadString('\n')
	return line == "220 ready\n"
}

// Server-first protocols hang behind Istio's permissive sidecars (istio/istio#35232), and half-closed
// connections were cut by Envoy (envoyproxy/envoy#2067).
func TestSidecar_TCP(t *testing.T) {
	m := newMeshRig(t)
	app, upstream := mailServer(t), localAddress(freePort(t))
	m.sidecar(resources.EnvoyBootstrapOptions{Service: "web", Upstreams: []string{"mail=" + upstream}})
	wait.For(t, patience, "a warning about the missing service", m.warns("upstream mail: there is no such service"))
	m.r.Define(t, &pb.Service{Name: "mail", Protocol: pb.Protocol_PROTOCOL_TCP})
	m.r.Register(t, "mail", 1, withSidecarPort(freePort(t))) // its sidecar is down, so connections are retried
	mail := m.serve("mail", app)
	wait.For(t, patience, "the greeting through the upstream", func() bool { return greeted(upstream) })
	for range 4 {
		if !greeted(upstream) {
			t.Fatal("a connection was not retried")
		}
	}
	held := dialLocal(t, upstream)
	in := bufio.NewReader(held)
	if line, err := in.ReadString('\n'); err != nil {
		t.Fatalf("%q, %v", line, err)
	}
	if !greeted(mail.listen) {
		t.Error("a silent plaintext client got no greeting")
	}
	// The application's own TLS passes through: the client reads the greeting instead of a handshake.
	own := func() error {
		return tls.Client(dialLocal(t, mail.listen), &tls.Config{ServerName: "mail.example"}).HandshakeContext(t.Context())
	}
	passes := func() bool { return strings.Contains(fmt.Sprint(own()), "does not look like a TLS handshake") }
	if !passes() {
		t.Errorf("the application's own TLS: %v", own())
	}

	m.SetMode("mail", pb.MutualTLS_MUTUAL_TLS_STRICT)
	wait.For(t, patience, "strict mode closes other TLS", func() bool { return !passes() })
	if !greeted(upstream) {
		t.Error("no greeting in strict mode")
	}
	const size = 3 << 20
	if _, err := held.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	if err := held.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if rest, err := io.ReadAll(in); string(rest) != fmt.Sprint(size) {
		t.Errorf("after the half-close of a connection from before the switch: %q, %v", rest, err)
	}

	m.r.Resource(t, `access {name: "far" target {kind: SERVICE name: "mail"} allow {clients: "10.0.0.0/8"}}`)
	wait.For(t, patience, "an access policy closes the upstream", func() bool { return !greeted(upstream) })
}

func (m *meshRig) warns(text string) func() bool { return testxds.Warns(m, text) }

// The sidecar of an instance with an address that is not local, in front of an application with TLS.
func TestSidecar_Addresses(t *testing.T) {
	m, ca, port := newMeshRig(t), testca.New(), freePort(t)
	app := secured(t, ca.Issue(testca.Names("db.internal")), nil)
	m.r.Define(t, &pb.Service{Name: "db", Tls: &pb.BackendTLS{Ca: testxds.PEMOf(ca.Certificate), Name: "db.internal"}})
	taken := testio.Listen(t)
	defer taken.Close()
	register := func(address string, sidecar int) {
		m.r.Register(t, "db", app.port, withSidecarPort(sidecar), func(in *pb.Instance) { in.Id, in.Address = "db_1.a", address })
	}
	m.sidecar(resources.EnvoyBootstrapOptions{Service: "db", Instance: "db_1.a", SidecarBind: "127.0.0.1", AppAddress: "127.0.0.1"})
	wait.For(t, patience, "a warning without a registration", m.warns(`"db_1.a" of service "db" is not registered`))
	register("127.0.0.2", taken.Addr().(*net.TCPAddr).Port)
	wait.For(t, patience, "a warning about the port in use", m.warns("the sidecar cannot bind port"))

	register("127.0.0.2", port)
	client := m.direct(&envoy{listen: localAddress(port)}, m.clientTLS(m.leaf(rigName("web")), "db"))
	if got := client.awaitStatus("db", "/", http.StatusOK); !strings.Contains(got, `TLS 1.3 "db.internal"`) {
		t.Errorf("the application saw %q", got)
	}
	wait.For(t, patience, "no warning remains", func() bool { return !m.warns("sidecar")() })
	register("127.0.0.2", 0)
	wait.For(t, patience, "a warning without a sidecar port", m.warns("has no sidecar port"))
	wait.For(t, patience, "the port is closed", func() bool {
		conn, err := net.Dial("tcp", localAddress(port))
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
}

func TestSidecar_IPv6(t *testing.T) {
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("SKIP: no IPv6 loopback address")
	}
	app := &http.Server{Handler: http.HandlerFunc(showHeaders), ReadHeaderTimeout: time.Minute}
	go func() { _ = app.Serve(l) }()
	defer app.Close()
	m, port, upstream := newMeshRig(t), freePort(t), fmt.Sprintf("[::1]:%d", freePort(t))
	m.r.Register(t, "db", l.Addr().(*net.TCPAddr).Port, withSidecarPort(port), func(in *pb.Instance) { in.Id, in.Address = "six", "::1" })
	db := m.sidecar(resources.EnvoyBootstrapOptions{Service: "db", Instance: "six", Upstreams: []string{"db=" + upstream}})
	db.listen = upstream
	m.AwaitSidecar(fmt.Sprintf("[::1]:%d", port), registry.ServiceOf("", "", "db"))
	if got := db.awaitStatus("db", "/", http.StatusOK); !strings.Contains(got, "URI="+rigName("db").ID(testxds.TrustDomain)) {
		t.Errorf("the application saw:\n%s", got)
	}
}
