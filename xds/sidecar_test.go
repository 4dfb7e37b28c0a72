package xds

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	tcpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/plan"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// sidecarBench is a bench whose clients have workload identities.
func sidecarBench(t *testing.T) (*meshRig, *bench) {
	m := &meshRig{t: t, r: newRegistry(t), ca: testxds.NewCA(t, testxds.TrustDomain, "dc1")}
	m.Mesh = testxds.NewMesh(t, m.r)
	b := newBench(t, m.r)
	b.pub.trust = m.ca.Trust()
	return m, b
}

// connectSidecar connects a sidecar with pairs of metadata, and subscribes as Envoy does.
func (b *bench) connectSidecar(p *access.Principal, service string, pairs ...string) *driver {
	b.t.Helper()
	n := testxds.Node(ir.RoleSidecar)
	delete(n.GetMetadata().GetFields(), resources.MetadataListen)
	for pair := range slices.Chunk(append(pairs, resources.MetadataService, service), 2) {
		n.Metadata.Fields[pair[0]] = structpb.NewStringValue(pair[1])
	}
	b.attach = func(c *client) (*audience, error) {
		c.identity, c.separateHosts = &identity{}, true
		if p != nil {
			c.filter = &namespaceFilter{principal: func() access.Principal { return *p }}
			c.filter.current.Store(p)
		}
		return b.pub.attach(c)
	}
	d := b.connectNode(n, true)
	d.send(cds)
	d.send(lds)
	if id := d.s.client.claim.instance; id != "" {
		d.send(rds, add("inbound.default."+service+":"+id))
	}
	if d.s.hosts != nil {
		d.send(rds, add(resources.RouteName(ir.RoleSidecar, "default")))
		d.send(vhs)
	}
	return d
}

func TestSidecar_IntentionReachesOnlyItsDestination(t *testing.T) {
	m, b := sidecarBench(t)
	m.r.Register(t, "db", 1, withSidecarPort(21001))
	m.r.Register(t, "web", 2, withSidecarPort(21002))
	b.publish()
	db := b.connectSidecar(nil, "db", resources.MetadataInstance, "1", resources.MetadataListen, "127.0.0.1:10000")
	web := b.connectSidecar(nil, "web", resources.MetadataInstance, "2", resources.MetadataListen, "127.0.0.1:10000", resources.MetadataUpstreams, "db=5432")
	db.settle()
	web.settle()
	for _, action := range []pb.IntentionAction{pb.IntentionAction_INTENTION_ACTION_DENY, pb.IntentionAction_INTENTION_ACTION_ALLOW} {
		m.Intend("web-db", "web", "db", action)
		b.publish()
		db.expectAcked("route [inbound.default.db:1]")
		db.nothing()
		web.nothing()
	}
}

func TestSidecar_ChangedInstanceBuildsOnlyItsOwnResources(t *testing.T) {
	instances := 100
	if os.Getenv("SUPERCLUSTER_ALL_SIDECARS") != "" {
		instances = 1000
	}
	m, b := sidecarBench(t)
	for n := 1; n <= instances; n++ {
		m.r.Register(t, "db", n, withSidecarPort(21000+n))
	}
	b.publish()
	var last *driver
	for n := 1; n <= instances; n++ {
		last = b.connectSidecar(nil, "db", resources.MetadataInstance, fmt.Sprint(n))
	}
	last.settle()
	for what, change := range map[string]func(){
		"an instance": func() { m.r.Register(t, "db", 7, withSidecarPort(30000)) },
		"a policy":    func() { m.r.Resource(t, `resilience {name: "r" target {kind: NAMESPACE} retry {attempts: 1}}`) },
	} {
		before := b.pub.stats.built.Load()
		change()
		b.publish()
		if built := b.pub.stats.built.Load() - before; built == 0 || built > 5 {
			t.Errorf("%s: %d resources were built", what, built)
		}
		last.nothing()
	}
}

