package xdsrelay

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"go.uber.org/goleak"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/registry"
	"supercluster/test/testutil/bubble"
	"supercluster/xds/resources"
	"supercluster/xds/xdsconn"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// server hands its streams to the test.
type server struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	lrsv3.UnimplementedLoadReportingServiceServer
	grpc_health_v1.UnimplementedHealthServer
	listener *bufconn.Listener
	streams  chan *upstream
	hung     atomic.Bool
}

type upstream struct {
	grpc.ServerStream
	end chan error
}

func (s *server) Check(ctx context.Context, _ *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	if s.hung.Load() {
		<-ctx.Done()
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	return &grpc_health_v1.HealthCheckResponse{}, nil
}

func (s *server) StreamAggregatedResources(stream discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	return s.hold(stream)
}

func (s *server) StreamLoadStats(stream lrsv3.LoadReportingService_StreamLoadStatsServer) error {
	return s.hold(stream)
}

func (s *server) hold(stream grpc.ServerStream) error {
	u := &upstream{stream, make(chan error, 1)}
	s.streams <- u
	select {
	case err := <-u.end:
		return err
	case <-stream.Context().Done():
		return nil
	}
}

// rig is a relay of the namespace shop/staging, whose regions have one server each.
type rig struct {
	*testing.T
	own, other *server
	relay      *Relay
	conn       *grpc.ClientConn
	token      atomic.Value
}

func inRig(t *testing.T, service string, test func(r *rig)) {
	bubble.Test(t, func(t *testing.T) {
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		r, servers := &rig{T: t}, map[string]*server{}
		for _, address := range []string{"127.0.0.1:1", "127.0.0.1:2"} {
			s, g := &server{listener: bufconn.Listen(1 << 16), streams: make(chan *upstream, 100)}, grpc.NewServer()
			discoveryv3.RegisterAggregatedDiscoveryServiceServer(g, s)
			lrsv3.RegisterLoadReportingServiceServer(g, s)
			grpc_health_v1.RegisterHealthServer(g, s)
			running.Go(func() { _ = g.Serve(s.listener) })
			t.Cleanup(g.Stop)
			servers[address] = s
		}
		r.own, r.other = servers["127.0.0.1:1"], servers["127.0.0.1:2"]
		r.token.Store("first")
		r.relay = New(Config{
			Region: "eu", Servers: [][]string{{"127.0.0.1:1"}, {"127.0.0.1:2"}}, Namespace: registry.NamespaceOf("shop", "staging"),
			Service: service, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
			Dialer: xdsconn.Dialer{
				Token: func() (string, error) { return r.token.Load().(string), nil },
				Dial:  func(ctx context.Context, to string) (net.Conn, error) { return servers[to].listener.DialContext(ctx) },
			},
		})
		local := bufconn.Listen(1 << 16)
		running.Go(func() { r.check(r.relay.Serve(t.Context(), local)) })
		var err error
		r.conn, err = grpc.NewClient("passthrough:///relay", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return local.DialContext(ctx) }))
		r.check(err)
		t.Cleanup(func() { _ = r.conn.Close() })
		test(r)
	})
}

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// open starts a stream of a method, which may take an hour of virtual time.
func (r *rig) open(method string, first ...proto.Message) grpc.ClientStream {
	r.Helper()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(r.Context(), "authorization", "Bearer local"), time.Hour)
	r.Cleanup(cancel)
	stream, err := r.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	r.check(err)
	for _, m := range first {
		r.check(sent(stream.SendMsg(m)))
	}
	return stream
}

const (
	ads   = discoveryv3.AggregatedDiscoveryService_StreamAggregatedResources_FullMethodName
	delta = discoveryv3.AggregatedDiscoveryService_DeltaAggregatedResources_FullMethodName
	loads = lrsv3.LoadReportingService_StreamLoadStats_FullMethodName
)

// next returns the next stream of a server, which must arrive within 15 s.
func (r *rig) next(s *server) *upstream {
	r.Helper()
	select {
	case u := <-s.streams:
		return u
	case <-time.After(15 * time.Second):
		r.Fatal("the server has no new stream")
		return nil
	}
}

func receive[M proto.Message](r *rig, from interface{ RecvMsg(any) error }, m M) M {
	r.Helper()
	r.check(from.RecvMsg(m))
	return m
}

func (r *rig) ends(stream grpc.ClientStream, code codes.Code, text string) {
	r.Helper()
	if err := stream.RecvMsg(&response{}); status.Code(err) != code || !strings.Contains(err.Error(), text) {
		r.Errorf("the stream ended with %v, want %v with %q", err, code, text)
	}
}

// node returns a node with the keys and values of its metadata.
func node(pairs ...string) *corev3.Node {
	fields := map[string]*structpb.Value{}
	for pair := range slices.Chunk(pairs, 2) {
		fields[pair[0]] = structpb.NewStringValue(pair[1])
	}
	return &corev3.Node{Id: "c", Metadata: &structpb.Struct{Fields: fields}}
}

