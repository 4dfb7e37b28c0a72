package engines

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// connectionRig is a gateway whose server can decrypt certificates. The certificate `shop` is for *.example.
type connectionRig struct {
	*registryOf
	ca      *testca.Authority
	secrets *envelope.Key
	server  *running
}

func newConnectionRig(t *testing.T) *connectionRig {
	envoyBinary(t)
	secrets, err := envelope.Parse(envelope.NewKey(testxds.RandomID))
	if err != nil {
		t.Fatal(err)
	}
	g := &connectionRig{registryOf: newRegistry(t), ca: testca.New(), secrets: secrets}
	g.Tenants(t)
	g.Certificate(t, secrets, "shop", g.ca.Issue(testca.Names("*.example"), func(c *x509.Certificate) {
		c.URIs = []*url.URL{{Path: "*"}} // as in the Gateway API's conformance tests
	}))
	return g
}

func (g *connectionRig) run(t *testing.T) {
	g.server = start(t, g.registryOf, func(c *xds.Config) { c.Secrets = g.secrets })
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{g.server.address}, Region: "dc1", Gateway: "edge"})
	t.Cleanup(func() { requireNoNacks(t, g.server) })
}

// tls returns the field `tls` of a connection that trusts the rig's CA.
func (g *connectionRig) tls(rest string) string {
	return fmt.Sprintf("tls {ca: %q %s}", testxds.PEMOf(g.ca.Certificate), rest)
}

// describeTLS serves TLS. It responds with the protocol, the server name and the client's DNS name.
func (g *connectionRig) describeTLS(t *testing.T, names ...string) int {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Proto, " ", r.TLS.ServerName)
		for _, c := range r.TLS.PeerCertificates {
			fmt.Fprint(w, " ", c.DNSNames)
		}
	}))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{g.ca.Issue(testca.Names(names...))}, ClientAuth: tls.RequestClientCert, NextProtos: []string{"h2", "http/1.1"}}
	s.EnableHTTP2, s.Config.ErrorLog = true, log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	return portOf(s.Listener)
}

// serving registers an instance that speaks HTTP/1.1 and HTTP/2 without TLS.
func (g *connectionRig) serving(t *testing.T, service string, handle http.HandlerFunc, edit ...func(*pb.Instance)) {
	s := httptest.NewUnstartedServer(handle)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(s.Close)
	g.Register(t, service, portOf(s.Listener), edit...)
}

// listenerText returns a listener in the text format, and its address.
func listenerText(name string, port int, protocol, rest string) (text, address string) {
	return fmt.Sprintf(`listeners {name: %q address: "127.0.0.1" port: %d protocol: LISTENER_PROTOCOL_%s %s} `, name, port, protocol, rest), fmt.Sprint("127.0.0.1:", port)
}

