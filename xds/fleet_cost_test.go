package xds

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// A smallFleet has the shape of the mesh in bench/fleet. Its sidecars do not decode their responses, so nearly all
// that it allocates is the server's.
type smallFleet struct {
	*bench
	names []string
}

const fleetUses, fleetInstances = 20, 10

func newSmallFleet(t *testing.T, services int) *smallFleet {
	m, b := sidecarBench(t)
	f := &smallFleet{bench: b}
	for n := range services + fleetUses {
		f.names = append(f.names, fmt.Sprintf("service-%05d", n%services))
	}
	m.r.Resource(t, `mesh {name: "all" target {kind: NAMESPACE} mtls: MUTUAL_TLS_STRICT default_action: INTENTION_ACTION_DENY}`)
	for n, name := range f.names[:services] {
		for i := range fleetInstances {
			f.register(n, i, 100)
		}
		for _, used := range f.uses(n) {
			m.Intend(name+"-to-"+used, name, used, pb.IntentionAction_INTENTION_ACTION_ALLOW)
		}
	}
	b.publish()
	principal := testxds.ProxyToken("default")
	b.attach = func(c *client) (*audience, error) {
		c.identity, c.filter = &identity{}, &namespaceFilter{principal: func() access.Principal { return principal }}
		return b.pub.attach(c)
	}
	return f
}

func (f *smallFleet) uses(service int) []string { return f.names[service+1:][:fleetUses] }

func (f *smallFleet) register(service, instance int, weight uint32) {
	f.registry.Register(f.t, f.names[service], 1+instance, withSidecarPort(21000), func(in *pb.Instance) {
		in.Address, in.Weight = fmt.Sprintf("127.%d.%d.%d", 1+instance, service>>8, service&255), weight
	})
}

// load connects the sidecar of a service, and returns the bytes that it was sent.
func (f *smallFleet) load(service int) (s *session, sent int) {
	n := testxds.Node(ir.RoleSidecar)
	n.UserAgentName = "envoy"
	n.UserAgentVersionType = &corev3.Node_UserAgentBuildVersion{UserAgentBuildVersion: &corev3.BuildVersion{
		Version: &typev3.SemanticVersion{MajorNumber: 1, MinorNumber: 40},
	}}
	for key, value := range map[string]string{
		resources.MetadataService: f.names[service], resources.MetadataInstance: "1",
		resources.MetadataServices: resources.ServicesOnDemand, resources.MetadataUses: strings.Join(f.uses(service), ","),
	} {
		n.Metadata.Fields[key] = structpb.NewStringValue(value)
	}
	s = f.connectNode(n, true).s
	routes := []string{"inbound.default." + f.names[service] + ":1", resources.RouteName(ir.RoleSidecar, "default"), s.working.dir.names.Routes}
	for t, names := range [...][]string{cds: nil, eds: f.uses(service), lds: nil, rds: routes, vhs: nil} {
		f.request(s, &discoveryv3.DeltaDiscoveryRequest{TypeUrl: resources.Type(t).URL(), ResourceNamesSubscribe: names})
		sent += f.acknowledge(s)
	}
	return s, sent
}

func (f *smallFleet) request(s *session, req *discoveryv3.DeltaDiscoveryRequest) {
	if err := s.handleDelta(req, f.now); err != nil {
		f.t.Fatalf("request: %v", err)
	}
}

// acknowledge accepts all responses that are due, and returns their size.
func (f *smallFleet) acknowledge(s *session) (sent int) {
	for r, _ := s.next(f.now); r != nil; r, _ = s.next(f.now) {
		sent += r.bytes
		for t := range s.subscriptions {
			if sub := &s.subscriptions[t]; sub.pending {
				f.request(s, &discoveryv3.DeltaDiscoveryRequest{TypeUrl: sub.typ.URL(), ResponseNonce: sub.nonceText()})
			}
		}
	}
	return sent
}

// cost is what an operation allocates, and the bytes that it sends.
type cost struct{ objects, bytes, sent uint64 }

// checkCost compares the lowest cost of several runs with a ceiling, since other goroutines may allocate too.
func checkCost(t *testing.T, what string, ceiling cost, prepare func(n int), run func(n int) (sent int)) {
	t.Helper()
	least := cost{objects: math.MaxUint64, bytes: math.MaxUint64}
	for n := range fleetUses {
		prepare(n)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		sent := run(n)
		runtime.ReadMemStats(&after)
		least = cost{min(least.objects, after.Mallocs-before.Mallocs), min(least.bytes, after.TotalAlloc-before.TotalAlloc), uint64(sent)}
	}
	t.Logf("%s: %+v", what, least)
	if least.objects > ceiling.objects || least.bytes > ceiling.bytes || least.sent > ceiling.sent || least.sent < ceiling.sent/2 {
		t.Errorf("%s costs %+v, want at most %+v, and at least half of those bytes sent", what, least, ceiling)
	}
}

// The ceilings on allocations leave a third as room for the race detector and other compiler settings.
func TestFleet_CostCeilings(t *testing.T) {
	f := newSmallFleet(t, fleetUses+1)
	sidecars := make([]*session, fleetUses)
	checkCost(t, "the first load of a sidecar", cost{objects: 850, bytes: 92_000, sent: 200_000}, func(int) {}, func(n int) (sent int) {
		sidecars[n], sent = f.load(n)
		return sent
	})
	change := func(n int) { f.register(fleetUses, 1, uint32(101+n)) }
	checkCost(t, "an endpoint push to 20 sidecars", cost{objects: 430, bytes: 30_000, sent: 22_000}, change, func(int) (sent int) {
		f.publish()
		for _, s := range sidecars {
			sent += f.acknowledge(s)
		}
		return sent
	})
}
