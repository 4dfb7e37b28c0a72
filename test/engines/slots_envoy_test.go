package engines

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go/http3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

func filesOf(dir, host string) *pb.ServedCertificate {
	return &pb.ServedCertificate{Certificate: filepath.Join(dir, host+".pem"), Key: filepath.Join(dir, host+".key")}
}

func issuedFiles(dir string, ca *testca.Authority, host string) *pb.ServedCertificate {
	testca.Write(filepath.Join(dir, host), ca.Issue(testca.Names(host)))
	return filesOf(dir, host)
}

// mismatchedFiles moves a key into place that does not fit the certificate.
func mismatchedFiles(dir string, ca *testca.Authority, host string) *pb.ServedCertificate {
	files := issuedFiles(dir, ca, host)
	rename(issuedFiles(dir, ca, "other").GetKey(), files.GetKey())
	return files
}

// servesTLS reports whether a port has a valid certificate for a host.
func servesTLS(ca *testca.Authority, port int, host string) func() bool {
	return func() bool {
		_, _, err := fetch(gatewayClient(ca.Pool()), "https://HOST/", host, port)
		return err == nil
	}
}

// holdConnection opens a TLS connection to an echo service, through a WebSocket if upgrade is set.
// The result checks that it is still open.
func holdConnection(t *testing.T, ca *testca.Authority, port int, host string, upgrade bool) func(after string) {
	t.Helper()
	var conn *tls.Conn
	wait.For(t, patience, "a connection to "+host, func() bool {
		var err error
		conn, err = tls.Dial("tcp", fmt.Sprint("127.0.0.1:", port), &tls.Config{RootCAs: ca.Pool(), ServerName: host})
		return err == nil
	})
	t.Cleanup(func() { conn.Close() })
	in := bufio.NewReader(conn)
	if upgrade {
		fmt.Fprintf(conn, "GET /socket HTTP/1.1\r\nHost: %s\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n", host)
		if res, err := http.ReadResponse(in, nil); err != nil || res.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("upgrade: %v %v", res, err)
		}
	}
	return func(after string) {
		t.Helper()
		_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
		fmt.Fprintln(conn, "still")
		if line, err := in.ReadString('\n'); line != "still\n" {
			t.Fatalf("after %s the connection to %s has ended: %v", after, host, err)
		}
	}
}

