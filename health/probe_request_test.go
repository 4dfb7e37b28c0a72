package health

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	grpchealth "google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"pgregory.net/rapid"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testio"
)

// checkAt returns the target of a check of an instance that listens on addr.
func checkAt(addr string, def *pb.Check) target {
	at := netip.MustParseAddrPort(addr)
	def.Type, def.Timeout = cmp.Or(def.GetType(), pb.CheckType_CHECK_TYPE_HTTP), seconds(30)
	return newTarget(nil, def, at.Addr().String(), uint32(at.Port()))
}

func serve(t *testing.T, handler http.HandlerFunc) (addr string) {
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func asLocalhost(addr string) string { return strings.Replace(addr, "127.0.0.1", "localhost", 1) }

func TestHTTP_RequestsAndRedirects(t *testing.T) {
	var last atomic.Value
	handler := func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		last.Store(fmt.Sprintf("%s %s %v %s", r.Method, r.Host, r.Header["X-Key"], body))
		switch to := r.URL.Query().Get("to"); r.URL.Path {
		case "/302":
			http.Redirect(w, r, to, http.StatusFound)
		case "/307":
			http.Redirect(w, r, to, http.StatusTemporaryRedirect)
		case "/loop":
			http.Redirect(w, r, "/loop", http.StatusFound)
		default:
			_, _ = io.WriteString(w, "fine")
		}
	}
	first, second := serve(t, handler), serve(t, handler)
	for _, tt := range []struct {
		method, path string
		want         pb.Health
		sent, output string
	}{
		{"POST", "/", passing, "POST shop [a b] ping", "HTTP POST http://" + first + "/: 200 OK: fine"},
		{"HEAD", "/", passing, "HEAD shop [a b] ping", "200 OK"},
		{"POST", "/302?to=/", passing, "GET shop [a b] ", "200 OK"},
		{"POST", "/307?to=/", passing, "POST shop [a b] ping", "200 OK"},
		{"PUT", "/307?to=http://" + second, passing, "PUT " + second + " [a b] ping", "200 OK"},
		{"PUT", "/302?to=http://" + asLocalhost(second), passing, "GET " + asLocalhost(second) + " [] ", "200 OK"},
		{"PUT", "/loop", critical, "GET shop [a b] ", "stopped after 10 redirects"},
		{"PUT", "/302?to=ftp://" + second, critical, "PUT shop [a b] ping", "not a valid http or https URL"},
	} {
		out := once(t, checkAt(first, &pb.Check{
			Method: tt.method, Path: tt.path, Body: "ping", FollowRedirects: true,
			Headers: []*pb.CheckHeader{{Name: "x-key", Value: "a"}, {Name: "X-Key", Value: "b"}, {Name: "host", Value: "shop"}},
		}))
		if out.health != tt.want || !strings.Contains(out.output, tt.output) || last.Load() != tt.sent {
			t.Errorf("%s %s: %v %q after %q, want %+v", tt.method, tt.path, out.health, out.output, last.Load(), tt)
		}
	}
}

func TestHTTP_FilterAppliesToNamesAndRedirects(t *testing.T) {
	var reached atomic.Int32
	own := serve(t, func(http.ResponseWriter, *http.Request) { reached.Add(1) })
	backend := serve(t, func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "http://"+own, http.StatusFound) })
	p := (&addressFilter{own: []netip.AddrPort{netip.MustParseAddrPort(own)}, local: onThisMachine}).prober()
	if out := p.probe(t.Context(), checkAt(backend, &pb.Check{FollowRedirects: true}), nil); !strings.Contains(out.output, "own ports") {
		t.Errorf("a redirect to the server: %+v", out)
	}
	named := checkAt(own, &pb.Check{Address: "localhost"})
	if out := p.probe(t.Context(), named, nil); out.health != critical {
		t.Errorf("a name of the server: %+v", out)
	}
	named.tenantBound = true
	if out := (&addressFilter{local: onThisMachine}).prober().probe(t.Context(), named, nil); !strings.Contains(out.output, "tenant-bound") {
		t.Errorf("a tenant-bound check of a name of loopback: %+v", out)
	}
	if reached.Load() != 0 {
		t.Error("a request passed the filter")
	}
	named.tenantBound = false
	if out := newProber().probe(t.Context(), named, nil); out.health != passing || out.conn != nil {
		t.Errorf("a host name must be resolved for each probe: %+v", out)
	}
}

