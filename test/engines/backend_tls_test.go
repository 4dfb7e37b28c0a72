package engines

import (
	"crypto/tls"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
)

// securedBackend is a server that speaks TLS. Its log has why a client ended a handshake.
type securedBackend struct {
	port int
	log  *syncBuffer
}

// secured serves TLS with a certificate. It answers with what the client spoke.
func secured(t *testing.T, cert tls.Certificate, edit func(*tls.Config)) securedBackend {
	t.Helper()
	b := securedBackend{log: &syncBuffer{}}
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s %s %q", r.Proto, tls.VersionName(r.TLS.Version), r.TLS.ServerName)
	}))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
	if edit != nil {
		edit(s.TLS)
	}
	s.EnableHTTP2 = true
	s.Config.ErrorLog = log.New(b.log, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	b.port = s.Listener.Addr().(*net.TCPAddr).Port
	return b
}

func TestEnvoy_BackendTLS(t *testing.T) {
	envoyBinary(t)
	ca, other := testca.New(), testca.New()
	trusted, past := testxds.PEMOf(ca.Certificate), time.Now().Add(-time.Hour)
	web := ca.Issue(testca.Names("web.internal", "127.0.0.1"))
	files := filepath.Join(t.TempDir(), "client")
	testca.Write(files, ca.Issue())
	demands := func(c *tls.Config) { c.ClientAuth, c.ClientCAs = tls.RequireAndVerifyClientCert, ca.Pool() }
	old := func(c *tls.Config) { c.MaxVersion = tls.VersionTLS12 }
	tests := []struct {
		name     string
		backend  securedBackend
		tls      *pb.BackendTLS
		protocol pb.Protocol
		status   int
		text     string // part of the body, or with 503 of the log of the backend
	}{
		{"right", secured(t, web, nil), &pb.BackendTLS{Ca: trusted, Name: "web.internal"}, 0, 200, `HTTP/1.1 TLS 1.3 "web.internal"`},
		{"http2", secured(t, web, nil), &pb.BackendTLS{Ca: trusted, Name: "web.internal"}, pb.Protocol_PROTOCOL_HTTP2, 200, `HTTP/2.0 TLS 1.3`},
		{"old", secured(t, web, old), &pb.BackendTLS{Ca: trusted, Name: "web.internal"}, 0, 200, `TLS 1.2`},
		{"sni", secured(t, web, nil), &pb.BackendTLS{Ca: trusted, Name: "web.internal", Sni: "shop.example"}, 0, 200, `"shop.example"`},
		{"address", secured(t, web, nil), &pb.BackendTLS{Ca: trusted, Name: "127.0.0.1"}, 0, 200, `TLS 1.3 ""`},
		{"default-name", secured(t, ca.Issue(testca.Names("default-name")), nil), &pb.BackendTLS{Ca: trusted}, 0, 200, `"default-name"`},
		{"wildcard", secured(t, ca.Issue(testca.Names("*.internal")), nil), &pb.BackendTLS{Ca: trusted, Name: "web.internal"}, 0, 200, ""},
		{"pinned", secured(t, web, nil), &pb.BackendTLS{Ca: testxds.PEMOf(web), Name: "web.internal"}, 0, 200, ""},
		{"any", secured(t, other.Issue(), nil), &pb.BackendTLS{InsecureSkipVerify: true}, 0, 200, ""},
		{"client", secured(t, web, demands), &pb.BackendTLS{Ca: trusted, Name: "web.internal", Certificate: files + ".pem", Key: files + ".key"}, 0, 200, ""},

		{"wrong-name", secured(t, web, nil), &pb.BackendTLS{Ca: trusted, Name: "shop.internal"}, 0, 503, "unknown certificate"},
		{
			"wrong-ca", secured(t, web, nil), &pb.BackendTLS{
				Ca:   testxds.PEMOf(other.Certificate),
				Name: "web.internal",
			}, 0, 503, "unknown certificate authority",
		},
		{"system", secured(t, web, nil), &pb.BackendTLS{Name: "web.internal"}, 0, 503, "unknown certificate authority"},
		{"expired", secured(t, ca.Issue(testca.Names("web.internal"), testca.Valid(past.Add(-time.Hour), past)), nil), &pb.BackendTLS{Ca: trusted, Name: "web.internal"}, 0, 503, "expired certificate"},
		{"no-client", secured(t, web, demands), &pb.BackendTLS{Ca: trusted, Name: "web.internal"}, 0, 503, "client didn't provide a certificate"},
		{
			"plain", securedBackend{runBackend(t, "plain").Port, &syncBuffer{}}, &pb.BackendTLS{
				Ca: trusted, Name: "web.internal",
			}, 0, 503, "",
		},
	}
	r := newRegistry(t)
	for _, tt := range tests {
		r.Define(t, &pb.Service{Name: tt.name, Protocol: tt.protocol, Tls: tt.tls})
		r.Register(t, tt.name, tt.backend.port)
		r.Route(t, tt.name, tt.name+".example", "/", tt.name)
	}
	op, _, err := registry.PutRouteOp(r.View(), &pb.Route{
		Name: "region", Hosts: []string{"region.example"}, Backends: []*pb.Backend{{Service: "right", Region: "dc1"}},
	}, 0, registry.Write{})
	r.Write(t, op, err)
	s := start(t, r)
	e := runEnvoy(t, s.address)
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("right.example", "/"); return code == 200 })
	for _, tt := range tests {
		code, body := e.get(tt.name+".example", "/")
		if code != tt.status || code == 200 && !strings.Contains(body, tt.text) {
			t.Errorf("%s: %d %s, want %d and %q", tt.name, code, body, tt.status, tt.text)
		} else if code == 503 {
			if !onEnvoy(t) && tt.name != "no-client" && tt.text != "" {
				tt.text = "bad certificate" // Go has one alert for all reasons
			}
			wait.For(t, patience, tt.name+": "+tt.text, func() bool { return strings.Contains(tt.backend.log.String(), tt.text) })
		}
	}
	if code, body := e.get("region.example", "/"); code != 200 {
		t.Errorf("a route to one region: %d %s", code, body)
	}
	for _, p := range s.Proxies() {
		for _, pt := range p.GetTypes() {
			if pt.GetNacks() != 0 {
				t.Errorf("%s: %s", pt.GetType(), pt.GetNack())
			}
		}
	}
	// The instances speak plain text from now on.
	r.Define(t, &pb.Service{Name: "plain"})
	wait.For(t, patience, "plain text", func() bool { code, _ := e.get("plain.example", "/"); return code == 200 })
	// The proxy does not have the files: it says so, and sends nothing in plain text.
	r.Define(t, &pb.Service{Name: "plain", Tls: &pb.BackendTLS{Certificate: "/none/c.pem", Key: "/none/c.key"}})
	wait.For(t, patience, "the rejection", func() bool {
		for _, p := range s.Proxies() {
			for _, pt := range p.GetTypes() {
				if strings.Contains(pt.GetNack(), "/none/") {
					return true
				}
			}
		}
		return false
	})
	wait.For(t, patience, "no plain text", func() bool { code, _ := e.get("plain.example", "/"); return code == 503 })
}