func echoSocket(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != "/socket" {
		return
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n")
	for lines := bufio.NewScanner(buffered); lines.Scan(); {
		fmt.Fprintln(conn, lines.Text())
	}
}

func runGateway(t *testing.T, servers ...*running) *envoy {
	o := resources.EnvoyBootstrapOptions{ID: "edge-1", Region: "dc1", Gateway: "edge"}
	for _, s := range servers {
		o.Servers = append(o.Servers, s.address)
	}
	return runEnvoyWith(t, o, "--drain-time-s", "0")
}

// No change of certificates or forwarded hosts ends the connections to another host, and no change
// of listeners is rejected.
func TestEnvoy_GatewayChangesKeepConnections(t *testing.T) {
	key, err := envelope.Parse(envelope.NewKey(testxds.RandomID))
	if err != nil {
		t.Fatal(err)
	}
	eachEnvoyVersion(t, func(t *testing.T, version string) {
		r, ca := newRegistry(t), testca.New()
		r.Register(t, "web", runHandler(t, echoSocket))
		r.Register(t, "raw", echoTCP(t))
		r.Register(t, "packets", echoUDP(t))
		r.Route(t, "web", "*", "/", "web")
		for _, name := range []string{"shop", "blog"} {
			r.Certificate(t, key, name, ca.Issue(testca.Names(name+".example")))
		}
		type certificates = []*pb.ServedCertificate
		shop, blog, file := &pb.ServedCertificate{Certificate: "shop"}, &pb.ServedCertificate{Certificate: "blog"}, issuedFiles(t.TempDir(), ca, "file.example")
		port := freePort(t)
		web, stream := testxds.HTTPSListener("web", port, shop), testxds.HTTPSListener("stream", freePort(t), shop)
		web.Http3 = true
		stream.Protocol, stream.Forward = pb.ListenerProtocol_LISTENER_PROTOCOL_TLS, []*pb.Forward{{Service: "raw", Hosts: []string{"shop.example"}}}
		a := &pb.GatewayListener{Name: "a", Port: uint32(freePort(t)), Address: "127.0.0.1"}
		b := &pb.GatewayListener{
			Name: "b", Port: uint32(freePort(t)), Address: "127.0.0.1", Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_TCP, Forward: []*pb.Forward{{Service: "raw"}},
		}
		r.Gateway(t, web, stream, a, b)
		s := start(t, r, func(c *xds.Config) { c.Secrets = key })
		runGateway(t, s)
		socket, raw := holdConnection(t, ca, port, "shop.example", true), holdConnection(t, ca, int(stream.GetPort()), "shop.example", false)
		change := func(what string, done func() bool) {
			t.Helper()
			r.Gateway(t, web, stream, a, b)
			wait.For(t, patience, what, done)
			wait.For(t, patience, what+" is applied", s.isApplied(t, "gateway edge"))
			socket(what)
			raw(what)
		}
		use := func(c certificates) { web.Certificates, stream.Certificates = c, c }
		use(certificates{shop, blog})
		change("a further certificate", servesTLS(ca, port, "blog.example"))
		wait.For(t, patience, "the further certificate over HTTP/3", func() bool {
			tr := &http3.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool(), ServerName: "blog.example"}}
			defer tr.Close()
			res, err := (&http.Client{Transport: tr}).Get(fmt.Sprint("https://127.0.0.1:", port))
			return err == nil && res.Body.Close() == nil
		})
		use(certificates{file, blog, shop})
		change("a file in front", servesTLS(ca, port, "file.example"))
		use(certificates{shop, file})
		change("a removed certificate", func() bool { return !servesTLS(ca, port, "blog.example")() && servesTLS(ca, port, "file.example")() })
		stream.Forward[0].Hosts = []string{"shop.example", "file.example"}
		change("a further host", func() bool {
			conn, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", stream.GetPort()), &tls.Config{RootCAs: ca.Pool(), ServerName: "file.example"})
			return err == nil && conn.Close() == nil
		})
		speaksHTTP := func() bool {
			res, _, err := fetch(gatewayClient(nil), "http://HOST/", "shop.example", int(a.GetPort()))
			return err == nil && res.StatusCode == 200
		}
		a.Port, b.Port = b.Port, a.Port
		change("swapped ports", speaksHTTP)
		echoes(t, "the other swapped port", func() (net.Conn, error) { return net.Dial("tcp", fmt.Sprint("127.0.0.1:", b.GetPort())) })
		a.Name = "renamed"
		change("a renamed listener", speaksHTTP)
		a.Address = "127.0.0.2"
		change("another address", func() bool { return !speaksHTTP() })
		b.Protocol, b.Forward = pb.ListenerProtocol_LISTENER_PROTOCOL_UDP, []*pb.Forward{{Service: "packets"}}
		r.Gateway(t, web, stream, a, b)
		echoes(t, "another transport", func() (net.Conn, error) { return net.Dial("udp", fmt.Sprint("127.0.0.1:", b.GetPort())) })
		b.Protocol, b.Forward, b.Certificates, b.Http3 = pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, nil, certificates{shop}, true
		change("another protocol", servesTLS(ca, int(b.GetPort()), "shop.example"))
		b.Clients = &pb.ClientCertificates{Ca: testxds.PEMOf(ca.Certificate)}
		r.Gateway(t, web, stream, a, b)
		wait.For(t, patience, "client certificates", func() bool { return !servesTLS(ca, int(b.GetPort()), "shop.example")() })
		if version == "1.40" || !onEnvoy(t) {
			wait.For(t, patience, "HTTP/3 with client certificates", s.isApplied(t, "gateway edge"))
		} else {
			wait.For(t, patience, "the version that HTTP/3 needs", s.isRejected(t, "gateway edge", "`http3` on a listener with `clients` requires Envoy 1.40"))
		}
		s.acknowledged(t)
		requireNoNacks(t, s)
	})
}

