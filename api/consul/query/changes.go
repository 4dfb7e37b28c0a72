package query

import (
	"context"
	"sync"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
)

// changes wakes blocking queries. It follows nothing until the first read.
type changes struct {
	follower core.Follower
	start    func()
	// started is closed by start, following at the first view, and stopped when run returns.
	started, following, stopped chan struct{}

	mu sync.Mutex
	// floor is the lowest index. A view knows nothing of the deletions before it was built.
	floor   uint64
	changed chan struct{}
}

func newChanges(follower core.Follower) *changes {
	c := &changes{
		follower: follower, changed: make(chan struct{}),
		started: make(chan struct{}), following: make(chan struct{}), stopped: make(chan struct{}),
	}
	c.start = sync.OnceFunc(func() { close(c.started) })
	return c
}

func (c *changes) run(ctx context.Context) error {
	defer close(c.stopped)
	if !lifecycle.Await(ctx, c.started) {
		return nil
	}
	first := true
	return c.follower.Follow(ctx, func(v *registry.View, changed registry.Changes) error {
		if !first && !changed.All && !changed.Queries {
			return nil
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if first || changed.All {
			c.floor = max(v.At().Data, 1)
		}
		close(c.changed)
		c.changed = make(chan struct{})
		if first {
			first = false
			close(c.following)
		}
		return nil
	})
}

// watch returns the lowest index, and a channel that is closed at the next change. Call it before you take the view.
func (c *changes) watch(ctx context.Context) (floor uint64, changed <-chan struct{}, err error) {
	c.start()
	select {
	case <-c.following:
	case <-c.stopped:
		return 0, nil, fault.New(fault.Unavailable, "this node is stopping")
	case <-ctx.Done():
		return 0, nil, context.Cause(ctx)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.floor, c.changed, nil
}
