package health

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testca"
)

func pemOf(c tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]}))
}

// secured serves TLS with a certificate. It answers with what the client sent.
func secured(t *testing.T, cert tls.Certificate, edit func(*httptest.Server)) (addr string) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			http.Redirect(w, r, "/", http.StatusFound)
			return
		}
		fmt.Fprintf(w, "%s %s %q", r.Proto, r.Host, r.TLS.ServerName)
	}))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	if edit != nil {
		edit(s)
	}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// TestTLS tries both types of checks against real servers, with the settings of a service or a check.
func TestTLS(t *testing.T) {
	ca, other, now := testca.New(), testca.New(), time.Now()
	trust := func(name string) *pb.BackendTLS { return &pb.BackendTLS{Ca: pemOf(ca.Certificate), Name: name} }
	valid := func(from, until time.Duration) tls.Certificate {
		return ca.Issue(testca.Names("web.internal"), testca.Valid(now.Add(from), now.Add(until)))
	}
	demands := func(version uint16) func(*httptest.Server) {
		return func(s *httptest.Server) {
			s.TLS.ClientAuth, s.TLS.ClientCAs, s.TLS.MaxVersion = tls.RequireAndVerifyClientCert, ca.Pool(), version
		}
	}
	const day = 24 * time.Hour
	web := secured(t, ca.Issue(testca.Names("web.internal", "127.0.0.1")), nil)
	named := secured(t, ca.Issue(testca.Names("web.internal")), nil)
	expired, future := secured(t, valid(-2*day, -day), nil), secured(t, valid(day, 2*day), nil)
	soon, short := secured(t, valid(-351*day, 13*day), nil), secured(t, valid(-day, 2*day), nil)
	mutual12 := secured(t, ca.Issue(testca.Names("web.internal")), demands(tls.VersionTLS12))
	mutual13 := secured(t, ca.Issue(testca.Names("web.internal")), demands(tls.VersionTLS13))
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	const https, handshake = pb.CheckType_CHECK_TYPE_HTTPS, pb.CheckType_CHECK_TYPE_TLS
	for _, tt := range []struct {
		kind   pb.CheckType
		addr   string
		path   string
		host   string
		tls    *pb.BackendTLS
		want   pb.Health
		output string
	}{
		{https, web, "/a", "", trust("web.internal"), passing, fmt.Sprintf(`HTTP GET https://%s/a: 200 OK: HTTP/1.1 %s "web.internal"`, web, web)},
		{https, web, "/", "shop.example", trust("web.internal"), passing, `HTTP/1.1 shop.example "web.internal"`},
		{https, web, "/", "web.internal:443", trust(""), passing, `HTTP/1.1 web.internal:443 "web.internal"`},
		{https, web, "/", "", trust(""), passing, `""`},
		{https, web, "/moved", "", trust(""), critical, "302 Found to /; set follow_redirects to follow it"},
		{https, named, "/", "", trust(""), critical, "the certificate is not valid for 127.0.0.1, only for web.internal; set the expected name in tls.name"},
		{https, web, "/", "", nil, critical, "not signed by a CA that this machine trusts; set tls.ca on the service or the check"},
		{https, web, "/", "", &pb.BackendTLS{Ca: pemOf(other.Certificate)}, critical, "is not signed by the CA in tls.ca"},
		{https, web, "/", "", &pb.BackendTLS{InsecureSkipVerify: true, Sni: "x.example"}, passing, `"x.example"`},
		{https, expired, "/", "", trust("web.internal"), critical, "the certificate expired at 2"},
		{https, mutual12, "/", "", trust("web.internal"), critical, "the server requires a client certificate, which checks cannot present; use a tls check instead"},
		{https, mutual13, "/", "", trust("web.internal"), critical, "certificate required"},
		{https, plain.Listener.Addr().String(), "/", "", nil, critical, "the server does not use TLS on this port"},

		{handshake, web, "", "", trust("web.internal"), passing, "TLS handshake with " + web + ": ok"},
		{handshake, web, "", "", trust("shop.example"), critical, "is not valid for shop.example, only for web.internal, 127.0.0.1"},
		{handshake, web, "", "", nil, critical, "not signed by a CA that this machine trusts"},
		{handshake, web, "", "", &pb.BackendTLS{InsecureSkipVerify: true}, passing, "ok, the certificate was not verified"},
		{handshake, expired, "", "", trust("web.internal"), critical, "the certificate expired at 2"},
		{handshake, expired, "", "", &pb.BackendTLS{InsecureSkipVerify: true}, warning, "the certificate expired at 2"},
		{handshake, future, "", "", trust("web.internal"), critical, "the certificate is not valid before 2"},
		{handshake, soon, "", "", trust("web.internal"), warning, "the certificate expires soon, at 2"},
		{handshake, short, "", "", trust("web.internal"), passing, "ok"},
		{handshake, mutual12, "", "", trust("web.internal"), passing, "ok"},
		{handshake, mutual12, "", "", trust("shop.example"), critical, "is not valid for shop.example"},
		{handshake, mutual13, "", "", trust("web.internal"), passing, "ok"},
		{handshake, plain.Listener.Addr().String(), "", "", nil, critical, "the server does not use TLS on this port"},
	} {
		def := &pb.Check{Type: tt.kind, Host: tt.host}
		for source, service := range map[string]*pb.Service{"service": {Tls: tt.tls}, "check": nil} {
			def.Tls = &pb.BackendTLS{Ca: pemOf(other.Certificate)} // does not count beside that of the service
			if service.GetTls() == nil {
				def.Tls = tt.tls
			}
			to := targetAt(tt.addr, tt.kind, tt.path)
			to.host, to.verify = tt.host, verificationOf(service, def, "")
			out := once(t, to)
			if out.health != tt.want || !strings.Contains(out.output, tt.output) {
				t.Errorf("%v %s by the %s: %v %q, want %v and %q", tt.kind, tt.tls, source, out.health, out.output, tt.want, tt.output)
			}
		}
	}
}

// TestTLS_Connections: HTTPS checks reuse a connection, and a server that stays silent costs a check no more than its time-out.
func TestTLS_Connections(t *testing.T) {
	ca := testca.New()
	var opened atomic.Int32
	addr := secured(t, ca.Issue(), func(s *httptest.Server) {
		s.Config.ConnState = func(_ net.Conn, st http.ConnState) {
			if st == http.StateNew {
				opened.Add(1)
			}
		}
	})
	p, to := newProber(), targetAt(addr, pb.CheckType_CHECK_TYPE_HTTPS, "/")
	to.verify.skip = true
	first := p.probe(t.Context(), to, nil)
	second := p.probe(t.Context(), to, first.conn)
	if second.health != passing || second.conn == nil || opened.Load() != 1 {
		t.Fatalf("%+v, %d connections", second, opened.Load())
	}
	_ = second.conn.Close()

	silent := accept(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	for _, kind := range []pb.CheckType{pb.CheckType_CHECK_TYPE_HTTPS, pb.CheckType_CHECK_TYPE_TLS} {
		to := targetAt(silent, kind, "/")
		to.timeout = 100 * time.Millisecond
		if out := once(t, to); out.health != critical || !strings.Contains(out.output, "connected, but the response timed out after 100ms") {
			t.Errorf("%v: %+v", kind, out)
		}
	}
}