// A missing or wrong file is reported by name, and holds up no other certificate.
func TestEnvoy_WrongCertificateHarmsNoOther(t *testing.T) {
	envoyBinary(t)
	r, ca := newRegistry(t), testca.New()
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Route(t, "web", "*", "/", "web")
	port, watched, late := freePort(t), t.TempDir(), t.TempDir()
	l := testxds.HTTPSListener("web", port, mismatchedFiles(late, ca, "wrong.example"), issuedFiles(t.TempDir(), ca, "first.example"),
		issuedFiles(watched, ca, "rots.example"))
	all := l.Certificates
	l.Certificates = []*pb.ServedCertificate{filesOf(late, "missing.example")}
	r.Gateway(t, l)
	s := start(t, r, func(c *xds.Config) { c.Limits.Retry = time.Hour })
	runGateway(t, s)
	wait.For(t, patience, "the rejection of a missing file", s.isRejected(t, "gateway edge", "missing.example.pem"))
	if _, _, err := fetch(gatewayClient(nil), "http://HOST/", "shop.example", port); err == nil {
		t.Error("a listener without a certificate serves plain text")
	}
	l.Certificates = all
	r.Gateway(t, l)
	hosts := []string{"first.example"}
	add := func(host string) {
		t.Helper()
		l.Certificates, hosts = append(l.Certificates, issuedFiles(t.TempDir(), ca, host)), append(hosts, host)
		r.Gateway(t, l)
		for _, host := range hosts {
			wait.For(t, patience, "the certificate of "+host, servesTLS(ca, port, host))
		}
	}
	wait.For(t, patience, "the good certificate", servesTLS(ca, port, "rots.example"))
	wait.For(t, patience, "traffic status", s.isRejected(t, "gateway edge", "wrong.example.pem"))
	add("second.example")

	l.Certificates = append(l.Certificates, filesOf(late, "missing.example"))
	add("third.example")
	wait.For(t, patience, "proxy status", s.mentions("certificate file "+filepath.Join(late, "missing.example.pem")))

	mismatchedFiles(watched, ca, "rots.example") // Envoy sees that by itself, and tells no server
	add("fourth.example")
	wait.For(t, patience, "only the bad files are named", func() bool {
		said := s.says()
		return strings.Contains(said, "wrong.example.pem") && strings.Count(said, "certificate file") <= 3 && !strings.Contains(said, "first.example")
	})

	l.TrustedHops = 1
	l.Certificates = l.Certificates[1:2]
	r.Gateway(t, l)
	wait.For(t, patience, "the gateway is applied", s.isApplied(t, "gateway edge"))
	wait.For(t, patience, "a removed certificate is gone", func() bool { return !servesTLS(ca, port, "fourth.example")() })
}

// Another server learns from a proxy which certificates it has, and removes those that are gone.
func TestEnvoy_CertificatesAfterFailover(t *testing.T) {
	envoyBinary(t)
	r, ca, dir, port := newRegistry(t), testca.New(), t.TempDir(), freePort(t)
	r.Register(t, "web", runHandler(t, echoSocket))
	r.Route(t, "web", "*", "/", "web")
	shop := issuedFiles(dir, ca, "shop.example")
	r.Gateway(t, testxds.HTTPSListener("web", port, shop, issuedFiles(dir, ca, "blog.example")))
	first, ahead := start(t, r), &registryOf{r.Clone(t)}
	ahead.Gateway(t, testxds.HTTPSListener("web", port, shop))
	second := start(t, ahead, func(c *xds.Config) { c.Synced = first.isClosed })
	runGateway(t, first, second)
	socket := holdConnection(t, ca, port, "blog.example", true)
	first.stop()
	wait.For(t, patience, "the certificate is gone", func() bool { return !servesTLS(ca, port, "blog.example")() })
	wait.For(t, patience, "the gateway is applied", second.isApplied(t, "gateway edge"))
	wait.For(t, patience, "the other certificate", servesTLS(ca, port, "shop.example"))
	socket("the failover")
	requireNoNacks(t, second)
}
