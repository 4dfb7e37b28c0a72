package subscribe

import (
	"context"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// pageRecords is the most records that one read of a prefix returns.
const pageRecords = 2048

// sendFirst sends the first message: the errors, the services, and the state of every target that
// cannot resume.
func (s *subscription) sendFirst(ctx context.Context, st *start, ages sourceAges) error {
	floor := s.cfg.Region.Status().Compacted.Of(record.ShardData)
	causes, counts := make([]cause, len(s.targets)), map[cause]int64{}
	for i, t := range s.targets {
		var err error
		if causes[i], err = st.judge(t, floor); err != nil {
			return err
		}
		if causes[i] == "" && !t.isService() && t.GetRevision() < st.at.Data {
			s.behindUntil = st.at.Data
		}
	}
	b := s.newBatch(s.out.send)
	for _, u := range s.rejected {
		b.begin(u)
	}
	s.rejected, s.at = nil, st.at.Data
	for i, t := range s.targets {
		switch {
		case b.err != nil:
			return b.err
		case t.isService():
			t.from = st.at.Data
			s.writeService(b, t, s.plans.join(ctx, s, t))
		case causes[i] == "":
			t.from = t.GetRevision()
			s.at = min(s.at, t.from)
		default:
			counts[causes[i]]++
			if err := s.writeState(ctx, b, t, st.at.Data); err != nil {
				return err
			}
		}
	}
	for _, u := range s.sourceUpdates(ages) {
		b.begin(u)
	}
	for why, n := range counts {
		s.metrics.replaced(ctx, why, n)
	}
	return b.finish(s.at)
}

// writeState writes the whole state of a config, flag or secret target at a revision.
func (s *subscription) writeState(ctx context.Context, b *batch, t *target, revision uint64) error {
	t.from = revision
	b.begin(&pb.TargetUpdate{Target: t.index, Replace: true, Revision: revision})
	if revision == 0 { // the region is empty, and a read at revision 0 would return a later state
		return nil
	}
	if len(t.names) == 0 {
		return s.writePrefix(ctx, b, t, revision)
	}
	for _, n := range t.names {
		rec, found, _, err := s.overlay.Get(ctx, s.key(t, n.stored), revision, record.LevelLocal)
		if err != nil {
			return err
		}
		if found {
			b.addState(s.entryFor(slotOf(t, n), &rec))
		}
	}
	return ctx.Err()
}

func (s *subscription) writePrefix(ctx context.Context, b *batch, t *target, revision uint64) error {
	rng := record.Range{
		Shard: record.ShardData, Tenant: s.tenantID, Namespace: s.namespaceID, Kind: t.kind, Scope: t.kind.Row().Scope,
		From: t.GetPrefix(), To: record.PrefixEnd(t.GetPrefix()), Limit: pageRecords, MaxBytes: messageBytes,
	}
	for b.err == nil && ctx.Err() == nil {
		page, _, err := s.overlay.Range(ctx, rng, revision, record.LevelLocal)
		if err != nil {
			return err
		}
		for i := range page.Records {
			b.addState(s.entryFor(slot{target: t}, &page.Records[i]))
		}
		if !page.More {
			break
		}
		rng.From = page.Records[len(page.Records)-1].Key.Name + "\x00"
	}
	return ctx.Err()
}

// writeService writes the endpoints of a service target. Its revision never decreases.
func (s *subscription) writeService(b *batch, t *target, r *result) {
	t.from = max(t.from, r.revision, s.at)
	b.begin(&pb.TargetUpdate{Target: t.index, Replace: true, Revision: t.from})
	b.add(r.entry)
}

// key returns the key of a record in the namespace of the subscription.
func (s *subscription) key(t *target, name string) record.Key {
	return record.Key{Shard: record.ShardData, Tenant: s.tenantID, Namespace: s.namespaceID, Kind: t.kind, Scope: t.kind.Row().Scope, Name: name}
}

func slotOf(t *target, n name) slot {
	if n.requested == n.stored {
		return slot{target: t}
	}
	return slot{target: t, alias: n.requested}
}
