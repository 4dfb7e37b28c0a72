package client

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"supercluster/test/testutil/bubble"
)

func TestSharedRevision(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var s sharedRevision
		var callers sync.WaitGroup
		defer callers.Wait()
		server := make(chan uint64)
		read := func(ctx context.Context) (uint64, error) {
			select {
			case revision := <-server:
				return revision, nil
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		}
		get := func(ctx context.Context, reuse bool, want uint64, what string) {
			synctest.Wait()
			callers.Go(func() {
				if got, err := s.get(ctx, reuse, read); got != want || (err != nil) != (want == 0) {
					t.Errorf("%s: %d, %v; want %d", what, got, err, want)
				}
			})
			synctest.Wait()
		}
		ctx := t.Context()
		get(ctx, false, 1, "the first write")
		get(ctx, false, 1, "a write during its read")
		server <- 1
		get(ctx, true, 1, "a concurrent write")
		get(ctx, false, 2, "a lone write")
		server <- 2
		<-time.After(seenRefreshAge)
		canceled, cancel := context.WithCancel(ctx)
		get(canceled, true, 0, "the write that refreshes")
		get(ctx, true, 2, "a write during the refresh")
		<-time.After(seenMaxAge - seenRefreshAge)
		get(ctx, true, 3, "a write that waits for a canceled read")
		cancel()
		synctest.Wait()
		server <- 3
	})
}

func TestRequestIDs_AreUniqueAndOrderedByTime(t *testing.T) {
	previous := ""
	for ms := range int64(2000) {
		now := time.UnixMilli(1_800_000_000_000 + ms)
		a, b := newRequestID(now), newRequestID(now)
		if a == b || min(a, b) <= previous {
			t.Fatalf("%s and %s follow %s", a, b, previous)
		}
		previous = max(a, b)
	}
}

func TestSharedRevision_StalledReadHoldsUpNoOtherWrite(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var s sharedRevision
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		go func() {
			_, _ = s.get(ctx, false, func(ctx context.Context) (uint64, error) {
				<-ctx.Done()
				return 0, ctx.Err()
			})
		}()
		synctest.Wait()
		start := time.Now()
		for range 3 {
			got, err := s.get(t.Context(), false, func(context.Context) (uint64, error) { return 7, nil })
			if got != 7 || err != nil || time.Since(start) > seenMaxAge {
				t.Errorf("%d, %v after %s", got, err, time.Since(start))
			}
		}
	})
}
