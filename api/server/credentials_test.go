//go:build integration

package server

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/native"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/cputime"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

// tlsNode is a server with TLS listeners, the operator certificate `op`, and one administrator token.
type tlsNode struct {
	ca         *testca.Authority
	grpc, http string
	token      string
	server     *Server
}

func newTLSNode(t testing.TB, region native.Region, views native.Views) *tlsNode {
	t.Helper()
	n := &tlsNode{ca: testca.New(), token: core.NewToken()}
	policy, txn := rbac.Empty("dc1"), rbac.NewTxn()
	if err := policy.AddAdministrator(txn, n.token, &pb.StoredToken{}, nil); err != nil {
		t.Fatal(err)
	}
	for _, op := range txn.Then {
		if rbac.Holds(op.Key) {
			policy.Put(&record.Record{Key: op.Key, Value: op.Value})
		}
	}
	tokens := &authn.Tokens{Policy: func() *rbac.Policy { return policy }}
	s, err := New(Config{
		Region: region, Views: views, RegionName: "dc1", Node: "n1",
		Principal: tokens.Or(authn.Identify(authn.Lists{Operators: []string{"op"}}, nil)),
		TLS: &tls.Config{
			Certificates: []tls.Certificate{n.ca.Issue(testca.Names("127.0.0.1"))}, ClientCAs: n.ca.Pool(),
			ClientAuth: tls.VerifyClientCertIfGiven, MinVersion: tls.VersionTLS13,
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	var stop func()
	n.server = s
	n.grpc, n.http, stop = runServer(t, s)
	t.Cleanup(stop)
	return n
}

// clientTLS returns the configuration of a client with a certificate, or without one for "".
func (n *tlsNode) clientTLS(name string) *tls.Config {
	config := &tls.Config{RootCAs: n.ca.Pool()}
	if name != "" {
		config.Certificates = []tls.Certificate{n.ca.Issue(testca.Names(name))}
	}
	return config
}

func (n *tlsNode) dial(t testing.TB, name string) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(n.grpc, grpc.WithTransportCredentials(credentials.NewTLS(n.clientTLS(name))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// request sends an HTTP request, and returns the response and its body.
func (n *tlsNode) request(t *testing.T, name, method, path, token, body string) (*http.Response, string) {
	t.Helper()
	transport := &http.Transport{TLSClientConfig: n.clientTLS(name)}
	defer transport.CloseIdleConnections()
	r, err := http.NewRequestWithContext(t.Context(), method, "https://"+n.http+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := transport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, string(text)
}

func sendingToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, authn.Authorization, "Bearer "+token)
}

func TestTLS_Tokens(t *testing.T) {
	region := newFakeRegion(t)
	n := newTLSNode(t, region, &fakeViews{r: region})
	t.Run("credentials", n.testCredentials)
	t.Run("public methods", n.testPublicMethods)
	t.Run("URL", func(t *testing.T) {
		for _, path := range []string{"/api/v1/status?token=", "/healthz?x=", "/api/v1/config/", "/"} {
			resp, text := n.request(t, "", "GET", path+n.token, "", "")
			if resp.StatusCode != 400 || !strings.Contains(text, "must not be sent in a URL") || rbac.ContainsToken(text) {
				t.Errorf("%s: %d %s", path, resp.StatusCode, text)
			}
		}
	})
	t.Run("flood", n.testFlood)
}

func (n *tlsNode) testCredentials(t *testing.T) {
	const invalid = `Bearer realm="supercluster", error="invalid_token"`
	for _, tt := range []struct {
		certificate, token, challenge string
		closes                        bool
	}{
		{"", n.token, "", false},
		{"unlisted", n.token, "", false},
		{"", "", `Bearer realm="supercluster"`, true},
		{"", core.NewToken(), invalid, true},
		{"op", core.NewToken(), invalid, false},
	} {
		kind, code := fault.Internal, 200
		if tt.challenge != "" {
			kind, code = fault.Unauthenticated, 401
		}
		_, err := pb.NewConfigServiceClient(n.dial(t, tt.certificate)).PutConfig(sendingToken(t.Context(), tt.token), benchPut)
		wantKind(t, "certificate "+tt.certificate, err, kind)
		resp, text := n.request(t, tt.certificate, "PUT", "/api/v1/config/a", tt.token, config64)
		if resp.StatusCode != code || resp.Header.Get("WWW-Authenticate") != tt.challenge || resp.Close != tt.closes {
			t.Errorf("%+v: %d %v, closes %t: %s", tt, resp.StatusCode, resp.Header, resp.Close, text)
		}
	}
}

func (n *tlsNode) testPublicMethods(t *testing.T) {
	if _, err := pb.NewLoginServiceClient(n.dial(t, "")).ListLoginProviders(t.Context(), &pb.ListLoginProvidersRequest{}); err != nil {
		t.Errorf("login providers over gRPC: %v", err)
	}
	if resp, text := n.request(t, "", "GET", "/api/v1/login", "", ""); resp.StatusCode != 200 || !resp.Close {
		t.Errorf("login providers over HTTP: %d, closes %t: %s", resp.StatusCode, resp.Close, text)
	}
	if resp, text := n.request(t, "", "POST", "/api/v1/login", "", `{"unknown": 1}`); resp.StatusCode != 400 {
		t.Errorf("a login does not reach the decoder: %d %s", resp.StatusCode, text)
	}
}

// testFlood opens more anonymous connections than the limit, from the address of the token clients.
func (n *tlsNode) testFlood(t *testing.T) {
	put := func(conn *grpc.ClientConn) {
		t.Helper()
		if _, err := pb.NewConfigServiceClient(conn).PutConfig(sendingToken(t.Context(), n.token), benchPut); err != nil {
			t.Fatal(err)
		}
	}
	before := n.dial(t, "")
	put(before)
	var flood []*grpc.ClientConn
	for range authn.MaxUnauthenticated + 1 {
		conn := n.dial(t, "")
		if _, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}); err != nil {
			t.Fatal(err)
		}
		flood = append(flood, conn)
	}
	wait.For(t, 10*time.Second, "the oldest connection to close", func() bool { return flood[0].GetState() != connectivity.Ready })
	if state := before.GetState(); state != connectivity.Ready {
		t.Errorf("the connection with a token is %s", state)
	}
	put(n.dial(t, ""))
}

// BenchmarkTokenReads compares reads with a token to reads with a client certificate, through one TLS
// listener with 64 calls in flight. The two take turns, so that other load affects both alike. The
// store is a stub, which makes the share of authentication as large as it can be.
func BenchmarkTokenReads(b *testing.B) {
	const callers, callsEach = 64, 32
	stub := benchServer(b).cfg
	n := newTLSNode(b, stub.Region, stub.Views)
	clients := [2]pb.ConfigServiceClient{pb.NewConfigServiceClient(n.dial(b, "op")), pb.NewConfigServiceClient(n.dial(b, ""))}
	contexts := [2]context.Context{b.Context(), sendingToken(b.Context(), n.token)}
	var took, cpu [2]time.Duration
	round := func(side int) {
		var calls sync.WaitGroup
		began, cpuBefore := time.Now(), cputime.Used()
		for range callers {
			calls.Go(func() {
				for range callsEach {
					if _, err := clients[side].GetConfig(contexts[side], benchGet); err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		calls.Wait()
		took[side] += time.Since(began)
		cpu[side] += cputime.Used() - cpuBefore
	}
	round(0)
	round(1)
	clear(took[:])
	clear(cpu[:])
	for first := 0; b.Loop(); first = 1 - first {
		round(first)
		round(1 - first)
	}
	reads := float64(b.N * callers * callsEach)
	b.ReportMetric(reads/took[0].Seconds(), "without-reads/s")
	b.ReportMetric(reads/took[1].Seconds(), "token-reads/s")
	b.ReportMetric(100*took[0].Seconds()/took[1].Seconds(), "token-%")
	b.ReportMetric(100*cpu[0].Seconds()/cpu[1].Seconds(), "token-%-by-cpu")
}
