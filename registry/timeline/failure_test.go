package timeline

import (
	"context"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

func (w *world) wantInstances(at string, n int) {
	w.Helper()
	m, err := w.nodes["a"].At(w.Context(), web, at)
	if w.must(err); m.View.InstanceCount() != n {
		w.Errorf("at %s: %d instances, want %d", at, m.View.InstanceCount(), n)
	}
}

func (w *world) wantError(at string, kind fault.Kind) {
	w.Helper()
	if _, err := w.nodes["a"].At(w.Context(), web, at); !fault.Is(err, kind) {
		w.Errorf("at %s: %v, want %v", at, err, kind)
	}
}

func TestRecorder_ClockStepsBack(t *testing.T) {
	w := newWorld(t, false)
	w.start("a")
	w.pass(10 * time.Minute)
	w.now = w.now.Add(-5 * time.Minute)
	w.register(1, 1)
	w.wantError("1s", fault.NotFound)
	w.pass(5 * time.Second)
	w.wantInstances("1s", 1)
	w.now = w.now.Add(5 * time.Minute)
	w.pass(time.Second)
	w.wantError("2m", fault.NotFound)
}

func TestRecorder_KeepsFilesAheadOfTheClock(t *testing.T) {
	w := newWorld(t, true)
	r := w.start("a")
	before := w.pass(time.Minute)
	r.stop()
	w.now = w.now.Add(-48 * time.Hour)
	w.register(1, 1)
	w.start("a")
	w.wantInstances(w.pass(time.Minute), 1)
	w.now = w.now.Add(48 * time.Hour)
	w.pass(time.Second)
	w.wantInstances(before, 0)
}

func TestRecorder_CrashLeavesOnlyTheOutageAsAGap(t *testing.T) {
	w := newWorld(t, true)
	w.start("a")
	w.pass(10 * time.Minute)
	w.crash("a", 1)
	w.pass(10 * time.Minute)
	r := w.start("a")
	w.pass(time.Second)
	w.wantInstances("12m", 0)
	for _, until := range []string{"", "2m"} {
		out, err := r.Events(t.Context(), &pb.GetTimelineRequest{Service: "web", Since: "5m", Until: until}, nil)
		if w.must(err); len(out.Gaps) != 1 {
			t.Errorf("until %q: gaps %v", until, out.Gaps)
		}
	}
}

// hungStore never gets a response from node b.
type hungStore struct{ *world }

func (s hungStore) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	if node == "b" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return s.world.Call(ctx, node, method, payload)
}

func TestQuery_HungAndBusyNodes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, true)
		w.start("b")
		w.start("c")
		w.register(1, 1)
		at := w.pass(time.Second)
		r := w.start("a")
		r.cfg.Store = hungStore{w}
		w.wantInstances(at, 1)
		if got, _ := w.events("a", 0); len(got) != 1 {
			t.Errorf("events: %q", got)
		}
		w.wantError("30m", fault.Unavailable)
		for range maxQueries {
			r.requests <- struct{}{}
		}
		w.wantError(at, fault.Busy)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if c := r.read(ctx, r.active.segment, filter{record: isPeer}); c.size > 0 {
			t.Error("a canceled query read a file")
		}
	})
}
