package federation

import (
	"context"
	"testing"
	"time"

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
