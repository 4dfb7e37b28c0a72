package dns

import (
	"testing"
	"time"

	mdns "codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/plan"
)

// The next response follows a change of the regions' state, even if the name was cached. Its TTL is short if it may change
// soon.
func TestRegions_FollowTheirOrder(t *testing.T) {
	s := regions(t)
	r := newResponder(t, s.View)
	var reach *plan.Reach
	r.reach = func() *plan.Reach { return reach }
	region := func(alias byte, state plan.State, cost int) plan.RegionReach {
		return plan.RegionReach{ID: [16]byte{alias}, State: state, Cost: time.Duration(cost) * time.Millisecond}
	}
	steps := []struct {
		what  string
		reach *plan.Reach
		want  string
		ttl   uint32
	}{
		{"nothing is known: by name", nil, "10.2.1.1", 3},
		{"dc3 costs less", &plan.Reach{Regions: []plan.RegionReach{region(2, plan.StateUp, 1), region(3, plan.StateUp, 2)}}, "10.3.1.1", 3},
		{"dc3 is suspect", &plan.Reach{Regions: []plan.RegionReach{region(2, plan.StateSuspect, 1), region(3, plan.StateUp, 2)}}, "10.3.1.1", 1},
		{"dc3 is away", &plan.Reach{Regions: []plan.RegionReach{region(2, plan.StateAway, 1), region(3, plan.StateUp, 2)}}, "10.2.1.1", 3},
		{"both are away", &plan.Reach{Regions: []plan.RegionReach{region(2, plan.StateAway, 1), region(3, plan.StateAway, 2)}}, "10.3.1.1", 1},
		{"and back", nil, "10.2.1.1", 3},
	}
	for _, step := range steps {
		reach = step.reach
		for range 2 { // the second one is from the cache
			got := ask(t, r, question("db.service.sc.internal.", mdns.TypeA), viaUDP)
			if addresses(got) != step.want || got.Answer[0].Header().TTL != step.ttl {
				t.Errorf("%s: %v, want %s with TTL %d", step.what, got.Answer, step.want, step.ttl)
			}
		}
	}
}

// If no endpoint is healthy, the last known ones are returned and marked as stale.
func TestAnswers_LastKnownIsMarked(t *testing.T) {
	s := example(t)
	r := newResponder(t, s.View)
	s.health("down", "d1", "tcp", pb.Health_HEALTH_CRITICAL)
	m := question("down.service.sc.internal.", mdns.TypeA)
	m.UDPSize = 1232
	got := ask(t, r, m, viaUDP)
	if marked := stale(got) == int(mdns.ExtendedErrorStaleAnswer); len(got.Answer) != 1 || !marked {
		t.Errorf("marked %v: %v", marked, got)
	}
}

func TestRegions_FrozenAndLost(t *testing.T) {
	r := newResponder(t, regions(t).View)
	up, frozen := plan.RegionReach{}, plan.RegionReach{State: plan.StateSuspect, Staleness: 1}
	lost := plan.RegionReach{State: plan.StateAway, Staleness: 1, Lost: true}
	for _, c := range []struct {
		dc3, dc2      plan.RegionReach
		global, named string
		srv           int
	}{
		{up, up, "10.2.1.1 10.3.1.1", "10.3.1.1", 2},
		{frozen, up, "10.2.1.1", "10.3.1.1", 2},
		{lost, up, "10.2.1.1", "", 1},
		{lost, lost, "10.2.1.1 10.3.1.1", "10.3.1.1", 2},
	} {
		c.dc3.ID, c.dc2.ID = [16]byte{2}, [16]byte{3}
		r.reach = func() *plan.Reach { return &plan.Reach{Regions: []plan.RegionReach{c.dc3, c.dc2}} }
		global := addresses(ask(t, r, question("db.service.global.sc.internal.", mdns.TypeA), viaUDP))
		named := addresses(ask(t, r, question("db.service.dc3.sc.internal.", mdns.TypeA), viaUDP))
		srv := ask(t, r, question("db.service.global.sc.internal.", mdns.TypeSRV), viaUDP).Answer
		if global != c.global || named != c.named || len(srv) != c.srv {
			t.Errorf("%+v: got %q, %q and %v", c, global, named, srv)
		}
	}
}
