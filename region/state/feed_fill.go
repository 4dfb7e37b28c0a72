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
	return m.rules.backfillsInTwoPasses && c.doc.Class == record.ClassConfig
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

// Fill describes the config channels of another region.
type Fill struct {
	// InProgress is set while a snapshot or a remap has further steps.
	InProgress bool
	// Revision is the revision of the data shard at which this was read.
	Revision uint64
}

// FillOf reports whether the config channels of a region are partly imported.
func FillOf(r Reader, region [16]byte) (Fill, error) {
	head, err := readHead(r)
	if err != nil {
		return Fill{}, err
	}
	f := Fill{Revision: head.Positions.Data}
	alias, g, found, err := FindRegion(r, region)
	if err != nil || !found || alias == AliasSelf {
		return f, err
	}
	err = eachConfigChannel(r, alias, func(channel uint32, s *record.FeedState) error {
		_, resyncing, err := ReadResync(r, alias, channel)
		// The snapshot of a removed region never continues.
		f.InProgress = f.InProgress || resyncing && !g.Removed || s.Backfilling
		return err
	})
	return f, err
}

// UnfinishedRoutes returns the keys of the routes and gateways that snapshots in progress have changed.
func UnfinishedRoutes(r Reader) (keys []record.Key, err error) {
	regions, err := Regions(r)
	for i := 1; i < len(regions) && err == nil; i++ { // the first is this region
		alias := uint32(i) + AliasSelf
		err = eachConfigChannel(r, alias, func(channel uint32, s *record.FeedState) error {
			changed, err := snapshotRoutes(r, alias, channel, s)
			keys = append(keys, changed...)
			return err
		})
	}
	return keys, err
}

// snapshotRoutes is UnfinishedRoutes for one channel.
func snapshotRoutes(r Reader, alias, channel uint32, s *record.FeedState) (keys []record.Key, err error) {
	resync, found, err := ReadResync(r, alias, channel)
	if err != nil || !found {
		return nil, err
	}
	target, err := record.DecodeFeedHead(resync.Target)
	if err != nil {
		return nil, err
	}
	from := record.AppendImportedKey(nil, alias, channel, nil)
	err = scan(r, from, record.PrefixSuccessor(bytes.Clone(from)), func(key, value []byte) error {
		k, err := record.DecodeFeedKey(record.ImportedFeedKey(key))
		if err != nil || k.Kind.Row().Effect != record.Exposes {
			return nil // a malformed record is never shown
		}
		row, err := record.DecodeImported(value)
		if err == nil && row.Shown && (row.Sequence > s.Position.Sequence || row.Sequence == target.Position.Sequence) {
			keys = append(keys, localKey(&inbound{alias: alias}, &k, &row))
		}
		return err
	})
	return keys, err
}

// eachConfigChannel visits the channels of a region that carry config. It takes the class from the
// first record, because the first snapshot of a channel stores its document last.
func eachConfigChannel(r Reader, alias uint32, fn func(channel uint32, s *record.FeedState) error) error {
	return eachFeedState(r, alias, func(channel uint32, s *record.FeedState) error {
		from := record.AppendImportedKey(nil, alias, channel, nil)
		key, _, found, err := r.First(from, record.PrefixSuccessor(bytes.Clone(from)))
		if err != nil || !found {
			return err
		}
		if k, err := record.DecodeFeedKey(record.ImportedFeedKey(key)); err == nil {
			if row := k.Kind.Row(); row.Known() && row.Class != record.ClassConfig {
				return nil
			}
		}
		return fn(channel, s)
	})
}
