package adoption

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Changes of a lost home can arrive after its takeover: from a survivor that was unreachable, or from the home
// itself. A home that returns lists them when it follows. As long as it is silent, this region does.

// lateChanges returns the operations that set such changes aside in a namespace.
func (a *Adopter) lateChanges(r state.Reader, in Space, ns *record.FederatedNamespace) (ops []record.Op, err error) {
	var s *space
	var regions []record.Region
	for _, p := range ns.Placements {
		if p.From <= state.AliasSelf || p.State == 0 || p.State.Has(record.PlacementHandedOver) {
			continue
		}
		if regions, err = state.Regions(r); err != nil {
			return nil, err
		}
		lost := regions[p.From-1]
		if lost.Removed || a.silence(lost.ID) < silence {
			continue
		}
		if s == nil {
			if s, err = readSpace(r, in); err != nil {
				return nil, err
			}
		}
		if step := stepFrom(s.current(p.Prefix), lost.ID); isTakeover(step) && s.governing(p.From, p.Prefix).home == p.From {
			some, err := s.setAsideLate(p, step)
			if err != nil {
				return nil, err
			}
			ops = append(ops, some...)
		}
	}
	return ops, nil
}

// setAsideLate lists the changes once for each position of the lost home, so that discarded ones stay away.
func (s *space) setAsideLate(p record.Placement, step *pb.AdoptionStep) ([]record.Op, error) {
	var position []byte
	err := s.eachPlacing(p.From, func(c *record.Channel, f *record.FeedState) error {
		if at := step.GetAdopted()[c.ID]; at.GetIncarnation() == f.Position.Incarnation && f.Revision > at.GetRevision() {
			position = fmt.Appendln(position, c.ID, f.Position.Incarnation, f.Position.Sequence)
		}
		return nil
	})
	mark := record.Key{Kind: record.KindSetting, Scope: record.ScopeRegion, Name: fmt.Sprintf("late/%d/%d/%s", s.Space.Tenant, s.Space.Namespace, p.Prefix)}
	listed, _, failed := state.Get(s.rows, mark, 0)
	if err := errors.Join(err, failed); err != nil || position == nil || slices.Equal(listed.Value, position) {
		return nil, err
	}
	puts, err := s.changedAfter(p.From, p.Prefix, step)
	deletions, failed := s.deletedBy(p.From, p.Prefix)
	w := record.Writer{Actor: "federation", Message: "arrived after a takeover"}
	return append(transactions(append(puts, deletions...), w),
		record.Op{Type: record.OpTxn, Txn: &record.Txn{Writer: w, Then: []record.TxnOp{{Type: record.TxnPut, Key: mark, Value: position}}}}), errors.Join(err, failed)
}

// deletedBy returns puts for the records that came from a former home and are no longer in its channels.
func (s *space) deletedBy(former uint32, prefix string) (puts []record.TxnOp, err error) {
	remote, _, err := state.LinkedTenant(s.rows, former, s.Space.Tenant)
	whole, failed := s.copyOf(former, prefix)
	if err := errors.Join(err, failed); err != nil || whole != everything {
		return nil, err
	}
	has := map[record.Key]bool{}
	err = s.eachPlacing(former, func(c *record.Channel, _ *record.FeedState) error {
		return eachImported(s.rows, former, c.ID, &record.FeedKey{Tenant: remote, Namespace: s.FederatedNamespace.Namespace}, func(k *record.FeedKey, _ *record.FeedEntry) {
			has[record.Key{Kind: k.Kind, Name: k.Name}] = true
		})
	})
	failed = s.each(s.rows, prefix, func(rec *record.Record) {
		if err != nil || has[record.Key{Kind: rec.Key.Kind, Name: rec.Key.Name}] {
			return
		}
		var versions []record.Record
		versions, err = state.History(s.rows, rec.Key, record.ConfigVersions)
		// A deletion in between means that the record is a new one.
		if at := slices.IndexFunc(versions, func(v record.Record) bool { return v.Deleted || v.Origin.Home == s.id(former) }); at >= 0 && !versions[at].Deleted {
			puts = append(puts, record.TxnOp{Type: record.TxnPut, Key: deletionKey(rec.Key, former)})
		}
	})
	return puts, cmp.Or(err, failed)
}
