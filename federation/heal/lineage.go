package heal

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// The lineage in a region's document states which writes of its earlier incarnations it still has.
// Peers rely on it to discard copies, and sessions to trust a token, so it must never claim too much.

// maxLineage bounds the incarnations in a lineage.
const maxLineage = 16

// entryOf returns the entry of an incarnation, or nil.
func entryOf(all []*pb.RecoveredIncarnation, incarnation uint64) *pb.RecoveredIncarnation {
	for _, e := range all {
		if e.GetIncarnation() == incarnation {
			return e
		}
	}
	return nil
}

// restored reports whether the region started from a backup, and so was fenced from its start.
func (h *healing) restored() bool { return entryOf(h.Recovered, h.row.Incarnation).GetRevision() > 0 }

// beginLineage notes what the old data contains.
func (h *healing) beginLineage(fromBackup bool) error {
	doc, _, err := h.f.peers.StoredSelf()
	if err != nil {
		return err
	}
	own := &pb.RecoveredIncarnation{Incarnation: h.row.Incarnation}
	h.Recovered = append(slices.DeleteFunc(doc.GetRecovered(), func(e *pb.RecoveredIncarnation) bool {
		return e.GetIncarnation() >= own.GetIncarnation()
	}), own)
	if !fromBackup {
		return nil
	}
	// The restore has raised the revision, and other nodes may have written since.
	if revision, ok := h.row.RestoredRevision(); ok {
		h.StartedData, h.Report.Revision = revision, revision
	}
	own.Revision = h.StartedData
	if earlier := entryOf(h.saved.GetRecovered(), own.GetIncarnation()); earlier != nil {
		own.Revision = min(own.GetRevision(), earlier.GetRevision()) // the backup was taken during a healing
	}
	return nil
}

// inheritLineage takes over what a later incarnation has stated about its channels.
func (h *healing) inheritLineage(later []*pb.RecoveredIncarnation) {
	for _, e := range later {
		if have := entryOf(h.Recovered, e.GetIncarnation()); have != nil {
			have.Channels = e.GetChannels()
		} else {
			h.Recovered = append(h.Recovered, &pb.RecoveredIncarnation{Incarnation: e.GetIncarnation(), Channels: e.GetChannels()})
		}
	}
}

// lineage returns the lineage of the next incarnation.
func (h *healing) lineage(channels []record.Channel) (all []*pb.RecoveredIncarnation) {
	for _, e := range h.Recovered {
		e = proto.CloneOf(e)
		// An inherited statement holds only for the channels that were recovered from a later incarnation.
		maps.DeleteFunc(e.Channels, func(channel uint32, _ uint64) bool {
			return e.GetIncarnation() >= max(h.row.Incarnation, h.head(channel).Position.Incarnation)
		})
		all = append(all, e)
	}
	note := func(incarnation uint64, channel uint32, revision uint64) {
		e := entryOf(all, incarnation)
		if e == nil {
			e = &pb.RecoveredIncarnation{Incarnation: incarnation}
			all = append(all, e)
		}
		if e.Channels == nil {
			e.Channels = map[uint32]uint64{}
		}
		e.Channels[channel] = max(e.Channels[channel], revision)
	}
	for _, c := range channels { // later healings inherit only the statements about channels
		if h.restored() && c.Class != record.ClassControl && h.head(c.ID).Position.Incarnation <= h.row.Incarnation {
			note(h.row.Incarnation, c.ID, entryOf(h.Recovered, h.row.Incarnation).GetRevision())
		}
	}
	for channel, revision := range h.contained {
		if h.Heads[channel] == nil {
			note(h.row.Incarnation, channel, revision)
		}
	}
	for channel := range h.Heads {
		head := h.head(channel)
		if head.Position.Incarnation > h.row.Incarnation {
			for _, e := range all {
				e.Revision = 0 // that incarnation may have lacked writes of the backup, which are now undone
			}
		}
		note(head.Position.Incarnation, channel, head.Revision)
	}
	slices.SortFunc(all, func(a, b *pb.RecoveredIncarnation) int { return cmp.Compare(a.GetIncarnation(), b.GetIncarnation()) })
	return all[max(0, len(all)-maxLineage):]
}
