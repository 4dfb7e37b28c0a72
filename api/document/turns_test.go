package document

import (
	"sync"
	"testing"
	"testing/synctest"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/bubble"
)

func TestTurns_OneCallerDoesNotBlockAnother(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var turns Turns
		take := func(caller string) func() {
			done, err := turns.Take(t.Context(), caller)
			if err != nil {
				t.Error(err)
				return func() {}
			}
			return done
		}
		first := take("flood")
		var waiting sync.WaitGroup
		for range maxCallsPerCaller - 1 {
			waiting.Go(func() { take("flood")() })
		}
		synctest.Wait()
		if _, err := turns.Take(t.Context(), "flood"); !fault.Is(err, fault.Busy) {
			t.Errorf("a call beyond the limit: %v", err)
		}
		take("other")()
		first()
		waiting.Wait()
		if len(turns.callers) != 0 {
			t.Errorf("callers without a call are remembered: %v", turns.callers)
		}
	})
}