func hello(n *corev3.Node) *request {
	return &request{Node: n, TypeUrl: resources.Listener.URL(), ResourceNames: []string{"web"}}
}

// configured returns a client that has received a listener from the own region, and its nonce.
func (r *rig) configured() (grpc.ClientStream, *upstream, string) {
	client := r.open(ads, hello(node()))
	u := r.next(r.own)
	receive(r, u, &request{})
	r.check(u.SendMsg(&response{TypeUrl: resources.Listener.URL(), VersionInfo: "v1", Nonce: "1"}))
	return client, u, receive(r, client, &response{}).GetNonce()
}

func TestRelay_WritesTheNodeItself(t *testing.T) {
	inRig(t, "web", func(r *rig) {
		claimed := node("sc.service", "web", "sc.instance", "web-1", "sc.gateway", "edge", "sc.transparent", "true", "sc.relay", "running")
		claimed.Locality, claimed.UserAgentName = &corev3.Locality{Region: "us", Zone: "a"}, "gRPC Go"
		claimed.UserAgentVersionType = &corev3.Node_UserAgentVersion{UserAgentVersion: "1.85"}
		want := node("sc.role", "grpc", "sc.tenant", "shop", "sc.namespace", "staging", "sc.service", "web", "sc.instance", "web-1",
			"sc.failover", "true", "sc.relay", "starting")
		want.Cluster, want.Locality = "grpc", &corev3.Locality{Region: "eu", Zone: "a"}
		want.UserAgentName, want.UserAgentVersionType = claimed.GetUserAgentName(), claimed.GetUserAgentVersionType()
		r.open(ads, hello(claimed), hello(node("sc.role", "edge")))
		u := r.next(r.own)
		for _, n := range []*corev3.Node{want, nil} {
			if got := receive(r, u, &request{}); !proto.Equal(got, hello(n)) {
				r.Errorf("got %v, want %v", got, hello(n))
			}
		}
		headers, _ := metadata.FromIncomingContext(u.Context())
		if got := headers["authorization"]; strings.Join(got, ",") != "Bearer first" {
			r.Errorf("headers: %q", got)
		}
	})
}

func TestRelay_RejectsOtherClients(t *testing.T) {
	for service, claims := range map[string][][]string{
		"": {
			{"sc.role", "edge"},
			{"sc.role", "builtin"},
			{"sc.tenant", "default"},
			{"sc.namespace", "default"},
			{"sc.namespace", ""},
			{"sc.service", "web"},
		},
		"web": {{"sc.service", "db"}, {}},
	} {
		inRig(t, service, func(r *rig) {
			for _, claim := range claims {
				r.ends(r.open(ads, hello(node(claim...))), codes.PermissionDenied, "--namespace staging")
				r.ends(r.open(loads, &lrsv3.LoadStatsRequest{Node: node(claim...)}), codes.PermissionDenied, "--namespace staging")
			}
			r.ends(r.open(ads, hello(nil)), codes.InvalidArgument, "node.id")
			if len(r.own.streams) > 0 {
				r.Error("a rejected client has reached the server")
			}
		})
	}
}

func TestRelay_PassesNoSecrets(t *testing.T) {
	inRig(t, "", func(r *rig) {
		for _, url := range []string{resources.Secret.URL(), resources.VirtualHost.URL(), resources.Filter.URL(), ""} {
			r.ends(r.open(ads, &request{Node: node(), TypeUrl: url}), codes.PermissionDenied, "serves only")
		}
		r.ends(r.open(delta, &discoveryv3.DeltaDiscoveryRequest{Node: node(), TypeUrl: resources.Secret.URL()}), codes.Unimplemented, "")

		client, u, _ := r.configured()
		r.check(errors.Join(u.SendMsg(&response{TypeUrl: resources.Secret.URL()}), u.SendMsg(&response{TypeUrl: resources.Route.URL()})))
		if got := receive(r, client, &response{}).GetTypeUrl(); got != resources.Route.URL() {
			r.Errorf("the client received %s", got)
		}
		r.check(client.SendMsg(&request{TypeUrl: resources.Secret.URL(), ResourceNames: []string{resources.WorkloadSecret}}))
		r.ends(client, codes.PermissionDenied, "serves only")
		if m := new(request); u.RecvMsg(m) == nil {
			r.Errorf("the server received %v", m)
		}
	})
}

