package node

import "testing"

func TestBursts_EndOnceWhenWritesStop(t *testing.T) {
	var b bursts
	for n, period := range []struct {
		bytes int64
		ended bool
	}{{0, false}, {burstBytes / 2, false}, {0, false}, {burstBytes, false}, {quietBytes, false}, {quietBytes - 1, true}, {0, false}} {
		b.recent.Add(period.bytes)
		if got := b.ended(); got != period.ended {
			t.Errorf("period %d: ended is %v, want %v", n, got, period.ended)
		}
	}
}
