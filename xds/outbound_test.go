package xds

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/plan"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/resources"
)

const outboundOfWeb = "outbound.default.web"

func (b *bench) connectOutbound(service string) *driver {
	b.publishOutbound()
	d := b.connectSidecar(nil, service, resources.MetadataTransparent, "true")
	d.send(rds, add("outbound.default.hosts"))
	d.settle()
	return d
}

// publishOutbound is publish without the wait for the addresses of instances.
func (b *bench) publishOutbound() {
	b.publish()
	for b.pub.firstStaleGroup() != nil {
		b.pub.flushOutbound(time.Now().Add(maxFlushInterval))
	}
}

func withIP(address string) func(*pb.Instance) {
	return func(in *pb.Instance) { in.Address = address }
}

// wantChain checks the filter chain that the outbound listener has for an address of a service with at most two
// instances. "" means that it is not listed.
func (d *driver) wantChain(t *testing.T, address, want string) {
	t.Helper()
	var l listenerv3.Listener
	var chain wrapperspb.StringValue
	decode := func(b []byte, m proto.Message) {
		if err := proto.Unmarshal(b, m); err != nil {
			t.Fatal(err)
		}
	}
	decode(d.s.wildcards[lds].members[0].res.expand().Message, &l)
	ip, port, _ := strings.Cut(address, ":")
	ofPort := l.GetFilterChainMatcher().GetMatcherTree().GetExactMatchMap().GetMap()[port]
	decode(ofPort.GetMatcher().GetMatcherTree().GetExactMatchMap().GetMap()[ip].GetAction().GetTypedConfig().GetValue(), &chain)
	if chain.GetValue() != want {
		t.Errorf("%s leads to the chain %q, want %q", address, chain.GetValue(), want)
	}
}

func TestOutbound_SendsClustersAndHostsBeforeTheListener(t *testing.T) {
	m, b := sidecarBench(t)
	d := b.connectOutbound("web")
	d.s.limits.Gate = time.Hour
	m.r.Resource(t, `service {name: "api" protocol: PROTOCOL_HTTP}`)
	m.r.Register(t, "api", 80, withIP("10.0.0.1"), withSidecarPort(15008))
	b.publishOutbound()
	d.expect("cluster [api api@_15008_from.default]")
	d.nothing()
	d.ack(cds)
	d.expect("host [outbound.default.hosts/service:api]")
	d.nothing()
	d.ack(vhs)
	d.expectAcked("listener [" + outboundOfWeb + "]")
	d.nothing()

	// A further instance changes only the listener, and its health nothing.
	m.r.Register(t, "api", 81, withIP("10.0.0.2"), withSidecarPort(15008))
	b.publishOutbound()
	d.expectAcked("listener [" + outboundOfWeb + "]")
	m.r.Register(t, "api", 81, withIP("10.0.0.2"), withSidecarPort(15008), testxds.Draining)
	b.publishOutbound()
	d.nothing()

	m.SetMode("api", pb.MutualTLS_MUTUAL_TLS_STRICT)
	m.r.Register(t, "api", 82, withIP("10.0.0.3"))
	b.publishOutbound()
	d.wantChain(t, "10.0.0.3:82", "_closed")
	d.expect("listener [" + outboundOfWeb + "]")
	d.nack(lds)
	d.s.judge()
	d.expect("listener [] -[" + outboundOfWeb + "]")
}

func TestOutbound_CoalescesInstancesButNotPolicies(t *testing.T) {
	m, b := sidecarBench(t)
	m.r.Register(t, "api", 80, withIP("10.0.0.1"))
	d := b.connectOutbound("web")
	due := d.s.outbound.flushAt
	for port := 81; port < 90; port++ {
		m.r.Register(t, "api", port, withIP("10.0.0.1"))
		b.publish()
		if again := b.pub.flushOutbound(due.Add(-1)); !again.Equal(due) {
			t.Fatalf("the next update is at %v, want %v", again, due)
		}
	}
	d.wantChain(t, "10.0.0.1:81", "")
	b.pub.flushOutbound(due)
	d.wantChain(t, "10.0.0.1:81", "_plain")
	d.wantChain(t, "10.0.0.1:89", "_plain")

	m.SetMode("api", pb.MutualTLS_MUTUAL_TLS_STRICT)
	b.publish()
	d.wantChain(t, "10.0.0.1:89", "_closed")
}

