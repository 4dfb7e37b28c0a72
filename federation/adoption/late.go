package adoption

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/upgrade/normalize"
)

// Changes of a lost home can arrive after its takeover: from a survivor that was unreachable, or from the home
// itself. A home that returns lists them when it follows. As long as it is silent, this region does.

// lateChanges returns the operations that set such changes aside in a namespace.
func (a *Adopter) lateChanges(r state.Reader, in Space, ns *record.FederatedNamespace) (ops []record.Op, err error) {
	if !slices.ContainsFunc(ns.Placements, func(p record.Placement) bool { return p.State != 0 }) {
		return nil, nil
	}
	peers, _ := a.cfg.Peers.List()
	if peers = slices.DeleteFunc(slices.Clone(peers), func(p *peering.Peer) bool { return a.silence(p.ID) < silence }); len(peers) == 0 {
		return nil, nil
	}
	s, err := readSpace(r, in)
	if err != nil {
		return nil, err
	}
	for _, p := range s.Placements {
		for _, lost := range peers {
			step, theirs := stepFrom(s.current(p.Prefix), lost.ID), s.governing(lost.Alias, p.Prefix)
			followed := theirs.home != lost.Alias && theirs.stored.GetTime() >= step.GetTime()
			if !isTakeover(step) || p.Home == lost.Alias || theirs.by == 0 || followed {
				continue
			}
			some, err := s.setAsideLate(lost.Alias, p.Prefix, step)
			if err != nil {
				return nil, err
			}
			ops = append(ops, some...)
		}
	}
	return ops, nil
}

// setAsideLate lists each change once, so that a discarded one stays away. A setting has the positions so far.
func (s *space) setAsideLate(lost uint32, prefix string, step *pb.AdoptionStep) ([]record.Op, error) {
	mark := record.Key{Kind: record.KindSetting, Scope: record.ScopeRegion, Name: fmt.Sprintf("late/%x/%d/%d/%s", s.id(lost), s.Space.Tenant, s.Space.Namespace, prefix)}
	since, now, arrived := &pb.AdoptionStep{}, &pb.AdoptionStep{Time: step.GetTime(), Adopted: map[uint32]*pb.AdoptedPosition{}}, false
	stored, _, err := state.Get(s.rows, mark, 0)
	if proto.Unmarshal(stored.Value, since) != nil || since.GetTime() != step.GetTime() {
		since = step
	}
	var deletions []record.TxnOp
	failed := s.eachPlacing(lost, func(c *record.Channel, f *record.FeedState) error {
		now.Adopted[c.ID] = &pb.AdoptedPosition{Incarnation: f.Position.Incarnation, Revision: f.Revision}
		if !isLater(f, f.Revision, since.GetAdopted()[c.ID]) {
			return nil
		}
		some, err := s.deletedAfter(lost, c.ID, f, prefix, since.GetAdopted()[c.ID])
		deletions, arrived = append(deletions, some...), true
		return err
	})
	if err := errors.Join(err, failed); err != nil || !arrived {
		return nil, err
	}
	puts, err := s.changedAfter(lost, prefix, since)
	puts = slices.DeleteFunc(puts, func(put record.TxnOp) bool {
		d, _ := record.DroppedOf(put.Key)
		current, found, err := state.Get(s.rows, d.Record, 0)
		return err == nil && found && normalize.SameValue(d.Record.Kind, current.Value, put.Value)
	})
	value, failed := local.Encode(now)
	w := record.Writer{Actor: "federation", Message: "arrived after a takeover"}
	return append(transactions(append(puts, deletions...), w),
		record.Op{Type: record.OpTxn, Txn: &record.Txn{Writer: w, Then: []record.TxnOp{{Type: record.TxnPut, Key: mark, Value: value}}}}), errors.Join(err, failed)
}

// isLater reports whether a revision of an imported channel is after a position.
func isLater(f *record.FeedState, revision uint64, at *pb.AdoptedPosition) bool {
	return record.FeedPosition{Incarnation: f.Position.Incarnation, Sequence: revision}.After(record.FeedPosition{Incarnation: at.GetIncarnation(), Sequence: at.GetRevision()})
}

// deletedAfter returns puts for the records whose last change in the log of a channel is a client's deletion.
// Absence from the channel is no proof: a region that follows a takeover withdraws all its records.
func (s *space) deletedAfter(lost, channel uint32, f *record.FeedState, prefix string, at *pb.AdoptedPosition) (puts []record.TxnOp, _ error) {
	var homeSince int64 // without a position, it excludes the deletions from an earlier time as the home
	for _, step := range s.current(prefix).GetSteps() {
		if at == nil && s.aliasOf(step.GetHome()) == lost {
			homeSince = step.GetTime()
		}
	}
	tenant, _, err := state.LinkedTenant(s.rows, lost, s.Space.Tenant)
	deleted, end := map[record.Key]bool{}, f.Position.Sequence
	failed := s.eachLogged(lost, channel, f, max(f.FloorSequence, end-min(end, recalledChanges)), func(rec *record.FeedRecord) {
		if rec.Backfill || rec.Writer.Actor == "federation" || rec.Writer.Time < homeSince || !isLater(f, rec.Revision, at) {
			return
		}
		for _, c := range rec.Changes {
			if k, err := record.DecodeFeedKey(c.Key); err == nil && !k.Regional && slices.Contains(record.PlacedKinds(), k.Kind) &&
				k.Tenant == tenant && k.Namespace == s.FederatedNamespace.Namespace && s.covers(prefix, k.Name) {
				deleted[record.Key{Shard: record.ShardData, Tenant: s.Space.Tenant, Namespace: s.Space.Namespace, Kind: k.Kind, Name: k.Name}] = len(c.Entry) == 0
			}
		}
	})
	for k, is := range deleted {
		if is {
			puts = append(puts, record.TxnOp{Type: record.TxnPut, Key: deletionKey(k, lost)})
		}
	}
	return puts, errors.Join(err, failed)
}
