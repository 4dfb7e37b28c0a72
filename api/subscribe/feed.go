package subscribe

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/api/core"
	"supercluster/federation/overrides"
	"supercluster/region/record"
)

// feedIdle is how often the feed checks for revisions that have no commit.
const feedIdle = time.Second

// feed follows the store while it has members, and puts each commit in the inboxes of the members
// that select one of its records.
type feed struct {
	region  core.Region
	overlay *overrides.Overlay

	mu  sync.Mutex
	run *feedRun // nil without members
}

// feedRun is one uninterrupted pass of the feed over the commits. The feed's mutex guards it.
type feedRun struct {
	stop    context.CancelFunc
	members map[*member]struct{}
	index   index[*member]
	at      record.Positions
	// revision is at.Data, for readers without the mutex. It is stored after the inboxes are filled.
	revision atomic.Uint64
	matches  []*member
}

// member is a subscription in the feed.
type member struct {
	run       *feedRun
	inbox     *inbox
	tenant    uint32
	selectors []selector
	// last is the revision of the last change that was put in the inbox.
	last uint64
}

// join adds a member. It receives no changes before resume is called.
func (f *feed) join(ctx context.Context, m *member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.run == nil {
		ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
		f.run = &feedRun{stop: stop, members: map[*member]struct{}{}, at: f.region.Freshness().Positions}
		f.run.revision.Store(f.run.at.Data)
		go f.follow(ctx, f.run, f.run.at)
	}
	m.run = f.run
	m.run.members[m] = struct{}{}
	for _, s := range m.selectors {
		m.run.index.add(s, m)
	}
}

// resume returns the position after which a member receives every change.
func (f *feed) resume(m *member) record.Positions {
	f.mu.Lock()
	defer f.mu.Unlock()
	m.inbox.resume()
	return m.run.at
}

func (f *feed) leave(m *member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(m.run.members, m)
	if len(m.run.members) == 0 {
		f.end(m.run)
		return
	}
	for _, s := range m.selectors {
		m.run.index.remove(s, m)
	}
}

func (f *feed) end(run *feedRun) {
	run.stop()
	if f.run == run {
		f.run = nil
	}
}

func (f *feed) follow(ctx context.Context, run *feedRun, from record.Positions) {
	err := f.region.Follow(ctx, from, feedIdle, func(commits []record.Commit, at record.Positions) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		for i := range commits {
			if commits[i].Position.Shard != record.ShardData {
				run.noticeDeletions(&commits[i])
				continue
			}
			commit, err := f.overlay.Commit(ctx, &commits[i], nil)
			if err != nil {
				return err
			}
			run.dispatch(commit)
		}
		run.at = at
		run.revision.Store(at.Data)
		return nil
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.end(run)
	for m := range run.members {
		m.inbox.drop(err)
	}
}

func (r *feedRun) dispatch(commit *record.Commit) {
	var c *change
	for i := range commit.Events {
		r.matches = r.index.appendMatches(r.matches[:0], commit.Events[i].Record.Key)
		for _, m := range r.matches {
			if m.last == commit.Position.Revision {
				continue
			}
			if c == nil {
				c = newChange(commit)
			}
			m.last = commit.Position.Revision
			m.inbox.addChange(c)
		}
		clear(r.matches)
	}
}

// noticeDeletions makes the members of a tenant check their namespace after one has been deleted.
func (r *feedRun) noticeDeletions(commit *record.Commit) {
	for i := range commit.Events {
		e := &commit.Events[i]
		if e.Type != record.EventDelete || e.Record.Key.Kind != record.KindNamespace {
			continue
		}
		for m := range r.members {
			if m.tenant == e.Record.Key.Tenant {
				m.inbox.drop(nil)
			}
		}
	}
}
