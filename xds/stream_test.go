package xds

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// refusal sends a first request and returns the error that ends the stream.
func refusal(t testing.TB, conn grpc.ClientConnInterface, req *discoveryv3.DeltaDiscoveryRequest) *status.Status {
	t.Helper()
	stream := testxds.OpenDelta(t, conn)
	if req != nil {
		_ = stream.Send(req) // the stream may have ended before it was read
	}
	_, err := stream.Recv()
	return status.Convert(err)
}

func TestStream_Refusals(t *testing.T) {
	set := func(key, value string) *discoveryv3.DeltaDiscoveryRequest {
		return testxds.Hello(func(f map[string]*structpb.Value) { f[key] = structpb.NewStringValue(value) })
	}
	noID := testxds.Hello(nil)
	noID.Node.Id = ""
	longID := testxds.Hello(nil)
	longID.Node.Id = strings.Repeat("x", 300)
	large := testxds.Hello(nil)
	large.ResourceNamesSubscribe = []string{strings.Repeat("x", 70_000)}
	tests := []struct {
		name string
		req  *discoveryv3.DeltaDiscoveryRequest
		edit func(*Config)
		code codes.Code
		text string
	}{
		{"unknown role", set(resources.MetadataRole, "butler"), nil, codes.InvalidArgument, `"butler" is not a valid role`},
		{"no role", set(resources.MetadataRole, ""), nil, codes.InvalidArgument, "is not a valid role"},
		{"no address", set(resources.MetadataListen, ""), nil, codes.InvalidArgument, "must specify the address"},
		{"bad address", set(resources.MetadataListen, "localhost:1"), nil, codes.InvalidArgument, "not an IP address"},
		{"port 0", set(resources.MetadataListen, "127.0.0.1:0"), nil, codes.InvalidArgument, "not an IP address and port"},
		{"unknown tenant", set(resources.MetadataTenant, "acme"), nil, codes.InvalidArgument, `no namespace "default" in tenant "acme"`},
		{"unknown namespace", set(resources.MetadataNamespace, "x"), nil, codes.InvalidArgument, `no namespace "x"`},
		{"no node.id", noID, nil, codes.InvalidArgument, "node.id"},
		{"long node.id", longID, nil, codes.InvalidArgument, "300 bytes"},
		{"large request", large, func(c *Config) { c.Limits.RequestBytes = 64 << 10 }, codes.ResourceExhausted, "exceeds 65536 bytes"},
		{
			"not synced", testxds.Hello(nil), func(c *Config) { c.Synced = func() bool { return false } }, codes.Unavailable,
			"not loaded the registry yet",
		},
		{
			"not allowed", testxds.Hello(nil),
			func(c *Config) {
				c.Authorize = func(context.Context) access.Principal { return access.Principal{Name: "eve"} }
			},
			codes.PermissionDenied, `"eve" is not allowed to discover`,
		},
		{
			"a proxy of another tenant", set(resources.MetadataTenant, "default"),
			func(c *Config) {
				c.Authorize = func(context.Context) access.Principal {
					return access.Principal{Name: "edge", Role: access.RoleProxy, Tenant: "acme"}
				}
			},
			codes.PermissionDenied, `of tenant "default", namespace "default": its permissions are limited to tenant acme`,
		},
		{"silence", nil, func(c *Config) { c.Limits.FirstRequest = 20 * time.Millisecond }, codes.DeadlineExceeded, "no request was received"},
		{
			"too fast", testxds.Hello(nil),
			func(c *Config) { c.Limits.NewStreams = 0.001; c.Limits.NewStreamsWait = time.Millisecond },
			codes.ResourceExhausted, "too many new streams",
		},
		{"too many", testxds.Hello(nil), func(c *Config) { c.Limits.Streams = 1 }, codes.ResourceExhausted, "its limit of 1 streams"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := start(t, shop(t), func(c *Config) {
				if tt.edit != nil {
					tt.edit(c)
				}
			})
			conn := testgrpc.Dial(t, s.address)
			if tt.name == "too fast" || tt.name == "too many" {
				first := testxds.OpenDelta(t, conn)
				if err := first.Send(testxds.Hello(nil)); err != nil {
					t.Fatal(err)
				}
				if _, err := first.Recv(); err != nil {
					t.Fatal(err)
				}
			}
			st := refusal(t, conn, tt.req)
			if st.Code() != tt.code || !strings.Contains(st.Message(), tt.text) {
				t.Errorf("got %v %q, want %v with %q", st.Code(), st.Message(), tt.code, tt.text)
			}
		})
	}
}

