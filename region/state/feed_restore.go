package state

import (
	"bytes"
	"slices"

	"supercluster/region/record"
)

// restoreChannel restores the document of a channel from a peer that got it from this region, if the restored state
// has an older one. The channel is backfilled only in the next incarnation. Until then it has only the healed
// records, and records that peers lack do not count as deleted.
func (m *machine) restoreChannel(f *federation, op *record.Op, r *record.Result) error {
	doc := op.SetChannel.Channel
	at := slices.IndexFunc(f.channels, func(c ownChannel) bool { return c.doc.ID == doc.ID })
	switch {
	case at >= 0 && m.rules.replacesChannels && f.row.Fence == record.FenceHealing && f.channels[at].doc.YieldsTo(&doc):
		if ok, err := m.vacateChannel(f, at, &doc, r); !ok {
			return err
		}
	case !canRestoreChannel(f, at, &doc, r):
		return nil
	case at < 0:
		at = len(f.channels)
		f.row.NextChannel, f.dirty = max(f.row.NextChannel, doc.ID+1), true
		f.channels = append(f.channels, ownChannel{state: record.FeedState{
			Position: record.FeedPosition{Incarnation: f.row.Incarnation},
		}})
	}
	c := &f.channels[at]
	c.doc, c.dirty = doc, true
	c.state.Step, c.state.Backfilling, c.state.Next = 0, false, nil
	r.ID = doc.ID
	if err := m.writeChannels(f); err != nil {
		return err
	}
	return m.noteChannel(op, &doc)
}

// vacateChannel empties the channel at an index for a document to which it yields. If the region has created another channel for
// the document's class, that one takes the class that is given up, so that no channel is left to export what the document omits.
// If the peers have that one too, it yields to their document in turn. While records remain, the result has no ID, and the
// operation must be repeated.
func (m *machine) vacateChannel(f *federation, at int, doc *record.Channel, r *record.Result) (ok bool, err error) {
	c := &f.channels[at]
	vacated := []*ownChannel{c}
	for i := range f.channels {
		switch other := &f.channels[i]; {
		case i == at || other.doc.Class != doc.Class:
		case other.doc.Unedited() && c.doc.Class != doc.Class:
			vacated = append(vacated, other)
		case other.doc.Name == doc.Name:
			refuse(r, record.StatusExists, "another channel of that class is called %q here", doc.Name)
			return false, nil
		}
	}
	if !validChannel(doc, f, r) {
		return false, nil
	}
	for _, c := range vacated {
		if empty, err := m.emptyChannel(c); !empty {
			return false, err
		}
	}
	for _, other := range vacated[1:] {
		other.doc.Class = c.doc.Class
	}
	for _, c := range vacated {
		c.state.Revision = 0
		c.startBackfill()
	}
	return true, nil
}

// maxEmptied bounds the records that one operation removes from a channel.
const maxEmptied = 1024

// emptyChannel removes records from a channel without a feed record, and reports whether none is left. Only a fenced region may do
// that, because peers then take a snapshot of its next incarnation. That also backfills the channel, in case it is never replaced.
func (m *machine) emptyChannel(c *ownChannel) (empty bool, err error) {
	from := record.AppendExportedKey(nil, c.doc.ID, nil)
	to := record.PrefixSuccessor(bytes.Clone(from))
	c.state.Step, c.state.Backfilling, c.state.Next, c.dirty = 0, false, nil, true
	for range maxEmptied {
		key, value, found, err := m.kv.First(from, to)
		if err != nil || !found {
			return err == nil, err
		}
		row, err := record.DecodeExported(value)
		if err != nil {
			return false, err
		}
		c.state.Digest.Remove(row.Element)
		c.state.Records--
		from = bytes.Clone(key)
		if err := m.kv.Delete(from); err != nil {
			return false, err
		}
	}
	return false, nil
}

// canRestoreChannel checks a document from a peer against the region's channels. at is the index of the channel, or
// -1.
func canRestoreChannel(f *federation, at int, doc *record.Channel, r *record.Result) bool {
	twin := func(c ownChannel) bool {
		return c.doc.ID != doc.ID && c.doc.Class == doc.Class && c.doc.Name == doc.Name
	}
	switch {
	case f.row.Fence != record.FenceHealing:
		refuse(r, record.StatusStale, "the region does not heal")
	case doc.ID == 0 || doc.ID == ^uint32(0):
		refuse(r, record.StatusInvalid, "there is no channel %d", doc.ID)
	case at >= 0 && doc.Generation <= f.channels[at].doc.Generation:
		refuse(r, record.StatusStale, "the document of channel %d that is here is not older", doc.ID)
	case at >= 0 && doc.Class != f.channels[at].doc.Class:
		refuse(r, record.StatusExists, "channel %d is of another class here", doc.ID)
	case at < 0 && len(f.channels) >= record.MaxChannels:
		refuse(r, record.StatusTooLarge, "the region has %d channels; that is the limit", record.MaxChannels)
	case slices.ContainsFunc(f.channels, twin):
		refuse(r, record.StatusExists, "another channel of that class is called %q here", doc.Name)
	default:
		return validChannel(doc, f, r)
	}
	return false
}
