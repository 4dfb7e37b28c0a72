package xds

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/guests"
	"supercluster/federation/outdated"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/plan"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

const dc2ID = "02000000000000000000000000000000"

// failoverRig is a server of dc1, whose peer is dc2.
type failoverRig struct {
	*running
	t                                          *testing.T
	registry                                   *registryOf
	stalled, unshared, frozen, lost, takenOver atomic.Bool
	removed, stuck, unfilled                   atomic.Bool
	missed                                     atomic.Int64
}

func newFailoverRig(t *testing.T, edit ...func(*Config)) *failoverRig {
	f := &failoverRig{t: t, registry: newRegistry(t)}
	f.registry.Peers(t, 1)
	f.registry.Register(t, "web", 9001)
	f.registry.ImportedFrom(t, 2, "web", 9002)
	f.registry.Route(t, "web", "*", "/", "web")
	f.running = start(t, f.registry, append(edit, func(c *Config) {
		c.Copies, c.Reaches, c.CanCommit = f, f, func() bool { return !f.stalled.Load() }
	})...)
	return f
}

func (f *failoverRig) HasCopy(*registry.View, registry.NamespaceKey, [16]byte) (bool, error) {
	return !f.unshared.Load(), nil
}

func (f *failoverRig) SameHomes(*registry.View, registry.NamespaceKey, [16]byte) (bool, error) {
	return !f.takenOver.Load(), nil
}

func (f *failoverRig) HasWrites(*registry.View, registry.NamespaceKey, time.Time) (bool, error) {
	return f.takenOver.Load(), nil
}

func (f *failoverRig) AwaitedHome(*registry.View, registry.NamespaceKey) (string, error) {
	if f.unfilled.Load() {
		return "dc2", nil
	}
	return "", nil
}

func (f *failoverRig) Missed([16]byte) (time.Duration, bool) {
	return time.Duration(f.missed.Load()), true
}

func (f *failoverRig) Removed() bool { return f.removed.Load() }

func (f *failoverRig) Stuck() bool { return f.stuck.Load() }

// behindIn is a region that lacks the latest writes of one namespace.
type behindIn struct {
	guests.Copies
	namespace registry.NamespaceKey
}

func (b behindIn) HasWrites(_ *registry.View, in registry.NamespaceKey, _ time.Time) (bool, error) {
	return in != b.namespace, nil
}

func (f *failoverRig) ReachChanged() <-chan struct{} { return nil }

func (f *failoverRig) Reach() *plan.Reach {
	r := testxds.ReachOf(plan.StateUp)
	if f.frozen.Load() {
		r.Regions[0].State, r.Regions[0].Staleness = plan.StateSuspect, 1
	}
	r.Regions[0].Lost = f.lost.Load()
	return r
}

// failoverHello returns the first request of a proxy with several regions. metadata has keys and values.
func failoverHello(region string, metadata ...string) *discoveryv3.DeltaDiscoveryRequest {
	hello := testxds.Hello(func(fields map[string]*structpb.Value) {
		fields[resources.MetadataFailover] = structpb.NewStringValue("true")
		for n := 0; n < len(metadata); n += 2 {
			fields[metadata[n]] = structpb.NewStringValue(metadata[n+1])
		}
	})
	hello.Node.Locality = &corev3.Locality{Region: region}
	return hello
}

func holding(t resources.Type, name string) *discoveryv3.DeltaDiscoveryRequest {
	return &discoveryv3.DeltaDiscoveryRequest{
		TypeUrl: t.URL(), ResourceNamesSubscribe: []string{name}, InitialResourceVersions: map[string]string{name: "1"},
	}
}

func (f *failoverRig) open(requests ...*discoveryv3.DeltaDiscoveryRequest) testxds.DeltaStream {
	stream := testxds.OpenDelta(f.t, testgrpc.Dial(f.t, f.address))
	for _, r := range requests {
		_ = stream.Send(r) // Recv has the reason
	}
	return stream
}

func (f *failoverRig) served(stream testxds.DeltaStream) testxds.DeltaStream {
	f.t.Helper()
	if _, err := stream.Recv(); err != nil {
		f.t.Fatal(err)
	}
	return stream
}

