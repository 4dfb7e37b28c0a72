package etcd

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"supercluster/internal/base/fault"
)

// The limits of Options.Margin.
const (
	DefaultMargin = 1_000_000_000
	MinMargin     = 1_000_000
	MaxMargin     = 1_000_000_000_000
)

// maxPasses is how often a pass is started if compactions or expired leases keep spoiling it.
const maxPasses = 10

// Options select what an import copies, and how.
type Options struct {
	// Prefix selects the keys. Without it, leases that have no keys are copied too.
	Prefix string
	// Mirror allows a destination that has keys. Those that the source does not have are deleted.
	Mirror bool
	// KeepOrder keeps the order of the create revisions of all keys, not only of those with a lease.
	KeepOrder bool
	// Follow applies the changes of a Cluster until the context ends, and then finishes the import.
	Follow bool
	// DryRun makes the checks of an import. VerifyOnly fails if both sides differ. Neither writes.
	DryRun, VerifyOnly bool
	// Margin is how far the revision of the region is raised above that of the source.
	Margin int64
	// Progress, if set, is called often, one call at a time.
	Progress func(Status)
	// Notice, if set, receives problems that the import recovers from.
	Notice func(format string, args ...any)
}

// Phase is a step of an import.
type Phase string

// The phases, in order.
const (
	Checking  Phase = "checking"
	Copying   Phase = "copying"
	Following Phase = "following"
	Verifying Phase = "verifying"
)

// Status is how far an import is.
type Status struct {
	Phase Phase
	// Done and Total count keys. Total is 0 until it is known.
	Done, Total int64
	// Revision is the latest revision of the source, and Behind how many revisions before it have not been
	// applied. They are set while following. With a prefix, Revision can be one poll old.
	Revision, Behind int64
}

type importer struct {
	Options
	source Source
	d      *destination
	report *Report
	keeper *keeper
	// replace is set if keys in the destination may be changed and deleted.
	replace bool
	// marker is the ID of the lease that marks the import as unfinished.
	marker int64
	// ahead is a revision that the region has reached, and shared is set if the source is in that region.
	ahead  int64
	shared bool
	// sameRegion is set if the source has the members of the region.
	sameRegion bool
}

// Import copies keys and leases, and verifies the result. The report is nil if the import ended before
// it had changed anything.
func Import(ctx context.Context, source Source, target Target, options Options) (*Report, error) {
	d := &destination{Target: target}
	im := &importer{Options: options, source: source, d: d, keeper: &keeper{d: d, held: map[int64]renewal{}}}
	if im.Margin = cmp.Or(im.Margin, DefaultMargin); im.Progress == nil {
		im.Progress = func(Status) {}
	}
	if im.Notice == nil {
		im.Notice = func(string, ...any) {}
	}
	if _, live := source.(*Cluster); im.Follow && !live {
		return nil, fault.New(fault.Invalid, "only a running cluster can be followed")
	}
	if err := im.prepare(ctx); err != nil {
		return nil, err
	}
	if im.VerifyOnly {
		return im.verifyOnly(ctx)
	}
	if err := im.check(ctx); err != nil {
		return nil, err
	}
	if im.DryRun {
		return im.report, nil
	}
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	var renewing sync.WaitGroup
	renewing.Go(func() { im.keeper.run(work) })
	defer renewing.Wait()
	defer stop()
	if err := im.mark(ctx); err != nil {
		return nil, err
	}
	return im.report, im.run(ctx, work)
}

// run copies, follows and verifies. work outlives ctx, whose end is the signal to stop following.
func (im *importer) run(ctx, work context.Context) error {
	im.report.Differences = Differences{}
	p, err := im.copy(ctx)
	if err != nil {
		im.Notice("the import is incomplete; repeat the command within an hour to continue it, or later with --mirror")
		return cmp.Or(ctx.Err(), err)
	}
	if im.Follow {
		p, err = im.follow(work, ctx.Done(), p.revision)
		ctx = work
	} else {
		im.Progress(Status{Phase: Verifying})
		p.tally = tally{Contents: p.Contents}
		p.hereSum, err = im.d.digest(ctx, im.Prefix)
	}
	if err != nil {
		return err
	}
	return cmp.Or(im.conclude(p), im.finish(ctx, p))
}

// latest runs a pass at the latest revision of the source, and starts over if that is compacted. A copy
// gets further each time, because it does not repeat its writes.
func (im *importer) latest(ctx context.Context, phase Phase) (*pass, error) {
	for attempt := 1; ; attempt++ {
		revision, err := im.source.revision(ctx, im.Prefix)
		if err == nil && phase == Copying {
			err = im.stayAhead(ctx, revision)
		}
		if err != nil {
			return nil, err
		}
		p, err := im.runPass(ctx, phase, revision)
		if phase == Copying && (err == nil || fault.Is(err, fault.NotFound)) {
			err = cmp.Or(im.checkLeases(ctx), err)
		}
		if !needsResync(err) || attempt == maxPasses {
			return p, err
		}
		im.Notice("%s; comparing again", message(err))
	}
}

