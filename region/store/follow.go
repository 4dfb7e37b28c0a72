package store

import (
	"context"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/tasks/following"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Follow calls fn with the commits after from. It returns when ctx ends (nil), fn fails (its error), the history is
// compacted (Compacted, with the oldest available revision) or the store closes (Unavailable). If idle > 0, fn is
// also called without commits after each such period. at is the position up to which fn got everything. Commits are
// shared and immutable.
//
// Commits of one shard come in order. Commits of different shards come in the order in which they were made, except
// while a follower catches up from the transaction log: then the system shard comes first.
func (s *Store) Follow(ctx context.Context, from record.Positions, idle time.Duration, fn func(commits []record.Commit, at record.Positions) error) error {
	f := follower{s: s, at: from, limit: firstLogRead, lazy: following.IsLazy(ctx)}
	if err := f.checkStart(); err != nil {
		return err
	}
	timer := newIdleTimer(idle)
	defer timer.stop()
	wakeUps := &s.ring.changed
	if f.lazy {
		wakeUps = &s.ring.notable
	}
	for ctx.Err() == nil {
		changed := wakeUps.wait()
		commits, err := f.next()
		switch {
		case err != nil:
			return err
		case len(commits) > 0:
			if err := fn(commits, f.at); err != nil {
				return err
			}
			timer.restart()
			continue
		case f.behind:
			continue
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-timer.elapsed():
			if err := fn(nil, f.at); err != nil {
				return err
			}
			timer.restart()
		}
	}
	return nil
}

// A follower that catches up first reads firstLogRead commits from the transaction log. Later reads are sized to
// return about logReadBytes.
const (
	firstLogRead = 32
	maxLogRead   = 1024
	logReadBytes = 4 << 20
)

// follower is a cursor over all commits.
type follower struct {
	s      *Store
	at     record.Positions
	batch  uint64 // number of the ring's batch to read next; 0 if unknown
	behind bool   // there may be more commits without waiting
	lazy   bool   // see following.Lazy
	limit  int    // number of commits in the next read of the transaction log
}

// checkStart refuses a start below the compacted revision, even if the ring has it: what a caller may ask for must
// not depend on how long this process has run.
func (f *follower) checkStart() error {
	v, err := f.s.acquire()
	if err != nil {
		return err
	}
	defer v.release()
	summary, err := v.readSummary()
	if err != nil {
		return err
	}
	for _, shard := range []uint32{record.ShardSystem, record.ShardData} {
		if floor := summary.Compacted.Of(shard); f.at.Of(shard)+1 < floor {
			return fault.New(fault.Compacted, "the events of shard %d starting at revision %d have been compacted; the oldest is %d",
				shard, f.at.Of(shard)+1, floor).WithRevision(floor).WithHint("read the records again and watch from the returned revision")
		}
	}
	return nil
}

// next returns the commits after the follower's position and advances it; none if there is nothing new.
func (f *follower) next() ([]record.Commit, error) {
	v, err := f.s.acquire()
	if err != nil {
		return nil, err
	}
	defer v.release()
	before := f.at
	commits, at, batch, covered := f.s.ring.read(f.at, f.batch, f.lazy)
	if covered {
		f.at, f.batch, f.behind = at, batch, at != before
		return commits, nil
	}
	f.s.metrics.fallbacks.Add(context.Background(), 1)
	f.batch = 0
	return f.fromLog(v)
}

// fromLog reads the transaction log up to the view. It reads all of the system shard first, since records of the data
// shard refer to it.
func (f *follower) fromLog(v *view) ([]record.Commit, error) {
	for _, shard := range []uint32{record.ShardSystem, record.ShardData} {
		from, to := f.at.Of(shard), v.Positions.Of(shard)
		if from >= to {
			continue
		}
		var commits []record.Commit
		err := v.read(func(r *reader) (err error) {
			commits, err = state.Commits(r, shard, from, f.limit)
			return err
		})
		if err != nil {
			return nil, err
		}
		f.behind = true
		if len(commits) == 0 { // revision 1 of a new shard has no transaction
			f.at = f.at.With(shard, to)
			return nil, nil
		}
		f.at = f.at.With(shard, commits[len(commits)-1].Position.Revision)
		f.adapt(commits)
		return commits, nil
	}
	// The follower is at the view, which is published before the ring has its commits.
	f.behind = false
	return nil, nil
}

// adapt sets the size of the next read from the size of the last one.
func (f *follower) adapt(commits []record.Commit) {
	bytes := 1
	for i := range commits {
		for j := range commits[i].Events {
			bytes += eventOverhead + len(commits[i].Events[j].Record.Value)
		}
	}
	f.limit = min(max(len(commits)*logReadBytes/bytes, 1), maxLogRead)
}

// idleTimer fires after each idle period, or never if there is none.
type idleTimer struct {
	idle  time.Duration
	timer *time.Timer
}

func newIdleTimer(idle time.Duration) *idleTimer {
	t := &idleTimer{idle: idle}
	if idle > 0 {
		t.timer = time.NewTimer(idle)
	}
	return t
}

func (t *idleTimer) elapsed() <-chan time.Time {
	if t.timer == nil {
		return nil
	}
	return t.timer.C
}

func (t *idleTimer) restart() {
	if t.timer != nil {
		t.timer.Reset(t.idle)
	}
}

func (t *idleTimer) stop() {
	if t.timer != nil {
		t.timer.Stop()
	}
}
