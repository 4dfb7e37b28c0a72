package exports

import (
	"context"
	"sync"

	"supercluster/federation/feed"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/state"
)

// tails holds the newest records of each channel that peers pull from this node. It reads the store once per commit for all receivers, and wakes them only
// if one of these channels has new records.
type tails struct {
	here *local.Region
	feed *feed.Server

	mu     sync.Mutex
	pulled map[feed.ChannelID]int // number of export streams that send the channel
	tails  map[feed.ChannelID]*feed.Tail
	moved  chan struct{}
}

func newTails(here *local.Region, server *feed.Server) *tails {
	return &tails{here: here, feed: server, pulled: map[feed.ChannelID]int{}, tails: map[feed.ChannelID]*feed.Tail{}, moved: make(chan struct{})}
}

// pull adds an export stream of a channel, unpull removes one.
func (t *tails) pull(name feed.ChannelID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pulled[name]++
}

func (t *tails) unpull(name feed.ChannelID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pulled[name]--; t.pulled[name] <= 0 {
		delete(t.pulled, name)
		delete(t.tails, name)
	}
}

// changed returns a Go channel that is closed when any pulled channel has new records.
func (t *tails) changed() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.moved
}

// of returns the tail of a channel; nil if there is none.
func (t *tails) of(name feed.ChannelID) *feed.Tail {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.tails[name]
}

// run updates the tails after each commit until ctx ends.
func (t *tails) run(ctx context.Context) error {
	if !lifecycle.Await(ctx, t.here.Store.Ready()) {
		return nil
	}
	for {
		changed := t.here.Store.Changed()
		if err := t.look(); fault.KindOf(err) == fault.Corrupt {
			return err
		}
		if !lifecycle.Await(ctx, changed) {
			return nil
		}
	}
}

// look updates the tails from the current rows.
func (t *tails) look() error {
	t.mu.Lock()
	names := make([]feed.ChannelID, 0, len(t.pulled))
	for name := range t.pulled {
		names = append(names, name)
	}
	t.mu.Unlock()
	if len(names) == 0 {
		return nil
	}
	now := t.here.Now().UnixNano()
	any := false
	err := t.here.Read(func(r state.Reader) error {
		for _, name := range names {
			before := t.of(name)
			next, err := t.feed.Tail(r, name.Region, name.Channel, before, now)
			if err != nil {
				return err
			}
			if next != before {
				any = true
				t.set(name, next)
			}
		}
		return nil
	})
	if any {
		t.mu.Lock()
		close(t.moved)
		t.moved = make(chan struct{})
		t.mu.Unlock()
	}
	return err
}

func (t *tails) set(name feed.ChannelID, next *feed.Tail) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pulled[name] > 0 {
		t.tails[name] = next
	}
}
