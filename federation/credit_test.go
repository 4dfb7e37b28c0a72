//go:build integration

package federation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

// TestCredit_GoesOn: a channel with little credit has many times as much to say.
func TestCredit_GoesOn(t *testing.T) {
	for _, credit := range []uint32{1, 1000, 20_000} {
		t.Run(fmt.Sprint(credit), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 40*time.Millisecond)
				defer w.close()
				w.tuning.Credit = credit
				a, b := w.region("alpha"), w.region("beta")
				w.mesh(a, b)
				a.federate(a)
				b.federate(a)
				for i := range 200 {
					a.put(instance(fmt.Sprintf("web/%d", i)), strings.Repeat("v", 100+10*i))
				}
				w.converge(time.Minute)
			})
		})
	}
}