func TestEnvoy_BackendConnections(t *testing.T) {
	g := newConnectionRig(t)
	const id = "spiffe://abc.example.com/test-identity"
	secure := g.describeTLS(t, "abc.example.com", "other.example.com", id)
	g.Register(t, "secure", secure)
	g.Register(t, "secure", secure, func(in *pb.Instance) { in.Tenant = "acme" })
	g.Register(t, "own", secure)
	g.Define(t, &pb.Service{Name: "own", Tls: &pb.BackendTLS{Ca: testxds.PEMOf(g.ca.Certificate), Name: "other.example.com"}})
	g.Imported(t, "remote", secure)
	g.serving(t, "plain", func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.Proto) })
	g.Define(t, &pb.Service{Name: "plain", Protocol: pb.Protocol_PROTOCOL_TCP})
	var copied atomic.Value
	g.serving(t, "copies", func(_ http.ResponseWriter, r *http.Request) { copied.Store(r.Proto) })

	abc := `sni: "abc.example.com" `
	tests := []struct{ name, service, connection, want string }{
		{"sni", "secure", g.tls(abc), "HTTP/1.1 abc.example.com"},
		{"h2", "secure", `protocol: "http2" ` + g.tls(abc), "HTTP/2.0 abc.example.com"},
		{"dns", "secure", g.tls(`sni: "any.example" names: ["no.example", "other.example.com"]`), "HTTP/1.1 any.example"},
		{"uri", "secure", g.tls(`sni: "any.example" names: ["no.example", "` + id + `"]`), "HTTP/1.1 any.example"},
		{"remote", "remote", g.tls(abc), "HTTP/1.1 abc.example.com"},
		{"own", "own", g.tls(abc), "HTTP/1.1 other.example.com"},
		{"h2c", "plain", `protocol: "http2"`, "HTTP/2.0"},
		{"tcp", "plain", `protocol: "http"`, "HTTP/1.1"},
		{"wrong-sni", "secure", g.tls(`sni: "no.example"`), "503"},
		{"wrong-names", "secure", g.tls(abc + `names: ["no.example", "` + id + `s"]`), "503"},
		{"wrong-uri", "secure", g.tls(abc + `names: "spiffe://abc.example.com/other"`), "503"},
		{"wrong-ca", "secure", fmt.Sprintf("tls {ca: %q %s}", testxds.PEMOf(testca.New().Certificate), abc), "503"},
		{"system", "secure", "tls {" + abc + "}", "503"},
		{"no-tls", "plain", `protocol: "http" ` + g.tls(abc), "503"},
	}
	for _, tt := range tests {
		g.Resource(t, `route {name: %q hosts: %[1]q backends {service: %q connection {%s}}}`, tt.name, tt.service, tt.connection)
	}
	own := &pb.Route{Backends: []*pb.Backend{{Service: "own", Connection: &pb.BackendConnection{Tls: &pb.ConnectionTLS{}}}}}
	if got := ir.BackendWarnings(g.View(), own); len(got) != 1 || !strings.Contains(got[0], "connection.tls is not used") {
		t.Errorf("warnings for a service with its own TLS: %q", got)
	}
	g.Resource(t, `route {name: "mirror" hosts: "mirror" backends {service: "plain" connection {protocol: "http"}}
		mirror {service: "copies" connection {protocol: "http2"}}}`)
	g.Resource(t, `route {name: "hashed" hosts: "hashed" backends {service: "secure" connection {%s}}}`, g.tls(abc))
	g.Resource(t, `resilience {name: "hashed" target {kind: ROUTE name: "hashed"} balance {hash {source: true}}}`)
	g.Resource(t, `route {tenant: "acme" name: "acme" hosts: "acme" backends {service: "secure" connection {%s}}}`, g.tls(abc))
	web, address := listenerText("web", freePort(t), "HTTP", "")
	raw, rawAddress := listenerText("raw", freePort(t), "TCP", `forward {backends {service: "secure" connection {`+g.tls(`sni: "other.example.com"`)+`}}}`)
	gateway := func(certificate string) {
		g.Resource(t, `gateway {name: "edge" proxies: "*" serves {tenant: "acme" hosts: "acme"} backend_certificate: %q %s}`, certificate,
			web+raw)
	}
	gateway("")
	g.run(t)

	var v visitor
	v.awaits(t, tests[0].want, address, tests[0].name)
	for _, tt := range tests {
		v.gets(t, tt.want, address, tt.name)
	}
	v.gets(t, "HTTP/1.1 abc.example.com", address, "hashed")
	v.gets(t, "HTTP/1.1", address, "mirror")
	wait.For(t, patience, "a copy over HTTP/2", func() bool { return copied.Load() == "HTTP/2.0" })
	v.awaits(t, "HTTP/1.1 other.example.com", rawAddress, "any")

	// The port comes to have the protocol of a route, and then another one.
	g.Define(t, &pb.Service{Name: "plain", Protocol: pb.Protocol_PROTOCOL_HTTP2})
	g.Resource(t, `route {name: "default" hosts: "default" service: "plain"}`)
	v.awaits(t, "HTTP/2.0", address, "default")
	v.awaits(t, "HTTP/2.0", address, "h2c")
	g.Define(t, &pb.Service{Name: "plain"})
	v.awaits(t, "HTTP/1.1", address, "default")
	v.awaits(t, "HTTP/2.0", address, "h2c")

	gateway("client")
	v.awaits(t, "503", address, "sni")
	for _, name := range []string{"first", "renewed"} {
		g.Certificate(t, g.secrets, "client", g.ca.Issue(testca.Names(name)))
		v.awaits(t, "HTTP/1.1 other.example.com ["+name+"]", rawAddress, "any")
		if name == "first" { // later, pooled connections may still have it
			v.awaits(t, "HTTP/1.1 abc.example.com [first]", address, "sni")
		}
	}
	g.Certificate(t, g.secrets, "client", g.ca.Issue(func(c *x509.Certificate) {
		c.Subject.CommonName, c.ExtKeyUsage = "default", []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}))
	v.awaits(t, "HTTP/1.1 other.example.com []", rawAddress, "any")
	v.gets(t, "HTTP/1.1 abc.example.com", address, "acme")
	v.gets(t, "HTTP/1.1 other.example.com", address, "own")

	// A variant that only a listener asks for follows the instances.
	g.Deregister(t, "secure", secure)
	v.awaits(t, hungUp, rawAddress, "any")
	g.Register(t, "secure", g.describeTLS(t, "other.example.com"))
	gateway("")
	v.awaits(t, "HTTP/1.1 other.example.com", rawAddress, "any")
}

