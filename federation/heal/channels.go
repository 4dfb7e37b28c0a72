package heal

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"supercluster/federation/local"
	"supercluster/federation/peering"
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
	for _, c := range all {
		if doc := newestDocument(found[c.ID]); doc != nil && !c.YieldsTo(doc) && !slices.Contains(h.Confirmed, c.ID) {
			h.Confirmed = append(h.Confirmed, c.ID)
		}
	}
	return all, nil
}

// undefined is the selector of a channel that waits for an operator. No namespace can have that name. An audience would not do,
// because a peer that is left out discards its copy, which may be the last one.
var undefined = record.Selector{{Namespace: "_undefined"}}

// unconfirmed returns the channels that offer their whole class to every peer, but that no peer has returned. The peers have other
// channels, so these may stand for lost ones with an audience.
func (h *healing) unconfirmed() (all []record.Channel, err error) {
	if len(h.Confirmed) == 0 || h.f.here.Identity.Group != nil { // nobody can edit the channels of a group
		return nil, nil
	}
	onlyGroups := true // they import no endpoints
	for peer, responded := range h.Asked {
		id, _ := peering.ParseID(peer)
		onlyGroups = onlyGroups && (!responded || h.f.peers.IsGroup(id))
	}
	all, err = h.ownChannels()
	return slices.DeleteFunc(all, func(c record.Channel) bool {
		return !c.Unedited() || slices.Contains(h.Confirmed, c.ID) || onlyGroups && c.Class >= record.ClassEndpoints
	}), err
}

// reportUnconfirmed blocks the healing for each unconfirmed channel.
func (h *healing) reportUnconfirmed() error {
	all, err := h.unconfirmed()
	for _, c := range all {
		h.blocked("", reviewLoss, "channel %d: no peer has it, so it may have been restricted; after `supercluster region unfence`, %s",
			c.ID, untilDefined(&c))
	}
	return err
}

func untilDefined(c *record.Channel) string {
	return fmt.Sprintf("it exports nothing until you define it with `supercluster federation channel put %s --class %s` "+
		"and --select or `--remove selector`",
		c.Name, c.Class.Name())
}

// closeUnconfirmed makes the unconfirmed channels export nothing. They no longer yield to a peer's document then, so it is called last.
func (h *healing) closeUnconfirmed(ctx context.Context) error {
	all, err := h.unconfirmed()
	for i := 0; err == nil && i < len(all); i++ {
		all[i].Selector = undefined
		err = h.writeDocument(ctx, &all[i]) // a channel that yields to a document of its own generation is emptied
	}
	return err
}

// ownChannels returns the channels of this region.
func (h *healing) ownChannels() (all []record.Channel, err error) {
	err = h.f.here.Read(func(r state.Reader) (err error) {
		all, err = state.Channels(r)
		return err
	})
	return all, err
}

// replaceFirstChannels writes back the documents whose IDs this region has since given to its first channels, and returns all channels.
func (h *healing) replaceFirstChannels(ctx context.Context, found map[uint32][]source) (all []record.Channel, err error) {
	all, err = h.ownChannels()
	for i := 0; err == nil && i < len(all); i++ {
		if doc := newestDocument(found[all[i].ID]); doc != nil && all[i].YieldsTo(doc) && h.bringBackDocument(ctx, doc) {
			all, err = h.ownChannels() // another channel may have changed its class
		}
	}
	return all, err
}

// writeDocument writes a document with its generation. Each operation empties only a part of a channel that yields to it.
func (h *healing) writeDocument(ctx context.Context, doc *record.Channel) error {
	op := record.Op{Type: record.OpSetChannel, SetChannel: &record.SetChannel{Channel: *doc, Writer: h.writer()}}
	for {
		if r, err := h.f.here.Propose(ctx, op); err != nil || r.ID != 0 {
			return err
		}
	}
}

// bringBackDocument writes a document, and reports whether that succeeded.
func (h *healing) bringBackDocument(ctx context.Context, doc *record.Channel) bool {
	err := h.writeDocument(ctx, doc)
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

// channelLosses returns the lines of the report about channels that did not exist in the restored data, or are undefined.
func (h *healing) channelLosses(r state.Reader) (lines []string, err error) {
	all, err := state.Channels(r)
	for _, c := range all {
		if slices.Equal(c.Selector, undefined) {
			lines = append(lines, fmt.Sprintf("the definition of channel %d: %s", c.ID, untilDefined(&c)))
		}
		if slices.Contains(h.Recreated, c.ID) {
			lines = append(lines, fmt.Sprintf("channel %d, %s of class %s, is newer than the state that this region started from: records deleted since then that were in no other channel have reappeared",
				c.ID, c.Name, c.Class.Name()))
		}
	}
	return lines, err
}
