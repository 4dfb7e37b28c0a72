package xds

import (
	"context"
	"sync/atomic"
	"testing"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"supercluster/federation/outdated"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func (p *fedProxy) KeepsConsumers() bool { return false }

type (
	emptyRegion struct{ outdated.Store }
	emptyGate   struct{ outdated.Gate }
)

func (emptyRegion) Gate() outdated.Gate { return emptyGate{outdated.GateOf(nil)} }

func (emptyGate) Phase() (outdated.Phase, <-chan struct{}) { return outdated.Empty, nil }

func TestHealing_EmptyRegionServesOnlyNewGRPCClients(t *testing.T) {
	s := start(t, shop(t), func(c *Config) { c.Store = emptyRegion{} })
	<-s.Published()
	conn, err := grpc.NewClient(s.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	for version, want := range map[string]codes.Code{"": codes.OK, "earlier": codes.Unavailable} {
		stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(t.Context())
		if err == nil {
			err = stream.Send(&discoveryv3.DiscoveryRequest{
				Node: testxds.Node(ir.RoleGRPC), TypeUrl: lds.URL(), ResourceNames: []string{"web"}, VersionInfo: version,
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, err := stream.Recv(); status.Code(err) != want {
			t.Errorf("a client with version %q got %v, want %v", version, err, want)
		}
	}
}

type unconfirmedRegion struct {
	outdated.Store
	gate unconfirmedGate
}

type unconfirmedGate struct {
	outdated.Gate
	suspected *atomic.Bool
}

func (r unconfirmedRegion) Gate() outdated.Gate { return r.gate }

func (unconfirmedGate) Phase() (outdated.Phase, <-chan struct{}) { return outdated.Unconfirmed, nil }

func (g unconfirmedGate) Suspect(context.Context) { g.suspected.Store(true) }

func TestHealing_OldDirectoryHoldsGRPCClients(t *testing.T) {
	var suspected atomic.Bool
	resume := func(r *registryOf, version string) (*running, func() (*discoveryv3.DiscoveryResponse, error)) {
		s := start(t, r, func(c *Config) { c.Store = unconfirmedRegion{gate: unconfirmedGate{outdated.GateOf(nil), &suspected}} })
		<-s.Published()
		conn, err := grpc.NewClient(s.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		check(err)
		t.Cleanup(func() { _ = conn.Close() })
		stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(conn).StreamAggregatedResources(t.Context())
		check(err)
		check(stream.Send(&discoveryv3.DiscoveryRequest{
			Node: testxds.Node(ir.RoleGRPC), TypeUrl: lds.URL(), ResourceNames: []string{"web"}, VersionInfo: version,
		}))
		return s, stream.Recv
	}
	newer, version := shop(t), ""
	newer.Register(t, "added", 9100)
	for range 2 { // the second stream follows an ordinary restart
		_, receive := resume(newer, version)
		r, err := receive()
		if err != nil || suspected.Load() {
			t.Fatalf("a current region returned %v, or was suspected", err)
		}
		version = r.GetVersionInfo()
	}
	old, _ := resume(shop(t), version)
	wait.For(t, patience, "a suspicion", suspected.Load)
	wait.For(t, patience, "a hold", func() bool { return len(healingWarnings(old.snapshot()[0].session.Load())) > 0 })
}

func TestHealing_SendsOnlyCurrentEndpoints(t *testing.T) {
	b := newBench(t, newRegistry(t))
	b.registry.Register(t, "web", 9001)
	b.publish()
	d := b.connect(ir.RoleGRPC, false)
	d.resumes, d.s.hold = true, &hold{startRevision: b.registry.View().At().Data, current: map[string]bool{}}
	for _, typ := range []resources.Type{lds, rds, cds, eds} {
		d.want(typ, "web", "lost")
	}
	d.nothing()
	b.registry.Register(t, "web", 9002)
	b.publish()
	d.nothing() // the restored instance may be gone
	b.registry.Deregister(t, "web", 9001)
	b.publish()
	d.expectAcked(eds.String() + " [web]")
	d.nothing()
}

func TestHealing_FindsTheChangesThatAListSkips(t *testing.T) {
	r, in := newRegistry(t), registry.NamespaceOf("", "")
	r.Consumers(t, testxds.ConsumerOf(in.Tenant, "same", ""), testxds.ConsumerOf(in.Tenant, "changed", ""),
		testxds.ConsumerOf(in.Tenant, "deleted", ""))
	before := r.View()
	r.Consumers(t, testxds.ConsumerOf(in.Tenant, "changed", "gold"), testxds.ConsumerOf(in.Tenant, "added", ""))
	r.Forget(t, "consumer", in.Tenant, "deleted")
	got := outdated.Namespaces{in: true}.Changes(before, r.View()).Consumers
	if _, same := got[registry.ConsumerKey{NamespaceKey: in, Name: "same"}]; same || len(got) != 3 {
		t.Errorf("changed consumers: %v", got)
	}
}