func TestSidecar_RejectionsFailClosed(t *testing.T) {
	const routes, listener = "inbound.default.db:1", "inbound.default.db:1@127.0.0.1:21001"
	m, b := sidecarBench(t)
	m.r.Register(t, "db", 1, withSidecarPort(21001))
	b.publish()
	d := b.connectSidecar(nil, "db", resources.MetadataInstance, "1")
	d.settle()
	forwards := func(a *answer) bool {
		all := a.bodies[routes].(*routev3.RouteConfiguration).GetVirtualHosts()[0].GetRoutes()
		return slices.ContainsFunc(all, func(r *routev3.Route) bool { return r.GetRoute() != nil })
	}

	m.Intend("web-db", "web", "db", pb.IntentionAction_INTENTION_ACTION_DENY)
	b.publish()
	rejected := d.expect("route [" + routes + "]").versions[routes]
	d.nack(rds)
	d.s.judge()
	if forwards(d.expectAcked("route [" + routes + "]")) {
		t.Error("the fallback forwards requests")
	}
	d.nothing()
	if got := fmt.Sprint(d.s.rejectionWarnings()); !strings.Contains(got, "denies all requests") {
		t.Errorf("warnings: %s", got)
	}
	second := b.connectSidecar(nil, "db", resources.MetadataInstance, "1")
	second.next()
	second.next()
	if got := second.expect("route [" + routes + "]").versions[routes]; got != rejected {
		t.Errorf("another sidecar was held back to version %s", got)
	}
	m.Intend("web-db", "job", "db", pb.IntentionAction_INTENTION_ACTION_DENY)
	b.publish()
	if !forwards(d.expectAcked("route ["+routes+"]")) || len(d.s.rejectionWarnings()) > 0 {
		t.Error("the next version did not replace the fallback")
	}

	m.SetMode("db", pb.MutualTLS_MUTUAL_TLS_STRICT)
	b.publish()
	d.expect("listener [" + listener + "]")
	d.nack(lds)
	d.s.judge()
	d.expect("listener [] -[" + listener + "]")
}

func TestSidecar_UpstreamInAnotherNamespace(t *testing.T) {
	const listener = "upstream.default@127.0.0.1:5432@db.other"
	m, b := sidecarBench(t)
	m.r.AddNamespace(t, 1, "other", 2)
	m.r.Register(t, "db", 1, testxds.InNamespace("other"))
	b.publish()
	narrow, wide := testxds.ProxyToken("default"), testxds.ProxyToken("default", "other")
	d := b.connectSidecar(&wide, "web", resources.MetadataUpstreams, "db.other=5432")
	d.expect("cluster [db.other]")

	d = b.connectSidecar(&narrow, "web", resources.MetadataUpstreams, "db.other=5432")
	d.expectAcked("cluster []")
	d.expectAcked("listener []")
	if got := fmt.Sprint(d.s.sidecarWarnings(m.r.View())); !strings.Contains(got, "allows default/web") {
		t.Errorf("warnings: %s", got)
	}
	intend := func(source string) {
		m.r.Resource(t, `intention {name: "in" namespace: "other" source: %q destination: "db" action: INTENTION_ACTION_ALLOW}`, source)
		b.publish()
	}
	intend("web") // of the namespace other
	d.nothing()
	intend("default/web@dc2")
	d.nothing()
	m.r.Resource(t, `intention {name: "no" namespace: "other" source: "default/web" destination: "db" action: INTENTION_ACTION_DENY}`)
	intend("default/*")
	d.nothing()
	m.r.Resource(t, `intention {name: "no" namespace: "other" source: "default/job" destination: "db" action: INTENTION_ACTION_DENY}`)
	intend("default/web")
	d.expectAcked("cluster [db.other]")
	d.expectAcked("listener [" + listener + "]")
	d.send(eds, add("db.other"))
	d.expectAcked("endpoint [db.other]")
	intend("default/job")
	d.expect("listener [] -[" + listener + "]")
}