func TestOutbound_OtherNamespacesDoNotCaptureCalls(t *testing.T) {
	m, b := sidecarBench(t)
	m.r.AddNamespace(t, 1, "owner", 2)
	m.r.AddNamespace(t, 1, "late", 3)
	for _, namespace := range []string{"owner", "late"} {
		m.r.Register(t, "api", 80, withIP("10.0.0.1"), withSidecarPort(15008), testxds.InNamespace(namespace))
		m.r.Resource(t, `intention {namespace: %q name: "i" source: "default/web" destination: "api" action: INTENTION_ACTION_ALLOW}`,
			namespace)
	}
	m.r.Register(t, "api", 81, withIP("192.0.2.1"), testxds.InNamespace("late"))
	m.r.Resource(t, `transform {namespace: "late" name: "t" target {kind: SERVICE name: "api"} lua: "function envoy_on_request(h) end"}`)
	d := b.connectOutbound("web")
	d.wantChain(t, "10.0.0.1:80", "api.owner@_15008_from.default")
	d.wantChain(t, "192.0.2.1:81", "_plain")
}

func TestOutbound_OverlappingNetworks(t *testing.T) {
	m, b := sidecarBench(t)
	m.r.Peers(t, 2)
	m.r.AddNamespace(t, 1, "other", 2)
	for n := 1; n <= 2; n++ {
		m.r.Put(t, testxds.ForeignKey("db", n), 0, &pb.Instance{Address: fmt.Sprint("10.0.0.", n), Port: 80, SidecarPort: 15008})
	}
	d := b.connectOutbound("web")
	d.wantChain(t, "10.0.0.1:80", "db@_15008_from.default")

	m.r.Register(t, "cache", 80, withIP("10.0.0.1"), withSidecarPort(15008), testxds.InNamespace("other"))
	b.publishOutbound()
	d.wantChain(t, "10.0.0.1:80", "")
	d.wantChain(t, "10.0.0.2:80", "db@_15008_from.default")
	m.r.Resource(t, `intention {namespace: "other" name: "i" source: "default/web" destination: "cache" action: INTENTION_ACTION_ALLOW}`)
	b.publishOutbound()
	d.wantChain(t, "10.0.0.1:80", "cache.other@_15008_from.default")

	m.r.Imported(t, plan.MeshGatewayService, 8443)
	b.publishOutbound()
	d.wantChain(t, "10.0.0.2:80", "")
}

// Services share addresses here, so the result must depend neither on history nor on the order of maps.
func TestOutbound_StepsGiveTheResultOfAFreshStart(t *testing.T) {
	m, b := sidecarBench(t)
	d := b.connectOutbound("web")
	versions := func(d *driver) map[string]uint64 {
		all := map[string]uint64{}
		for _, typ := range []resources.Type{cds, lds, vhs} {
			for _, e := range d.s.wildcards[typ].members {
				all[e.name] = e.res.version
			}
		}
		return all
	}
	documents := []string{
		`service {name: "$s" protocol: PROTOCOL_TCP}`,
		`service {name: "$s" protocol: PROTOCOL_HTTP ports {name: "admin" port: 900$n}}`,
		`frontend {name: "$s" addresses: "10.96.0.$n" ports {port: 80} ports {port: 81 name: "admin"}}`,
		`route {name: "r$n" hosts: "$s" prefix: "/$n" service: "s0"}`,
		`access {name: "a" target {kind: SERVICE name: "$s"} allow {clients: "10.$n.0.0/16"}}`,
		`resilience {name: "r" target {kind: NAMESPACE} retry {attempts: $n}}`,
		`mesh {name: "m" target {kind: SERVICE name: "$s"} mtls: MUTUAL_TLS_STRICT}`,
		`mesh {name: "o" target {kind: SERVICE name: "web"} outbound: MESH_OUTBOUND_DENY outbound_networks: "10.$n.0.0/16"}`,
	}
	random := rand.New(rand.NewPCG(1, 2))
	for step := range 80 {
		s, n := random.IntN(3), 1+random.IntN(2)
		if k := random.IntN(len(documents) + 3); k < len(documents) {
			m.r.Resource(t, "%s", strings.NewReplacer("$s", fmt.Sprint("s", s), "$n", fmt.Sprint(n)).Replace(documents[k]))
		} else {
			m.r.Register(t, fmt.Sprint("s", s), n, withIP(fmt.Sprint("10.0.0.", 1+random.IntN(2))), withSidecarPort(s*(15000+n)))
		}
		b.publishOutbound()
		fresh := newBench(t, m.r)
		fresh.pub.trust = b.pub.trust
		if got, want := versions(d), versions(fresh.connectOutbound("web")); !maps.Equal(got, want) {
			t.Fatalf("step %d:\n got %v\nwant %v", step, got, want)
		}
	}
	ks := b.pub.tenants["default"].kinds[envoyClients]
	d.disconnect()
	for typ := range ks.tenant.tables {
		for name := range ks.tenant.tables[typ].entries {
			if strings.Contains(name, "outbound") || strings.Contains(name, "_from.") {
				t.Errorf("%s is left after the last sidecar", name)
			}
		}
	}
}