// The tenant is that of the client's certificate if the bootstrap names none.
func TestIdentify_TenantOfTheCertificate(t *testing.T) {
	limits := Limits{}.withDefaults()
	for _, tt := range []struct {
		says string
		of   access.Principal
		want registry.NamespaceKey
	}{
		{"", access.Principal{}, registry.NamespaceKey{Tenant: "default", Namespace: "default"}},
		{"", access.Principal{Tenant: "shop", Namespace: "prod"}, registry.NamespaceKey{Tenant: "shop", Namespace: "prod"}},
		{"", access.Principal{Tenant: "shop"}, registry.NamespaceKey{Tenant: "shop", Namespace: "default"}},
		{"acme", access.Principal{Tenant: "shop"}, registry.NamespaceKey{Tenant: "acme", Namespace: "default"}}, // refused afterwards
	} {
		n := testxds.Node(ir.RoleGRPC)
		delete(n.Metadata.Fields, resources.MetadataNamespace)
		n.Metadata.Fields[resources.MetadataTenant] = structpb.NewStringValue(tt.says)
		if c, err := identify(n, tt.of, &limits); err != nil || c.namespace != tt.want {
			t.Errorf("%q of %+v: %+v, %v", tt.says, tt.of, c, err)
		}
	}
}

// A gRPC client is recognized by its user agent if its bootstrap has no role.
func TestIdentify_GRPCByUserAgent(t *testing.T) {
	limits := Limits{}.withDefaults()
	for _, agent := range []string{"gRPC Go", "gRPC C-core linux", "gRPC Node Pure JS"} {
		n := testxds.Node("")
		delete(n.Metadata.Fields, resources.MetadataRole)
		n.UserAgentName = agent
		c, err := identify(n, access.Principal{}, &limits)
		if err != nil || c.role != ir.RoleGRPC || c.kindName() != "grpc" {
			t.Errorf("%s: %+v, %v", agent, c, err)
		}
	}
}

// A new stream waits for earlier writes, but only for a limited time: without a quorum a region still serves its
// clients.
func TestStream_WaitsForRecentWrites(t *testing.T) {
	asked := make(chan context.Context, 1)
	s := start(t, shop(t), func(c *Config) {
		c.Limits.CatchUp = 50 * time.Millisecond
		c.Recent = func(ctx context.Context) record.Positions {
			asked <- ctx
			return record.Positions{Data: 1 << 40}
		}
	})
	stream := testxds.OpenDelta(t, testgrpc.Dial(t, s.address))
	if err := stream.Send(testxds.Hello(nil)); err != nil {
		t.Fatal(err)
	}
	answer, err := stream.Recv()
	if err != nil || len(answer.GetResources()) != 2 {
		t.Fatalf("got %v, %v; want what is there", answer, err)
	}
	if ctx := <-asked; ctx.Err() != context.DeadlineExceeded {
		t.Errorf("it was answered before its time was over: %v", ctx.Err())
	}
}

