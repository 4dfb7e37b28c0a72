package heal

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"supercluster/federation/local"
	"supercluster/region/record"
)

// A region may have been restored from data that is older than one of its channels, or than a change of one. Peers that have the channel also have its
// document, signed by this region. The newest document is written back, and then the records of the channel are restored like all others.

// newestDocument returns the newest document of a channel that peers have, or nil.
func newestDocument(from []source) (newest *record.Channel) {
	for i := range from {
		if doc := from[i].document; doc != nil && (newest == nil || doc.Generation > newest.Generation) {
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

// documents writes back the documents that are newer at peers than here, and returns the channels that did not exist here. The report names a channel that
// cannot be made again. Its records are restored anyway if a document says its class.
func (h *healing) documents(ctx context.Context, found map[uint32][]source) (young []record.Channel, err error) {
	for _, id := range slices.Sorted(maps.Keys(found)) {
		doc, have := newestDocument(found[id]), h.channels[id]
		switch {
		case doc == nil && have == nil:
			h.lostChannels[id] = "no reachable peer has a document for this channel that is signed by this region"
			continue
		case doc == nil || have != nil && have.Generation >= doc.Generation:
			continue
		}
		if err := h.bringBackDocument(ctx, doc); err != nil {
			return nil, err
		}
		h.channels[id] = doc
		if have == nil {
			h.young[id] = doc
			young = append(young, *doc)
		}
	}
	return young, nil
}

// bringBackDocument writes a document, or records for the report why that failed.
func (h *healing) bringBackDocument(ctx context.Context, doc *record.Channel) error {
	op := record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: *doc, Writer: record.Writer{
		Actor: "federation", Message: "recovered from a peer", Time: h.f.here.Now().UnixNano(),
	}}}
	_, err := h.f.here.Propose(ctx, op)
	switch {
	case passes(err):
		return fmt.Errorf("%w: %w", errNotNow, err)
	case err == nil, local.TooLate(err): // a conflict means that an earlier try succeeded and its answer was lost
		delete(h.lostChannels, doc.ID)
		h.f.here.Log.Warn("recovered a channel document from a peer", "channel", doc.ID, "name", doc.Name, "class", doc.Class.Name())
	default:
		h.lostChannels[doc.ID] = fmt.Sprintf("%s of class %s could not be recreated: %v", doc.Name, doc.Class.Name(), err)
	}
	return nil
}

// channelLosses returns the lines of the report about channels that did not exist in the restored data.
func (h *healing) channelLosses() (lines []string) {
	for _, id := range slices.Sorted(maps.Keys(h.lostChannels)) {
		lines = append(lines, fmt.Sprintf("channel %d: %s", id, h.lostChannels[id]))
	}
	for _, id := range slices.Sorted(maps.Keys(h.young)) {
		if _, lost := h.lostChannels[id]; !lost {
			lines = append(lines, fmt.Sprintf("channel %d, %s of class %s, is newer than the state that this region started from: records deleted since then that were in no other channel have reappeared",
				id, h.young[id].Name, h.young[id].Class.Name()))
		}
	}
	return lines
}
