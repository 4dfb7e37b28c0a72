package health

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/bubble"
)

// Two nodes survive the loss of the majority. Each must know the results of the other's checks too.
func TestObserved_WithoutAMajority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r, w := newRegion(t), newBackends()
		var stalled atomic.Bool
		nodes := []*Runner{w.attach(r.node("n1")), w.attach(r.node("n2"))}
		for _, n := range nodes {
			n.cfg.CanCommit = func() bool { return !stalled.Load() }
			n.writer.cfg.Propose = func(ctx context.Context, op record.Op) (record.Result, error) {
				if stalled.Load() {
					return record.Result{}, fault.New(fault.Unavailable, "no leader")
				}
				return r.Propose(ctx, op)
			}
			t.Cleanup(run(t, n))
		}
		for i := range 8 {
			r.register(tcpInstance("web", fmt.Sprint("w", i), 1))
		}
		spare := tcpInstance("web", "spare", 1)
		spare.Port = 81
		r.register(spare)
		r.register(tcpInstance("db", "only", 1))
		var followed atomic.Int64
		ended := make(chan error, 1)
		go func() {
			ended <- nodes[0].Observed().Follow(t.Context(), func(v *registry.View, c registry.Changes) error {
				s, _ := v.Service(registry.ServiceOf("", "", "web"))
				if _, changed := c.Services[s.Key]; changed || c.All {
					followed.Store(int64(s.Counts.Passing))
				}
				return nil
			})
		}()
		t.Cleanup(func() {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
		expect := func(web, db int) {
			t.Helper()
			time.Sleep(6 * time.Second) // virtual
			if got := followed.Load(); got != int64(web) {
				t.Fatalf("a follower has %d passing instances, want %d", got, web)
			}
			for _, n := range nodes {
				for name, want := range map[string]int{"web": web, "db": db} {
					if s, _ := n.Observed().View().Service(registry.ServiceOf("", "", name)); s.Counts.Passing != want {
						t.Fatalf("%s shows %+v for %s, want %d passing", n.cfg.Node, s.Counts, name, want)
					}
				}
			}
		}
		expect(9, 1)
		stalled.Store(true)
		w.set(critical, backend)
		expect(1, 1)
		w.set(passing, backend)
		expect(9, 1)
		w.set(critical, backend)
		expect(1, 1)
		stalled.Store(false)
		expect(1, 0)
		if jobs := nodes[0].active.Load() + nodes[1].active.Load(); jobs != 10 {
			t.Errorf("the nodes run %d checks, want 10", jobs)
		}
	})
}
