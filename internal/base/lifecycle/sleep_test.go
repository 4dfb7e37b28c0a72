package lifecycle

import (
	"context"
	"testing"
	"time"

	"supercluster/test/testutil/bubble"
)

func TestSleep(t *testing.T) {
	for _, tt := range []struct {
		name                 string
		sleep, timeout, took time.Duration
		want                 bool
	}{
		{"the duration elapses", time.Minute, time.Hour, time.Minute, true},
		{"the context expires first", time.Minute, time.Second, time.Second, false},
		{"the context is already done", time.Minute, 0, 0, false},
		{"a negative duration", -time.Minute, time.Hour, 0, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
				defer cancel()
				start := time.Now()
				if got := Sleep(ctx, tt.sleep); got != tt.want || time.Since(start) != tt.took {
					t.Errorf("Sleep returned %t after %v, want %t after %v", got, time.Since(start), tt.want, tt.took)
				}
			})
		})
	}
}