// copy makes the destination equal to the latest revision of the source.
func (im *importer) copy(ctx context.Context) (*pass, error) {
	p, err := im.latest(ctx, Copying)
	if err == nil && im.report.Follow == nil {
		im.report.SourceRevision, im.report.Contents, im.report.Differences = p.revision, p.Contents, p.Differences
	}
	return p, err
}

var errLeaseLost = fault.New(fault.Unavailable, "a copied lease has expired here, because it could not be renewed in time")

// checkLeases renews all leases, and fails if one has expired.
func (im *importer) checkLeases(ctx context.Context) error {
	err := im.keeper.renew(ctx, im.keeper.ids())
	if im.keeper.takeLost() {
		return errLeaseLost
	}
	return err
}

func needsResync(err error) bool {
	return fault.Is(err, fault.Compacted) || errors.Is(err, errLeaseLost)
}

func message(err error) string {
	if e, ok := fault.As(err); ok {
		return e.Message
	}
	return err.Error()
}

// stayAhead raises the revision of the region once the source has used up half of the margin. It also
// compacts the namespace, so that no watch from a revision of the source is accepted.
func (im *importer) stayAhead(ctx context.Context, revision int64) error {
	if im.shared || im.ahead >= revision+im.Margin/2 {
		return nil
	}
	ahead, err := im.d.advance(ctx, revision+im.Margin)
	if err != nil {
		return err
	}
	if _, err := im.d.compact(ctx); err != nil {
		return err
	}
	now, err := im.source.revision(ctx, im.Prefix)
	if err == nil { // a source that has jumped too is another namespace of this region, and cannot be overtaken
		im.ahead, im.shared = ahead, now >= revision+im.Margin
	}
	return err
}

func (im *importer) verifyOnly(ctx context.Context) (*Report, error) {
	p, err := im.latest(ctx, Verifying)
	if err != nil {
		return nil, err
	}
	im.report.Differences = p.Differences
	if err := im.conclude(p); err != nil {
		return im.report, err
	}
	if im.report.Revision < uint64(p.revision) {
		im.report.warn("the revision of the region, %d, is lower than that of etcd; an import raises it", im.report.Revision)
	}
	return im.report, nil
}

func (p *pass) equal() bool { return p.sourceSum == p.hereSum && len(p.examples) == 0 }

// conclude puts the result of a verification into the report.
func (im *importer) conclude(p *pass) error {
	r := im.report
	r.SourceRevision, r.Contents, r.Mismatches = p.revision, p.Contents, append(r.Mismatches, p.examples...)
	if r.SourceDigest, r.Digest, r.Verified = p.sourceSum.String(), p.hereSum.String(), p.equal() && p.Keys > 0; r.Verified {
		return nil
	}
	if p.equal() {
		return im.errEmpty("verify")
	}
	return fault.New(fault.Conflict, "verification failed: the keys here differ from those of etcd at revision %d", p.revision).
		WithHint("check whether clients write to either side; --mirror replaces the keys here with those of etcd")
}

// finish hands the namespace over to its clients. It also runs after a failed verification, because
// clients may have moved already, and a repeated command must not undo their writes.
func (im *importer) finish(ctx context.Context, p *pass) (err error) {
	now, unchecked := im.source.revision(ctx, im.Prefix)
	if unchecked == nil && now > p.revision && !im.shared {
		unchecked = im.warnOfChanges(ctx, p, now)
		if err := im.stayAhead(ctx, now); err != nil {
			return err
		}
	}
	if p.endedLeases > 0 {
		im.report.warn("%d of the leases no longer exist in etcd; their keys were copied, and expire here", p.endedLeases)
	}
	if err := im.keeper.revoke(ctx, im.marker); err != nil {
		return err
	}
	if im.report.Revision, err = im.d.compact(ctx); err != nil {
		return err
	}
	if err := im.checkLeases(ctx); err != nil || unchecked == nil { // clients get a whole TTL to take over
		return err
	}
	return fault.New(fault.Conflict, "the keys were copied, but it is unknown whether etcd has changed since revision %d: %s",
		p.revision, message(unchecked)).WithHint("when etcd responds, compare both sides with --verify")
}

var errChanged = errors.New("the keys have changed")

// warnOfChanges warns if the selected keys have changed between a pass and a later revision.
func (im *importer) warnOfChanges(ctx context.Context, p *pass, now int64) error {
	keys, err := int64(0), errChanged
	if im.Prefix != "" {
		err = im.source.scan(ctx, im.Prefix, now, func(kv *mvccpb.KeyValue) error {
			if keys++; kv.GetModRevision() > p.revision {
				return errChanged
			}
			return nil
		})
	}
	switch {
	case errors.Is(err, errChanged), err == nil && keys != p.Keys:
		im.report.warn("etcd is still being written to: it is at revision %d, and changes after revision %d were not copied", now, p.revision)
	case err != nil:
		return err
	}
	return nil
}
