package liveness

import (
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/registry/plan"
)

// prefers checks which of the regions 2 and 3 comes first. Region 2 is nearer.
func (r *run) prefers(p int) {
	r.t.Helper()
	if r.m.Reach().Compare(plan.Peer{ID: id(p), Alias: 2}, plan.Peer{ID: id(5 - p), Alias: 3}) > 0 {
		r.t.Fatalf("at %v, region %d is not first: %+v", r.now-time.Hour, p, r.m.Reach().Regions)
	}
}

// feeds starts or stops the feed of a region, and lets time pass.
func (r *run) feeds(p int, on bool, d time.Duration) {
	r.feed[p] = on
	r.pass(d)
}

func TestFrozen(t *testing.T) {
	for name, scenario := range frozenScenarios {
		t.Run(name, func(t *testing.T) {
			r := newRun(t, 2, 3)
			r.pass(3 * time.Second)
			scenario(r)
			follower := New().Restore(time.Minute, r.m.Picture(r.now))
			if !slices.Equal(follower.Regions, r.m.Reach().Regions) {
				t.Errorf("a follower has %+v, want %+v", follower, r.m.Reach())
			}
		})
	}
}

var frozenScenarios = map[string]func(r *run){
	"a lost majority": func(r *run) {
		r.m.Reported(id(2), Condition{CannotCommit: true})
		r.feeds(2, false, Frozen)
		r.prefers(3)
		if !strings.Contains(r.why(2), "cannot commit") {
			r.t.Errorf("the reason is %q", r.why(2))
		}
	},
	"slow elections": func(r *run) {
		for range 5 {
			r.feeds(2, false, 7*time.Second)
			r.want("uu")
			r.feeds(2, true, time.Second)
		}
	},
	"only the endpoints are stuck": func(r *run) {
		for stuck := r.now; r.now < stuck+Frozen; r.feeds(2, false, time.Second) {
			r.m.FedHealth(id(2), r.now, stuck)
		}
		r.want("fu")
	},
	"an empty server replaces a lost region": func(r *run) {
		r.all(false, 2)
		r.pass(Away)
		r.probe[2] = true
		for range 300 {
			r.pass(stepEvery)
			r.prefers(3)
		}
	},
	"all links are cut and return": func(r *run) {
		r.feeds(2, false, time.Second)
		for range 100 {
			r.feeds(3, false, stepEvery)
			r.prefers(2)
		}
		r.want("ff")
		r.feeds(3, true, time.Second)
		for range 20 {
			r.feeds(2, true, stepEvery)
			r.prefers(2)
		}
		r.want("uu")
	},
	"a cut does not send traffic back to a lost region": func(r *run) {
		r.all(false, 2)
		r.pass(time.Minute)
		r.all(false, 3)
		r.pass(time.Minute)
		r.want("!af")
		r.prefers(3)
	},
	"flapping delays the return, unless the other region freezes": func(r *run) {
		for _, hold := range []int{2, 4, 8, 16} {
			r.feeds(2, false, Frozen)
			r.feeds(2, true, time.Duration(hold)*time.Second)
			r.want("fu")
			r.pass(stepEvery)
			r.want("uu")
		}
		r.feeds(2, false, Frozen)
		r.feeds(2, true, 0)
		r.feeds(3, false, Frozen)
		r.want("uf")
	},
	"a region that was often away does not wait behind a frozen one": func(r *run) {
		for range 5 {
			r.pass(time.Minute)
			r.all(false, 2)
			r.pass(Frozen)
			r.all(true, 2)
		}
		r.feeds(3, false, Frozen)
		r.want("uf")
	},
}