// A client that never reads is disconnected after the time limit, and others are not affected.
func TestStream_AClientThatNeverReadsIsEnded(t *testing.T) {
	r := shop(t)
	for n := range 700 { // more than fits into the flow-control windows
		r.Register(t, serviceName(n), 9000)
	}
	s := start(t, r, func(c *Config) { c.Limits.Send = 300 * time.Millisecond })
	conn := testgrpc.Dial(t, s.address,
		grpc.WithStaticStreamWindowSize(64<<10), grpc.WithStaticConnWindowSize(64<<10))
	defer conn.Close()
	stream := testxds.OpenDelta(t, conn)
	first := testxds.Hello(func(f map[string]*structpb.Value) {
		f[resources.MetadataRole] = structpb.NewStringValue("sidecar")
	})
	var names []string
	for n := range 700 {
		names = append(names, serviceName(n))
	}
	for _, req := range []*discoveryv3.DeltaDiscoveryRequest{
		first,
		{TypeUrl: eds.URL(), ResourceNamesSubscribe: names},
		{TypeUrl: lds.URL()},
		{TypeUrl: rds.URL(), ResourceNamesSubscribe: []string{"sidecar.default.hosts"}},
	} {
		if err := stream.Send(req); err != nil {
			t.Fatal(err)
		}
	}
	wait.For(t, patience, "the stream is ended", func() bool { return s.stats.stalled.Load() > 0 && len(s.Proxies()) == 0 })
	other := testxds.OpenDelta(t, testgrpc.Dial(t, s.address))
	if err := other.Send(testxds.Hello(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := other.Recv(); err != nil {
		t.Errorf("another client: %v", err)
	}
}

func TestStream_AClientThatNeverAcknowledgesIsEnded(t *testing.T) {
	s := start(t, shop(t), func(c *Config) { c.Limits.Acknowledge = 50 * time.Millisecond })
	var err error
	// On a busy machine, the limit can pass before the first response is written.
	wait.For(t, patience, "a stream that receives a response", func() bool {
		stream := testxds.OpenDelta(t, testgrpc.Dial(t, s.address))
		if err := stream.Send(testxds.Hello(nil)); err != nil {
			t.Fatal(err)
		}
		_, first := stream.Recv()
		_, err = stream.Recv()
		return first == nil
	})
	if status.Code(err) != codes.DeadlineExceeded || !strings.Contains(err.Error(), "did not acknowledge") {
		t.Errorf("got %v", err)
	}
}

func TestStream_ProxiesShowsRejections(t *testing.T) {
	s := start(t, shop(t))
	stream := testxds.OpenDelta(t, testgrpc.Dial(t, s.address))
	if err := stream.Send(testxds.Hello(nil)); err != nil {
		t.Fatal(err)
	}
	res, err := stream.Recv()
	if err != nil {
		t.Fatal(err)
	}
	if p := s.Proxies()[0].GetTypes()[0]; !p.GetPending() || p.GetVersionSent() == "" || p.GetVersionAcked() != "" || !p.GetWildcard() {
		t.Errorf("in flight: %v", p)
	}
	err = stream.Send(&discoveryv3.DeltaDiscoveryRequest{
		TypeUrl: cds.URL(), ResponseNonce: res.GetNonce(), ErrorDetail: status.New(codes.Internal, "cluster web: bad").Proto(),
	})
	if err != nil {
		t.Fatal(err)
	}
	var shown *pb.ProxyType
	wait.For(t, patience, "the rejection is shown", func() bool {
		shown = s.Proxies()[0].GetTypes()[0]
		return shown.GetNacks() == 1
	})
	if shown.GetNack() != "cluster web: bad" || shown.GetNackTime() == nil {
		t.Errorf("shown as %v", shown)
	}
	p := s.Proxies()[0]
	if p.GetId() != "test" || p.GetRole() != "edge" || p.GetNode() != "n1" || p.GetTenant() != "default" || p.GetAddress() == "" {
		t.Errorf("shown as %v", p)
	}
}

// An error message that is cut within a character stays valid UTF-8. Otherwise the list of all proxies could not be
// encoded.
func TestPrintable(t *testing.T) {
	for text, want := range map[string]string{
		"all is well, Zoë":             "all is well, Zoë",
		"a\x1b[31mb\nc\u202ed\x00\x7f": "a [31mb c d  ",
		"12345678901234567é":           "12345678901234567", // cut within the last character
	} {
		if got := printable(text, 18); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}

// A thousand clients connect and leave. TestMain finds leaked goroutines.
func TestStream_ManyClientsLeaveNothing(t *testing.T) {
	s := start(t, shop(t), func(c *Config) { c.Limits.NewStreams = 100_000 })
	conns := make([]grpc.ClientConnInterface, 8)
	for i := range conns {
		conns[i] = testgrpc.Dial(t, s.address)
	}
	var all sync.WaitGroup
	for i := range 1000 {
		all.Go(func() {
			if err := visit(conns[i%len(conns)], i); err != nil {
				t.Errorf("client %d: %v", i, err)
			}
		})
	}
	all.Wait()
	wait.For(t, patience, "all are gone", func() bool { return len(s.Proxies()) == 0 })
	// A session leaves the cache when its receiving goroutine ends, which is later.
	wait.For(t, patience, "no entry is left with a subscriber or for nobody", func() bool { return s.abandoned() == 0 })
}

// abandoned counts the entries that a server without clients should not have: those with subscribers, or without a
// resource.
func (s *Server) abandoned() int {
	s.publisher.mu.Lock()
	defer s.publisher.mu.Unlock()
	s.publisher.cache.mu.RLock()
	defer s.publisher.cache.mu.RUnlock()
	n := 0
	for _, tenant := range s.publisher.tenants {
		for _, ks := range tenant.kinds {
			if ks == nil {
				continue
			}
			for _, table := range ks.tenant.tables {
				for _, e := range table.entries {
					if e.subs.len() > 0 || !e.exists {
						n++
					}
				}
			}
		}
	}
	return n
}

// visit connects, receives a response, and disconnects in one of three ways.
func visit(conn grpc.ClientConnInterface, i int) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	if err != nil {
		return err
	}
	req := testxds.Hello(nil)
	req.Node.Id = fmt.Sprintf("client-%d", i)
	if err := stream.Send(req); err != nil {
		return err
	}
	if err := stream.Send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: eds.URL(), ResourceNamesSubscribe: []string{"web", "nobody"}}); err != nil {
		return err
	}
	if i%3 == 0 {
		return nil
	}
	if _, err := stream.Recv(); err != nil {
		return err
	}
	if i%3 == 1 {
		return stream.CloseSend()
	}
	return nil
}

func TestServer_StoppingEndsStreams(t *testing.T) {
	s := start(t, shop(t))
	stream := testxds.OpenDelta(t, testgrpc.Dial(t, s.address))
	if err := stream.Send(testxds.Hello(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); err != nil {
		t.Fatal(err)
	}
	go s.stop()
	if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("got %v", err)
	}
}

// A node reports that it is ready when this channel is closed, so no stream may be rejected afterwards.
func TestStream_IsAcceptedOncePublished(t *testing.T) {
	s := New(testConfig(t, newRegistry(t)))
	select {
	case <-s.Published():
		t.Fatal("a server that does not run has published a view")
	default:
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = s.Run(t.Context()) })
	select {
	case <-s.Published():
	case <-time.After(patience):
		t.Fatal("the first view was not published")
	}
	if !s.publisher.ready() || !s.Ready() {
		t.Error("the server still rejects streams")
	}
}
