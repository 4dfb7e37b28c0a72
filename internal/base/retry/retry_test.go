package retry

import (
	"context"
	"math"
	"testing"
	"time"
)

func TestBackoff(t *testing.T) {
	const ms = time.Millisecond
	for b, pauses := range map[Backoff][]time.Duration{
		{}:                  {50 * ms, 100 * ms, 200 * ms, 400 * ms, 800 * ms, time.Second, time.Second},
		{First: 3, Max: 13}: {3, 6, 12, 13, 13},
		{First: 5, Max: 2}:  {2, 2},
	} {
		for range 2 {
			for _, want := range pauses {
				if got := b.Next(); got != want {
					t.Errorf("%+v: got %v, want %v", b, got, want)
				}
			}
			b.Reset()
		}
	}
}

func TestPause_StaysInRange(t *testing.T) {
	for failures, want := range map[int]time.Duration{-1: time.Second, 0: time.Second, 35: time.Hour, 64: time.Hour, math.MaxInt: time.Hour} {
		if got := Pause(time.Second, time.Hour, failures); got != want {
			t.Errorf("after %d failures: got %v, want %v", failures, got, want)
		}
	}
}

func TestSleep_StopsBeforeTheDeadline(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if !Sleep(ctx, 0) || Sleep(ctx, time.Hour) || ctx.Err() != nil {
		t.Error("Sleep must complete a short pause, and skip one that would pass the deadline")
	}
}
