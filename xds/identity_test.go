package xds

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// claimNode returns a node whose metadata is given as KEY=VALUE without the prefix `sc.`.
func claimNode(claims string) *corev3.Node {
	n := &corev3.Node{Id: "p", Metadata: &structpb.Struct{Fields: map[string]*structpb.Value{}}}
	for _, claim := range strings.Fields(claims) {
		if key, value, _ := strings.Cut(claim, "="); key == "id" {
			n.Id = value
		} else {
			n.Metadata.Fields["sc."+key] = structpb.NewStringValue(value)
		}
	}
	return n
}

func TestIdentify_Claims(t *testing.T) {
	limits := Limits{}.withDefaults()
	const web = "role=sidecar service=web "
	for claims, want := range map[string]string{
		web + "instance=web-1 listen=127.0.0.1:1 upstreams=db=2,db.prod=127.0.0.2:2": "",
		"role=sidecar listen=127.0.0.1:1 instance=web-1":                             "requires sc.service",
		"role=sidecar listen=127.0.0.1:1 upstreams=db=2":                             "requires sc.service",
		"role=edge listen=127.0.0.1:1 service=web":                                   "requires the role sidecar or grpc",
		"role=mesh-gateway listen=127.0.0.1:1 service=web":                           "requires the role sidecar or grpc",
		"role=grpc service=web upstreams=db=2":                                       "requires the role sidecar",
		"role=sidecar service=gateway:edge":                                          "sc.service",
		"role=sidecar service=web/../db":                                             "sc.service",
		web + "listen=127.0.0.1:1 gateway=edge":                                      "cannot be combined",
		web + "instance=../db/1":                                                     "sc.instance",
		web + "upstreams=db=2,api=2":                                                 "port 2 is used",
		web + "listen=0.0.0.0:2 upstreams=db=2":                                      "port 2 is used",
		web + "upstreams=db=2,":                                                      "must have the form",
		web + "upstreams=" + strings.Repeat("db=2,", maxUpstreams):                   "the limit is",
	} {
		_, err := identify(claimNode(claims), access.Principal{}, &limits)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: got %v, want %q", claims, err, want)
		}
	}
}

// secretClient subscribes to the secrets of the mesh in either protocol.
type secretClient struct {
	// next returns the resources of the next response.
	next func() ([]*anypb.Any, error)
	// answer acknowledges the last response, or rejects it if there is a reason.
	answer func(reason string)
}

