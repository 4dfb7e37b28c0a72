package core

import (
	"context"
	"errors"
	"time"

	"go.opentelemetry.io/otel/metric"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// Bounds of the time between progress marks.
const (
	minProgress     = time.Second
	maxProgress     = 10 * time.Minute
	defaultProgress = 30 * time.Second
)

// Watcher is the client of a watch.
type Watcher interface {
	// Stands tells the client that the watch stands, before anything happens.
	Stands() error
	// Send may take as long as Limits.SendTimeout; after that the watch ends, and the end of the call has to end Send.
	Send(msg *pb.WatchResponse) error
}

// PositionedWatcher is a Watcher that learns where its watch begins, so that it can resume without
// a gap even before the first message.
type PositionedWatcher interface {
	Watcher
	// StandsAfter is called instead of Stands, with the revision before the first one that is sent.
	StandsAfter(revision, incarnation uint64) error
}

// Watches follow the region's one stream of events, each with a cursor of its own. A watch keeps nothing between two commits:
// a client that is slow holds back its cursor and nobody else's.
type Watches struct {
	cfg     Config
	reads   *Reads
	counts  *watchCounts
	tenants *TenantQuotas
	slow    metric.Int64Counter
}

func newWatches(cfg Config, reads *Reads, tenants *TenantQuotas) (*Watches, error) {
	slow, err := cfg.Meter.Int64Counter("supercluster.api.slow_consumers", metric.WithDescription("Streams closed because the client stopped reading."))
	if err != nil {
		return nil, err
	}
	slow.Add(context.Background(), 0)
	return &Watches{cfg: cfg, reads: reads, tenants: tenants, counts: newWatchCounts(cfg.Limits.Watches), slow: slow}, nil
}

// Open counts the watches that are open.
func (w *Watches) Open() int { return w.counts.all() }

// Watch gives a client what it asks for until the client leaves or the watch has to end; the error says why, and where to go on.
func (w *Watches) Watch(client context.Context, c *Caller, req *pb.WatchRequest, to Watcher) error {
	ns := registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	if err := c.DecideAll(watchRequests(req)); err != nil {
		return err
	}
	if err := w.checkRecovery(client, req); err != nil {
		return err
	}
	filter, err := w.filter(client, ns, req)
	if err != nil {
		return err
	}
	if err := w.counts.enter(c.Principal.Name); err != nil {
		return err
	}
	defer w.counts.leave(c.Principal.Name)
	release, err := w.tenants.OpenWatch(c, ns.Tenant)
	if err != nil {
		return err
	}
	defer release()

	w.look(filter, record.Positions{})
	from, first, err := w.start(client, req.GetFromRevision(), filter.shard)
	if err != nil {
		return err
	}
	ended, err := w.sameIncarnation(client, req)
	if err != nil {
		return err
	}
	if err := w.stands(to, first); err != nil {
		return err
	}
	ctx, cancel := UntilStop(client, w.cfg.Stopping, ended)
	defer cancel()
	out := newSender(ctx, to, w.cfg.Limits.SendTimeout, first)
	defer out.close()
	err = w.cfg.Region.Follow(ctx, from, filter.progress, func(commits []record.Commit, at record.Positions) error {
		return w.deliver(ctx, out, filter, first, commits, at)
	})
	if errors.Is(context.Cause(ctx), errIncarnationEnded) {
		err = otherIncarnation(out.resume)
	}
	return w.end(client, out.resume, err)
}

// checkRecovery rejects a watch that would otherwise make its client list the data of a recovering region again.
func (w *Watches) checkRecovery(ctx context.Context, req *pb.WatchRequest) error {
	gate, known := outdated.GateOf(w.cfg.Region), req.GetFromIncarnation()
	if known == 0 || known == w.reads.Incarnation() {
		return nil
	}
	if outdated.Checked(ctx, gate) == outdated.New && w.reads.Incarnation() == 0 {
		gate.Suspect(ctx)
	}
	if phase, _ := gate.Phase(); phase.Recovering() {
		return outdated.Refusal()
	}
	return nil
}

func (w *Watches) stands(to Watcher, first uint64) error {
	if positioned, ok := to.(PositionedWatcher); ok {
		return positioned.StandsAfter(first-1, w.reads.Incarnation())
	}
	return to.Stands()
}

// errIncarnationEnded is why a watch ends that began in an incarnation of the region which is over.
var errIncarnationEnded = errors.New("a new incarnation started")

// otherIncarnation refuses to go on from a revision of an incarnation that is over.
func otherIncarnation(revision uint64) error {
	return fault.New(fault.Compacted, "this region was restored to an earlier state and started a new incarnation: changes before revision %d may have been lost",
		revision).WithHint("read the current state, then watch from the next revision with the incarnation from that response")
}

// sameIncarnation judges whether the region still is in the incarnation in which the client saw what is before the revision that it
// goes on from, and gives what is closed when that is over; nil for a client that did not name one. Until a region finds
// that it was put back in time its incarnation is the lost one: a watch that went on meanwhile ends with it.
func (w *Watches) sameIncarnation(ctx context.Context, req *pb.WatchRequest) (<-chan struct{}, error) {
	known := req.GetFromIncarnation()
	switch {
	case known == 0:
		return nil, nil
	case req.GetFromRevision() == 0:
		return nil, fault.Field("from_incarnation", "requires from_revision").WithHint("omit both fields to start after the latest revision")
	case w.cfg.Homes == nil:
		return nil, otherIncarnation(req.GetFromRevision())
	}
	ctx, cancel := WithDefaultDeadline(ctx, w.cfg.Limits.ReadTimeout)
	if cancel != nil {
		defer cancel()
	}
	now, ended, err := w.cfg.Homes.Incarnation(ctx)
	if err == nil && now < known { // this node may be behind
		if _, err = w.cfg.Region.Linearize(ctx); err == nil {
			now, ended, err = w.cfg.Homes.Incarnation(ctx)
		}
	}
	if err == nil && now != known {
		err = otherIncarnation(req.GetFromRevision())
	}
	return ended, err
}

// start gives where to follow from and the first revision to send. A start in the future of this node is waited
// for: another node may have shown it to the client.
func (w *Watches) start(ctx context.Context, fromRevision uint64, shard uint32) (record.Positions, uint64, error) {
	now := w.cfg.Region.Freshness().Positions
	if fromRevision == 0 {
		// "After the newest" means after what the region had acknowledged when the watch began.
		ctx, cancel := WithDefaultDeadline(ctx, w.cfg.Limits.ReadTimeout)
		if cancel != nil {
			defer cancel()
		}
		at, err := w.cfg.Region.Linearize(ctx)
		if e, ok := fault.As(err); ok && e.Kind == fault.Unavailable {
			err = e.WithHint("starting at the latest revision requires a leader; a watch from a specific revision does not")
		}
		return at, at.Of(shard) + 1, err
	}
	restore, err := record.RestoreOf(w.cfg.Region)
	if err == nil && fromRevision != restore.Raised {
		err = restore.Check(shard, fromRevision-1)
	}
	if err != nil {
		return now, 0, err
	}
	// Follow judges too, when it reads; a refusal before the header is one that HTTP has a status for.
	if floor := w.cfg.Region.Status().Compacted.Of(shard); fromRevision < floor {
		return now, 0, fault.New(fault.Compacted, "revision %d has been compacted", fromRevision).WithRevision(floor).
			WithHint("read the current state, then watch from the next revision; the oldest retained revision is %d", floor)
	}
	return now.With(shard, min(fromRevision-1, now.Of(shard))), fromRevision, nil
}

func progressOf(req *pb.WatchRequest) (time.Duration, error) {
	if req.GetProgress() == nil {
		return defaultProgress, nil
	}
	d := req.GetProgress().AsDuration()
	if d < minProgress || d > maxProgress {
		return 0, fault.Field("progress", "%s is not between %s and %s", d, minProgress, maxProgress)
	}
	return d, nil
}

// deliver sends the commits that the watch selects, one message for each revision, or a progress mark when the
// region was idle. Positions that bring nothing the watch selects move its cursor without a message.
func (w *Watches) deliver(ctx context.Context, out *sender, f *eventFilter, first uint64, commits []record.Commit, at record.Positions) error {
	if err := w.followNames(ctx, f, at); err != nil {
		return err
	}
	w.look(f, at)
	for i := range commits {
		commit := &commits[i]
		if f.all != nil && commit.Position.Shard == record.ShardSystem {
			f.all.learnCreated(commit, f.tenant)
		}
		if commit.Position.Shard != f.shard || commit.Position.Revision < first {
			continue
		}
		msg, err := w.message(ctx, f, commit)
		if err != nil {
			return err
		}
		if msg == nil {
			continue
		}
		if err := out.send(msg); err != nil {
			return err
		}
	}
	if f.all != nil {
		f.all.forget(w.cfg.Views.View(), f.ns.Tenant, at)
	}
	if len(commits) > 0 && time.Since(out.last) < f.progress {
		return nil
	}
	if at.Of(f.shard)+1 < first {
		return nil // this node is behind what another one has shown: where the client could resume is further on
	}
	// Idle, or nothing selected for so long that the client should learn where it could resume.
	return out.send(w.mark(f, at))
}

// end says why a watch ended: the client left, this node stops, the client was too slow, or history is gone.
func (w *Watches) end(client context.Context, resume uint64, err error) error {
	switch {
	case client.Err() != nil:
		return client.Err()
	case fault.Is(err, fault.SlowConsumer):
		w.slow.Add(client, 1)
		return err
	case err == nil || errors.Is(err, context.Canceled):
		return fault.New(fault.Unavailable, "this node is stopping").
			WithHint("resume the watch on another node from revision %d", resume).WithRevision(resume)
	default:
		return err
	}
}

// UntilStop gives a context that also ends when the node begins to stop, or the incarnation in which a watch began is
// over.
func UntilStop(ctx context.Context, stopping, ended <-chan struct{}) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-stopping:
			cancel(nil)
		case <-ended:
			cancel(errIncarnationEnded)
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil) }
}
