package node

import (
	"context"
	"sync"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

func TestReap_AnswersCancelledCallers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newWorkbench(t, 1, func(int, *record.Entry) fate { return fate{lost: true} })
		ctx, cancel := context.WithCancel(t.Context())
		kinds := make(chan fault.Kind, 2)
		write := func() {
			_, err := b.g.propose(ctx, put("a"))
			kinds <- fault.KindOf(err)
		}
		go write() // in a group that gets no answer
		time.Sleep(time.Millisecond)
		go write() // queued behind it
		time.Sleep(time.Millisecond)
		cancel()
		began := time.Now()
		got := map[fault.Kind]bool{<-kinds: true, <-kinds: true}
		if !got[fault.OutcomeUnknown] || !got[fault.Canceled] {
			t.Errorf("answered as %v", got)
		}
		if took := time.Since(began); took > reapEvery {
			t.Errorf("after %v", took)
		}
	})
}

func TestReap_IsNotArmedWhenNothingWaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newWorkbench(t, 1, nil)
		var callers sync.WaitGroup
		for range 10 {
			callers.Go(func() {
				if _, err := b.g.propose(context.Background(), put("a")); err != nil {
					t.Error(err)
				}
			})
		}
		callers.Wait()
		time.Sleep(2 * reapEvery)
		b.g.mu.Lock()
		defer b.g.mu.Unlock()
		if !b.g.reaper.at.IsZero() || len(b.g.reaper.groups) != 0 {
			t.Errorf("armed for %v, with %d groups", b.g.reaper.at, len(b.g.reaper.groups))
		}
	})
}
