package state

import (
	"bytes"

	"supercluster/region/record"
)

// A channel is filled in several steps after a change of selectors, links or placements, and by a
// snapshot. Key order puts routes before the policies that protect them, so both sides take care:
// the home sends its records in two passes, and the importer reports fills that are in progress.

// secondPass prefixes the cursor of the second pass of a backfill. No row key starts with it.
const secondPass = 0xff

// inTwoPasses reports whether a backfill of several steps sends changes that admit more requests
// after all others.
func (m *machine) inTwoPasses(c *ownChannel) bool {
	return m.head.Level >= record.LevelHardened && c.doc.Class == record.ClassConfig
}

// admitsRequests reports whether a change belongs to the second pass.
func admitsRequests(k record.Kind, op record.FeedOp) bool {
	if op == record.FeedPut {
		return k.Row().Effect == record.Exposes
	}
	return k.Row().Effect == record.Protects
}

// backfillStep is the part of a backfill that one operation covers.
type backfillStep struct {
	records []record.Record
	next    []byte // cursor of the following step; nil at the end
	first   bool   // the step leaves some changes to the second pass
}

// nextBackfillStep reads the records at the cursor of an operation.
func (m *machine) nextBackfillStep(c *ownChannel, b *record.Backfill) (s backfillStep, err error) {
	from, second := bytes.CutPrefix(b.From, []byte{secondPass})
	s.records, s.next, err = m.backfillRecords(c, from, b.Limit, func(k record.Kind) bool {
		return !second || k.Row().Effect != record.Neutral
	})
	onlyStep := len(b.From) == 0 && s.next == nil
	s.first = m.inTwoPasses(c) && !second && !onlyStep
	if s.first && s.next == nil || second && s.next != nil {
		s.next = append([]byte{secondPass}, s.next...)
	}
	return s, err
}

// Fill describes the config channels of another region that are partly imported.
type Fill struct {
	// InProgress is set while a snapshot or a remap has further steps.
	InProgress bool
	// Snapshots has the position that each channel had before its unfinished snapshot.
	Snapshots []record.FeedPosition
	// Revision is the revision of the data shard at which this was read.
	Revision uint64
}

// FromSnapshot reports whether an imported record may be part of an unfinished snapshot.
func (f Fill) FromSnapshot(o record.Origin) bool {
	for _, before := range f.Snapshots {
		if (record.FeedPosition{Incarnation: o.Incarnation, Sequence: o.FeedSequence}).After(before) {
			return true
		}
	}
	return false
}

// FillOf returns the progress of the config channels of a region.
func FillOf(r Reader, region [16]byte) (Fill, error) {
	head, err := readHead(r)
	if err != nil {
		return Fill{}, err
	}
	f := Fill{Revision: head.Positions.Data}
	alias, _, found, err := FindRegion(r, region)
	if err != nil || !found || alias == AliasSelf {
		return f, err
	}
	err = eachFeedState(r, alias, func(channel uint32, s *record.FeedState) error {
		// The first snapshot of a channel stores its document last.
		if doc, err := record.DecodeChannelDocument(s.Document); err == nil && doc.Channel.Class != record.ClassConfig {
			return nil
		}
		_, resyncing, err := ReadResync(r, alias, channel)
		if resyncing {
			f.Snapshots = append(f.Snapshots, s.Position)
		}
		f.InProgress = f.InProgress || resyncing || s.Backfilling
		return err
	})
	return f, err
}
