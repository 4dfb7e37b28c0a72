package heal

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// verdict says whether the local version of a record is newer than that in a peer's copy.
type verdict struct {
	newer bool
	// guessed is set if no revision orders the two, so that neither may be discarded.
	guessed bool
}

// changedHere decides whether this region has changed a record since it started from old data.
// theirs is the record's revision in the copy, or 0 if the copy lacks it or it is a setting.
func (l *loss) changedHere(r state.Reader, k record.Key, theirs uint64) (verdict, error) {
	change, err := state.LastChange(r, k)
	switch {
	case err != nil || change.Revision == 0 || change.Imported || change.Writer.Recovers():
		return verdict{}, err
	case k.Shard == record.ShardSystem && change.Writer.Actor == "federation":
		return verdict{}, nil // derived from the old data, not decided by an operator
	case k.Shard == record.ShardData && change.Revision > l.h.Report.Revision && !k.Kind.Row().Class.Registers():
		return verdict{}, nil // the fence admits only the changes that healing causes
	}
	if newer, known := l.order(k, change.Revision, theirs); known {
		return verdict{newer: newer}, nil
	}
	// The logs do not overlap. A write that precedes this process cannot be dated after the healing began.
	written := change.Writer.Time
	return verdict{newer: l.head.Time > 0 && written > l.head.Time && written <= l.h.Report.GetAt().AsTime().UnixNano(), guessed: true}, nil
}

// order places a local revision of a record before or after the start from old data, without clocks.
func (l *loss) order(k record.Key, revision, theirs uint64) (newer, known bool) {
	started := l.h.StartedData
	if k.Shard == record.ShardSystem {
		started = l.h.StartedSystem
	}
	switch {
	case revision > started || l.h.restored():
		return revision > started, true
	case l.head.Position.Incarnation != l.h.row.Incarnation:
		return false, false // revisions repeat across incarnations
	case revision <= l.fork.shared.revision:
		return false, true
	case l.fork.own.revision > 0 && revision >= l.fork.own.revision:
		return true, true
	case l.unpublished != nil:
		return l.unpublished[k], true
	case revision > l.head.Revision || theirs > 0 && revision >= theirs:
		return true, true // a history that contained the change would have a higher revision
	}
	return false, false
}

// findUnpublished notes the settings that differ from the last setup that both logs have. A setting
// reaches the log only with the next document, so its revision can lie between the two marks of the fork.
func (s *lostSetup) findUnpublished(r state.Reader) error {
	shared, err := publishedSetup(r, s.from.channel.ID, s.from.fork.shared.sequence)
	if err != nil || shared == nil {
		return err
	}
	current, err := readSetup(r)
	changed := map[record.Key]bool{}
	for _, now := range current.GetPeers() {
		var was *pb.PeerSetup
		if at := slices.IndexFunc(shared.GetPeers(), func(p *pb.PeerSetup) bool { return p.GetId() == now.GetId() }); at >= 0 {
			was = shared.GetPeers()[at]
		}
		id, _ := peering.ParseID(now.GetId())
		for _, k := range peering.SetupKeys(id) {
			changed[k] = was.GetRemoved() != now.GetRemoved() || !bytes.Equal(was.GetFeedKey(), now.GetFeedKey())
		}
		changed[importKey(now)] = !bytes.Equal(was.GetImportSelector(), now.GetImportSelector())
		for _, links := range []map[string]string{was.GetLinks(), now.GetLinks()} {
			for remote, uid := range links {
				changed[linkKey(now, remote)] = was.GetLinks()[remote] != now.GetLinks()[remote]
				changed[accessKey(s.tenants[uid], now)] = was.GetAcceptsAccess()[uid] != now.GetAcceptsAccess()[uid]
			}
		}
	}
	s.from.unpublished = changed
	return err
}

func importKey(p *pb.PeerSetup) record.Key { return settingKey("import/" + p.GetId()) }

func linkKey(p *pb.PeerSetup, remote string) record.Key {
	return settingKey("link/" + p.GetId() + "/" + remote)
}

// publishedSetup returns the setup that a control channel had at a sequence, or nil.
func publishedSetup(r state.Reader, channel uint32, sequence uint64) (*pb.RegionSetup, error) {
	for ; sequence > 0; sequence-- {
		logged, err := logEntry(r, channel, sequence)
		if err != nil || logged.Sequence == 0 {
			return nil, err
		}
		for _, c := range logged.Changes {
			if k, err := record.DecodeFeedKey(c.Key); err == nil && k.Kind == record.KindRegion && c.Op == record.FeedPut {
				doc := new(pb.Region)
				entry, err := record.DecodeFeedEntry(c.Entry)
				err = cmp.Or(err, proto.Unmarshal(entry.Value, doc))
				return doc.GetSetup(), err
			}
		}
	}
	return nil, nil
}

// costsChangedHere reports whether an operator has changed a cost since the start from old data. The
// last writer of the document does not show that, because the region also updates it by itself.
func (s *lostSetup) costsChangedHere(r state.Reader) (bool, error) {
	key := registry.RegionRecordKey(s.f.here.Identity.RegionID)
	versions, err := state.History(r, key, 0)
	for i := 0; i+1 < len(versions); i++ {
		if newer, _ := s.from.order(key, versions[i].ModifyRevision, 0); !newer {
			break
		}
		now, was := new(pb.Region), new(pb.Region)
		change, err := state.ChangeAt(r, key.Shard, versions[i].ModifyRevision)
		if err := cmp.Or(err, proto.Unmarshal(versions[i].Value, now), proto.Unmarshal(versions[i+1].Value, was)); err != nil {
			return false, err
		}
		writer := cmp.Or(change.Writer, versions[i].Attributes.Writer)
		if !writer.Recovers() && !proto.Equal(&pb.Region{Costs: now.GetCosts()}, &pb.Region{Costs: was.GetCosts()}) {
			return true, nil
		}
	}
	return false, err
}

// oldThrough returns a data revision up to which all writes precede the start from old data.
func (h *healing) oldThrough(ctx context.Context, s *survey) (revision uint64) {
	if h.restored() {
		return h.StartedData
	}
	for i := range h.channels {
		if c := &h.channels[i]; c.Class != record.ClassControl && len(s.sources[c.ID]) > 0 {
			found, _ := h.findFork(ctx, c, s.sources[c.ID][0].u) // without it, more records are set aside
			revision = max(revision, found.shared.revision)
		}
	}
	return revision
}
