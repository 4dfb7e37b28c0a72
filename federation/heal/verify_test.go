package heal

import (
	"testing"
	"time"

	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

// Verifying reads everything that was imported, so one does it at a time, whoever asks; the others wait.
func TestVerify_OneAtATime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		here := &local.Region{}
		v := NewVerifier(here, peering.New(peering.Config{Here: here}), nil)
		v.verifying <- struct{}{} // somebody verifies
		began := time.Now()
		if _, err := v.Verify(t.Context(), time.Second); !fault.Is(err, fault.Busy) || time.Since(began) != time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		time.AfterFunc(500*time.Millisecond, func() { <-v.verifying })
		if _, err := v.Verify(t.Context(), time.Second); !fault.Is(err, fault.Unavailable) { // its turn came; nothing is known of peers here
			t.Errorf("when the other is done: %v", err)
		}
	})
}
