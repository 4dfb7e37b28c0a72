package engines

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quic-go/quic-go/http3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// gatewayClient is a client of a gateway's port, with its own certificate or none.
func gatewayClient(ca *x509.CertPool, certificates ...tls.Certificate) *http.Client {
	return &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{
		ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: ca, Certificates: certificates}, DisableKeepAlives: true,
	}}
}

// fetch sends a request for a host to a port of this machine.
func fetch(c *http.Client, url, host string, port int) (*http.Response, string, error) {
	if tr, ok := c.Transport.(*http.Transport); ok {
		tr.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, fmt.Sprintf("127.0.0.1:%d", port))
		}
	}
	res, err := c.Get(strings.Replace(url, "HOST", fmt.Sprintf("%s:%d", host, port), 1))
	if err != nil {
		return nil, "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return res, string(body), err
}

func TestEnvoy_Gateway(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	ca := testca.New()
	dir := t.TempDir()
	served := func(name string, hosts ...string) *pb.ServedCertificate {
		at := filepath.Join(dir, name)
		testca.Write(at, ca.Issue(testca.Names(hosts...)))
		return &pb.ServedCertificate{Certificate: at + ".pem", Key: at + ".key"}
	}
	web, raw, packets := runBackend(t, "web"), echoTCP(t), echoUDP(t)
	r.Register(t, "web", web.Port)
	r.Register(t, "raw", raw)
	r.Register(t, "packets", packets)
	r.Register(t, "greeter", testxds.GRPCBackend(t))
	r.Define(t, &pb.Service{Name: "raw", Protocol: pb.Protocol_PROTOCOL_TCP})
	r.Define(t, &pb.Service{Name: "packets", Protocol: pb.Protocol_PROTOCOL_TCP})
	r.Define(t, &pb.Service{Name: "greeter", Protocol: pb.Protocol_PROTOCOL_GRPC})
	r.Routing(t, "web", &pb.Route{Hosts: []string{"*"}, Service: "web"})
	r.Routing(t, "grpc", &pb.Route{Hosts: []string{"*"}, Prefix: "/grpc.health.v1.Health/", Service: "greeter"})
	port := map[string]int{}
	for _, name := range []string{"http", "plain", "https", "tls", "pass", "tcp", "udp"} {
		port[name] = freePort(t)
	}
	listener := func(name string, protocol pb.ListenerProtocol, edit ...func(*pb.GatewayListener)) *pb.GatewayListener {
		l := &pb.GatewayListener{Name: name, Port: uint32(port[name]), Protocol: protocol, Address: "127.0.0.1"}
		for _, e := range edit {
			e(l)
		}
		return l
	}
	to := func(service string, hosts ...string) func(*pb.GatewayListener) {
		return func(l *pb.GatewayListener) {
			l.Forward = append(l.Forward, &pb.Forward{Service: service, Hosts: hosts})
		}
	}
	first, second := served("first", "shop.example"), served("second", "blog.example")
	all := []*pb.GatewayListener{
		listener("http", pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP, func(l *pb.GatewayListener) { l.RedirectHttps = true }),
		listener("plain", pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP),
		listener("https", pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, func(l *pb.GatewayListener) {
			l.Certificates, l.Http3 = []*pb.ServedCertificate{first, second}, true
		}),
		listener("tls", pb.ListenerProtocol_LISTENER_PROTOCOL_TLS, to("raw"), func(l *pb.GatewayListener) {
			l.Certificates, l.Clients = []*pb.ServedCertificate{first}, &pb.ClientCertificates{Ca: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Leaf.Raw}))}
		}),
		listener("tcp", pb.ListenerProtocol_LISTENER_PROTOCOL_TCP, to("raw")),
		listener("udp", pb.ListenerProtocol_LISTENER_PROTOCOL_UDP, to("packets")),
	}
	r.Gateway(t, all...)
	s := start(t, r)
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	client := gatewayClient(ca.Pool())
	wait.For(t, patience, "the first answer", func() bool {
		res, _, err := fetch(client, "http://HOST/", "shop.example", port["plain"])
		return err == nil && res.StatusCode == 200
	})
	_ = e

	t.Run("https", func(t *testing.T) {
		for _, host := range []string{"shop.example", "blog.example"} {
			res, body, err := fetch(client, "https://HOST/a", host, port["https"])
			if err != nil || body != "web /a" || res.ProtoMajor != 2 {
				t.Fatalf("%s: %v %q %v", host, res, body, err)
			}
			if want := fmt.Sprintf(`h3=":%d"; ma=86400`, port["https"]); res.Header.Get("alt-svc") != want {
				t.Errorf("announces %q, want %q", res.Header.Get("alt-svc"), want)
			}
		}
		if _, _, err := fetch(client, "https://HOST/", "other.example", port["https"]); err == nil {
			t.Error("a host without a certificate is served with a valid one")
		}
	})
	t.Run("redirect", func(t *testing.T) {
		plain := *client
		plain.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
		res, _, err := fetch(&plain, "http://HOST/a?x=1", "shop.example", port["http"])
		if want := fmt.Sprintf("https://shop.example:%d/a?x=1", port["https"]); err != nil || res.StatusCode != 301 || res.Header.Get("Location") != want {
			t.Errorf("%v %v, want %s", res, err, want)
		}
	})
	t.Run("http3", func(t *testing.T) {
		tr := &http3.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool(), ServerName: "shop.example"}}
		defer tr.Close()
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("https://127.0.0.1:%d/a", port["https"]), nil)
		res, err := tr.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if body, err := io.ReadAll(res.Body); err != nil || string(body) != "web /a" || res.ProtoMajor != 3 {
			t.Errorf("%v %q %v", res, body, err)
		}
	})
	t.Run("grpc", func(t *testing.T) {
		conn, err := grpc.NewClient(fmt.Sprintf("127.0.0.1:%d", port["https"]), grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{RootCAs: ca.Pool(), ServerName: "shop.example"})))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
			t.Error(err)
		}
	})
	t.Run("tcp", func(t *testing.T) {
		echoes(t, "tcp", func() (net.Conn, error) { return net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port["tcp"])) })
		echoes(t, "udp", func() (net.Conn, error) { return net.Dial("udp", fmt.Sprintf("127.0.0.1:%d", port["udp"])) })
	})
	t.Run("client certificates", func(t *testing.T) {
		mine := ca.Issue(testca.Names("client.example"))
		dial := func(certificates ...tls.Certificate) (net.Conn, error) {
			return tls.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port["tls"]), &tls.Config{RootCAs: ca.Pool(), ServerName: "shop.example", Certificates: certificates})
		}
		echoes(t, "with a certificate", func() (net.Conn, error) { return dial(mine) })
		if conn, err := dial(); err == nil { // TLS 1.3 says so with the first read
			defer conn.Close()
			_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
			if _, err := conn.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a client without a certificate reads: %v", err)
			}
		}
	})
	t.Run("a change", func(t *testing.T) {
		// The gateway gets a listener, one moves, one goes; a connection to another one stays.
		conn, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port["tcp"]))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		old := port["plain"]
		port["plain"] = freePort(t)
		all[1].Port = uint32(port["plain"])
		r.Gateway(t, append(all[1:5:5],
			listener("pass", pb.ListenerProtocol_LISTENER_PROTOCOL_PASSTHROUGH, to("web", "shop.example"), to("raw")))...)
		wait.For(t, patience, "the listener at its new port", func() bool {
			res, _, err := fetch(client, "http://HOST/", "shop.example", port["plain"])
			return err == nil && res.StatusCode == 200
		})
		for name, at := range map[string]int{"the old port": old, "the deleted listener": port["http"]} {
			wait.For(t, patience, name+" is closed", func() bool {
				c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", at))
				if err == nil {
					c.Close()
				}
				return err != nil
			})
		}
		fmt.Fprintln(conn, "still")
		if line, err := bufio.NewReader(conn).ReadString('\n'); err != nil || line != "still\n" {
			t.Errorf("an old connection: %q, %v", line, err)
		}
		wait.For(t, patience, "TLS that ends at the service", func() bool { // the plain service reads a greeting of TLS and answers 400
			c, err := net.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", port["pass"]))
			if err != nil {
				return false
			}
			defer c.Close()
			err = tls.Client(c, &tls.Config{ServerName: "shop.example", RootCAs: ca.Pool()}).HandshakeContext(t.Context())
			return err != nil && strings.Contains(err.Error(), "first record does not look like a TLS handshake")
		})
	})
	requireNoNacks(t, s)
}

// echoes sends a line and wants it back.
func echoes(t *testing.T, what string, dial func() (net.Conn, error)) {
	t.Helper()
	wait.For(t, patience, what, func() bool {
		conn, err := dial()
		if err != nil {
			return false
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(2 * time.Second))
		fmt.Fprintln(conn, "hello")
		line, err := bufio.NewReader(conn).ReadString('\n')
		return err == nil && line == "hello\n"
	})
}

func echoUDP(t *testing.T) int {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		b := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo(b[:n], from)
		}
	})
	t.Cleanup(func() { conn.Close(); running.Wait() })
	return conn.LocalAddr().(*net.UDPAddr).Port
}

// serveTCP passes each connection to handle and then closes it. It returns the port.
func serveTCP(t *testing.T, handle func(net.Conn)) int {
	l := testio.Listen(t)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer conn.Close()
				handle(conn)
			})
		}
	})
	t.Cleanup(func() { l.Close(); running.Wait() })
	return l.Addr().(*net.TCPAddr).Port
}

func echoTCP(t *testing.T) int {
	return serveTCP(t, func(conn net.Conn) { _, _ = io.Copy(conn, conn) })
}
