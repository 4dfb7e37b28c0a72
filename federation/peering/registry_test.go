package peering

import (
	"context"
	"testing"
	"time"

	"supercluster/federation/local"
	"supercluster/test/testutil/bubble"
)

// Who waits for a region hears of it at once, and of one that left.
func TestAwaitRegion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		self, other := [16]byte{1}, [16]byte{2}
		b := New(Config{Here: &local.Region{Identity: local.Identity{RegionID: self, Name: "dc1"}}})
		if err := b.AwaitRegion(t.Context(), self, true); err != nil {
			t.Error(err)
		}
		for _, known := range []bool{true, false} {
			began := time.Now()
			go func() {
				time.Sleep(time.Second)
				b.mu.Lock()
				defer b.mu.Unlock()
				b.peers = map[[16]byte]*Peer{}
				if known {
					b.peers[other] = &Peer{ID: other}
				}
				close(b.changed)
				b.changed = make(chan struct{})
			}()
			if err := b.AwaitRegion(t.Context(), other, known); err != nil || time.Since(began) != time.Second {
				t.Errorf("known %v: %v after %v, want 1 s", known, err, time.Since(began))
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := b.AwaitRegion(ctx, other, true); err == nil {
			t.Error("a region that does not come was found")
		}
	})
}
