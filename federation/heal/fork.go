package heal

import (
	"context"

	"supercluster/federation/feed"
	"supercluster/federation/imports"
	"supercluster/federation/link"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// fork is where the log of a channel in this region branches off from a peer's copy. A region can
// write, restart and change its leader before it learns that its data is old, so only the hash
// chains of the two logs show which writes came later. The zero value means that nothing is known.
type fork struct {
	// shared is the last entry that both logs have, and own the first that only this region has.
	shared, own logMark
}

// logMark is the sequence of a log entry, and a revision on the same side of the fork.
type logMark struct{ sequence, revision uint64 }

// comparison is how a position in this region's log relates to a peer's log. With rising sequences,
// the values occur in this order.
type comparison int

const (
	trimmed comparison = iota // the peer's log starts later, or cannot be sent from there
	matches
	differs
	ahead // the peer's log ends earlier
)

// findFork searches the log of a channel for the fork. It takes one round trip if the channel has
// not changed here, and otherwise about two for each doubling of the changes.
func (h *healing) findFork(ctx context.Context, c *record.Channel, u *imports.Uplink) (found fork, err error) {
	if h.restored() {
		return found, nil // the backup's revision is the fork
	}
	s, err := u.OpenStream(ctx, c.Class, h.f.here.Tuning.HealWithin)
	if err != nil {
		return found, err
	}
	defer s.Close()
	err = h.f.here.Read(func(r state.Reader) error {
		own, _, err := state.FeedStateOf(r, state.AliasSelf, c.ID)
		if err != nil {
			return err
		}
		found, err = searchLog(max(own.FloorSequence, 1), own.Position.Sequence, func(sequence uint64) (comparison, error) {
			chain, _, err := state.FeedChainAt(r, state.AliasSelf, c.ID, &own, sequence)
			if err != nil {
				return 0, err
			}
			return h.f.compareLogs(ctx, s, c, record.FeedPosition{Incarnation: own.Position.Incarnation, Sequence: sequence, Chain: chain})
		})
		if err != nil {
			return err
		}
		return found.readRevisions(r, c.ID, &own)
	})
	return found, err
}

// searchLog finds the sequences of a fork. It steps back from the end with growing steps, and then bisects.
func searchLog(first, last uint64, compare func(sequence uint64) (comparison, error)) (found fork, err error) {
	for step := uint64(0); first <= last; step = min(2*step+1, last) {
		at := last - min(step, (last-first)/2)
		result, err := compare(at)
		if err != nil {
			return fork{}, err
		}
		switch result {
		case trimmed:
			first = at + 1
		case matches:
			first, found.shared.sequence = at+1, at
		case differs:
			last, found.own.sequence = at-1, at
		case ahead:
			last = at - 1
		}
	}
	return found, nil
}

// adjacent reports whether both marks are known, and no entry lies between them.
func (k *fork) adjacent() bool {
	return k.shared.sequence > 0 && k.own.sequence == k.shared.sequence+1
}

func (k *fork) readRevisions(r state.Reader, channel uint32, tip *record.FeedState) error {
	shared, err := logEntry(r, channel, k.shared.sequence)
	if err != nil {
		return err
	}
	own, err := logEntry(r, channel, k.own.sequence)
	k.shared.revision, k.own.revision = shared.Revision, own.Revision
	if k.shared.sequence > 0 && k.shared.sequence == tip.Position.Sequence {
		k.shared.revision = tip.Revision // the entry itself may be trimmed
	}
	if own.Backfill { // it has the revision of the write before it
		k.own.revision++
	}
	return err
}

// logEntry returns an entry of one of this region's channels, or zero if it was trimmed. Unlike
// state.FeedLog, it also finds those from before the current incarnation.
func logEntry(r state.Reader, channel uint32, sequence uint64) (record.FeedRecord, error) {
	row, found, err := state.FeedLogAt(r, state.AliasSelf, channel, sequence)
	if err != nil || !found {
		return record.FeedRecord{}, err
	}
	return record.DecodeFeedRecord(row.Record)
}

// compareLogs pulls one message of a peer's copy from a position. All releases check the position's
// hash before they answer.
func (f *Healer) compareLogs(ctx context.Context, s *link.Stream, c *record.Channel, at record.FeedPosition) (comparison, error) {
	if err := f.send(ctx, s, c, &feed.Message{Type: feed.TypePull, Pull: &feed.Pull{Cursor: at, Credit: 1}}); err != nil {
		return 0, err
	}
	m, err := f.receive(ctx, s)
	if err == nil && m.Type == feed.TypeOpened {
		m, err = f.receive(ctx, s)
	}
	switch {
	case err != nil:
		return 0, err
	case m.Chunk != nil:
		return trimmed, nil
	case m.Batch != nil:
		return f.continues(c, at, m.Batch), nil
	case m.Refuse != nil && m.Refuse.Reason == feed.RefusedDiffers:
		return differs, nil
	case m.Refuse != nil && m.Refuse.Reason == feed.RefusedBehind:
		return ahead, nil
	}
	return 0, fault.New(fault.Unavailable, "the peer did not send its log")
}

// continues returns matches if a batch leads from a position to a head that this region signed.
// Any other batch proves nothing; its head may be signed with a key that was replaced since.
func (f *Healer) continues(c *record.Channel, at record.FeedPosition, b *feed.Batch) comparison {
	for _, encoded := range b.Records {
		at.Sequence, at.Chain = at.Sequence+1, record.ChainNext(at.Chain, encoded)
	}
	if head, signed := f.ownHead(c, b.Head); signed && head.Position == at {
		return matches
	}
	return trimmed
}

// exportedAfter reports whether a record was last added to a channel after the fork.
func (k *fork) exportedAfter(r state.Reader, channel uint32, key *record.FeedKey) (bool, error) {
	sequence, err := exportedAt(r, channel, key)
	return k.own.sequence > 0 && sequence >= k.own.sequence, err
}

// exportedBefore reports whether the current version of a record is in the shared part of a channel's log.
func (k *fork) exportedBefore(r state.Reader, channel uint32, key *record.FeedKey) (bool, error) {
	sequence, err := exportedAt(r, channel, key)
	return sequence > 0 && sequence <= k.shared.sequence, err
}

// exportedAt returns the sequence of a record's last entry, even if that is trimmed, or 0 if the channel lacks the record.
func exportedAt(r state.Reader, channel uint32, key *record.FeedKey) (uint64, error) {
	value, found, err := r.Get(record.AppendExportedKey(nil, channel, record.AppendFeedKey(nil, key)))
	if err != nil || !found {
		return 0, err
	}
	row, err := record.DecodeExported(value)
	return row.Sequence, err
}
