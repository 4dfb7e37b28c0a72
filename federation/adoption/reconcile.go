package adoption

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"supercluster/region/record"
	"supercluster/region/state"
)

// A takeover undoes the deletions that its copy lacked. They are listed with the superseded records,
// under a name that record.SupersededOf rejects, so that they are not taken for empty values.
const deletionMark = "\x00deleted."

// deletionKey returns the key of a deletion by a region. Only that region exports it.
func deletionKey(k record.Key, by uint32) record.Key {
	k.Name, k.Scope, k.Kind = fmt.Sprintf("%s%s%d.%d", k.Name, deletionMark, uint16(k.Kind), by), record.ScopeRegion, record.KindSuperseded
	if by != state.AliasSelf {
		k.Kind = record.KindDropped
	}
	return k
}

// deletionOf reverses deletionKey.
func deletionOf(k record.Key) (original record.Key, by uint32, ok bool) {
	name, numbers, _ := strings.Cut(k.Name, deletionMark)
	var kind uint16
	_, err := fmt.Sscanf(numbers, "%d.%d", &kind, &by)
	k.Name, k.Scope, k.Kind = name, record.ScopePlaced, record.Kind(kind)
	return k, by, err == nil && slices.Contains(record.PlacedKinds(), k.Kind)
}

// undone returns the entry for a deletion, or nil if the record no longer exists.
func undone(r state.Reader, original record.Key, region string) (*Superseded, error) {
	current, found, err := state.Get(r, original, 0)
	if err != nil || !found {
		return nil, err
	}
	return &Superseded{Region: region, Kept: record.Record{Key: original, Deleted: true}, Current: &current}, nil
}

// reconcile corrects the superseded records after this region has followed a takeover, so that they are the
// changes that the new home lacked.
func (d *round) reconcile(s *space, c *claim) (err error) {
	m, w := s.moveState(c.prefix), d.writer("superseded by a takeover")
	var deletes []record.TxnOp
	if s.Home(c.prefix).From == state.AliasSelf {
		if d.ops, err = s.leftovers(s.rows, c.prefix, w); err != nil || len(d.ops) > 0 {
			return err
		}
		deletes, err = s.replicated(c)
	}
	puts, failed := s.undoneDeletions(c)
	if err := errors.Join(err, failed); err != nil {
		return err
	}
	d.ops, m.FollowedAt = transactions(append(deletes, puts...), w), 0
	return d.add(s.update(c.prefix, m, w))
}

// replicated returns deletions for the versions that this region has set aside although the new home had
// adopted them, and has only changed them since. After a restore of the new home, that is not known. After one of
// this region, it is known only for the versions that healing has recovered.
func (s *space) replicated(c *claim) (deletes []record.TxnOp, err error) {
	row, _, rowErr := state.ReadFederation(s.rows)
	channels, err := state.Channels(s.rows)
	step := lastStep(c.stored)
	known := s.aliasOf(step.GetFrom()) == state.AliasSelf
	if err := errors.Join(err, rowErr, s.eachPlacing(c.home, func(_ *record.Channel, f *record.FeedState) error {
		known = known && f.Position.Incarnation == c.stored.GetIncarnation()
		return nil
	})); err != nil || !known {
		return nil, err
	}
	recovered, err := s.recovery(step, channels)
	if err != nil {
		return nil, err
	}
	err = state.EachHead(s.rows, s.records(record.KindSuperseded, record.ScopeRegion, c.prefix), func(head *record.Record) error {
		original, ok := record.SupersededOf(head.Key)
		revision, err := strconv.ParseUint(head.Key.Name[strings.LastIndexByte(head.Key.Name, '.')+1:], 10, 64)
		// The time of the write was not kept, so only a revision of the same incarnation counts.
		was := &record.Record{Key: original, ModifyRevision: revision, Attributes: record.Attributes{Writer: record.Writer{Time: step.GetTime()}}}
		if ok && err == nil && head.CreateRevision > c.stored.GetMove().GetFollowedAt() && s.covers(c.prefix, original.Name) &&
			(adoptedOwn(was, step, channels, s.FederatedNamespace, row.Incarnation) || recovered.wasAdopted(original, revision)) {
			deletes = append(deletes, record.TxnOp{Type: record.TxnDelete, Key: head.Key})
		}
		return nil
	})
	return deletes, err
}

// undoneDeletions returns puts for the records that reappeared with the takeover.
func (s *space) undoneDeletions(c *claim) ([]record.TxnOp, error) {
	former, m := s.Home(c.prefix).From, c.stored.GetMove()
	var origin [16]byte
	if former != state.AliasSelf {
		origin = s.id(former)
	}
	// Later deletions may be missing in the new home. A restore reuses revisions, so then all of them may.
	adopted := map[record.Class]uint64{}
	err := s.eachPlacing(former, func(channel *record.Channel, f *record.FeedState) error {
		if at := stepFrom(c.stored, s.id(former)).GetAdopted()[channel.ID]; at.GetIncarnation() == f.Position.Incarnation {
			adopted[channel.Class] = min(cmp.Or(adopted[channel.Class], at.GetRevision()), at.GetRevision())
		}
		return nil
	})
	var puts []record.TxnOp
	failed := s.each(s.rows, c.prefix, func(rec *record.Record) {
		if err != nil || rec.CreateRevision <= m.GetFollowedAt() {
			return
		}
		var versions []record.Record
		versions, err = state.History(s.rows, rec.Key, record.ConfigVersions)
		at := slices.IndexFunc(versions, func(v record.Record) bool { return v.Origin.Home == origin })
		if at < 0 || !versions[at].Deleted {
			return
		}
		revision := versions[at].Origin.HomeRevision // 0 after a compaction
		if former == state.AliasSelf {
			revision = versions[at].ModifyRevision
		}
		if revision == 0 || revision > adopted[rec.Key.Kind.Row().Class] {
			puts = append(puts, record.TxnOp{Type: record.TxnPut, Key: deletionKey(rec.Key, former)})
		}
	})
	return puts, errors.Join(err, failed)
}
