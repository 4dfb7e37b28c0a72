package xds

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/resources"
)

// envoyClaiming is claimNode for a supported Envoy.
func envoyClaiming(claims string) *corev3.Node {
	n := claimNode(claims)
	n.UserAgentName = "envoy"
	n.UserAgentVersionType = &corev3.Node_UserAgentBuildVersion{UserAgentBuildVersion: &corev3.BuildVersion{
		Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: 40},
	}}
	return n
}

// withCertificate connects the sidecar of a service that has a version of its certificate, but no roots. The result acknowledges
// the next response, and returns the version of the certificate in it, if any.
func (s *running) withCertificate(t *testing.T, service, version string) func() (string, error) {
	t.Helper()
	s.awaitPublished(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	stream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(testgrpc.Dial(t, s.address)).DeltaAggregatedResources(ctx)
	if err != nil {
		t.Fatal(err)
	}
	// A failed send shows in the next receive.
	_ = stream.Send(&discoveryv3.DeltaDiscoveryRequest{
		Node: envoyClaiming("role=sidecar service=" + service), TypeUrl: sds.URL(),
		ResourceNamesSubscribe:  []string{resources.WorkloadSecret, resources.RootsSecret},
		InitialResourceVersions: map[string]string{resources.WorkloadSecret: version},
	})
	return func() (sent string, err error) {
		r, err := stream.Recv()
		for _, x := range r.GetResources() {
			if x.GetName() == resources.WorkloadSecret {
				sent = x.GetVersion()
			}
		}
		_ = stream.Send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: sds.URL(), ResponseNonce: r.GetNonce()})
		return sent, err
	}
}

func TestResume_ACertificateIsKeptOnlyWhileItFits(t *testing.T) {
	var who credentialSwitch
	who.Store(boundTo(access.ServiceRules("web")))
	ca, next := testxds.NewScriptedCA(t, time.Hour), testxds.NewCA(t, testxds.TrustDomain, "dc1")
	m := newMeshRig(t, withAuthority(ca), who.configure)
	connect := func(what, service, version string, issues bool) (string, func() (string, error)) {
		t.Helper()
		receive := m.withCertificate(t, service, version)
		sent, err := receive()
		if err != nil || (sent != "") != issues {
			t.Fatalf("%s: got the certificate %q, %v", what, sent, err)
		}
		return sent, receive
	}
	version, _ := connect("an unknown version", "web", "1", true)
	_, kept := connect("a current certificate", "web", version, false)

	who.Store(boundTo(access.ServiceRules("db")))
	connect("the certificate of another service", "db", version, true)
	if _, err := m.withCertificate(t, "web", version)(); status.Code(err) != codes.PermissionDenied {
		t.Errorf("without the permission: %v", err)
	}
	who.Store(boundTo(access.ServiceRules("web")))

	next.SetTrust(&workload.Trust{Authority: "2", Domains: []workload.Domain{next.Domain}})
	ca.Signer.Store(next)
	ca.SetTrust(next.Trust())
	connect("a certificate of the previous CA", "web", version, true)
	for sent, err := "", error(nil); sent == ""; {
		if sent, err = kept(); err != nil {
			t.Fatalf("a kept certificate was not replaced after the rotation: %v", err)
		}
	}
	ca.SetTrust(&workload.Trust{Authority: "2", Inherited: []string{"1"}, Domains: []workload.Domain{next.Domain}})
	connect("a certificate from before a rebuild", "web", version, false)
}

