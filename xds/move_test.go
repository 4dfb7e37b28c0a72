package xds

import (
	"maps"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/test/testutil/testxds"
)

// trial is a bench with variants.
type trial struct {
	*bench
	variants *variants
	clients  []*driver
}

func newTrial(t failer) *trial {
	b := newBench(t, shop(t))
	x := &trial{bench: b, variants: newVariants(b.pub)}
	x.publish()
	return x
}

func (x *trial) publish() {
	x.variants.apply(x.registry.View(), x.registry.TakeChanges())
}

// edge connects a client with a key.
func (x *trial) edge(protocol string, key uint64) *driver {
	x.attach = func(c *client) (*audience, error) { c.key = key; return x.variants.attach(c) }
	d := settledEdge(x.bench, protocol)
	x.clients = append(x.clients, d)
	return d
}

func (x *trial) place() {
	for _, d := range x.clients {
		if err := x.variants.place(d.s); err != nil {
			x.t.Fatalf("place: %v", err)
		}
	}
}

func (x *trial) close() {
	for _, d := range x.clients {
		d.disconnect()
	}
	if len(x.variants.all) > 0 {
		x.t.Fatalf("%d variants outlive their clients", len(x.variants.all))
	}
}

const (
	rolloutRuns       = pb.RolloutState_ROLLOUT_STATE_RUNNING
	rolloutPromoted   = pb.RolloutState_ROLLOUT_STATE_PROMOTED
	rolloutRolledBack = pb.RolloutState_ROLLOUT_STATE_ROLLED_BACK
)

// try starts the rollout of a version that changes a cluster and a host.
func (x *trial) try(version uint32, canaries ...uint64) {
	in := testxds.ResilienceFor("web", testxds.ServiceWeb(), version)
	in.GetResilience().Rollout = &pb.Rollout{}
	x.registry.Policy(x.t, in)
	x.decide(rolloutRuns, canaries...)
}

func (x *trial) decide(state pb.RolloutState, canaries ...uint64) {
	x.registry.Decide(x.t, record.KindResilience, state, canaries...)
	x.publish()
	x.place()
}

func TestVariants_OnlyCanariesGetTheCandidate(t *testing.T) {
	x := newTrial(t)
	defer x.close()
	for key := range uint64(20) {
		x.edge("hosts", key)
	}
	canary, others, stable := x.clients[0], x.clients[1:], x.clients[0].clusters["web"]
	isStable := func(d *driver) bool { d.settle(); return proto.Equal(d.clusters["web"], stable) }
	x.try(1, 0)
	canary.expectAcked("cluster [web]")
	if canary.settle(); x.applied(x.clients, "resilience web") != "1/20" {
		t.Errorf("the status is %s", x.applied(x.clients, "resilience web"))
	}
	if isStable(canary) || isStable(x.edge("hosts", 0)) || !isStable(x.edge("hosts", 99)) {
		t.Error("the canary must have the candidate, also after it connects again, and a new proxy must not")
	}
	for _, withdrawn := range []bool{true, false} {
		x.variants.withdraw(withdrawn)
		if x.place(); isStable(canary) != withdrawn {
			t.Errorf("withdrawn: %t, and the canary has %v", withdrawn, canary.clusters["web"])
		}
	}
	if x.decide(rolloutRolledBack); !isStable(canary) || len(x.variants.all) > 0 {
		t.Error("the candidate outlives its rollback")
	}
	for _, d := range others {
		d.nothing()
	}
	x.try(2, 0)
	canary.settle()
	x.decide(rolloutPromoted)
	canary.nothing()
	if isStable(others[0]) {
		t.Error("the others do not get a promoted version")
	}
}

// A canary acknowledges the candidate after it has moved back. Others must not be held back to that version.
func TestVariants_LateAcknowledgementDoesNotLeak(t *testing.T) {
	x := newTrial(t)
	defer x.close()
	canary, other := x.edge("hosts", 0), x.edge("hosts", 1)
	stable := other.clusters["web"]
	x.try(1, 0)
	canary.expect("cluster [web]")
	x.registry.Define(t, &pb.Service{Name: "web", Protocol: pb.Protocol_PROTOCOL_GRPC})
	x.decide(rolloutRolledBack)
	canary.ack(cds)
	other.expect("cluster [web]")
	other.refuse(cds, "web: no good")
	if got := x.edge("hosts", 2).clusters["web"]; !proto.Equal(got, stable) {
		t.Errorf("a new proxy gets %v", got)
	}
}

func sameMessages[M proto.Message](a, b map[string]M) bool {
	return maps.EqualFunc(a, b, func(x, y M) bool { return proto.Equal(x, y) })
}