// Idle database connections are cut after an hour by Consul's sidecars (hashicorp/consul#8521).
func TestSidecar_UpstreamPolicies(t *testing.T) {
	const getOnly = `access {name: "a" target {kind: NAMESPACE} allow {methods: "GET"}}`
	for _, c := range []struct {
		name, policy, warning string
		protocol              pb.Protocol
		closed                bool
		idle                  time.Duration
	}{
		{name: "no policy"},
		{name: "idle timeout", policy: `resilience {name: "r" target {kind: SERVICE name: "db"} timeouts {idle {seconds: 60}}}`, idle: time.Minute},
		{name: "general access, HTTP", policy: getOnly, closed: true, warning: "all connections are closed"},
		{name: "general access, TCP", policy: getOnly, protocol: pb.Protocol_PROTOCOL_TCP, warning: "only the `clients` of access \"a\""},
		{name: "firewall", policy: `waf {name: "w" target {kind: NAMESPACE}}`, closed: true, warning: "all connections are closed"},
		{name: "limit", policy: `limit {name: "l" target {kind: SERVICE name: "db"} rates {requests: 1 per {seconds: 1}}}`, warning: `limit "l" does not apply`},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, b := sidecarBench(t)
			m.r.Define(t, &pb.Service{Name: "db", Protocol: c.protocol})
			if c.policy != "" {
				m.r.Resource(t, "%s", c.policy)
			}
			b.publish()
			d := b.connectSidecar(nil, "web", resources.MetadataUpstreams, "db=5432")
			d.expectAcked("cluster [db]")
			filters := d.next().bodies["upstream.default@127.0.0.1:5432@db"].(*listenerv3.Listener).GetFilterChains()[0].GetFilters()
			if got := strings.Join(d.s.sidecarWarnings(m.r.View()), ""); !strings.Contains(got, c.warning) || c.warning == "" && got != "" {
				t.Errorf("warnings: %s", got)
			}
			if c.closed != (len(filters) == 0) {
				t.Fatalf("filters: %v", filters)
			}
			for _, f := range filters {
				var proxy tcpv3.TcpProxy
				if err := f.GetTypedConfig().UnmarshalTo(&proxy); err != nil || proxy.GetIdleTimeout() == nil || proxy.GetIdleTimeout().AsDuration() != c.idle {
					t.Errorf("idle timeout %v, %v", proxy.GetIdleTimeout(), err)
				}
			}
		})
	}
}

// The status of a policy, and so its rollout, counts only the sidecars whose configuration it shapes.
func TestSidecar_CountsForItsOwnPolicies(t *testing.T) {
	m, b := sidecarBench(t)
	m.r.Register(t, "db", 1, withSidecarPort(21001))
	m.r.Register(t, "web", 2, withSidecarPort(21002))
	m.Intend("db", "web", "db", pb.IntentionAction_INTENTION_ACTION_DENY)
	m.r.Resource(t, `resilience {name: "r" target {kind: NAMESPACE} retry {attempts: 1}}`)
	b.publish()
	rows := []*pb.TrafficStatus{{Kind: "intention", Name: "db"}, {Kind: "resilience", Name: "r"}}
	for _, row := range rows {
		row.Tenant, row.Namespace = "default", "default"
	}
	q := newTally(m.r.View(), b.now, rows)
	for _, d := range []*driver{
		b.connectSidecar(nil, "web", resources.MetadataInstance, "2", resources.MetadataListen, "127.0.0.1:10000"),
		b.connectSidecar(nil, "db", resources.MetadataInstance, "1", resources.MetadataListen, "127.0.0.1:10000"),
		b.connectSidecar(nil, "db", resources.MetadataInstance, "1"),
		b.connectSidecar(nil, "job", resources.MetadataUpstreams, "db=5432"),
	} {
		d.settle()
		q.count(d.s)
	}
	for n, want := range []uint32{2, 3} {
		if row := rows[n]; row.GetClients() != want || row.GetApplied() != want {
			t.Errorf("%s: %d of %d, want %d", row.GetKind(), row.GetApplied(), row.GetClients(), want)
		}
	}
}

