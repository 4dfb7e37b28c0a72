package state

import "supercluster/region/record"

// Change describes the write that made a revision.
type Change struct {
	Revision uint64
	// Writer is zero if it has been purged.
	Writer record.Writer
	// Imported is set if the write came from another region.
	Imported bool
}

// ChangeAt describes a revision of a shard.
func ChangeAt(r Reader, shard uint32, revision uint64) (Change, error) {
	b, found, err := r.Get(record.AppendTransactionKey(nil, shard, revision))
	if err != nil || !found {
		return Change{Revision: revision}, err
	}
	t, err := record.DecodeTransaction(b)
	return Change{revision, t.Writer, t.Home != [16]byte{}}, err
}

// LastChange describes the last put or deletion of a record. It is zero if none is stored.
func LastChange(r Reader, k record.Key) (Change, error) {
	versions, err := History(r, k, 1)
	if err != nil || len(versions) == 0 {
		return Change{}, err
	}
	last := &versions[0]
	c, err := ChangeAt(r, k.Shard, last.ModifyRevision)
	if c.Writer == (record.Writer{}) {
		c.Writer, c.Imported = last.Attributes.Writer, last.Origin.Home != [16]byte{}
	}
	return c, err
}

// ImportedThrough reports whether this region has imported the config and the services of another
// region up to given sequences, by channel. It needs a channel of both classes.
func ImportedThrough(r Reader, alias uint32, incarnation uint64, sequences map[uint32]uint64) (bool, error) {
	self, _, err := readRegion(r, AliasSelf)
	if err != nil {
		return false, err
	}
	behind, classes := false, map[record.Class]bool{}
	err = eachFeedState(r, alias, func(channel uint32, f *record.FeedState) error {
		sequence, named := sequences[channel]
		if doc, err := record.DecodeChannelDocument(f.Document); named && err == nil && doc.Channel.MayHave(self.ID) {
			classes[doc.Channel.Class] = true
			behind = behind || record.FeedPosition{Incarnation: incarnation, Sequence: sequence}.After(f.Position)
		}
		return nil
	})
	return !behind && classes[record.ClassConfig] && classes[record.ClassServices], err
}