func TestRelay_LeavesAHungServerAndReturns(t *testing.T) {
	inRig(t, "", func(r *rig) {
		client, u, nonce := r.configured()
		ack := &request{TypeUrl: resources.Listener.URL(), ResourceNames: []string{"web", "db"}, VersionInfo: "v1", ResponseNonce: nonce}
		r.check(client.SendMsg(ack))
		if got := receive(r, u, &request{}); got.GetResponseNonce() != "1" {
			r.Errorf("acknowledgement: %v", got)
		}
		r.token.Store("second")
		r.own.hung.Store(true)
		u = r.next(r.other)
		got := receive(r, u, &request{})
		if state := got.GetNode().GetMetadata().GetFields()["sc.relay"].GetStringValue(); state != "running" ||
			got.GetVersionInfo() != "v1" || got.GetResponseNonce() != "" || !slices.Equal(got.GetResourceNames(), ack.GetResourceNames()) {
			r.Errorf("the subscription on the new server: %v", got)
		}
		if token := metadata.ValueFromIncomingContext(u.Context(), "authorization"); !slices.Equal(token, []string{"Bearer second"}) {
			r.Errorf("token: %q", token)
		}

		// Both servers use the nonce 1. Only a rejection of the new server's response may reach it.
		r.check(u.SendMsg(&response{TypeUrl: resources.Listener.URL(), VersionInfo: "v2", Nonce: "1"}))
		ack.ErrorDetail = &statuspb.Status{Message: "invalid"}
		for _, c := range []struct{ nonce, want string }{{nonce, ""}, {receive(r, client, &response{}).GetNonce(), "1invalid"}} {
			ack.ResponseNonce = c.nonce
			r.check(client.SendMsg(ack))
			if got := receive(r, u, &request{}); got.GetResponseNonce()+got.GetErrorDetail().GetMessage() != c.want {
				r.Errorf("the rejection of %s: %v", c.nonce, got)
			}
		}

		r.own.hung.Store(false)
		time.Sleep(time.Minute) // virtual
		if len(r.own.streams) > 0 {
			r.Error("the relay has left a server that works")
		}
		u.end <- status.Error(codes.Unavailable, "return")
		r.next(r.own)
	})
}

func TestRelay_Outage(t *testing.T) {
	inRig(t, "", func(r *rig) {
		running, _, _ := r.configured()
		r.own.hung.Store(true)
		r.other.hung.Store(true)
		began := time.Now()
		r.ends(r.open(ads, hello(node())), codes.Unavailable, "no server accepts")
		if time.Since(began) >= 15*time.Second {
			r.Error("a new client would conclude that its target does not exist")
		}
		time.Sleep(10 * time.Minute) // virtual
		r.own.hung.Store(false)
		r.check(r.next(r.own).SendMsg(&response{TypeUrl: resources.Listener.URL(), VersionInfo: "v2"}))
		if got := receive(r, running, &response{}); got.GetVersionInfo() != "v2" {
			r.Errorf("after the outage: %v", got)
		}
	})
}

func TestRelay_PassesOnARefusalOfTheOwnRegion(t *testing.T) {
	inRig(t, "", func(r *rig) {
		client, u, _ := r.configured()
		u.end <- status.Error(codes.PermissionDenied, "not this name")
		r.next(r.other).end <- status.Error(codes.Unavailable, "no guests")
		r.next(r.own).end <- status.Error(codes.PermissionDenied, "not this name")
		r.next(r.other).end <- status.Error(codes.Unavailable, "no guests")
		r.ends(client, codes.PermissionDenied, "not this name")
	})
}

func TestRelay_LoadReportsStayInTheOwnRegion(t *testing.T) {
	inRig(t, "", func(r *rig) {
		client := r.open(loads, &lrsv3.LoadStatsRequest{Node: node()})
		u := r.next(r.own)
		got := receive(r, u, &lrsv3.LoadStatsRequest{}).GetNode()
		if got.GetId() != "c" || got.GetMetadata().GetFields()["sc.namespace"].GetStringValue() != "staging" {
			r.Errorf("node: %v", got)
		}
		r.check(u.SendMsg(&lrsv3.LoadStatsResponse{SendAllClusters: true}))
		if !receive(r, client, &lrsv3.LoadStatsResponse{}).GetSendAllClusters() {
			r.Error("the response has changed")
		}
		report := &lrsv3.LoadStatsRequest{ClusterStats: []*endpointv3.ClusterStats{{ClusterName: "web"}}}
		r.check(client.SendMsg(&lrsv3.LoadStatsRequest{Node: node("sc.role", "edge"), ClusterStats: report.GetClusterStats()}))
		if got := receive(r, u, &lrsv3.LoadStatsRequest{}); !proto.Equal(got, report) {
			r.Errorf("report: %v", got)
		}
		r.own.hung.Store(true)
		r.ends(client, codes.DeadlineExceeded, "")
		r.ends(r.open(loads, &lrsv3.LoadStatsRequest{Node: node()}), codes.Unavailable, `region "eu"`)
	})
}

func TestRelay_Limits(t *testing.T) {
	inRig(t, "", func(r *rig) {
		r.ends(r.open(ads), codes.DeadlineExceeded, "no request was received")
		r.ends(r.open(ads, &request{VersionInfo: strings.Repeat("x", maxRequest)}), codes.ResourceExhausted, "larger than")
		time.Sleep(time.Second) // virtual
		for range maxStreams - 1 {
			r.relay.streams <- struct{}{}
		}
		r.configured()
		r.ends(r.open(ads, hello(node())), codes.ResourceExhausted, "which is the limit")
	})
}
