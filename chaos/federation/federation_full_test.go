//go:build full

package federation

import (
	"testing"

	"supercluster/test/testutil/need"
)

// A tenth of `make chaos-moves`. No server is killed, so no call may fail.
func TestMovingHome(t *testing.T) {
	r := &runner{options: options{binary: need.Server(t), moves: 20}}
	if err := r.run(t.Context()); err != nil || r.Failed() > 0 || r.Passed() == 0 {
		t.Errorf("%d checks passed, %d failed: %v", r.Passed(), r.Failed(), err)
	}
}
