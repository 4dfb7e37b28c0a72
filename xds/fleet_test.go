package xds

import (
	"fmt"
	"math"
	"runtime"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/xds/resources"
)

// allocated returns the fewest bytes that fn allocates in several runs, each after prepare.
func allocated(prepare func(n int), fn func()) uint64 {
	least := uint64(math.MaxUint64)
	for n := range 4 {
		prepare(n)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		fn()
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}

// fleetCosts returns what the publisher allocates for some changes, with a sidecar for each of a number of services.
func fleetCosts(t *testing.T, services int) map[string]uint64 {
	t.Helper()
	m, b := sidecarBench(t)
	name := func(n int) string { return fmt.Sprintf("s%03d", n%services) }
	for n := range services {
		m.r.Register(t, name(n), 1, withSidecarPort(21000+n))
	}
	b.publish()
	for n := range services {
		b.connectSidecar(nil, name(n), resources.MetadataInstance, "1",
			resources.MetadataListen, fmt.Sprintf("127.0.0.1:%d", 10000+n), resources.MetadataUpstreams, name(n+1)+"=5432")
	}
	key := registry.NamespaceOf("", "").Service(name(0))
	step := func(c registry.Changes) func() { return func() { b.pub.apply(b.pub.view, c) } }
	actions := []pb.IntentionAction{pb.IntentionAction_INTENTION_ACTION_DENY, pb.IntentionAction_INTENTION_ACTION_ALLOW}
	return map[string]uint64{
		"an instance": allocated(func(int) {}, step(registry.Changes{Services: map[registry.ServiceKey]struct{}{key: {}}})),
		"a binding":   allocated(func(int) {}, step(registry.Changes{Policy: true})),
		"an intention": allocated(func(n int) { m.Intend("i", name(1), name(0), actions[n%2]); b.publish() },
			step(registry.Changes{Targets: map[registry.TargetKey]struct{}{key.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, key.Name): {}}})),
	}
}

func TestFleet_CostOfAChangeDoesNotGrow(t *testing.T) {
	const slack = 1000 // less than a list of the additional sidecars
	small, large := fleetCosts(t, 10), fleetCosts(t, 110)
	for what, bytes := range large {
		if bytes > small[what]+slack {
			t.Errorf("a change of %s allocates %d bytes with 110 sidecars, and %d with 10", what, bytes, small[what])
		}
	}
}

func TestFleet_AttachBuildsInboundResourcesOnce(t *testing.T) {
	m, b := sidecarBench(t)
	m.r.Register(t, "db", 1, withSidecarPort(21001))
	b.publish()
	b.connectSidecar(nil, "db", resources.MetadataInstance, "1")
	for _, s := range b.pub.tenants["default"].kinds[envoyClients].sidecars.services {
		if s.enforces != 0 {
			t.Error("the first sidecar of a service computed a fingerprint, which builds its resources a second time")
		}
	}
}
