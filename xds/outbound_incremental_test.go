package xds

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
)

func asPod(namespace, id, address string) func(*pb.Instance) {
	return func(in *pb.Instance) {
		testxds.InNamespace(namespace)(in)
		in.Id, in.Address, in.Metadata = id, address, map[string]string{registry.ControllerMetadata: "dc1/kubernetes"}
	}
}

// attachOutbound adds a transparent sidecar of the service web without a stream. Another sidecar must be connected.
func (b *bench) attachOutbound(t *testing.T, namespace string) *audience {
	t.Helper()
	tenant := b.pub.tenants["default"]
	c := &client{namespace: registry.NamespaceOf("default", namespace), claim: meshClaim{service: "web"}}
	a, err := b.pub.attachOutbound(tenant.mesh, tenant.kinds[envoyClients], c)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestOutbound_AChangeRebuildsNoOtherService(t *testing.T) {
	const services = 100
	m, b := sidecarBench(t)
	b.connectOutbound("web")
	for n, namespace := range []string{"owner", "a", "b", "closed"} {
		m.r.AddNamespace(t, 1, namespace, uint32(2+n))
	}
	m.r.Resource(t, `mesh {namespace: "closed" name: "o" target {kind: NAMESPACE} outbound: MESH_OUTBOUND_DENY}`)
	b.publishOutbound()
	for _, namespace := range []string{"a", "b", "closed"} {
		b.attachOutbound(t, namespace)
	}
	// add returns the allocations and the resources that publishing a pod takes.
	add := func(service string, n int) (allocations, built uint64) {
		m.r.Register(t, service, 80, withSidecarPort(15008), asPod("owner", fmt.Sprint(n), fmt.Sprint("10.0.0.", n)))
		var before, after runtime.MemStats
		built = b.pub.stats.built.Load()
		runtime.ReadMemStats(&before)
		b.publishOutbound()
		runtime.ReadMemStats(&after)
		return after.Mallocs - before.Mallocs, b.pub.stats.built.Load() - built
	}
	add("first", 1)
	add("first", 2)
	firstService, _ := add("second", 3)
	firstPod, _ := add("first", 4)
	for n := range services {
		m.r.Register(t, fmt.Sprint("s", n), 80, withSidecarPort(15008), asPod("owner", "0", fmt.Sprint("10.0.1.", n+1)))
	}
	b.publishOutbound()
	pod, built := add("first", 5)
	service, _ := add("third", 6)
	t.Logf("allocations for a pod: %d, then %d; for a service: %d, then %d", firstPod, pod, firstService, service)
	if pod > firstPod+5*services || service > firstService+20*services {
		t.Error("the allocations grow with the number of other services")
	}
	if built != 4 {
		t.Errorf("a pod built %d resources, want its endpoints and the listeners of the three namespaces that may call it", built)
	}
}

// Namespaces share the parts of their listeners, which must not show in any of them.
func TestOutbound_EachNamespaceGetsWhatItWouldAlone(t *testing.T) {
	m, b := sidecarBench(t)
	b.connectOutbound("web")
	namespaces := []string{"aa", "bb", "longer"}
	audiences := map[string]*audience{}
	for n, namespace := range namespaces {
		m.r.AddNamespace(t, 1, namespace, uint32(2+n))
		b.publishOutbound()
		audiences[namespace] = b.attachOutbound(t, namespace)
	}
	m.r.AddNamespace(t, 1, "owner", 9)
	versions := func(a *audience) map[string]uint64 {
		all := map[string]uint64{}
		for _, typ := range []resources.Type{cds, lds, vhs} {
			for _, e := range a.wildcards[typ].members {
				all[e.name] = e.res.version
			}
		}
		return all
	}
	documents := []string{
		`service {namespace: "owner" name: "$s" protocol: PROTOCOL_TCP}`,
		`service {namespace: "owner" name: "$s" protocol: PROTOCOL_HTTP ports {name: "admin" port: 900$n}}`,
		`frontend {namespace: "owner" name: "$s" addresses: "10.96.0.$n" ports {port: 80} ports {port: 81 name: "admin"}}`,
		`access {namespace: "owner" name: "a" target {kind: SERVICE name: "$s"} allow {clients: "10.$n.0.0/16"}}`,
		`resilience {namespace: "longer" name: "r" target {kind: NAMESPACE} retry {attempts: $n}}`,
		`mesh {namespace: "bb" name: "o" target {kind: NAMESPACE} outbound: MESH_OUTBOUND_DENY outbound_networks: "10.0.0.$n/32"}`,
		`intention {namespace: "owner" name: "i" source: "bb/web" destination: "$s" action: INTENTION_ACTION_ALLOW}`,
	}
	random := rand.New(rand.NewPCG(3, 4))
	for step := range 60 {
		service, n := random.IntN(3), 1+random.IntN(2)
		s := fmt.Sprint("s", service)
		if k := random.IntN(2 * len(documents)); k < len(documents) {
			m.r.Resource(t, "%s", strings.NewReplacer("$s", s, "$n", fmt.Sprint(n)).Replace(documents[k]))
		} else {
			// A pod moves between two addresses, which those of other services have too.
			in, id := random.IntN(3)/2, random.IntN(4)
			pod := asPod([]string{"owner", "aa"}[in], fmt.Sprint(id), fmt.Sprint("10.0.0.", 2*id+n))
			m.r.Register(t, s, 80, withSidecarPort(min(random.IntN(5), 1)*(15010+10*in+service)), pod)
		}
		b.publishOutbound()
		for _, namespace := range namespaces {
			fresh := newBench(t, m.r)
			fresh.pub.trust = b.pub.trust
			fresh.connectOutbound("web")
			if got, want := versions(audiences[namespace]), versions(fresh.attachOutbound(t, namespace)); !maps.Equal(got, want) {
				t.Fatalf("step %d, namespace %s:\n got %v\nwant %v", step, namespace, got, want)
			}
			wantOwnListener(t, namespace, audiences[namespace].wildcards[lds].members[0].res.expand().Message)
		}
	}
}

// wantOwnListener checks that a listener is valid, is encoded as usual, and names no cluster of another namespace.
func wantOwnListener(t *testing.T, namespace string, message []byte) {
	t.Helper()
	var l listenerv3.Listener
	if err := proto.Unmarshal(message, &l); err != nil {
		t.Fatal(err)
	}
	if usual, err := envoyconf.Pack(&l); err != nil || !bytes.Equal(usual.GetValue(), message) {
		t.Fatalf("the listener of %s is invalid or not in the deterministic encoding: %v", namespace, err)
	}
	if bytes.Count(message, []byte("_from.")) != bytes.Count(message, []byte("_from."+namespace)) {
		t.Fatalf("the listener of %s names a cluster of another namespace: %q", namespace, message)
	}
}
