package custom

import (
	"fmt"
	"strings"
	"sync/atomic"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

func testInvalidDeny(f *fixture) {
	const denies, broken = "the intention denies all calls from its source", "http: [{regex: '(?!a)'}]}"
	f.apply("Intention", "new", "{source: web, destination: orders, action: deny, "+broken)
	f.expect("Intention", "new", "False Invalid: http[0].regex")
	f.expect("Intention", "new", denies)
	got := f.stored("intention", "new").GetIntention()
	if got.GetAction() != pb.IntentionAction_INTENTION_ACTION_DENY || got.GetHttp() != nil {
		f.t.Errorf("the record of an invalid deny is %v", got)
	}
	f.restartQuietly("Intention")
	f.accept("Intention", "new", "{source: web, destination: orders, action: deny, http: [{prefix: /admin}]}")
	f.apply("Intention", "new", "{source: web, destination: orders, action: deny, "+broken)
	f.expect("Intention", "new", "the previous version stays in effect")
	if got := f.stored("intention", "new").GetIntention(); len(got.GetHttp()) != 1 {
		f.t.Errorf("an invalid update has changed the record to %v", got)
	}

	// Only the region knows that this one is invalid.
	f.write(registry.ResourceOf(record.KindService, &pb.Service{
		Tenant: f.Tenant, Namespace: "shop", Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP,
	}))
	f.apply("Intention", "tcp", "{source: web, destination: db, action: deny, http: [{prefix: /admin}]}")
	f.expect("Intention", "tcp", denies)
	f.check(f.resync("Intention"))
	f.expect("Intention", "tcp", denies)
	f.start(0)
	f.remove("Intention", "tcp")
	f.until("the deletion", func() bool { return f.stored("intention", "tcp") == nil })

	f.apply("Intention", "allow", "{source: cart, destination: orders, action: allow, "+broken)
	f.expect("Intention", "allow", "False Invalid")
	if f.stored("intention", "allow") != nil {
		f.t.Error("an invalid allow has a record")
	}
}

const invalidDeny = "{source: web, destination: orders, action: deny, http: [{regex: '(?!a)'}]}"

// A status that mentions no fallback does not prevent one.
func testInvalidBeforeUpgrade(f *fixture) {
	f.stop()
	f.put(f.in("Intention"), "{apiVersion: supercluster.io/v1alpha1, kind: Intention, metadata: {namespace: shop, name: old}, spec: "+
		invalidDeny+", status: {observedGeneration: 1, conditions: [{type: Accepted, status: 'False', reason: Invalid, message: bad}]}}")
	f.start(0)
	f.expect("Intention", "old", denyInEffect)
}

func testInvalidDuringOutage(f *fixture) {
	for source, down := range map[string]*atomic.Bool{"web": &f.regionDown, "cart": &f.homeDown} {
		down.Store(true)
		f.apply("Intention", source, strings.Replace(invalidDeny, "web", source, 1))
		f.expect("Intention", source, fallbackPending)
		f.stop()
		down.Store(false)
		f.start(0)
		f.expect("Intention", source, denyInEffect)
	}
}

func testInvalidMeshPolicy(f *fixture) {
	f.apply("MeshPolicy", "new", "{target: {kind: namespace}, mtls: strict, default_action: allow, outbound: deny, "+
		"outbound_networks: [10.0.0.1/8, 192.0.2.0/24], locked: [mtls, default_action, unknown]}")
	f.expect("MeshPolicy", "new", "the policy's strict and deny settings are in effect")
	m := f.stored("mesh", "new").GetMesh()
	const want = "MUTUAL_TLS_STRICT INTENTION_ACTION_UNSPECIFIED MESH_OUTBOUND_DENY [192.0.2.0/24] [mtls]"
	if got := fmt.Sprint(m.GetMtls(), m.GetDefaultAction(), m.GetOutbound(), m.GetOutboundNetworks(), m.GetLocked()); got != want {
		f.t.Errorf("the record has %s, want %s", got, want)
	}
	f.apply("MeshPolicy", "service", forService+"default_action: deny, rollout: {}}")
	f.expect("MeshPolicy", "service", "reject all requests, and for other callers the policy's strict and deny settings")
	f.apply("MeshPolicy", "open", "{target: {kind: Service, name: db}, mtls: permissive, rollout: {}}")
	f.expect("MeshPolicy", "open", "False Invalid")
	if f.stored("mesh", "open") != nil {
		f.t.Error("an invalid policy without restrictions has a record")
	}
	f.restartQuietly("MeshPolicy")
}
