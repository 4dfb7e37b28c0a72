//go:build integration

package rollouts

import (
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// Errors that both versions have do not count; a few more with the new one do.
func TestRollout_ComparesWithTheOldVersion(t *testing.T) {
	for _, tt := range []struct {
		proxies, more, had int
		want               string
	}{{20, 0, 20, "PROMOTED"}, {2, 0, 2, "PROMOTED"}, {1, 0, 1, "PROMOTED"}, {20, 6, 1, "ROLLED_BACK 1"}} {
		for shift := range 10 {
			simulate(t, tt.proxies, func(r *region) {
				r.status = func(p *simulated, has bool) int { return r.sometimes(404, answers(10, 10+tt.more)(p, has)) }
				r.run(time.Duration(7*shift) * second)
				r.begin(&pb.Rollout{}, "web")
				r.after(10*minute, tt.want, tt.had)
			})
		}
	}
}
