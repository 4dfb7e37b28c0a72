package xds

import (
	"fmt"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/plan"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
)

const (
	up, suspect, away = plan.StateUp, plan.StateSuspect, plan.StateAway
)

// updates receives and acknowledges everything, and returns the number of updates of a cluster's endpoints.
func (d *driver) updates(cluster string) int {
	d.t.Helper()
	n := 0
	for a := d.next(); a != nil; a = d.next() {
		if _, ok := a.bodies[cluster]; ok && a.typ == eds {
			n++
		}
		d.ack(a.typ)
	}
	return n
}

// A region that returns causes at most two updates of a service's endpoints for each client: one for the changes in
// the meantime, and one for its new rank. A slow client gets no more.
func TestReach_ReturnCausesTwoUpdates(t *testing.T) {
	r := newRegistry(t)
	r.Peers(t, 2)
	r.Register(t, "web", 1)
	for n := range 20 {
		r.ImportedFrom(t, 2, "web", 1000+n)
		r.CheckedFrom(t, 2, "web", 1000+n, pb.Health_HEALTH_PASSING)
	}
	r.ImportedFrom(t, 3, "web", 3000)
	b := newBench(t, r)
	b.pub.applyReach(testxds.ReachOf(away, up))
	envoy, grpc, slow := b.connect(ir.RoleSidecar, true), b.connect(ir.RoleGRPC, false), b.connect(ir.RoleSidecar, true)
	for _, d := range []*driver{envoy, slow} {
		d.send(cds)
		d.send(eds, add("web"))
	}
	grpc.want(eds, "web")
	for _, d := range []*driver{envoy, grpc, slow} {
		if d.updates("web") != 1 {
			t.Fatal("the first endpoints")
		}
	}
	// The region is reachable again: its changes arrive in many steps, then it counts as up.
	got := map[string]int{}
	count := func() {
		got["envoy"] += envoy.updates("web")
		got["grpc"] += grpc.updates("web")
	}
	step := func(n int, h pb.Health) {
		r.CheckedFrom(t, 2, "web", 1000+n, h)
		b.publish()
		count()
	}
	for n := range 10 {
		step(n, pb.Health_HEALTH_CRITICAL)
	}
	b.pub.publishDeferred() // the catch-up takes longer than maxDeferral
	count()
	first := slow.expect("endpoint [web]")
	for n := range 5 {
		step(n, pb.Health_HEALTH_PASSING)
	}
	b.pub.applyReach(testxds.ReachOf(suspect, up))
	count()
	b.pub.applyReach(testxds.ReachOf(up, up))
	count()
	slow.ack(first.typ)
	got["slow"] = 1 + slow.updates("web")
	for who, n := range got {
		if n != 2 {
			t.Errorf("%s got %d updates, want 2", who, n)
		}
	}
}

// Changes that clients may use are not deferred: in this region, in a reachable region, or of a service that only
// unreachable regions have.
func TestReach_OnlyUnusedChangesAreDeferred(t *testing.T) {
	r := newRegistry(t)
	r.Peers(t, 2)
	r.Register(t, "web", 1)
	r.ImportedFrom(t, 2, "web", 2000)
	r.ImportedFrom(t, 3, "web", 3000)
	r.ImportedFrom(t, 2, "far", 2000)
	b := newBench(t, r)
	b.pub.applyReach(testxds.ReachOf(away, up))
	d := b.connect(ir.RoleSidecar, true)
	d.send(cds)
	d.send(eds, add("web", "far"))
	d.updates("web")
	steps := []struct {
		what, cluster string
		do            func()
		want          int
	}{
		{"the away region", "web", func() { r.ImportedFrom(t, 2, "web", 2001) }, 0},
		{"the away region again", "web", func() { r.ImportedFrom(t, 2, "web", 2000, testxds.Draining) }, 0},
		{"another region, which takes the others along", "web", func() { r.ImportedFrom(t, 3, "web", 3001) }, 1},
		{"this region", "web", func() { r.Register(t, "web", 2) }, 1},
		{"the away region, beside nobody", "far", func() { r.ImportedFrom(t, 2, "far", 2001) }, 1},
		{"the away region once more", "web", func() { r.Unimported("web", 2001) }, 0},
		{"this region's last healthy instances go", "web", func() {
			r.Register(t, "web", 1, testxds.Draining)
			r.Register(t, "web", 2, testxds.Draining)
			r.ImportedFrom(t, 3, "web", 3000, testxds.Draining)
			r.ImportedFrom(t, 3, "web", 3001, testxds.Draining)
		}, 1},
		{"so the away region serves", "web", func() { r.ImportedFrom(t, 2, "web", 2002) }, 1},
	}
	for _, s := range steps {
		s.do()
		b.publish()
		if got := d.updates(s.cluster); got != s.want {
			t.Errorf("%s: %d updates, want %d", s.what, got, s.want)
		}
	}
}

// A change does not wait until all services of an unreachable region are planned again. They are queued and planned
// in parts.
func TestReach_ChangeDoesNotWaitForQueue(t *testing.T) {
	r := newRegistry(t)
	r.Peers(t, 2)
	for n := range 200 {
		service := fmt.Sprint("s", n)
		r.ImportedFrom(t, 2, service, 2000+n)
		r.ImportedFrom(t, 3, service, 3000+n)
	}
	b := newBench(t, r)
	b.pub.applyReach(testxds.ReachOf(up, up))
	d := b.connect(ir.RoleSidecar, true)
	d.send(cds)
	d.send(eds, add("s0", "s7"))
	if n := d.updates("s0"); n == 0 {
		t.Fatal("no endpoints at first")
	}
	planned := b.pub.stats.planned.Load()
	b.pub.setReach(testxds.ReachOf(away, up))
	if n := b.pub.stats.planned.Load() - planned; n != 0 || d.updates("s0") != 0 {
		t.Fatalf("%d services were planned at once", n)
	}
	r.ImportedFrom(t, 3, "s7", 3300)
	b.publish()
	if n := b.pub.stats.planned.Load() - planned; n != 1 || d.updates("s7") != 1 {
		t.Errorf("%d services were planned for a change of one", n)
	}
	b.pub.publishQueued()
	if n := b.pub.stats.planned.Load() - planned; n != 200 || d.updates("s0") != 1 {
		t.Errorf("%d services were planned for a region with 200", n)
	}
	if b.pub.publishPart() {
		t.Error("something is owed still")
	}
}
