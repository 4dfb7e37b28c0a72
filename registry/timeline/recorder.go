package timeline

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"time"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/live"
	"supercluster/registry/plan"
)

const (
	batchEvery = 100 * time.Millisecond
	checkEvery = 2 * time.Second
	// markEvery bounds the quiet period that a crash loses.
	markEvery = time.Minute
	// staleAfter is how long a node can be paused or cut off from its region before its record ends.
	staleAfter = 10 * time.Second
	// segmentChanges is the size of the changes after which a segment ends, unless its snapshot is larger.
	segmentChanges = 4 << 20
	maxQueries     = 2
)

// Store is the region of this node.
type Store interface {
	live.Source
	Freshness() record.Freshness
	Alive() []string
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

// Config configures a Recorder. All fields are required.
type Config struct {
	Enabled   bool
	Retention time.Duration
	MaxSize   int64
	Dir, Node string
	Store     Store
	// View and Wait are those of the live view that follows Recorder.Source.
	View         func() *registry.View
	Wait         func(context.Context, record.Positions) error
	Reach        func() *plan.Reach
	ReachChanged func() <-chan struct{}
	Now          func() time.Time
	Log          *slog.Logger
}

// Recorder writes and reads the timeline of one node.
type Recorder struct {
	cfg      Config
	queue    queue
	requests chan struct{} // held for a client's whole query
	queries  chan struct{} // held to read files; separate, so that nodes that ask each other cannot deadlock
	ready    chan struct{}
	setReady func()

	mu       sync.Mutex
	segments []*segment // oldest first
	ahead    []*segment // files that start in the future, oldest first; queries ignore them
	active   *writer    // of the last segment; nil while nothing is recorded
	reach    *plan.Reach
	checked  int64 // by the wall clock, since the monotonic clock stops while the machine is suspended
	failures int
	retryAt  time.Time
}

// New creates a Recorder without starting it.
func New(cfg Config) *Recorder {
	r := &Recorder{
		cfg: cfg, queue: queue{now: cfg.Now, wake: make(chan struct{}, 1)},
		requests: make(chan struct{}, maxQueries), queries: make(chan struct{}, maxQueries), ready: make(chan struct{}),
	}
	r.setReady = sync.OnceFunc(func() { close(r.ready) })
	return r
}

// Ready returns a channel that is closed once recording has started or failed.
func (r *Recorder) Ready() <-chan struct{} { return r.ready }

// Run records until ctx ends. It logs failures and retries, and always returns nil.
func (r *Recorder) Run(ctx context.Context) error {
	if !r.cfg.Enabled {
		r.setReady()
		<-ctx.Done()
		return nil
	}
	r.list()
	defer r.stop()
	ticker := time.NewTicker(checkEvery)
	defer ticker.Stop()
	for ctx.Err() == nil {
		changed := r.cfg.ReachChanged()
		r.step(ctx)
		r.setReady()
		select {
		case <-ctx.Done():
		case <-changed:
		case <-ticker.C:
		case <-r.queue.wake:
			lifecycle.Sleep(ctx, batchEvery)
		}
	}
	return nil
}

// step writes the queued changes, starts a segment if one is due, and deletes old ones.
func (r *Recorder) step(ctx context.Context) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.flush()
	if r.segmentDue(now) {
		if err := r.startSegment(ctx, now); err != nil && ctx.Err() == nil {
			r.fail(err)
		}
		r.checked = r.cfg.Now().UnixNano()
	}
	r.prune(now)
}

func (r *Recorder) age() time.Duration { return time.Duration(r.cfg.Store.Freshness().AgeNanos) }

// flush empties the queue and returns the time at which it did. The caller holds mu.
func (r *Recorder) flush() int64 {
	if reach := r.cfg.Reach(); reach != r.reach {
		if c := diffReach(r.reach, reach); len(c.Loads) > 0 || !reach.SameRegions(r.reach) {
			r.queue.addReach(c)
		}
		r.reach = reach
	}
	b, age, now := r.queue.take(), r.age(), r.cfg.Now().UnixNano()
	switch {
	case r.active == nil:
	case b.until < r.active.complete.until: // the clock was set back
		r.endSegment()
	case b.lost || age > staleAfter || time.Duration(now-r.checked) > staleAfter:
		r.active.complete.until = min(r.active.complete.until, b.until-int64(age))
		r.endSegment()
	case len(b.changes) == 0:
		if err := r.active.markQuiet(b.mark, age); err != nil {
			r.fail(err)
		}
	default:
		if err := r.active.write(b.mark, b.changes); err != nil {
			r.fail(err)
		} else {
			r.failures = 0
		}
	}
	r.checked = now
	r.dropOvertaken()
	return b.until
}

func (r *Recorder) segmentDue(now int64) bool {
	w := r.active
	if w == nil {
		return r.age() <= staleAfter && !r.cfg.Now().Before(r.retryAt)
	}
	if info, err := os.Stat(w.file.Name()); err != nil || info.Size() != w.size {
		return true // something else has deleted or changed the file
	}
	changes := w.size - w.snapshot
	return changes > max(w.snapshot, min(segmentChanges, r.cfg.MaxSize/8)) || changes > w.marks && now-w.start > int64(r.cfg.Retention/4)
}

func (r *Recorder) fail(err error) {
	r.failures++
	pause := retry.Pause(time.Second, 5*time.Minute, r.failures)
	r.retryAt = r.cfg.Now().Add(pause)
	r.cfg.Log.Warn("cannot record the timeline", "error", err, "retry", pause)
	r.endSegment()
}

func (r *Recorder) endSegment(last ...change) {
	if r.active == nil {
		return
	}
	if err := r.active.close(last); err != nil {
		r.cfg.Log.Warn("cannot complete a timeline file", "error", err)
	}
	r.active = nil
}

func (r *Recorder) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.flush()
	r.endSegment()
}
