package etcd

import (
	"cmp"
	"context"
	"slices"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

const (
	// pollEvery is how often the revision of the source is read.
	pollEvery = 250 * time.Millisecond
	// sweepEvery is how often the leases of both sides are compared.
	sweepEvery = 2 * time.Second
)

// follower applies the changes of a cluster.
type follower struct {
	*importer
	cluster *Cluster
	// applied is the last revision that was copied or whose events were applied. A watch resumes after it.
	applied int64
	// reached is how far the watch claims to be. Older versions of etcd report progress before they have sent
	// all events, so it only decides what is displayed and when to verify.
	reached int64
	// polled is the revision of the source at the last poll.
	polled int64
	// stale is set if events cannot bring the destination up to date.
	stale bool
	swept time.Time
}

// follow applies changes until stop is closed, catches up, and compares both sides without writing.
func (im *importer) follow(ctx context.Context, stop <-chan struct{}, revision int64) (*pass, error) {
	im.report.Follow = &FollowReport{}
	f := &follower{importer: im, cluster: im.source.(*Cluster), applied: revision, reached: revision, swept: time.Now()}
	var reported string
	for stopped := false; !stopped; {
		start := time.Now()
		err := f.stream(ctx, stop, 0)
		if err != nil && !f.recovers(ctx, err) {
			return nil, err
		}
		if err != nil && (message(err) != reported || time.Since(start) > time.Minute) {
			reported = message(err)
			im.Notice("%s; retrying", reported)
		}
		select {
		case <-stop:
			stopped = true
		case <-time.After(retry.Jitter(pollEvery)):
		}
	}
	return f.verify(ctx)
}

// recovers reports whether following can continue after an error.
func (f *follower) recovers(ctx context.Context, err error) bool {
	if fault.Is(err, fault.NotFound) { // a lease, unless the namespace was deleted
		err = cmp.Or(f.checkLeases(ctx), err)
	}
	switch kind := fault.KindOf(err); {
	case needsResync(err):
		f.stale = true
	case kind.Retryable(), kind == fault.Deadline, kind == fault.IdempotencyExpired:
		f.report.Follow.Reconnects++
	default:
		return false
	}
	return true
}

// verify catches up with the latest revision and compares both sides at it. It does not repair a
// difference, which may be the write of a client that has moved already.
func (f *follower) verify(ctx context.Context) (*pass, error) {
	var differing *pass
	for attempt := 1; ; attempt++ {
		before := f.applied
		p, err := f.catchUp(ctx)
		switch {
		case err == nil && (p.equal() || differing != nil && f.applied == before || attempt == maxPasses):
			return p, nil
		case err == nil:
			differing = p
			retry.Sleep(ctx, pollEvery) // events may still be on their way
		case fault.KindOf(err).Retryable() && !needsResync(err) && attempt == 1: // such as a broken watch
		case !needsResync(err) || attempt == maxPasses:
			f.Notice("the import has applied the changes up to revision %d, but has not verified them", f.applied)
			return nil, err
		default:
			f.stale = f.stale || p == nil
		}
	}
}

// catchUp returns a pass unless it fails before the comparison.
func (f *follower) catchUp(ctx context.Context) (*pass, error) {
	goal, err := f.source.revision(ctx, f.Prefix)
	if err != nil {
		return nil, err
	}
	f.reached = f.applied
	if err := f.stream(ctx, nil, goal); err != nil {
		return nil, err
	}
	if err := cmp.Or(f.sweep(ctx), f.checkLeases(ctx)); err != nil {
		return nil, err
	}
	return f.runPass(ctx, Verifying, max(goal, f.applied))
}

// stream applies the events of one watch until stop is closed, or until it has reached a goal that is not 0.
func (f *follower) stream(ctx context.Context, stop <-chan struct{}, goal int64) error {
	if f.stale {
		p, err := f.copy(ctx)
		if err != nil {
			return err
		}
		f.applied, f.reached, f.stale = p.revision, p.revision, false
		f.report.Follow.Resyncs++
	}
	if err := f.poll(ctx, true); err != nil { // also renews the token, and finds an endpoint that works
		return err
	}
	w, err := f.cluster.watch(ctx, f.Prefix, f.applied+1)
	if err != nil {
		return err
	}
	defer w.close()
	ticker, r := time.NewTicker(pollEvery), replay{follower: f, batch: batch{d: f.d}}
	defer ticker.Stop()
	for heard := time.Now(); err == nil && (goal == 0 || r.open() || f.reached < goal && time.Since(heard) < f.d.Timeout); {
		select {
		case <-stop:
			return r.flush(ctx)
		case <-ticker.C:
			if err = r.flush(ctx); err == nil {
				err = f.poll(ctx, !r.open()) // an open group may need a lease that has no keys yet
			}
			w.requestProgress()
		case response, ok := <-w.responses:
			if !ok {
				return cmp.Or(r.flush(ctx), w.err)
			}
			if err = r.receive(ctx, response); err == nil && len(w.responses) == 0 {
				err = r.flush(ctx)
			}
			heard = time.Now()
		}
	}
	if err != nil {
		return err
	}
	return r.flush(ctx)
}

// poll keeps the revision ahead and the leases in step, and reports the lag.
func (f *follower) poll(ctx context.Context, sweep bool) error {
	revision, err := f.source.revision(ctx, f.Prefix)
	switch {
	case err != nil:
		return err
	case revision < f.applied:
		return fault.New(fault.Conflict, "the revision of etcd went back from %d to %d, as after a restore", f.applied, revision).
			WithHint("repeat the import to copy its present state")
	case f.keeper.takeLost():
		return errLeaseLost
	}
	if err := f.stayAhead(ctx, revision); err != nil {
		return err
	}
	// Writes outside the prefix raise the revision too. The watch shows that they do not concern it only
	// in its response to the progress request that follows a poll.
	shown := revision
	if f.Prefix != "" && f.polled != 0 && f.reached >= f.polled {
		shown = min(f.reached, revision)
	}
	f.polled = revision
	f.Progress(Status{Phase: Following, Revision: shown, Behind: max(shown-f.reached, 0)})
	if !sweep || time.Since(f.swept) < sweepEvery {
		return nil
	}
	return f.sweep(ctx)
}

// sweep copies new leases that have no keys, and revokes those that have ended. It leaves the deletion
// of keys to the watch, which keeps it in order with other changes.
func (f *follower) sweep(ctx context.Context) error {
	defer func() { f.swept = time.Now() }()
	listed, err := f.sourceLeases(ctx)
	if err != nil {
		return err
	}
	slices.Sort(listed)
	doubtful := slices.DeleteFunc(f.keeper.ids(), func(id int64) bool {
		_, found := slices.BinarySearch(listed, id)
		return found || id == f.marker
	})
	if f.Prefix == "" {
		if err := f.holdLeases(ctx, listed); err != nil {
			return err
		}
	}
	return forEach(ctx, doubtful, func(ctx context.Context, id int64) error {
		if ttl, err := f.source.ttl(ctx, id); ttl != 0 || err != nil { // the list of a member can be outdated
			return err
		}
		if l, err := f.d.lease(ctx, id); l.GetKeyCount() > 0 || err != nil {
			return err
		}
		return f.keeper.revoke(ctx, id)
	})
}

func (f *follower) holdLeases(ctx context.Context, ids []int64) error {
	if ids = f.keeper.missing(ids); len(ids) == 0 {
		return nil
	}
	ttls, err := ttlsOf(ctx, f.source, ids)
	if err == nil {
		_, err = f.keeper.hold(ctx, ttls)
	}
	return err
}
