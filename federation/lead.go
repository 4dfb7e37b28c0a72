package federation

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"supercluster/federation/channels"
	"supercluster/federation/placement"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// lead runs term each time this node becomes the leader, until ctx ends.
func (f *Federation) lead(ctx context.Context) error {
	select {
	case <-f.here.Store.Ready():
	case <-ctx.Done():
		return nil
	}
	if !f.healer.Begun(ctx) {
		return nil
	}
	for {
		leads, changed := f.here.Store.Leads()
		if leads {
			term, end := context.WithCancel(ctx)
			go func() {
				select {
				case <-changed:
					end()
				case <-term.Done():
				}
			}()
			err := f.term(term)
			end()
			if ctx.Err() == nil && err != nil {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// term is the work of the leader: links to peers, probes, and duties. It ends with ctx.
func (f *Federation) term(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return ended(ctx, f.uplinks.Lead(ctx)) })
	g.Go(func() error { return ended(ctx, f.members.Lead(ctx)) })
	g.Go(func() error { return ended(ctx, f.members.CopyPlacements(ctx)) })
	g.Go(func() error { return f.returnPeerLists(ctx) })
	g.Go(func() error { return ended(ctx, f.duties(ctx)) })
	g.Go(func() error { return ended(ctx, f.reach.Lead(ctx)) })
	return g.Wait()
}

// duties runs the periodic duties until ctx ends. It logs an error once and tries again; only corrupt data ends it.
func (f *Federation) duties(ctx context.Context) error {
	said := ""
	sums := channels.NewSummaries(f.here, f.cfg.View)
	deletions := placement.NewDeletions(f.placements, f.Age)
	moves := &movePace{f: f}
	for {
		err := f.duty(ctx)
		if err == nil {
			err = errors.Join(f.healer.Heal(ctx), f.adopt(ctx), f.progress.PublishMilestones(ctx), sums.Update(ctx), deletions.Check(ctx))
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case fault.KindOf(err) == fault.Corrupt:
			return err
		case err != nil && err.Error() != said:
			said = err.Error()
			f.here.Log.Warn("a federation leader task failed; retrying", "error", err)
		case err == nil:
			said = ""
		}
		if !moves.pause(ctx) {
			return nil
		}
	}
}

// adopt follows adoptions, and shows the new home's records without waiting for the next period.
func (f *Federation) adopt(ctx context.Context) error {
	before, err := f.here.Positions()
	err = errors.Join(err, f.adopter.Duty(ctx))
	f.gate.Followed(f.adopter.IdleAt())
	if after, failed := f.here.Positions(); failed != nil || after.System == before.System {
		return errors.Join(err, failed)
	}
	return errors.Join(err, f.channels.Backfill(ctx))
}

// duty does each duty once.
func (f *Federation) duty(ctx context.Context) error {
	if peers, _ := f.peers.List(); len(peers) > 0 {
		if err := f.peerDuty(ctx); err != nil {
			return err
		}
	}
	// Without peers, too: a backfill also removes the records of a former peer.
	if err := f.channels.Backfill(ctx); err != nil {
		return err
	}
	return f.channels.Trim(ctx)
}

// RewriteOwnDocument stores the document of this region again, which also updates the audiences of its channels.
func (f *Federation) RewriteOwnDocument(ctx context.Context, w record.Writer) error {
	return f.peers.RewriteSelf(ctx, w)
}

// peerDuty does the duties that a region has only while it has peers.
func (f *Federation) peerDuty(ctx context.Context) error {
	if err := f.peers.DescribeSelf(ctx); err != nil {
		return err
	}
	if err := f.channels.MakeFirst(ctx); err != nil {
		return err
	}
	if err := f.channels.FollowTenants(ctx); err != nil {
		return err
	}
	if err := f.peers.KeepJoinedNames(ctx); err != nil { // before Adopt replaces the names
		return err
	}
	return f.peers.Adopt(ctx)
}
