package power

import (
	"testing"

	"supercluster/test/testutil/need"
)

// A short run of the whole: real servers, real power losses, real changed bytes.
func TestPower(t *testing.T) {
	binary := need.Server(t)
	r := &runner{binary: binary, alone: 2, three: 1, flips: 3, seed: 1, keep: t.TempDir()}
	if err := r.run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r.Failed() > 0 || r.acked == 0 {
		t.Errorf("%d writes, %d checks failed", r.acked, r.Failed())
	}
}