func (s *running) subscribeSecrets(t *testing.T, delta bool, claims string) secretClient {
	t.Helper()
	s.awaitPublished(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	ads, names, nonce := discoveryv3.NewAggregatedDiscoveryServiceClient(testgrpc.Dial(t, s.address)), []string{
		resources.WorkloadSecret, resources.RootsSecret,
	}, ""
	detail := func(reason string) *statuspb.Status {
		if reason == "" {
			return nil
		}
		return &statuspb.Status{Message: reason}
	}
	// A failed send shows in the next receive.
	if delta {
		stream, err := ads.DeltaAggregatedResources(ctx)
		if err != nil {
			t.Fatal(err)
		}
		_ = stream.Send(&discoveryv3.DeltaDiscoveryRequest{Node: claimNode(claims), TypeUrl: sds.URL(), ResourceNamesSubscribe: append(names, "*")})
		return secretClient{func() (all []*anypb.Any, err error) {
			r, err := stream.Recv()
			for _, x := range r.GetResources() {
				all = append(all, x.GetResource())
			}
			nonce = r.GetNonce()
			return all, err
		}, func(reason string) {
			_ = stream.Send(&discoveryv3.DeltaDiscoveryRequest{TypeUrl: sds.URL(), ResponseNonce: nonce, ErrorDetail: detail(reason)})
		}}
	}
	stream, err := ads.StreamAggregatedResources(ctx)
	if err != nil {
		t.Fatal(err)
	}
	names = append(names, "*") // so that there is a response even without a secret
	_ = stream.Send(&discoveryv3.DiscoveryRequest{Node: claimNode(claims), TypeUrl: sds.URL(), ResourceNames: names})
	return secretClient{func() ([]*anypb.Any, error) {
		r, err := stream.Recv()
		nonce = r.GetNonce()
		return r.GetResources(), err
	}, func(reason string) {
		_ = stream.Send(&discoveryv3.DiscoveryRequest{TypeUrl: sds.URL(), ResourceNames: names, ResponseNonce: nonce, ErrorDetail: detail(reason)})
	}}
}

// received is a response with secrets. id and key are empty if it has no certificate.
type received struct {
	id, key string
	roots   bool
	err     error
}

func (c secretClient) receive(t *testing.T) (r received) {
	t.Helper()
	all, err := c.next()
	for _, packed := range all {
		var secret tlsv3.Secret
		if err := packed.UnmarshalTo(&secret); err != nil {
			t.Fatal(err)
		}
		if pair := secret.GetTlsCertificate(); pair != nil {
			text := func(d *corev3.DataSource) string { return d.GetInlineString() + string(d.GetInlineBytes()) }
			r.id, r.key = parseCertificates(text(pair.GetCertificateChain()))[0].URIs[0].String(), text(pair.GetPrivateKey())
		}
		r.roots = r.roots || secret.GetValidationContext() != nil
	}
	r.err = err
	return r
}

// credentialSwitch lets a test choose the principal of the streams.
type credentialSwitch struct {
	atomic.Pointer[access.Principal]
}

func (c *credentialSwitch) configure(cfg *Config) {
	cfg.Authorize = func(context.Context) access.Principal { return *c.Load() }
}

func boundTo(rules *access.RuleSet) *access.Principal {
	return &access.Principal{Name: "token:a", Identity: &pb.Identity{Tenant: "default"}, Rights: access.NewRights([]access.Source{
		{Tenant: "default", Namespaces: []string{"default"}, Rules: rules},
	})}
}

func TestIdentity_AProxyCannotObtainAnotherServicesKey(t *testing.T) {
	var who credentialSwitch
	web, proxy := boundTo(access.ServiceRules("web")), boundTo(access.BuiltInRules("proxy"))
	who.Store(boundTo(access.ServiceRules("db")))
	m := newMeshRig(t, who.configure)
	m.r.Tenants(t)
	m.r.Serve(t, 80)
	keys := map[string]bool{m.subscribeSecrets(t, true, "role=sidecar service=db instance=1").receive(t).key: true}
	const denied, nothing, listen = "denied", "", " listen=127.0.0.1:1"
	for _, tt := range []struct {
		as           *access.Principal
		claims, want string
	}{
		{web, "role=sidecar service=web", testxds.WorkloadName("web").ID(testxds.TrustDomain)},
		{web, "role=sidecar service=web id=db instance=1", testxds.WorkloadName("web").ID(testxds.TrustDomain)},
		{web, "role=grpc service=web", nothing},
		{web, "role=sidecar service=db instance=1", denied},
		{web, "role=grpc service=db", denied},
		{web, "role=sidecar service=web tenant=acme", denied},
		{web, "role=sidecar service=web namespace=blog", denied},
		{web, "role=sidecar" + listen, denied},
		{web, "role=edge gateway=edge", denied},
		{web, "role=edge gateway=edge id=service:web", denied},
		{proxy, "role=sidecar service=db", denied},
		{proxy, "role=sidecar id=db" + listen, nothing},
		{proxy, "role=edge gateway=edge", nothing},
	} {
		for _, delta := range []bool{true, false} {
			who.Store(tt.as)
			r := m.subscribeSecrets(t, delta, tt.claims).receive(t)
			if status.Code(r.err) == codes.PermissionDenied {
				r.id, r.err = denied, nil
			}
			if r.err != nil || r.id != tt.want || r.key != "" && keys[r.key] || r.roots != (r.key != "") {
				t.Errorf("%s, delta %t: got %q, roots %t, error %v; want %q and a key of its own", tt.claims, delta, r.id, r.roots, r.err, tt.want)
			}
			keys[r.key] = true
		}
	}
}

func TestIdentity_RenewalOutlastsAFailingCA(t *testing.T) {
	ca := testxds.NewScriptedCA(t, 0)
	m := newMeshRig(t, withAuthority(ca))
	c := m.subscribeSecrets(t, true, "role=sidecar service=web")
	first := c.receive(t)
	ca.Broken.Store(true)
	wait.For(t, patience, "the status names the failure", func() bool {
		return strings.Contains(fmt.Sprint(m.Proxies()[0].GetWarnings()), "cannot be renewed: the node is sealed") && m.stats.certificateFailures.Load() >= 2
	})
	ca.TTL.Store(int64(time.Hour))
	ca.Broken.Store(false)
	wait.For(t, patience, "the renewal", func() bool { return len(m.Proxies()[0].GetWarnings()) == 0 })
	c.answer("")
	if next := c.receive(t); next.err != nil || next.key == "" || next.key == first.key || next.roots {
		t.Errorf("want only a new certificate on the same stream: %q, roots %t, %v", next.id, next.roots, next.err)
	}
}

func TestIdentity_HeldRootsFollowAcknowledgements(t *testing.T) {
	var log syncBuffer
	ca, next := testxds.NewScriptedCA(t, time.Hour), testxds.NewCA(t, testxds.TrustDomain, "dc1")
	m := newMeshRig(t, withAuthority(ca), func(c *Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	holds := func(id string, want *workload.Trust) {
		t.Helper()
		wait.For(t, patience, "the roots of "+id, func() bool {
			for _, h := range m.HeldRoots() {
				if h.Proxy == id {
					return h.Trust == want
				}
			}
			return false
		})
	}
	good, bad := m.subscribeSecrets(t, true, "role=sidecar service=web id=good"), m.subscribeSecrets(t, false, "role=sidecar service=web id=bad")
	good.receive(t)
	key := bad.receive(t).key
	holds("good", nil)
	good.answer("")
	bad.answer("")
	holds("good", ca.Trust())
	holds("bad", ca.Trust())

	same := *ca.Trust()
	ca.SetTrust(&same)
	holds("good", &same) // without a response
	holds("bad", &same)

	both := ca.Domain
	both.Roots += next.Domain.Roots
	published := &workload.Trust{Authority: "1", Domains: []workload.Domain{both}}
	ca.SetTrust(published)
	bad.receive(t)
	bad.answer("cannot load " + key)
	wait.For(t, patience, "the rejection is logged", func() bool { return strings.Contains(log.String(), "the roots of the mesh: cannot load") })
	if r := good.receive(t); !r.roots || r.key != "" {
		t.Fatalf("want only the roots: %q, %v", r.id, r.err)
	}
	good.answer("")
	holds("good", published)
	holds("bad", &same)
	if r := m.subscribeSecrets(t, true, "role=sidecar service=web id=late").receive(t); !r.roots || r.key == "" {
		t.Errorf("a rejection by one proxy affects another: %q, roots %t", r.id, r.roots)
	}
	if shown := log.String() + fmt.Sprint(m.Proxies()); strings.Contains(shown, strings.Split(key, "\n")[1]) {
		t.Error("a key is in the log or the status")
	}

	next.SetTrust(&workload.Trust{Authority: "2", Domains: []workload.Domain{next.Domain}})
	ca.Signer.Store(next)
	ca.SetTrust(next.Trust())
	for r := good.receive(t); r.key == ""; r = good.receive(t) {
		if good.answer(""); r.err != nil {
			t.Fatal(r.err)
		}
	}
}

func TestRenewal_Schedule(t *testing.T) {
	old, next, now := testxds.NewCA(t, testxds.TrustDomain, "dc1"), testxds.NewCA(t, testxds.TrustDomain, "dc1"), time.Now()
	leaf, err := old.Sign(testxds.WorkloadName("web").ID(testxds.TrustDomain), now, now.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	issued := func() *renewal {
		r := &renewal{trust: old.Trust()}
		r.succeeded(leaf, now)
		return r
	}
	both := old.Domain
	both.Roots += next.Domain.Roots
	activated, distrusted := &workload.Trust{Authority: "2", Domains: []workload.Domain{both}}, &workload.Trust{
		Authority: "2", Domains: []workload.Domain{next.Domain},
	}
	if r := issued(); !r.due.Equal(now.Add(30*time.Minute)) || r.leaf.Key != "" {
		t.Errorf("due after %s", r.due.Sub(now))
	}
	seconds := map[time.Duration]bool{}
	for range 100 {
		r := issued()
		if r.trustChanged(activated, now); r.due.Sub(now) > activationSpread {
			t.Fatalf("due %s after an activation", r.due.Sub(now))
		}
		seconds[r.due.Sub(now).Truncate(time.Second)] = true
	}
	if len(seconds) < 10 {
		t.Errorf("100 renewals fall into %d seconds", len(seconds))
	}
	r := issued()
	if r.trustChanged(distrusted, now); !r.due.Equal(now) {
		t.Errorf("due %s after the root was removed", r.due.Sub(now))
	}

	// requests counts the requests to the CA in ten minutes from a time.
	requests := func(r *renewal, from time.Time, outcome func(at time.Time)) (n int) {
		for r.due = from; r.due.Sub(from) < 10*time.Minute && n < 1000; n++ {
			outcome(r.due)
		}
		return n
	}
	if n := requests(r, now, func(at time.Time) { r.succeeded(leaf, at) }); n > 40 {
		t.Errorf("%d requests while the issuer lags behind the trust", n)
	}
	r = issued()
	if n := requests(r, now.Add(55*time.Minute), func(at time.Time) {
		capped := leaf
		capped.RenewAt = at.Add(leaf.NotAfter.Sub(at) / 2)
		r.succeeded(capped, at)
	}); n > 40 {
		t.Errorf("%d requests while the CA expires", n)
	}
	r = issued()
	if n := requests(r, leaf.RenewAt, r.failed); n < 15 || n > 40 || r.hopeless(now.Add(44*time.Minute)) || !r.hopeless(now.Add(46*time.Minute)) {
		t.Errorf("%d requests while the CA fails, or the stream ends at the wrong time", n)
	}
}

func TestIdentity_Gateways(t *testing.T) {
	var who credentialSwitch
	who.Store(boundTo(access.BuiltInRules("proxy")))
	ca := testxds.NewScriptedCA(t, time.Hour)
	trust := ca.Trust()
	ca.SetTrust(nil)
	m := newMeshRig(t, withAuthority(ca), who.configure)
	list := func(proxies ...string) {
		m.r.Policy(t, &pb.Resource{
			Value: &pb.Resource_Gateway{
				Gateway: &pb.Gateway{Name: "edge", Proxies: proxies, Listeners: []*pb.GatewayListener{{Name: "web", Port: 80}}},
			},
		})
	}
	var c secretClient
	connect := func(want string) {
		t.Helper()
		c = m.subscribeSecrets(t, true, "role=edge gateway=edge")
		if r := c.receive(t); r.id != want || r.err != nil {
			t.Fatalf("got %q, %v; want %q", r.id, r.err, want)
		}
		c.answer("")
	}
	reconnect := func(want string) {
		t.Helper()
		if r := c.receive(t); status.Code(r.err) != codes.Unavailable {
			t.Fatalf("the stream did not end: %v", r.err)
		}
		connect(want)
	}
	id := workload.Name{Tenant: "default", Namespace: "default", Name: "edge", Gateway: true}.ID(testxds.TrustDomain)
	list("token:a")
	connect("")
	if ca.Calls.Load() != 0 || len(m.Proxies()[0].GetWarnings()) != 0 {
		t.Error("a gateway asks for a CA, or warns, in a region without a mesh")
	}
	ca.SetTrust(trust)
	reconnect(id)
	list("*")
	reconnect("")
	wait.For(t, patience, "a warning", m.warns("has no workload identity"))
	ca.Broken.Store(true)
	who.Store(boundTo(access.CompileRules([]*pb.RoleRule{
		{Verbs: []string{"discover"}, Kinds: []string{"xds"}}, {Verbs: []string{"assume"}, Kinds: []string{"workload"}, Names: []string{"gateway:edge"}},
	}, "")))
	m.wakeGateways(registry.Changes{Policy: true})
	reconnect("") // it has its configuration while the CA fails
	ca.Broken.Store(false)
	if r := c.receive(t); r.id != id {
		t.Errorf("after the CA has recovered: %q, %v", r.id, r.err)
	}
}
