//go:build integration

package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/types/known/emptypb"

	"supercluster/api/authn"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/test/testutil/testca"
)

// commonName is the name of an operator where it is for people: it decides nothing.
func commonName(c *x509.Certificate) { c.Subject.CommonName = "op.example" }

func named(names ...string) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.DNSNames = names }
}

func mailed(names ...string) func(*x509.Certificate) {
	return func(c *x509.Certificate) { c.EmailAddresses = names }
}

func TestIdentify(t *testing.T) {
	ca := testca.New()
	identify := authn.Identify(authn.Lists{
		Operators: []string{"op.example", "both.example", "ops@dc2", "root@corp"}, Readers: []string{"spiffe://sc/reader", "both.example"},
		Proxies: []string{"10.0.0.7", "p@example.org", "edge.example=shop", "spiffe://sc/edge=shop/prod", "all.example"},
	}, func(name string) bool { return name == "dc2" })
	spiffe, err := url.Parse("spiffe://sc/reader")
	if err != nil {
		t.Fatal(err)
	}
	edge, err := url.Parse("spiffe://sc/edge")
	if err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		name   string
		change func(*x509.Certificate)
		want   access.Principal
	}{
		{"operator", named("op.example"), access.Principal{Name: "op.example", Role: access.RoleOperator}},
		{"listed twice", named("both.example"), access.Principal{Name: "both.example", Role: access.RoleOperator}},
		{"second name", named("x.example", "op.example"), access.Principal{Name: "op.example", Role: access.RoleOperator}},
		{"URI", func(c *x509.Certificate) { c.URIs = []*url.URL{spiffe} }, access.Principal{Name: "spiffe://sc/reader", Role: access.RoleReader}},
		{"address", func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(10, 0, 0, 7)} }, access.Principal{Name: "10.0.0.7", Role: access.RoleProxy}},
		{"mail", func(c *x509.Certificate) { c.EmailAddresses = []string{"p@example.org"} }, access.Principal{Name: "p@example.org", Role: access.RoleProxy}},
		{"unlisted", named("x.example"), access.Principal{Name: "x.example"}},
		{"a host name that reads like a mail address", named("p@example.org"), access.Principal{Name: "p@example.org"}},
		{"a mail address that reads like a host name", mailed("op.example"), access.Principal{Name: "op.example"}},
		{"a mail address that reads like a caller of another region", mailed("ops@dc2"), access.Principal{Name: "ops@dc2"}},
		{"a mail address without a dot", mailed("root@corp"), access.Principal{Name: "root@corp", Role: access.RoleOperator}},
		{"a host name that reads like a URI", named("spiffe://sc/reader"), access.Principal{Name: "spiffe://sc/reader"}},
		{"a URI that reads like a host name", func(c *x509.Certificate) { c.URIs = []*url.URL{{Path: "op.example"}} }, access.Principal{Name: "op.example"}},
		{"an address as a host name", named("10.0.0.7"), access.Principal{Name: "10.0.0.7", Role: access.RoleProxy}},
		{"a tenant's proxy", named("edge.example"), access.Principal{Name: "edge.example", Role: access.RoleProxy, Tenant: "shop"}},
		{"a namespace's proxy", func(c *x509.Certificate) { c.URIs = []*url.URL{edge} }, access.Principal{Name: "spiffe://sc/edge", Role: access.RoleProxy, Tenant: "shop", Namespace: "prod"}},
		{"of two entries the wider", named("edge.example", "all.example"), access.Principal{Name: "all.example", Role: access.RoleProxy}},
		{"common name only", named(), access.Principal{}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			leaf := ca.Issue(commonName, tt.change).Leaf
			state := tls.ConnectionState{VerifiedChains: [][]*x509.Certificate{{leaf, ca.Leaf}}}
			got, err := identify(peer.NewContext(t.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: state}}))
			if err != nil || got != tt.want {
				t.Errorf("%+v, %v, want %+v", got, err, tt.want)
			}
			// A certificate that was shown but not verified is nobody's.
			shown := tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}
			got, err = identify(peer.NewContext(t.Context(), &peer.Peer{AuthInfo: credentials.TLSInfo{State: shown}}))
			if err != nil || got != (access.Principal{}) {
				t.Errorf("unverified: %+v, %v", got, err)
			}
		})
	}
	if got, err := identify(t.Context()); err != nil || got != (access.Principal{}) {
		t.Errorf("without a peer: %+v, %v", got, err)
	}
}