func TestResume_AKeptCertificateIsRenewedOnTime(t *testing.T) {
	ca, next, now := testxds.NewCA(t, testxds.TrustDomain, "dc1"), testxds.NewCA(t, testxds.TrustDomain,
		"dc1"), time.Now().Truncate(time.Second)
	leaf, err := ca.Sign(testxds.WorkloadName("web").ID(testxds.TrustDomain), now, now.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	adopt := func(at time.Time) (*renewal, bool) {
		id := newIdentity(testxds.WorkloadName("web"), &sharedRoots{})
		if _, err := id.follow(ca.Trust(), at); err != nil {
			t.Fatal(err)
		}
		return &id.renewal, id.adopt(marksOf(leaf).Text(1), at)
	}
	if _, kept := adopt(leaf.RenewAt); kept {
		t.Error("a certificate that is due for renewal was kept")
	}
	r, kept := adopt(now)
	if !kept || !r.due.Equal(leaf.RenewAt) {
		t.Fatalf("kept: %t, due after %s", kept, r.due.Sub(now))
	}
	both := ca.Domain
	both.Roots += next.Domain.Roots
	if r.trustChanged(&workload.Trust{Authority: "2", Domains: []workload.Domain{both}}, now); r.due.Sub(now) > activationSpread {
		t.Errorf("due %s after an activation", r.due.Sub(now))
	}
	r.trustChanged(&workload.Trust{Authority: "2", Domains: []workload.Domain{next.Domain}}, now)
	if !r.due.Equal(now) {
		t.Errorf("due %s after its root was removed", r.due.Sub(now))
	}
}

// Hosts and removals wait for a new client to subscribe. A long wait for admission must not use up that time.
func TestResume_TheTimeToSubscribeStartsAfterAdmission(t *testing.T) {
	var waiting atomic.Pointer[time.Time]
	s := start(t, newRegistry(t), func(c *Config) {
		c.Recent = func(context.Context) record.Positions {
			waiting.Store(new(time.Now()))
			return record.Positions{}
		}
	})
	stream := testxds.OpenDelta(t, testgrpc.Dial(t, s.address))
	if err := stream.Send(testxds.Hello(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := stream.Recv(); err != nil {
		t.Fatal(err)
	}
	if started := s.snapshot()[0].session.Load().started; started.Before(*waiting.Load()) {
		t.Error("the session counts the wait for admission")
	}
}

// returningSidecar connects a sidecar that has the current clusters and route configurations.
func (b *bench) returningSidecar(claims string) *driver {
	b.t.Helper()
	d := b.connectNode(envoyClaiming("role=sidecar listen=127.0.0.1:1 "+claims), true)
	d.send(cds, has(d.current(cds)))
	routes := d.current(rds)
	if w := d.s.working; w.onDemand() {
		e := d.s.tenant.tables[rds].entries[w.dir.names.Routes]
		routes[e.name] = resources.VersionText(e.res.version)
	}
	d.send(rds, add(sortedKeys(routes)...), has(routes))
	d.expectAcked("cluster []")
	d.nothing()
	return d
}

// current returns the versions of what a wildcard of the client covers.
func (d *driver) current(t resources.Type) map[string]string {
	versions := map[string]string{}
	for _, e := range d.s.covered(t) {
		versions[e.name] = e.res.marks.Text(e.res.version)
	}
	return versions
}

func TestResume_AWarmingLoaderIsAnswered(t *testing.T) {
	r := newRegistry(t)
	r.Register(t, "web", 80)
	b := newBench(t, r)

	d := b.returningSidecar("uses=web")
	d.send(vhs, has(d.current(vhs)))
	d.nothing()

	d = b.returningSidecar("uses=web")
	d.send(vhs) // its first stream ended before any host
	if first, _ := d.s.next(d.now); first == nil || !bytes.Contains(first.data.Materialize(), []byte(d.s.working.dir.names.Ready())) {
		t.Error("the loader is left warming")
	}
}

func TestResume_KeptHostsWaitForANewLoader(t *testing.T) {
	r := newRegistry(t)
	r.Register(t, "web", 80)
	b := newBench(t, r)
	b.limits.LargeNamespace = 5
	d := b.returningSidecar("services=auto")
	d.send(vhs, has(d.current(vhs)))
	d.nothing()

	for n := range 10 {
		r.Register(t, fmt.Sprint("more-", n), 80)
	}
	b.publish()
	d.settle()
	if _, sent := d.hosts[d.s.working.dir.names.CatchAll]; sent || !d.s.working.onDemand() {
		t.Errorf("loads on demand: %t; the catch-all host was sent before the loader is ready: %t", d.s.working.onDemand(), sent)
	}
}
