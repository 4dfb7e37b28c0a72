package listener

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/quic-go/quic-go/http3"

	"supercluster/test/testutil/testca"
)

func trusting(all ...*testca.Authority) string {
	var text []byte
	for _, ca := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Leaf.Raw})...)
	}
	return fmt.Sprintf(" clients{ca:%q}", text)
}

func TestTLS_CertificatesAndVersion(t *testing.T) {
	f, ca := newFixture(t), testca.New()
	f.backend("echo", echo)
	rest := toEcho
	for _, name := range []string{"first", "*.test", "a.test"} {
		f.certificate(name, ca.Issue(testca.Names(name)))
		rest += fmt.Sprintf(" certificates:%q", name)
	}
	at := f.put("l", freeAddress(), "TLS", rest)
	connect := func(name string) *tls.Conn {
		return tls.Client(f.dial("tcp", at), &tls.Config{ServerName: name, InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12})
	}
	var c *tls.Conn
	for name, want := range map[string]string{"": "first", "a.test": "a.test", "b.test": "*.test", "x.b.test": "first"} {
		c = connect(name)
		f.check(ping(c))
		if got := c.ConnectionState().PeerCertificates[0].DNSNames[0]; got != want {
			t.Errorf("%q: got the certificate for %s, want %s", name, got, want)
		}
	}
	must(c.Write(make([]byte, waitingSize))) // fills the small buffer exactly
	must(io.ReadFull(c, make([]byte, waitingSize)))
	f.put("l", at, `TLS min_tls_version:"1.3"`, rest)
	f.wantClosed(c)
	f.wantClosed(connect(""))
}

func TestTLS_ChangeOfClientCA(t *testing.T) {
	f, ca, other := newFixture(t), testca.New(), testca.New()
	f.backend("echo", echo)
	f.certificate("c", ca.Issue(testca.Names("a.test")))
	const rest = toEcho + `certificates:"c"`
	at := f.put("l", freeAddress(), "TLS"+trusting(ca), rest)
	f.wantClosed(tls.Client(f.dial("tcp", at), &tls.Config{ServerName: "a.test", RootCAs: ca.Pool()}))
	config := &tls.Config{ServerName: "a.test", RootCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue()}, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	f.check(ping(tls.Client(f.dial("tcp", at), config)))
	c := tls.Client(f.dial("tcp", at), config)
	if f.check(ping(c)); !c.ConnectionState().DidResume {
		t.Error("the session was not resumed")
	}
	f.put("l", at, "TLS"+trusting(other, ca), rest)
	f.check(ping(c))
	f.put("l", at, "TLS"+trusting(other), rest)
	f.wantClosed(c)
	f.wantClosed(tls.Client(f.dial("tcp", at), config))
}

func TestHTTPS_EveryVersionAcrossTakeover(t *testing.T) {
	old, next, ca, at := newFixture(t), newFixture(t), testca.New(), freeAddress()
	put := func(f fixture, clients *testca.Authority) {
		f.certificate("c", ca.Issue(testca.Names("127.0.0.1")))
		f.put("l", at, "HTTPS http3:true"+trusting(clients), `certificates:"c" unavailable:"test"`)
	}
	config := func() *tls.Config {
		return &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue()}, ClientSessionCache: tls.NewLRUClientSessionCache(1)}
	}
	h3 := &http3.Transport{TLSClientConfig: config()}
	defer h3.Close()
	transports := []http.RoundTripper{&http.Transport{TLSClientConfig: config()}, &http.Transport{TLSClientConfig: config(), ForceAttemptHTTP2: true}, h3}
	expect := func(served bool) {
		t.Helper()
		for n, transport := range transports {
			client := &http.Client{Transport: transport, Timeout: patience}
			res, err := client.Get("https://" + at)
			if err == nil {
				_, _ = io.Copy(io.Discard, res.Body)
				_ = res.Body.Close()
			}
			if (err == nil) != served || served && res.ProtoMajor != n+1 {
				t.Fatalf("HTTP/%d: got %v, %v", n+1, res, err)
			}
			client.CloseIdleConnections()
		}
	}
	put(old, ca)
	expect(true)
	put(next, ca)
	next.sockets.Ready()
	<-old.sockets.Replaced()
	old.stop()
	expect(true)
	put(next, testca.New())
	expect(false)
}

func TestReadHello_RejectsWhatOnlyTheBackendCouldRead(t *testing.T) {
	for input, want := range map[string]error{"\x16\x03\x01\x00\x05\x01\x00\x00\x01x": errNotAdmitted, "not TLS": nil} {
		client, server := net.Pipe()
		go func() { _, _ = io.WriteString(client, input) }()
		if _, _, err := readHello(server); !errors.Is(err, want) {
			t.Errorf("%q: %v, want %v", input, err, want)
		}
		_ = client.Close()
	}
}
