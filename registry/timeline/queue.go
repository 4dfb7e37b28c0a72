package timeline

import (
	"context"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/live"
)

// maxQueued bounds the memory of changes that wait for a slow disk.
const maxQueued = 32 << 20

// maxLead is how far the recorded times can be ahead of the clock.
const maxLead = int64(10 * time.Millisecond)

var (
	instanceKinds = []record.Kind{record.KindInstance, record.KindCheck, record.KindCheckStatus}
	policyKinds   = append(registry.TrafficKinds(), record.KindRoute, record.KindService, record.KindIntention)
	recordedKinds = slices.Concat(instanceKinds, policyKinds, []record.Kind{record.KindTenant, record.KindNamespace, record.KindRegion, registry.DrainKey.Kind})
)

func isRecorded(k *record.Key) bool {
	return slices.Contains(recordedKinds, k.Kind) && (k.Kind != registry.DrainKey.Kind || *k == registry.DrainKey)
}

// changeOf returns the recorded part of a commit and its approximate size in memory, which is 0 if there is none.
func changeOf(c *record.Commit) (_ change, size int) {
	const overhead = 320
	var events []record.Event
	for i := range c.Events {
		if e := &c.Events[i]; isRecorded(&e.Record.Key) {
			events, size = append(events, *e), size+overhead+len(e.Record.Key.Name)+len(e.Record.Value)
		}
	}
	return change{author: c.Writer.Actor, events: events, at: c.Position}, size
}

// queue passes changes from the view's goroutine to the recorder, and gives them increasing times.
type queue struct {
	now  func() time.Time
	wake chan struct{}

	mu   sync.Mutex
	next batch
	size int
}

type batch struct {
	mark
	changes []change
	lost    bool // changes are missing since the previous batch
}

// tick returns a time after all earlier ones, or interrupts the record if the clock was set back. The caller holds mu.
func (q *queue) tick() int64 {
	now := q.now().UnixNano()
	if q.next.until > now+maxLead {
		q.next.until, q.next.lost = 0, true
	}
	q.next.until = max(q.next.until+1, now)
	return q.next.until
}

// push requires mu.
func (q *queue) push(c change, size int) {
	if q.size += size; q.size > maxQueued {
		q.next.changes, q.next.lost = nil, true
		return
	}
	c.time = q.tick()
	q.next.changes = append(q.next.changes, c)
	lifecycle.Wake(q.wake)
}

func (q *queue) addCommits(commits []record.Commit, at record.Positions) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i := range commits {
		if c, size := changeOf(&commits[i]); size > 0 {
			q.push(c, size)
		}
	}
	q.next.at = at
}

func (q *queue) addReach(c *reachChange) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.push(change{reach: c}, 256*(len(c.Regions)+len(c.Loads)))
}

// skipTo notes that the commits up to a position will not arrive.
func (q *queue) skipTo(at record.Positions) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.next.at, q.next.lost = at, true
}

func (q *queue) take() batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.tick()
	b := q.next
	q.next, q.size = batch{mark: b.mark}, 0
	return b
}

// Source returns the store for the live view to follow. The recorder gets its commits from there, so that
// writes of other kinds wake no further goroutine.
func (r *Recorder) Source() live.Source {
	if !r.cfg.Enabled {
		return r.cfg.Store
	}
	return tap{r.cfg.Store, &r.queue}
}

type tap struct {
	store live.Source
	queue *queue
}

func (t tap) Load(ctx context.Context, fn func(record.Record) error, kinds ...record.Kind) (record.Positions, error) {
	at, err := t.store.Load(ctx, fn, kinds...)
	t.queue.skipTo(at)
	return at, err
}

func (t tap) Follow(ctx context.Context, from record.Positions, idle time.Duration, fn func([]record.Commit, record.Positions) error) error {
	return t.store.Follow(ctx, from, idle, func(commits []record.Commit, at record.Positions) error {
		t.queue.addCommits(commits, at)
		return fn(commits, at)
	})
}