func TestSidecar_PortConflicts(t *testing.T) {
	r := newRegistry(t)
	r.Define(t, &pb.Service{Name: "db", Ports: []*pb.Port{{Name: "admin", Port: 9000}}})
	r.Register(t, "db", 1, withSidecarPort(21000))
	r.Register(t, "db", 1, withSidecarPort(21000))
	r.Register(t, "web", 2, withSidecarPort(21002), testxds.Draining)
	r.Register(t, "web", 3)
	for port, want := range map[uint32]string{5: "the instance's port", 9000: `service's port "admin"`, 21000: `used by instance "1"`, 3: `used by instance "3"`, 21002: "<nil>"} {
		_, _, err := registry.RegisterOp(r.View(), &pb.Instance{Service: "db", Address: "127.0.0.1", Port: 5, SidecarPort: port}, registry.Write{})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("port %d: %v, want %s", port, err, want)
		}
	}
	r.Register(t, "db", 5, withSidecarPort(21000), func(in *pb.Instance) { in.Address = "127.0.0.2" })
	if _, _, err := registry.PutServiceOp(r.View(), &pb.Service{Name: "db", Ports: []*pb.Port{{Name: "admin", Port: 21000}}}, 0, registry.Write{}); err == nil {
		t.Error("a definition took the sidecar port")
	}
}

func TestSidecar_Endpoints(t *testing.T) {
	m, _ := sidecarBench(t)
	callout := func(in *pb.Instance) { in.Metadata = map[string]string{registry.CalloutMetadata: "waf"} }
	m.r.Register(t, "db", 1, withSidecarPort(21001), func(in *pb.Instance) { in.Ports = map[string]uint32{"admin": 9} })
	m.r.Register(t, "db", 2, callout)
	m.r.Register(t, "firewall", 3, callout)
	check := func(service, port string, via plan.Via, want string) {
		t.Helper()
		p, _ := plan.For(m.r.View(), nil, plan.Client{}, plan.Query{Service: registry.ServiceOf("", "", service), Port: port, Via: via})
		var ports []uint16
		for _, tier := range p.Tiers {
			for _, e := range tier.Localities[0].Endpoints {
				ports = append(ports, e.Addr.Port())
			}
		}
		if got := fmt.Sprint(ports); got != want {
			t.Errorf("%s port %q via %d: %s, want %s", service, port, via, got, want)
		}
	}
	check("db", "", plan.Plaintext, "[21001 2]")
	check("db", "admin", plan.Plaintext, "[9]")
	key := record.Key{Shard: record.ShardData, Scope: record.KindIntention.Row().Scope, Kind: record.KindIntention, Tenant: 1, Namespace: 1, Name: "all"}
	m.r.Put(t, key, 0, &pb.Intention{Source: "*", Destination: "db", Action: 99}) // an action of a later version
	check("db", "admin", plan.Plaintext, "[]")
	m.Intend("all", "*", "db", pb.IntentionAction_INTENTION_ACTION_DENY)
	check("db", "admin", plan.Plaintext, "[]")
	check("db", "admin", plan.Mutual, "[21001]")

	m.r.Resource(t, `mesh {name: "all" target {kind: NAMESPACE} mtls: MUTUAL_TLS_STRICT}`)
	check("db", "", plan.Direct, "[1 2]")
	check("db", "", plan.Plaintext, "[]")
	check("db", "", plan.Mutual, "[21001]")
	check("firewall", "", plan.Plaintext, "[3]")
	check("firewall", "", plan.Mutual, "[3]")
	m.SetMode("firewall", pb.MutualTLS_MUTUAL_TLS_STRICT)
	check("firewall", "", plan.Mutual, "[]")
}
