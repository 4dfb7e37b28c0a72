package xds

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	grpcmetadata "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/internal/consumerfeed"
	"supercluster/xds/resources"
)

func feedText(m *pb.FollowProxyConsumersResponse) string {
	var names []string
	for _, c := range m.GetUpdate().GetConsumers() {
		names = append(names, c.GetName())
	}
	return fmt.Sprint(slices.Sorted(slices.Values(m.GetNamespaces())), slices.Sorted(slices.Values(names)))
}

// A proxy receives neither the consumers of a namespace without such a route (beta), nor those outside its role.
func TestConsumerFeed_Scope(t *testing.T) {
	r := newRegistry(t)
	r.Tenants(t)
	r.Consumers(t, testxds.ConsumerOf("default", "alice", ""), testxds.ConsumerOf("acme", "eve", ""), testxds.ConsumerOf("beta", "ben", ""))
	r.GuardRoutes(t, map[string]*pb.Access{
		"a": {ApiKey: &pb.ApiKey{}}, "b": {Tenant: "acme", Basic: &pb.BasicAuth{}}, "c": {Tenant: "beta", ApiKey: &pb.ApiKey{}},
	})
	r.Route(t, "a", "own.example", "/", "web")
	r.Serve(t, 1, &pb.ServedHosts{Tenant: "acme", Hosts: []string{"shop.example"}})
	var rights atomic.Pointer[access.Rights]
	grant := func(tenant string) {
		rights.Store(access.NewRights([]access.Source{{Tenant: "default", Rules: access.BuiltInRules("proxy")}, {Tenant: tenant, Rules: access.BuiltInRules("authenticator")}}))
	}
	grant(access.AllTenants)
	id := &pb.Identity{Name: "edge"}
	s := start(t, r, func(c *Config) {
		c.Authorize = func(context.Context) access.Principal {
			return access.Principal{Name: "edge", Identity: id, Rights: rights.Load()}
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	follow := func(conn *grpc.ClientConn, id string) func() string {
		stream, err := pb.NewProxyConsumerServiceClient(conn).FollowProxyConsumers(ctx,
			&pb.FollowProxyConsumersRequest{Proxy: id, Namespaces: []string{"default/default", "acme/default", "beta/default", "", "*/"}})
		check(err)
		return func() string {
			m, err := stream.Recv()
			if err != nil && ctx.Err() == nil {
				return "ended"
			}
			return feedText(m)
		}
	}
	expect := func(what string, next func() string, want string) {
		if got := next(); got != want {
			t.Fatalf("%s: %s, want %s", what, got, want)
		}
	}
	conn := feedConnection(t, s)
	ads, err := openBuiltinGateway(ctx, conn, s)
	check(err)
	expect("another connection", follow(feedConnection(t, s), "edge-1"), "ended")
	expect("another ID", follow(conn, "edge-2"), "ended")
	next := follow(conn, "edge-1")
	expect("the list", next, "[acme/default default/default] [alice eve]")
	expect("a second feed", follow(conn, "edge-1"), "ended")
	r.Consumers(t, testxds.ConsumerOf("beta", "bea", ""), testxds.ConsumerOf("acme", "ada", ""))
	expect("a change", next, "[] [ada]")
	grant("default")
	r.Consumers(t, testxds.ConsumerOf("acme", "abe", ""))
	expect("a narrower role", next, "[default/default] [alice]")
	const warning = `routes that require an API key or a password return 503: give "edge" the role authenticator in acme/default`
	if got := s.Proxies()[0].GetWarnings(); !slices.Contains(got, warning) {
		t.Errorf("the warnings are %q", got)
	}
	check(ads.CloseSend())
	expect("without the xDS stream", next, "ended")
}

func feedConnection(t *testing.T, s *running) *grpc.ClientConn {
	conn, err := grpc.NewClient(s.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	check(err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func openBuiltinGateway(ctx context.Context, conn *grpc.ClientConn, s *running) (grpc.ClientStream, error) {
	node, err := resources.BuiltinNode(resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"}, "test")
	check(err)
	ads, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).DeltaAggregatedResources(ctx)
	check(err)
	check(ads.Send(&discoveryv3.DeltaDiscoveryRequest{Node: node, TypeUrl: resources.Cluster.URL()}))
	_, err = ads.Recv()
	return ads, err
}

func TestConsumerFeed_RequiredLeader(t *testing.T) {
	r := newRegistry(t)
	r.Tenants(t)
	r.Serve(t, 1, &pb.ServedHosts{Tenant: "acme", Hosts: []string{"shop.example"}})
	var leaderless atomic.Int64
	s := start(t, r, func(c *Config) { c.Leaderless = func() time.Duration { return time.Duration(leaderless.Load()) } })
	required := grpcmetadata.AppendToOutgoingContext(t.Context(), resources.BuiltinRequireLeader, "true")
	_, withLeader := openBuiltinGateway(required, feedConnection(t, s), s)
	leaderless.Store(1)
	_, without := openBuiltinGateway(required, feedConnection(t, s), s)
	_, ordinary := openBuiltinGateway(t.Context(), feedConnection(t, s), s)
	if withLeader != nil || !strings.HasPrefix(status.Convert(without).Message(), resources.BuiltinNoLeader) || ordinary != nil {
		t.Errorf("with a leader: %v; without: %v; not required: %v", withLeader, without, ordinary)
	}
}

// fedProxy is both streams of a proxy, without a network.
type fedProxy struct {
	grpc.ServerStream
	ctx                  context.Context
	end                  context.CancelCauseFunc
	last                 atomic.Pointer[pb.FollowProxyConsumersResponse]
	unrouted, leaderless atomic.Bool
}

func (p *fedProxy) Context() context.Context { return p.ctx }
func (p *fedProxy) Disconnect(reason error)  { p.end(reason) }

func (p *fedProxy) Send(m *pb.FollowProxyConsumersResponse) error {
	p.last.Store(m)
	return nil
}

func (p *fedProxy) Namespaces() namespaceSet {
	return namespaceSet{registry.NamespaceOf("", ""): !p.unrouted.Load()}
}

func TestConsumerFeed_RoutesAndLeaders(t *testing.T) {
	r := newRegistry(t)
	r.Consumers(t, testxds.ConsumerOf("default", "alice", ""))
	bubble.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancelCause(t.Context())
		p := &fedProxy{ctx: ctx, end: end}
		s := consumerfeed.New(consumerfeed.Config{
			Find: func(context.Context, string) consumerfeed.Proxy { return p }, Authorize: testxds.Everyone,
			CatchUp:    func(context.Context) bool { return !p.leaderless.Load() },
			Leaderless: func() time.Duration { return map[bool]time.Duration{true: time.Minute}[p.leaderless.Load()] },
		})
		s.Step(r.View(), registry.Changes{All: true})
		p.leaderless.Store(true)
		go func() {
			end(s.FollowProxyConsumers(&pb.FollowProxyConsumersRequest{Namespaces: []string{"default/default"}, Resume: true}, p))
		}()
		for _, step := range []struct {
			what                 string
			leaderless, unrouted bool
			want                 string
		}{
			{"a node that is behind", true, false, "[] [] connected=true"},
			{"it has caught up", false, false, "[default/default] [alice] connected=true"},
			{"the last route drains", false, true, "[default/default] [alice] connected=true"},
			{"it has drained", false, true, "[] [] connected=true"},
			{"the node loses its leader", true, true, "[] [] connected=false"},
		} {
			p.leaderless.Store(step.leaderless)
			p.unrouted.Store(step.unrouted)
			time.Sleep(20 * time.Second)
			synctest.Wait()
			if got := fmt.Sprint(feedText(p.last.Load()), " connected=", ctx.Err() == nil); got != step.want {
				t.Errorf("%s: %s, want %s", step.what, got, step.want)
			}
		}
	})
}

// fedCall is a call that can end before the xDS stream.
type fedCall struct {
	*fedProxy
	call context.Context
}

func (c fedCall) Context() context.Context { return c.call }

// The next call of a proxy may overtake the end of the previous one. It needs no leader, and keeps a draining namespace.
func TestConsumerFeed_Handover(t *testing.T) {
	r := newRegistry(t)
	r.Consumers(t, testxds.ConsumerOf("default", "alice", ""))
	bubble.Test(t, func(t *testing.T) {
		p := &fedProxy{ctx: t.Context()}
		s := consumerfeed.New(consumerfeed.Config{
			Find: func(context.Context, string) consumerfeed.Proxy { return p }, Authorize: testxds.Everyone,
			CatchUp: func(context.Context) bool { return !p.leaderless.Load() }, Leaderless: func() time.Duration { return 0 },
		})
		s.Step(r.View(), registry.Changes{All: true})
		follow := func(ctx context.Context) {
			go func() {
				_ = s.FollowProxyConsumers(&pb.FollowProxyConsumersRequest{Namespaces: []string{"default/default"}, Resume: true}, fedCall{p, ctx})
			}()
			synctest.Wait()
		}
		first, cancel := context.WithCancel(t.Context())
		follow(first)
		p.last.Store(nil)
		p.leaderless.Store(true)
		p.unrouted.Store(true)
		follow(t.Context())
		cancel()
		synctest.Wait()
		if got := feedText(p.last.Load()); got != "[default/default] [alice]" {
			t.Errorf("the second call received %s", got)
		}
	})
}
