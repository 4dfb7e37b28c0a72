package leaders

import (
	"context"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
)

// A short run of what `make chaos` does in full: real processes, the leader killed under a recorded history.
func TestKillLeader(t *testing.T) {
	binary := need.Server(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	envoy := procs.FindEnvoy("", "../..")
	r := &runner{options: options{binary: binary, envoy: envoy, kills: 3, writers: 8}}
	if err := r.run(ctx); err != nil {
		t.Fatal(err)
	}
	if r.Failed() > 0 || r.Passed() == 0 {
		t.Errorf("%d checks passed, %d failed", r.Passed(), r.Failed())
	}
}
