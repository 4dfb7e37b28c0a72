package federation

import (
	"context"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/need"
)

// A short run of the first part of what `make chaos-scenes` does: one exporter, one importer and one leader are killed.
func TestKilling(t *testing.T) {
	binary := need.Server(t)
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	r := &runner{options: options{binary: binary, kills: 3}}
	if err := r.run(ctx); err != nil {
		t.Fatal(err)
	}
	if r.Failed() > 0 || r.Passed() == 0 {
		t.Errorf("%d checks passed, %d failed", r.Passed(), r.Failed())
	}
}

// The verdict on a catch-up does not depend on the speed of the machine, and each bound can fail.
func TestCatchUpBounds(t *testing.T) {
	for _, ms := range []time.Duration{time.Millisecond / 10, 10 * time.Millisecond} {
		base := baseline{check: 200 * ms, writes: 1800 * ms, puts: puts{p90: 20 * ms, p99: 30 * ms}}
		for i, c := range []catchUp{
			{first: 800 * ms, last: 3600 * ms, during: puts{p90: 20 * ms, p99: 30 * ms}},
			{first: 3400 * ms, last: 3600 * ms},
			{first: 800 * ms, last: 5500 * ms},
			{during: puts{p90: 75 * ms}},
			{during: puts{p90: 20 * ms, p99: 100 * ms}},
		} {
			r := &runner{}
			r.judgeCatchUp("dc2", base, c)
			if r.judgePuts("dc2", base, c); (r.Failed() > 0) != (i > 0) {
				t.Errorf("%d checks failed for %+v", r.Failed(), c)
			}
		}
	}
}

// The judge sees what the run is about: a lost entry, one applied twice, and a version seen twice by a watch.
func TestSame(t *testing.T) {
	a := map[string]entry{"x": {"1", 1}, "y": {"2", 3}}
	if !same(a, map[string]entry{"x": {"1", 1}, "y": {"2", 3}}) {
		t.Error("equal entries are not the same")
	}
	for _, b := range []map[string]entry{
		{"x": {"1", 1}},
		{"x": {"1", 1}, "y": {"2", 4}},
		{"x": {"1", 1}, "y": {"3", 3}},
		{"x": {"1", 1}, "y": {"2", 3}, "z": {"", 1}},
	} {
		if same(a, b) {
			t.Errorf("%v is the same as %v", b, a)
		}
	}
}

func TestReader_SeesAVersionTwice(t *testing.T) {
	r := newReader(nil)
	r.take([]*pb.Event{event("a", 1), event("a", 2), event("b", 1)})
	if len(r.twice) != 0 || r.events != 3 {
		t.Errorf("%d events, twice %v", r.events, r.twice)
	}
	r.take([]*pb.Event{event("a", 2)})
	if len(r.twice) != 1 {
		t.Errorf("twice %v", r.twice)
	}
}

func event(name string, version uint64) *pb.Event {
	return &pb.Event{Name: name, Meta: &pb.Meta{Version: version}}
}