func (f *failoverRig) ended(stream testxds.DeltaStream, reason string) {
	f.t.Helper()
	if r, err := stream.Recv(); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), reason) {
		f.t.Fatalf("got %v and %v, want unavailable with %q", r, err, reason)
	}
}

func TestFailover_LeavesAServerThatCannotCommit(t *testing.T) {
	f := newFailoverRig(t)
	own, guest := f.served(f.open(failoverHello("dc1"))), f.served(f.open(failoverHello("dc2")))
	f.stalled.Store(true)
	f.ended(own, "cannot commit")
	f.ended(guest, "cannot commit")
	f.served(f.open(testxds.Hello(nil))) // it has only this region
	for range 2 {
		f.ended(f.open(failoverHello("dc2")), "cannot commit")
		f.ended(f.open(failoverHello("dc1"), holding(resources.Listener, "l")), "cannot commit")
	}
	// A proxy without a configuration is accepted after it has tried the other regions.
	f.ended(f.open(failoverHello("dc1")), "cannot commit")
	f.served(f.open(failoverHello("dc1"), &discoveryv3.DeltaDiscoveryRequest{TypeUrl: resources.Listener.URL()}))
}

// readyNode is another node of the region, which can commit.
type readyNode struct{}

func (readyNode) Alive() []string { return []string{"n2"} }

func (readyNode) Call(context.Context, string, uint8, []byte) ([]byte, error) {
	return []byte("{}"), nil
}

func TestFailover_LeavesTheOnlyStalledServerOfItsRegion(t *testing.T) {
	f := newFailoverRig(t, func(c *Config) { c.Nodes, c.Limits.Rebalance = readyNode{}, 10*time.Millisecond })
	hello := testxds.Hello(nil)
	stream := f.served(f.open(hello))
	f.stalled.Store(true)
	f.ended(stream, "cannot commit")
	hello.InitialResourceVersions = map[string]string{"web": "1"}
	f.ended(f.open(hello), "cannot commit")
}

func TestFailover_GuestKeepsWhatTheRegionLacks(t *testing.T) {
	f := newFailoverRig(t)
	f.ended(f.open(failoverHello("dc9")), "is not a peer")
	f.ended(f.open(failoverHello("dc2", resources.MetadataRole, "mesh-gateway")), "stay in their region")
	gateway := failoverHello("dc2", resources.MetadataGateway, "edge")
	f.ended(f.open(gateway), "does not exist here")
	f.registry.Gateway(t, testxds.HTTPSListener("tls", 443, &pb.ServedCertificate{Certificate: "shop"}))
	f.ended(f.open(gateway), `certificate "shop"`)

	guest := f.served(f.open(failoverHello("dc2")))
	if from := f.Proxies()[0].GetGuestFrom(); from != "dc2" {
		t.Errorf("the guest is from %q", from)
	}
	f.unshared.Store(true)
	f.registry.DeleteRoute(t, "web")
	f.ended(guest, "not fully shared")
	f.ended(f.open(failoverHello("dc2")), "not fully shared")
}

func TestFailover_GuestReturnsToASteadyRegion(t *testing.T) {
	f := &failoverRig{registry: newRegistry(t)}
	f.registry.Peers(t, 1)
	s, now := New(Config{Views: f.registry, Copies: f, Reaches: f}), time.Now()
	s.failover.all = map[*stream]*failoverStream{}
	for range returnsPerCheck + 1 {
		st := &stream{done: make(chan error, 1)}
		s.failover.all[st] = &failoverStream{stream: st, guest: &guest{region: "dc2", needs: make([]registry.NamespaceKey, 1)}}
	}
	for _, step := range []struct {
		after           time.Duration
		lost, takenOver bool
		want            int
	}{{time.Hour, true, false, 0}, {time.Hour, false, true, 0}, {29 * time.Second, false, false, 0}, {time.Second, false, false, 50}} {
		f.frozen.Store(true) // a cut link does not keep guests from trying
		f.lost.Store(step.lost)
		f.takenOver.Store(step.takenOver)
		now = now.Add(step.after)
		s.steerFailover(now)
		ended := 0
		for st := range s.failover.all {
			ended += len(st.done)
		}
		if ended != step.want {
			t.Fatalf("%+v: %d guests return", step, ended)
		}
	}
}

