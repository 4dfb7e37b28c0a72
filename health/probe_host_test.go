package health

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
)

// pool is a host name, and the machines behind it.
type pool struct {
	mu        sync.Mutex
	addresses string
	err       error // of the lookup of IPv4 addresses
	down      string
}

func (p *pool) set(addresses, down string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.addresses, p.down, p.err = addresses, down, err
}

func (p *pool) lookup(_ context.Context, network, _ string) (all []netip.Addr, _ error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil && network == "ip4" {
		return nil, p.err
	}
	for text := range strings.FieldsSeq(p.addresses) {
		if ip := netip.MustParseAddr(text); ip.Is4() == (network == "ip4") {
			all = append(all, ip)
		}
	}
	if len(all) == 0 {
		return nil, &net.DNSError{Err: "no such host", IsNotFound: true}
	}
	return all, nil
}

func (p *pool) dial(_ context.Context, _ pb.CheckType, addr string) (net.Conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.Contains(strings.Fields(p.down), netip.MustParseAddrPort(addr).Addr().String()) {
		return nil, syscall.ECONNREFUSED
	}
	conn, _ := net.Pipe()
	return conn, nil
}

func TestHostName_EachAddressHasItsOwnHealth(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const both = "10.0.0.2 10.0.0.1"
		r, p := newRegion(t), &pool{addresses: both}
		n := r.node("n1")
		n.probe = prober{dial: p.dial, lookup: p.lookup}.probe
		t.Cleanup(run(t, n))
		in := tcpInstance("web", "1", 2)
		in.Address, in.Checks[0].Rise, in.Checks[0].Fall = "pool.test", 3, 3
		r.register(in)
		for _, step := range []struct {
			what, addresses, down string
			err                   error
			seconds               int
			health                pb.Health
			failing               string
		}{
			{"both work", both, "", nil, 10, passing, ""},
			{"fewer failures than fall", both, "10.0.0.2", nil, 2, passing, ""},
			{"the second fails", both, "10.0.0.2", nil, 10, passing, "10.0.0.2"},
			{"fewer successes than rise", both, "", nil, 2, passing, "10.0.0.2"},
			{"the first fails", both, "10.0.0.1", nil, 10, passing, "10.0.0.1"},
			{"SERVFAIL", "", "10.0.0.1", &net.DNSError{IsTemporary: true}, 60, passing, "10.0.0.1"},
			{"the last addresses are still probed", "", "10.0.0.2", &net.DNSError{IsTimeout: true}, 10, passing, "10.0.0.2"},
			{"both fail", both, both, nil, 10, critical, ""},
			{"only IPv6 works", "10.0.0.1 ::1", "10.0.0.1", nil, 10, passing, "10.0.0.1"},
			{"only IPv4 works", "10.0.0.1 ::1", "::1", nil, 10, passing, ""},
			{"NXDOMAIN", "", "", nil, 10, critical, ""},
			{"SERVFAIL after NXDOMAIN", "", "", &net.DNSError{IsTemporary: true}, 10, critical, ""},
		} {
			p.set(step.addresses, step.down, step.err)
			time.Sleep(time.Duration(step.seconds) * time.Second)
			synctest.Wait()
			_, status := checkOf(r.View(), key("web", "1").Check("tcp"))
			if status.GetHealth() != step.health || strings.Join(status.GetFailingAddresses(), " ") != step.failing {
				t.Errorf("%s: %v, want %v and the failing addresses %q", step.what, status, step.health, step.failing)
			}
		}
	})
}

func TestHostName_CertificateOfTheHostOrTheService(t *testing.T) {
	ca := testca.New()
	for _, tt := range []struct {
		certificate, name, sni string
		route                  string
		want                   pb.Health
	}{
		{"pool.test", "web", "pool.test", "web", passing},
		{"pool.test", "web", "web", "", passing},
		{"web", "web", "web", "", passing},
		{"other.test", "web", "web", "", critical},
		{"pool.test", "web.internal", "web.internal", "", critical},
	} {
		s := httptest.NewUnstartedServer(http.NotFoundHandler())
		names := make(chan string, 1)
		s.TLS = &tls.Config{
			Certificates:       []tls.Certificate{ca.Issue(testca.Names(tt.certificate))},
			GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) { names <- h.ServerName; return nil, nil },
		}
		s.StartTLS()
		service := &pb.Service{Name: "web", Tls: &pb.BackendTLS{Ca: testxds.PEMOf(ca.Certificate), Name: tt.name}}
		service.Metadata = map[string]string{registry.RouteMark: tt.route}
		def := &pb.Check{Type: pb.CheckType_CHECK_TYPE_TLS, Timeout: seconds(30)}
		p := newProber()
		p.lookup = (&pool{addresses: "127.0.0.1"}).lookup
		out := p.probe(t.Context(), newTarget(service, def, "pool.test", uint32(s.Listener.Addr().(*net.TCPAddr).Port)), nil)
		if sni := <-names; (out.health == critical) != (tt.want == critical) || sni != tt.sni {
			t.Errorf("%+v: %v %q with the server name %q", tt, out.health, out.output, sni)
		}
		s.Close()
	}
}

func TestSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/old" {
			http.Redirect(w, r, "/new", http.StatusFound)
		}
		_, _ = io.WriteString(w, r.Host+r.URL.Path)
	})}}
	s.Start()
	defer s.Close()
	probe := &pb.Check{Type: pb.CheckType_CHECK_TYPE_HTTP, Path: "/old", FollowRedirects: true, Timeout: seconds(30)}
	to := newTarget(nil, probe, "unix:"+path, 0)
	if out := (&addressFilter{sockets: true}).prober().probe(t.Context(), to, nil); !strings.HasSuffix(out.output, "200 OK: localhost/new") {
		t.Errorf("with files: %q", out.output)
	}
	if out := once(t, to); out.health != critical {
		t.Errorf("a server probed the socket: %q", out.output)
	}
}