func TestOutbound_ListenerIsSmallAndShared(t *testing.T) {
	const services, instances = 20, 10
	m, b := sidecarBench(t)
	d := b.connectOutbound("web")
	b.connectOutbound("job")
	size := func(from, to int) int {
		for n := from * services; n < to*services; n++ {
			m.r.Register(t, fmt.Sprint("s", n%services), 80, withSidecarPort(15008), func(in *pb.Instance) {
				in.Id, in.Address = fmt.Sprint(n), fmt.Sprint("10.244.100.", n)
			})
		}
		b.publishOutbound()
		return len(d.s.wildcards[lds].members[0].res.expand().Message)
	}
	empty, first, all := size(0, 0), size(0, 3), size(3, instances)
	perService, perInstance := (first-empty)/services, (all-first)/services/(instances-3)
	t.Logf("%d bytes, %d for each service and %d for each instance", empty, perService, perInstance)
	if perService > 1000 || perInstance > 25 || len(d.s.outbound.shared) != 1 {
		t.Errorf("the listener is too large, or its %d forms are not shared", len(d.s.outbound.shared))
	}
}

func TestOutbound_RejectsWhatItCannotServe(t *testing.T) {
	able := client{claim: meshClaim{transparent: true}, separateHosts: true}
	listens, old := able, able
	listens.listen, old.dialect = netip.MustParseAddrPort("127.0.0.1:10000"), resources.DialectOf("1.37.0")
	if err := able.checkOutbound(true); err != nil {
		t.Error(err)
	}
	for n, err := range []error{able.checkOutbound(false), listens.checkOutbound(true), old.checkOutbound(true)} {
		if err == nil {
			t.Errorf("case %d was accepted", n)
		}
	}
}

// docs/kubernetes/injection.md states these sizes.
func TestOutbound_CostOfOtherNamespacesIsLinear(t *testing.T) {
	const namespaces, services, pods = 10, 10, 3
	m, b := sidecarBench(t)
	d := b.connectOutbound("web")
	grow := func(round int) (size int) {
		for n := round * namespaces; n < (round+1)*namespaces; n++ {
			namespace := fmt.Sprint("team", n)
			m.r.AddNamespace(t, 1, namespace, uint32(100+n))
			for s := range services {
				m.r.Define(t, &pb.Service{Namespace: namespace, Name: fmt.Sprint("s", s), Protocol: pb.Protocol_PROTOCOL_HTTP})
				for p := range pods {
					m.r.Register(t, fmt.Sprint("s", s), 80, withSidecarPort(15008), testxds.InNamespace(namespace), func(in *pb.Instance) {
						in.Id, in.Address = fmt.Sprint(p), fmt.Sprintf("10.%d.%d.%d", n, s, p+1)
						in.Metadata = map[string]string{registry.ControllerMetadata: "dc1/kubernetes"}
					})
				}
			}
		}
		b.publishOutbound()
		for _, set := range d.s.wildcards {
			if set == nil {
				continue
			}
			for _, e := range set.members {
				size += len(e.res.message)
				if e.res.expand != nil {
					size += len(e.res.expand().Message)
				}
			}
		}
		return size
	}
	first, second, third := grow(0), grow(1), grow(2)
	early, late := (second-first)/namespaces/services, (third-second)/namespaces/services
	t.Logf("%d and then %d bytes for each service", early, late)
	if early == 0 || late > early+early/20 || late > 3000 {
		t.Error("the configuration grows too fast, or lacks the services")
	}
}