func TestFailover_EndpointsFollowTheOwnRegion(t *testing.T) {
	f, m := newFailoverRig(t), ir.New("default", "dc1")
	m.SetOrigin(dc2ID)
	m.SetGuest(true)
	expect := func(c registry.Changes, want string) {
		t.Helper()
		m.Step(f.registry.View(), f.Reach(), c)
		m.PlanQueued(f.registry.View(), 10)
		var regions []string
		for _, tier := range m.Endpoints("web").Tiers {
			regions = append(regions, tier.Localities[0].Region)
		}
		if got := strings.Join(regions, " "); got != want {
			t.Errorf("got the tiers %q, want %q", got, want)
		}
	}
	f.registry.ImportedFrom(t, 2, plan.MeshGatewayService, 8443) // a guest is behind it too
	expect(registry.Changes{All: true}, "dc2 dc1")
	f.frozen.Store(true)
	expect(registry.Changes{}, "dc1 dc2")
	f.registry.Register(t, plan.MeshGatewayService, 8444)
	gateways := registry.ServiceOf("default", "default", plan.MeshGatewayService)
	expect(registry.Changes{Services: map[registry.ServiceKey]struct{}{gateways: {}}}, "dc2")
}

func TestFailover_GuestOverloadsNoRegion(t *testing.T) {
	f := newFailoverRig(t)
	f.registry.Resource(t, `failover {name: "web" target {kind: SERVICE name: "web"} capacity: 5}`)
	q := plan.Query{Service: registry.ServiceOf("", "", "web"), Origin: dc2ID, Guest: true}
	for frozen, want := range map[bool]float64{false: 0.5, true: 1} {
		f.frozen.Store(frozen)
		if p, _ := plan.For(f.registry.View(), f.Reach(), plan.Client{}, q); p.Regions[0].Share != want {
			t.Errorf("got %+v, want a first share of %v", p.Regions, want)
		}
	}
}

func TestFailover_StartingServerDemotesTheRegionOfAGuest(t *testing.T) {
	vs, up := &variants{}, testxds.ReachOf(plan.StateUp, plan.StateUp)
	guest := resources.Dialect{Origin: dc2ID, Guest: true}
	if r := vs.reachFor(guest, up); !r.Demoted([16]byte{2}) || r.Demoted([16]byte{3}) || up.Demoted([16]byte{2}) {
		t.Errorf("got %+v from %+v", r, up)
	}
	vs.settled.Store(true)
	if vs.reachFor(guest, up) != up {
		t.Error("the region stays demoted")
	}
}

func TestFailover_GuestKeepsItsIdentity(t *testing.T) {
	ca, theirs := testxds.NewCA(t, "one.example", "dc1"), testxds.NewCA(t, "two.example", "dc2").Domain
	theirs.Local, theirs.RegionID = false, dc2ID
	ca.SetTrust(&workload.Trust{Authority: "1", Domains: []workload.Domain{ca.Domain, theirs}})
	f := newFailoverRig(t, func(c *Config) { c.Authority = ca })
	f.registry.Put(t, registry.RegionRecordKey([16]byte{2}), 2, &pb.Region{Name: "dc2", Mesh: &pb.MeshTrust{Domains: []*pb.TrustDomain{{}}}})
	f.registry.Gateway(t, &pb.GatewayListener{Name: "web", Port: 80})

	sidecar := failoverHello("dc2", resources.MetadataRole, "sidecar", resources.MetadataService, "web")
	f.ended(f.open(sidecar, holding(resources.Endpoint, "web"), holding(resources.Secret, "other")), "can issue its workload certificate")
	gateway := failoverHello("dc2", resources.MetadataRole, resources.BuiltinRole, resources.MetadataGateway, "edge")
	f.served(f.open(gateway, holding(resources.Secret, resources.WorkloadSecret)))
	f.served(f.open(gateway, holding(resources.Secret, "other")))
	all := f.Proxies()
	if !strings.HasPrefix(all[0].GetIdentity(), "spiffe://two.example/") || all[1].GetIdentity() != "" || f.stats.certificates.Load() > 0 {
		t.Errorf("%d certificates were issued to %v", f.stats.certificates.Load(), all)
	}
}