// sayUDP responds to each datagram with a text.
func sayUDP(t *testing.T, text string) int {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for b := make([]byte, 16); ; {
			_, from, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo([]byte(text), from)
		}
	})
	t.Cleanup(func() { _ = conn.Close(); serving.Wait() })
	return conn.LocalAddr().(*net.UDPAddr).Port
}

// askUDP sends two datagrams from a new port, and returns the responses.
func askUDP(address string) (responses string) {
	conn, err := net.Dial("udp", address)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	for b := make([]byte, 1); len(responses) < 2; responses += string(b) {
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		_, _ = conn.Write(b) // the read fails too
		if _, err := conn.Read(b); err != nil {
			return hungUp
		}
	}
	return responses
}

// requireShares requires the results of 400 attempts to be within 12 points of some percentages.
func requireShares(t *testing.T, want map[string]int, attempt func() string) {
	t.Helper()
	got := map[string]int{}
	for range 400 {
		got[attempt()]++
	}
	for result, n := range got {
		if percent, ok := want[result]; !ok || len(got) != len(want) || n/4 < percent-12 || n/4 > percent+12 {
			t.Fatalf("got %v of 400, want these percentages: %v", got, want)
		}
	}
}

func TestEnvoy_ForwardBackends(t *testing.T) {
	g := newConnectionRig(t)
	for _, name := range []string{"a", "b", "c"} {
		in := testxds.InNamespace(map[string]string{"b": "blog"}[name])
		g.serving(t, name, saying(name), in)
		g.Register(t, "udp-"+name, sayUDP(t, name), in)
	}
	g.Register(t, "secure", g.describeTLS(t, "any"))
	port := freePort(t)
	const split = `forward {backends {service: "%sa" weight: %d} backends {service: "%[1]sb" namespace: "blog" weight: 3} backends {service: "%[1]sc" weight: 0} %[3]s}`
	tcp, address := listenerText("tcp", port, "TCP", fmt.Sprintf(split, "", 5, "backends {status: 500 weight: 2}"))
	udp, _ := listenerText("udp", port, "UDP", fmt.Sprintf(split, "udp-", 7, ""))
	const closed = `forward {hosts: "closed.example" backends {status: 500}} `
	mixed, mixedAddress := listenerText("mixed", freePort(t), "TLS", closed+`certificates {certificate: "shop"}
		forward {hosts: "ends.example" service: "a"} forward {hosts: "*.example" service: "secure" passthrough: true}`)
	ends, endsAddress := listenerText("ends", freePort(t), "TLS", closed+`certificates {certificate: "shop"} forward {hosts: "*.example" backends {service: "a"}}`)
	pass, passAddress := listenerText("pass", freePort(t), "PASSTHROUGH", closed+`forward {hosts: "*.example" backends {service: "secure"}}`)
	nowhere, nowhereAddress := listenerText("nowhere", freePort(t), "TCP", `forward {backends {status: 500}}`)
	nowhereUDP, _ := listenerText("nowhere-udp", freePort(t), "UDP", `forward {backends {status: 500}}`)
	g.Resource(t, `gateway {name: "edge" proxies: "*" %s}`, tcp+udp+mixed+ends+pass+nowhere+nowhereUDP)
	g.run(t)

	var v visitor
	v.awaits(t, "a", address, "any")
	v.awaits(t, "b", address, "any")
	requireShares(t, map[string]int{"a": 50, "b": 30, hungUp: 20}, func() string { return v.get(address, "any") })
	wait.For(t, patience, "UDP", func() bool { return askUDP(address) == "bb" })
	requireShares(t, map[string]int{"aa": 70, "bb": 30}, func() string { return askUDP(address) })
	v.awaits(t, hungUp, nowhereAddress, "any")

	naming := func(name string) visitor {
		config := anyServer()
		config.ServerName = name
		return visitor{tls: config}
	}
	naming("ends.example").awaits(t, "a", mixedAddress, "any")
	naming("ends.example").awaits(t, "a", endsAddress, "any")
	for _, at := range []string{mixedAddress, passAddress} {
		naming("x.y.example").awaits(t, "HTTP/1.1 x.y.example", at, "any")
	}
	for _, at := range []string{mixedAddress, endsAddress, passAddress} {
		for _, name := range []string{"closed.example", "other.test"} {
			conn, err := tls.Dial("tcp", at, naming(name).tls)
			if err == nil {
				_ = conn.Close()
			}
			if !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("%s at %s: %v, want a closed connection without an alert", name, at, err)
			}
		}
	}

	// Every service of a split must admit the client, and the policies of another namespace apply in full.
	refused := func() bool {
		for range 30 {
			if v.get(address, "any") != hungUp {
				return false
			}
		}
		return true
	}
	g.Resource(t, `access {namespace: "blog" name: "all" target {kind: NAMESPACE} allow {clients: "127.0.0.2"} allow {methods: "GET"}}`)
	wait.For(t, patience, "the policy of the namespace", refused)
	visitor{from: "127.0.0.2"}.awaits(t, "b", address, "any")
	wait.For(t, patience, "the policy for UDP", func() bool { return askUDP(address) == hungUp })
}

