package store

import (
	"context"
	"hash/maphash"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
)

const (
	// maxStreak is the number of queued updates after which a node lets other nodes write. Without a
	// pause, a follower's view would always be one write behind a busy leader.
	maxStreak = 32
	// The pause lasts for yieldUpdates times the last update, up to maxYield.
	yieldUpdates = 4
	maxYield     = 200 * time.Millisecond
)

// turns queues this node's updates of one secret, which would otherwise conflict with each other.
// Secrets with the same hash share a queue.
type turns struct {
	seed  maphash.Seed
	slots [4096]turn
}

// turn is one queue. Whoever has sent to held owns the other fields.
type turn struct {
	held   chan struct{}
	streak int
	last   time.Duration
}

func (t *turns) init() {
	t.seed = maphash.MakeSeed()
	for i := range t.slots {
		t.slots[i].held = make(chan struct{}, 1)
	}
}

// take waits for the turn of a secret. It returns false if ctx ends first.
func (t *turns) take(ctx context.Context, ref registry.Ref) (release func(), ok bool) {
	slot := &t.slots[maphash.Comparable(t.seed, ref)%uint64(len(t.slots))]
	select {
	case slot.held <- struct{}{}:
		slot.streak = 0
	default:
		select {
		case slot.held <- struct{}{}:
		case <-ctx.Done():
			return nil, false
		}
		if slot.streak++; slot.streak%maxStreak == 0 && !lifecycle.Sleep(ctx, min(yieldUpdates*slot.last, maxYield)) {
			<-slot.held
			return nil, false
		}
	}
	began := time.Now()
	return func() {
		slot.last = time.Since(began)
		<-slot.held
	}, true
}