// Wherever a response repeats the request, also across the end of what the output shows, no part of it appears.
func TestHTTP_OutputHidesTheRequest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		secret := "QQ" + rapid.StringMatching(`[A-Za-z0-9"\\=+]{2,40}`).Draw(t, "secret")
		def := &pb.Check{Headers: []*pb.CheckHeader{{Name: "Authorization", Value: "Bearer " + secret}}}
		if rapid.Bool().Draw(t, "in the body") {
			def = &pb.Check{Body: secret}
		}
		padding := rapid.IntRange(150, 210).Draw(t, "padding")
		if rapid.Bool().Draw(t, "consul") {
			def.Consul, padding = &pb.ConsulCheck{}, padding+3900
		}
		echo := strings.Repeat(".", padding) + fmt.Sprintf(rapid.SampledFrom([]string{"%s", "%q"}).Draw(t, "format"), secret)
		res := &http.Response{StatusCode: http.StatusFound, Status: "302 " + secret, Header: http.Header{"Location": {echo}}}
		if out := outcomeOf(checkAt("127.0.0.1:1", def), res, []byte(echo)); strings.Contains(out.output, "QQ") {
			t.Fatal(out.output)
		}
	})
}

func TestHTTP_ConsulWording(t *testing.T) {
	addr := serve(t, func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(w, r.UserAgent(), " ", r.Close, strings.Repeat("x", 3000))
	})
	out := once(t, checkAt(addr, &pb.Check{Path: "/a?b=c", Consul: &pb.ConsulCheck{}}))
	if want := "HTTP GET http://" + addr + "/a?b=c: 429 Too Many Requests Output: Consul Health Check true" + strings.Repeat("x", 3000); out.health != warning || out.output != want {
		t.Errorf("%+v", out)
	}
	if out := once(t, checkAt(addr, &pb.Check{Type: pb.CheckType_CHECK_TYPE_TCP, Consul: &pb.ConsulCheck{}})); out.output != "TCP connect "+addr+": Success" {
		t.Errorf("%+v", out)
	}
}

func TestHTTP2_WithAndWithoutTLS(t *testing.T) {
	ca := testca.New()
	listen := func(options ...grpc.ServerOption) string {
		l := testio.Listen(t)
		s := grpc.NewServer(options...)
		healthv1.RegisterHealthServer(s, grpchealth.NewServer())
		go func() { _ = s.Serve(l) }()
		t.Cleanup(s.Stop)
		return l.Addr().String()
	}
	plain := listen()
	secure := listen(grpc.Creds(credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{ca.Issue(testca.Names("localhost"))}})))
	trusted := &pb.BackendTLS{Ca: pemOf(ca.Certificate)}
	for _, kind := range []pb.CheckType{pb.CheckType_CHECK_TYPE_GRPC, pb.CheckType_CHECK_TYPE_H2PING} {
		for _, tt := range []struct {
			addr, name string
			tls        *pb.BackendTLS
			want       pb.Health
			output     string
		}{
			{plain, "", nil, passing, ""},
			{secure, "localhost", trusted, passing, ""},
			{secure, "", &pb.BackendTLS{InsecureSkipVerify: true}, passing, ""},
			{secure, "", trusted, critical, "not valid for 127.0.0.1"},
			{secure, "localhost", &pb.BackendTLS{}, critical, "not signed by a CA that this machine trusts"},
			{secure, "", nil, critical, ""},
			{plain, "", trusted, critical, ""},
		} {
			out := once(t, checkAt(tt.addr, &pb.Check{Type: kind, Address: tt.name, Tls: tt.tls}))
			if out.health != tt.want || !strings.Contains(out.output, tt.output) {
				t.Errorf("%v, TLS server %v, name %q: %v %q, want %v and %q", kind, tt.addr == secure, tt.name, out.health, out.output, tt.want, tt.output)
			}
		}
	}
	if out := once(t, checkAt(serve(t, http.NotFound), &pb.Check{Type: pb.CheckType_CHECK_TYPE_H2PING})); out.health != critical {
		t.Errorf("h2ping of an HTTP/1 server: %+v", out)
	}
}

func TestProber(t *testing.T) {
	var status atomic.Int32
	at := netip.MustParseAddrPort(serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) }))
	p, err := NewProber(ProberConfig{
		Check:   &pb.Check{Type: pb.CheckType_CHECK_TYPE_HTTP, Timeout: seconds(30), Rise: 2, Warn: 2, Fall: 4},
		Address: "localhost", Port: uint32(at.Port()), Initial: critical,
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		status int32
		want   pb.Health
	}{
		{200, passing},
		{500, passing},
		{200, passing},
		{500, passing},
		{500, warning},
		{200, warning},
		{200, passing},
		{500, passing},
		{500, warning},
		{500, warning},
		{500, critical},
		{200, critical},
		{500, critical},
		{200, critical},
		{200, passing},
	} {
		status.Store(step.status)
		if got, output := p.Probe(t.Context()); got != step.want {
			t.Fatalf("probe %d: %v %q, want %v", i, got, output, step.want)
		}
	}
	if _, err := NewProber(ProberConfig{Check: &pb.Check{Type: pb.CheckType_CHECK_TYPE_TTL}}); err == nil {
		t.Error("a TTL check has a prober")
	}
}