func TestEnvoy_InvalidClientCertificates(t *testing.T) {
	g := newConnectionRig(t)
	g.serving(t, "web", func(w http.ResponseWriter, r *http.Request) {
		_, name, _ := strings.Cut(r.Header.Get("X-Forwarded-Client-Cert"), "DNS=")
		fmt.Fprintf(w, "[%s] %t", name, r.Header.Get("X-Subject") != "")
	})
	g.Route(t, "web", "web", "/", "web")
	g.Route(t, "subject", "subject", "/", "web")
	g.Resource(t, `transform {name: "subject" target {kind: ROUTE name: "subject"}
		request {headers {set_template {key: "x-subject" value: "${client_certificate_subject}"}}}}`)
	listener, address := listenerText("web", freePort(t), "HTTPS",
		fmt.Sprintf(`certificates {certificate: "shop"} clients {ca: %q optional: true accept_invalid: true}`,
			testxds.PEMOf(g.ca.Certificate)))
	g.Resource(t, `gateway {name: "edge" proxies: "*" %s}`, listener)
	g.run(t)

	presenting := func(ca *testca.Authority) visitor {
		config, c := anyServer(), ca.Issue(testca.Names("ann"), func(c *x509.Certificate) { c.Subject.CommonName = "ann" })
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c, nil }
		config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		return visitor{tls: config}
	}
	none, valid, invalid := visitor{tls: anyServer()}, presenting(g.ca), presenting(testca.New())
	none.awaits(t, "[] false", address, "web")
	for range 2 { // the second connection may resume the session
		valid.gets(t, "[ann] false", address, "web")
		valid.gets(t, "[ann] true", address, "subject")
		invalid.gets(t, "[] false", address, "web", "x-forwarded-client-cert: DNS=forged")
		invalid.gets(t, byEngine(t, "403", "[] false"), address, "subject")
		none.gets(t, "[] false", address, "subject")
	}
}
