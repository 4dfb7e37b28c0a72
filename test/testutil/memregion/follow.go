package memregion

import (
	"context"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

func (r *Region) publish(commits []record.Commit) (changes registry.Changes) {
	if !r.cfg.RowsOnly {
		var next *registry.View
		next, changes = r.View().Next(commits)
		r.view.Store(next)
		r.commits = append(r.commits, commits...)
	}
	r.notify(changes)
	return changes
}

func (r *Region) notify(changes registry.Changes) {
	for pending := range r.followers {
		pending.Merge(changes)
	}
	close(r.changed)
	r.changed = make(chan struct{})
}

// Changed returns a channel that is closed by the next write.
func (r *Region) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// Commits returns all commits in order. The caller must not modify them.
func (r *Region) Commits() []record.Commit {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.commits)
}

// Follow calls fn with the commits after from, until ctx ends (nil), fn fails (its error) or the history is compacted.
// If idle is positive, it also calls fn without commits after each such period.
func (r *Region) Follow(
	ctx context.Context, from record.Positions, idle time.Duration, fn func([]record.Commit, record.Positions) error,
) error {
	for ctx.Err() == nil {
		r.mu.Lock()
		s, commits, changed := r.summary(), r.commits, r.changed
		r.mu.Unlock()
		if from.Data < s.Compacted.Data {
			return fault.New(fault.Compacted, "revision %d is no longer kept", from.Data+1).WithRevision(s.Compacted.Data)
		}
		var batch []record.Commit
		for i := range commits {
			if at := commits[i].Position; at.Revision > from.Of(at.Shard) {
				batch = append(batch, commits[i])
			}
		}
		if len(batch) > 0 {
			from = s.Positions
		} else if !staysIdle(ctx, changed, idle) {
			continue
		}
		if err := fn(batch, from); err != nil {
			return err
		}
	}
	return nil
}

// staysIdle waits for a change or the end of ctx, and reports whether a positive period passed first.
func staysIdle(ctx context.Context, changed <-chan struct{}, period time.Duration) bool {
	var elapsed <-chan time.Time
	if period > 0 {
		elapsed = time.After(period)
	}
	select {
	case <-elapsed:
		return true
	case <-changed:
	case <-ctx.Done():
	}
	return false
}

// View returns the current view.
func (r *Region) View() *registry.View { return r.view.Load() }

// Wait fails unless the view covers a position. The view is never behind the store, so there is nothing to wait for.
func (r *Region) Wait(ctx context.Context, at record.Positions) error {
	if current := r.View().At(); !current.Covers(at) {
		return fault.New(fault.Internal, "the region is at %v and has not reached %v", current, at)
	}
	return ctx.Err()
}

// Views is a Region whose Follow method streams views, like that of registry/live.
type Views struct{ *Region }

// Views returns the stream of the region's views.
func (r *Region) Views() Views { return Views{r} }

// Follow calls fn with the view and the changes since the last call, until ctx ends (nil) or fn fails (its error).
// The first call reports that everything has changed.
func (v Views) Follow(ctx context.Context, fn func(*registry.View, registry.Changes) error) error {
	pending := &registry.Changes{All: true}
	v.mu.Lock()
	v.followers[pending] = struct{}{}
	v.mu.Unlock()
	defer func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.followers, pending)
	}()
	for {
		v.mu.Lock()
		view, changes, changed := v.View(), *pending, v.changed
		*pending = registry.Changes{}
		v.mu.Unlock()
		if !changes.IsEmpty() {
			if err := fn(view, changes); err != nil {
				return err
			}
		}
		if !lifecycle.Await(ctx, changed) {
			return nil
		}
	}
}