// Outside loopback: both listeners take the principal from the certificate.
func TestTLS_BothListeners(t *testing.T) {
	ca := testca.New()
	serverCert := ca.Issue(testca.Names("127.0.0.1"))
	region := newFakeRegion(t)
	s, err := New(Config{
		Region: region, Views: &fakeViews{r: region},
		Principal:  authn.Identify(authn.Lists{Operators: []string{"op"}, Readers: []string{"reader"}}, nil),
		RegionName: "dc1", Node: "n1",
		TLS: &tls.Config{Certificates: []tls.Certificate{serverCert}, ClientCAs: ca.Pool(), ClientAuth: tls.VerifyClientCertIfGiven, MinVersion: tls.VersionTLS13},
	})
	if err != nil {
		t.Fatal(err)
	}
	grpcAddr, httpAddr, stop := runServer(t, s)
	defer stop()
	for _, tt := range []struct {
		name                      string
		put, get                  fault.Kind // Internal stands for none
		httpPut, httpGet, healthz int
	}{
		{"op", fault.Internal, fault.Internal, 200, 200, 200},
		{"reader", fault.Denied, fault.Internal, 403, 200, 200},
		{"stranger", fault.Unauthenticated, fault.Unauthenticated, 401, 401, 200},
	} {
		client := &tls.Config{Certificates: []tls.Certificate{ca.Issue(testca.Names(tt.name))}, RootCAs: ca.Pool()}
		conn, err := grpc.NewClient(grpcAddr, grpc.WithTransportCredentials(credentials.NewTLS(client)))
		if err != nil {
			t.Fatal(err)
		}
		config := pb.NewConfigServiceClient(conn)
		_, err = config.PutConfig(t.Context(), &pb.PutConfigRequest{Config: &pb.Config{Name: "a", Value: []byte("1")}})
		wantKind(t, tt.name+" puts", err, tt.put)
		_, err = config.GetConfig(t.Context(), &pb.GetConfigRequest{Name: "a"})
		wantKind(t, tt.name+" gets", err, tt.get)
		health, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
		if err != nil || health.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVING {
			t.Errorf("health for %s: %v, %v", tt.name, health, err)
		}
		if err := conn.Close(); err != nil {
			t.Fatal(err)
		}
		transport := &http.Transport{TLSClientConfig: client}
		web := &harness{url: "https://" + httpAddr, client: &http.Client{Transport: transport}}
		if a := web.do(t, "PUT", "/api/v1/config/a", config64); a.status != tt.httpPut {
			t.Errorf("%s puts over HTTP: %d %s", tt.name, a.status, a.text)
		}
		if a := web.do(t, "GET", "/api/v1/config/a", ""); a.status != tt.httpGet {
			t.Errorf("%s gets over HTTP: %d %s", tt.name, a.status, a.text)
		}
		if a := web.do(t, "GET", "/healthz", ""); a.status != tt.healthz {
			t.Errorf("%s asks for health: %d", tt.name, a.status)
		}
		transport.CloseIdleConnections()
	}
	strangers(t, grpcAddr, httpAddr, ca.Pool())
}

// strangers asks without a certificate: whether the node is well is all that it answers.
func strangers(t *testing.T, grpcAddr, httpAddr string, roots *x509.CertPool) {
	t.Helper()
	bare := &tls.Config{RootCAs: roots}
	transport := &http.Transport{TLSClientConfig: bare, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	web := &harness{url: "https://" + httpAddr, client: &http.Client{Transport: transport}}
	for _, path := range []string{"/healthz", "/readyz"} {
		if a := web.do(t, "GET", path, "", "Host: lb.example"); a.status != 200 {
			t.Errorf("%s: %d %s", path, a.status, a.text)
		}
	}
	for _, path := range []string{"/", "/metrics", "/openapi.yaml", "/api/v1/status", "/api/v1/watch", "/healthz/", "//healthz", "/none"} {
		web.do(t, "GET", path, "").wantError(t, 401, fault.Unauthenticated, "")
	}
	// A connection ends with its answer, and that does not wait for a body that never comes.
	for request, want := range map[string]string{"GET /healthz HTTP/1.1\r\nHost: lb\r\n\r\n": "200", "PUT /api/v1/config/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{": "401"} {
		began := time.Now()
		conn, err := tls.Dial("tcp", httpAddr, bare)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
		if answer, err := io.ReadAll(conn); err != nil || !strings.HasPrefix(string(answer), "HTTP/1.1 "+want) {
			t.Errorf("%q: %q (%v)", request, answer, err)
		}
		if took := time.Since(began); took > 10*time.Second { // a minute is what a body may take, and two what a connection may idle
			t.Errorf("%q: the connection ended after %v", request, took)
		}
	}

	g, err := grpc.NewClient(grpcAddr, grpc.WithTransportCredentials(credentials.NewTLS(bare)))
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	if health, err := grpc_health_v1.NewHealthClient(g).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}); err != nil || health.GetStatus() != grpc_health_v1.HealthCheckResponse_SERVING {
		t.Errorf("health over gRPC: %v, %v", health, err)
	}
	_, err = pb.NewConfigServiceClient(g).GetConfig(t.Context(), &pb.GetConfigRequest{Name: "a"})
	wantKind(t, "a stranger gets", err, fault.Unauthenticated)
	// A call whose request never comes is refused at its head.
	stream, err := g.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, pb.ConfigService_GetConfig_FullMethodName)
	if err != nil {
		t.Fatal(err)
	}
	wantKind(t, "a stranger opens a stream", stream.RecvMsg(&emptypb.Empty{}), fault.Unauthenticated)
}

var config64 = config(`{}`)

// wantKind checks the kind of an answer; Internal stands for no error.
func wantKind(t *testing.T, what string, err error, want fault.Kind) {
	t.Helper()
	if want == fault.Internal && err == nil {
		return
	}
	if got := fault.KindOf(fromGRPC(err)); err == nil || got != want {
		t.Errorf("%s: %v, want %s", what, err, want)
	}
}

// runServer runs a server on two loopback ports until stop is called.
func runServer(t testing.TB, s *Server) (grpcAddr, httpAddr string, stop func()) {
	t.Helper()
	var lis [2]net.Listener
	for i := range lis {
		var err error
		if lis[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx, lis[0], lis[1]) }()
	return lis[0].Addr().String(), lis[1].Addr().String(), func() {
		t.Helper()
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	}
}