func TestFailover_NamesOfASharedToken(t *testing.T) {
	r := newRegistry(t)
	expect := func(name, guestFrom, want string) {
		t.Helper()
		c := &client{role: ir.RoleEdge, gateway: "edge", namespace: registry.NamespaceOf("", ""), dialect: resources.Dialect{Origin: guestFrom}}
		if guestFrom != "" {
			c.guest = &guest{}
		}
		p := &access.Principal{Name: name, Identity: &pb.Identity{Shared: &pb.SharedToken{Origin: dc2ID}}}
		if got := otherTokenName(r.View(), p, c); got != want {
			t.Errorf("%s as a guest from %q: got %q, want %q", name, guestFrom, got, want)
		}
	}
	r.Gateway(t, &pb.GatewayListener{Name: "web", Port: 80})
	expect("token:e", "", "token:e@dc1")
	expect("token:e@dc2", dc2ID, "token:e")
	expect("token:e@dc2", "", "")
	expect("token:e@dc2", "03", "")
	r.Gateway(t, testxds.HTTPSListener("tls", 443, &pb.ServedCertificate{Certificate: "unshared"}))
	expect("token:e@dc2", dc2ID, "")
}

func TestFailover_Dependencies(t *testing.T) {
	r := newRegistry(t)
	r.Tenants(t)
	r.AddNamespace(t, 1, "pay", 3)
	r.Peers(t, 1)
	expect := func(want string) {
		t.Helper()
		needs, err := guests.Proxy{Region: [16]byte{2}, Namespace: registry.NamespaceOf("", "blog")}.Needs(r.View())
		var names []string
		for _, in := range needs {
			names = append(names, in.Namespace)
		}
		published := guests.SelfContained(r.View(), func(tenant, namespace uint32) bool { return tenant == 1 && namespace == 2 })
		if got := fmt.Sprintf("needs %v, publishes %v", names, published); err != nil || got != want {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
	expect("needs [blog default], publishes [default]")
	r.Put(t, registry.RegionRecordKey([16]byte{2}), 2, &pb.Region{Name: "dc2", SelfContainedTenants: []string{"default"}})
	expect("needs [blog], publishes [default]")
	r.Resource(t, `route {name: "pay" namespace: "blog" hosts: "*" backends {service: "pay" namespace: "pay" weight: 1}}`)
	expect("needs [blog pay], publishes [default]")
	r.Resource(t, `access {name: "all" target {kind: TENANT} allow {clients: "10.0.0.0/8"}}`)
	expect("needs [blog default pay], publishes []")
}

func TestFailover_GatewayOfSeveralTenantsSwitchesToItsHome(t *testing.T) {
	r := newRegistry(t)
	r.Tenants(t)
	r.Resource(t, `gateway {name: "edge" proxies: "*" listeners {name: "web" port: 80}
		serves {tenant: "acme" namespace: "shop" hosts: "a.test"}}`)
	needs, err := guests.Proxy{Namespace: registry.NamespaceOf("", ""), Gateway: "edge"}.Needs(r.View())
	want := []registry.NamespaceKey{registry.NamespaceOf("acme", ""), registry.NamespaceOf("acme", "shop"), registry.NamespaceOf("", "")}
	if err != nil || !slices.Equal(needs, want) {
		t.Errorf("got %v and %v, want %v", needs, err, want)
	}
}

func TestFailover_ReturningGatewayMayBeAheadInWhatItServes(t *testing.T) {
	r := newRegistry(t)
	r.Tenants(t)
	r.Resource(t, `gateway {name: "edge" proxies: "*" listeners {name: "web" port: 80}
		serves {tenant: "acme" namespace: "shop" hosts: "a.test"}}`)
	for namespace, want := range map[string]bool{"shop": true, "other": false} {
		st := &stream{server: &Server{cfg: Config{Views: r, Copies: behindIn{namespace: registry.NamespaceOf("acme", namespace)}}}}
		if got := st.mayBeAhead(&client{namespace: registry.NamespaceOf("", ""), gateway: "edge"}); got != want {
			t.Errorf("behind in %s: got %t", namespace, got)
		}
	}
}

// receives checks the types of the next responses.
func (f *failoverRig) receives(stream testxds.DeltaStream, types ...resources.Type) (last *discoveryv3.DeltaDiscoveryResponse) {
	f.t.Helper()
	for _, want := range types {
		r, err := stream.Recv()
		if err != nil || r.GetTypeUrl() != want.URL() {
			f.t.Fatalf("got %q and %v, want a %s", r.GetTypeUrl(), err, want)
		}
		last = r
	}
	return last
}

func marked(t resources.Type, name string, marks resources.Marks) *discoveryv3.DeltaDiscoveryRequest {
	r := holding(t, name)
	r.InitialResourceVersions[name] = marks.Text(1)
	return r
}

func TestFailover_GuestKeepsPoliciesThatNeverLeftItsRegion(t *testing.T) {
	deny := resources.Marks{Security: 1}
	for name, marks := range map[string][2]resources.Marks{"listener": {0: deny}, "intentions": {1: deny}, "none": {}} {
		t.Run(name, func(t *testing.T) {
			f := newFailoverRig(t)
			stream := f.open(failoverHello("dc2"), marked(lds, "l", marks[0]), marked(rds, "r", marks[1]), holding(eds, "web"))
			f.receives(stream, cds)
			if name != "none" {
				f.receives(stream, eds)
				f.takenOver.Store(true)
				f.receives(stream, lds)
				return
			}
			// The endpoints come first if the server has read all subscriptions before it responds.
			if r, err := stream.Recv(); err != nil || r.GetTypeUrl() != lds.URL() {
				f.receives(stream, lds)
			}
		})
	}
}

func TestFailover_CutLinkRollsNoGuestBack(t *testing.T) {
	f := newFailoverRig(t)
	f.missed.Store(int64(missedRoutesAfter))
	envoy := failoverHello("dc2")
	envoy.Node.UserAgentName = "envoy"
	envoy.Node.UserAgentVersionType = &corev3.Node_UserAgentBuildVersion{
		UserAgentBuildVersion: &corev3.BuildVersion{Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: 40}},
	}
	stream := f.open(envoy, holding(lds, "l"), holding(eds, "web"), holding(resources.VirtualHost, "newer"))
	current := f.receives(stream, cds, eds).GetResources()[0].GetVersion()
	f.takenOver.Store(true)
	f.receives(stream, lds)

	f.missed.Store(int64(missedEndpointsAfter))
	returning := func(id string) *discoveryv3.DeltaDiscoveryRequest {
		hello := failoverHello("dc2")
		hello.Node.Id, hello.InitialResourceVersions = id, map[string]string{"web": "1"}
		return hello
	}
	f.ended(f.open(returning("other"), holding(eds, "web")), "may have newer endpoints")
	same := holding(eds, "web")
	same.InitialResourceVersions["web"] = current
	f.served(f.open(returning("same"), same))
	f.served(f.open(failoverHello("dc2"))) // a new proxy has nothing to lose

	wait.For(t, patience, "a served guest", func() bool {
		return !f.failover.served.added(&client{key: registry.ProxyKey(registry.NamespaceOf("", ""), "same")}).IsZero()
	})
	f.served(f.open(returning("same"), holding(eds, "web"))) // its endpoints are from this server
	f.failover.refused.add(&client{key: registry.ProxyKey(registry.NamespaceOf("", ""), "late")}, time.Now().Add(-refuseFor))
	f.served(f.open(returning("late"), holding(eds, "web")))
	f.registry.ImportedFrom(t, 2, "pay", 9003)
	f.failover.refused.add(&client{key: registry.ProxyKey(registry.NamespaceOf("", ""), "payer")}, time.Now().Add(-refuseFor))
	f.ended(f.open(returning("payer"), holding(eds, "pay")), "may have newer endpoints") // only its own region has that service
}

func TestFailover_HealingRegionServesAProxyThatNoOtherAccepts(t *testing.T) {
	st, now := &stream{server: &Server{}, phase: outdated.Healing}, time.Now()
	for _, try := range []struct {
		after time.Duration
		want  bool
	}{
		{0, false}, {returnAfter, false}, {returnAfter, false}, // a guest that is sent back
		{8 * time.Second, false}, {8 * time.Second, true}, {time.Second, false},
	} {
		now = now.Add(try.after)
		if got := st.isStranded(&client{returning: true}, now); got != try.want {
			t.Fatalf("%+v: got %t", try, got)
		}
	}
}

func TestFailover_LeavesARegionThatCannotImport(t *testing.T) {
	f := newFailoverRig(t)
	stream := f.served(f.open(failoverHello("dc1")))
	f.stuck.Store(true)
	f.ended(stream, "cannot commit")
}

func TestFailover_RemovedRegionPassesItsProxiesOn(t *testing.T) {
	f := newFailoverRig(t)
	own, guest := f.served(f.open(failoverHello("dc1"))), f.served(f.open(failoverHello("dc2")))
	f.removed.Store(true)
	f.ended(own, "was removed")
	f.ended(guest, "was removed")
	f.ended(f.open(failoverHello("dc2")), "was removed")
	f.ended(f.open(failoverHello("dc1", resources.MetadataRole, string(ir.RoleGRPC))), "was removed")
	f.served(f.open(testxds.Hello(nil)))
}

func TestFailover_RegionWithoutMajorityRenewsCertificates(t *testing.T) {
	f := newFailoverRig(t, func(c *Config) { c.Authority = testxds.NewCA(t, "one.example", "dc1") })
	f.stalled.Store(true)
	hello := failoverHello("dc1", resources.MetadataRole, "sidecar", resources.MetadataService, "web")
	hello.InitialResourceVersions = map[string]string{"newer": "1"}
	dueIn := func(d time.Duration) resources.Marks {
		return marksOf(workload.Leaf{RenewAt: time.Now().Add(d), NotAfter: time.Now().Add(time.Hour)})
	}
	f.ended(f.open(hello, marked(resources.Secret, resources.WorkloadSecret, dueIn(time.Minute))), "cannot commit")
	stream := f.open(hello, holding(eds, "web"), holding(lds, "l"), marked(resources.Secret, resources.WorkloadSecret, dueIn(0)))
	if r := f.receives(stream, cds); len(r.GetResources())+len(r.GetRemovedResources()) > 0 {
		t.Errorf("the proxy received outdated clusters: %v", r)
	}
	if r := f.receives(stream, resources.Secret); isDue(r.GetResources()[0].GetVersion(), time.Now()) {
		t.Error("the new certificate is due")
	}
	f.steerFailover(time.Now().Add(renewalGrace))
	f.ended(stream, "cannot commit")
}

func TestFailover_GuestLeavesToRenewItsCertificate(t *testing.T) {
	s, now := New(Config{Views: newRegistry(t)}), time.Now()
	st := &stream{done: make(chan error, 1), connected: now}
	version := marksOf(workload.Leaf{RenewAt: now.Add(time.Hour), NotAfter: now.Add(2 * time.Hour)}).Text(1)
	s.failover.all = map[*stream]*failoverStream{st: {stream: st, guest: &guest{region: "dc2", certificate: version}}}
	for want, after := range []time.Duration{59 * time.Minute, time.Hour} {
		s.steerFailover(now.Add(after))
		if len(st.done) != want {
			t.Errorf("%d streams have ended after %v", len(st.done), after)
		}
	}
}

func TestFailover_GuestKeepsLimitsAndTransformsThatNeverLeftItsRegion(t *testing.T) {
	f := newFailoverRig(t)
	stream := f.open(failoverHello("dc2"), holding(lds, "l"), marked(rds, "r", resources.Marks{Holds: 1}), holding(eds, "web"))
	f.receives(stream, cds, eds)
	f.takenOver.Store(true)
	f.receives(stream, lds)
}

func TestSidecar_WaitsForTheFirstCopyOfItsIntentions(t *testing.T) {
	f := newFailoverRig(t)
	f.unfilled.Store(true)
	hello := func(metadata ...string) testxds.DeltaStream { return f.open(failoverHello("dc1", metadata...)) }
	f.ended(hello(resources.MetadataRole, "sidecar", resources.MetadataService, "web"), "region adopt dc2")
	f.served(hello())
	f.unfilled.Store(false)
	_, err := hello(resources.MetadataRole, "sidecar", resources.MetadataService, "web").Recv()
	if status.Code(err) == codes.Unavailable {
		t.Errorf("with the intentions: %v", err)
	}
}
