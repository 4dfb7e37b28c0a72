package heal

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"supercluster/federation/local"
	"supercluster/region/record"
	"supercluster/region/state"
)

// A region may have been restored from data that is older than one of its channels, or than a change of one. Peers that have the channel also have its
// document, signed by this region. The newest document is written back, and then the records of the channel are restored like all others.

// newestDocument returns the newest document of a channel that peers have, or nil.
func newestDocument(from []source) (newest *record.Channel) {
	for i := range from {
		// A peer can have received one of the first channels of a region without data, before that was fenced.
		doc := from[i].document
		if doc != nil && (newest == nil || doc.Generation > newest.Generation || newest.YieldsTo(doc) && !doc.Unedited()) {
			newest = doc
		}
	}
	return newest
}

// ownDocument decodes the document of a channel of this region; nil if this region did not sign it.
func (f *Healer) ownDocument(channel uint32, encoded []byte) *record.Channel {
	doc, err := record.DecodeChannelDocument(encoded)
	if err != nil || doc.Region != f.here.Identity.RegionID || doc.Channel.ID != channel ||
		!f.peers.Signed(doc.Region, doc.Signed(), doc.Signature) {
		return nil
	}
	return &doc.Channel
}

// documents writes back the documents that are newer at peers than here, and returns the channels to
// recover. A channel that cannot be created again blocks the healing, but its records are recovered.
func (h *healing) documents(ctx context.Context, found map[uint32][]source) (all []record.Channel, err error) {
	if all, err = h.replaceFirstChannels(ctx, found); err != nil {
		return nil, err
	}
	for _, id := range slices.Sorted(maps.Keys(found)) {
		doc, at := newestDocument(found[id]), slices.IndexFunc(all, func(c record.Channel) bool { return c.ID == id })
		switch {
		case doc == nil && at < 0:
			h.lostChannel(id, "no reachable peer has a document for this channel that is signed by this region")
		case doc != nil && at >= 0 && (all[at].Class != doc.Class || all[at].YieldsTo(doc)):
			h.lostChannel(id, fmt.Sprintf("it is %s of class %s here, but %s of class %s in the peers",
				all[at].Name, all[at].Class.Name(), doc.Name, doc.Class.Name()))
			if all[at].Class != doc.Class { // its copy would be read as that of another class
				all = slices.Delete(all, at, at+1)
			}
		case doc == nil || at >= 0 && all[at].Generation >= doc.Generation:
		case at < 0:
			if all = append(all, *doc); h.bringBackDocument(ctx, doc) {
				h.Recreated = append(h.Recreated, id)
			}
		default:
			all[at] = *doc
			h.bringBackDocument(ctx, doc)
		}
	}
	h.reportUnconfirmed(all, found)
	return all, nil
}

// reportUnconfirmed blocks the healing for a first channel that no peer has, if it may export more than the lost channels did.
func (h *healing) reportUnconfirmed(all []record.Channel, found map[uint32][]source) {
	// The control channel has the first ID unless an operator has created a channel before it.
	renumbered := slices.ContainsFunc(all, func(d record.Channel) bool {
		return d.Class == record.ClassControl && d.Unedited() && d.ID != 1 && len(found[d.ID]) > 0
	})
	for _, c := range all {
		narrower := func(d record.Channel) bool { return d.Class == c.Class && !d.Unedited() && len(found[d.ID]) > 0 }
		if c.Unedited() && len(found[c.ID]) == 0 && (renumbered || slices.ContainsFunc(all, narrower)) {
			h.lostChannel(c.ID, fmt.Sprintf("no peer has it, and it exports all records of class %s when the fence ends; "+
				"then restrict it with `supercluster federation channel put`", c.Class.Name()))
		}
	}
}

// replaceFirstChannels writes back the documents whose IDs this region has since given to its first channels, and returns all channels.
func (h *healing) replaceFirstChannels(ctx context.Context, found map[uint32][]source) (all []record.Channel, err error) {
	var level uint32
	read := func(r state.Reader) (err error) {
		if level, err = state.AppliedLevel(r); err == nil {
			all, err = state.Channels(r)
		}
		return err
	}
	err = h.f.here.Read(read)
	for i := 0; err == nil && level >= record.LevelSurvival && i < len(all); i++ {
		if doc := newestDocument(found[all[i].ID]); doc != nil && all[i].YieldsTo(doc) && h.bringBackDocument(ctx, doc) {
			err = h.f.here.Read(read) // another channel may have changed its class
		}
	}
	return all, err
}

// bringBackDocument writes a document, and reports whether that succeeded.
func (h *healing) bringBackDocument(ctx context.Context, doc *record.Channel) bool {
	_, err := h.f.here.Propose(ctx, record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: *doc, Writer: h.writer()}})
	if err != nil && !local.TooLate(err) { // a conflict means that an earlier attempt succeeded
		h.lostChannel(doc.ID, fmt.Sprintf("%s of class %s could not be recreated: %v", doc.Name, doc.Class.Name(), err))
		return false
	}
	h.f.here.Log.Warn("recovered a channel document from a peer", "channel", doc.ID, "name", doc.Name, "class", doc.Class.Name())
	return true
}

func (h *healing) lostChannel(id uint32, why string) {
	h.Report.Lost = append(h.Report.Lost, fmt.Sprintf("channel %d: %s", id, why))
	h.blocked("", reviewLoss, "channel %d: %s", id, why)
}

// channelLosses returns the lines of the report about channels that did not exist in the restored data.
func (h *healing) channelLosses(r state.Reader) (lines []string, err error) {
	all, err := state.Channels(r)
	for _, c := range all {
		if slices.Contains(h.Recreated, c.ID) {
			lines = append(lines, fmt.Sprintf("channel %d, %s of class %s, is newer than the state that this region started from: records deleted since then that were in no other channel have reappeared",
				c.ID, c.Name, c.Class.Name()))
		}
	}
	return lines, err
}
