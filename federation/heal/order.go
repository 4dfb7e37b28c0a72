package heal

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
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
	case err != nil || change.Revision == 0 || change.Imported || local.Recovers(change.Writer):
		return verdict{}, err
	case k.Shard == record.ShardSystem && change.Writer.Actor == "federation":
		return verdict{}, nil // derived from the old data, not decided by an operator
	case k.Shard == record.ShardData && change.Revision > l.h.Report.Revision && !k.Kind.Row().Class.Registers():
		return verdict{}, nil // the fence admits only the changes that healing causes
	}
	if newer, known := l.order(k, change.Revision, theirs); known {
		return verdict{newer: newer}, nil
	}
	return verdict{newer: l.seemsLater(k, change.Revision, change.Writer.Time), guessed: true}, nil
}

// seemsLater reports whether a write follows the first start after which the region reached no peer. That is only a guess,
// because the old data itself may have been copied during such an isolation.
func (l *loss) seemsLater(k record.Key, revision uint64, written int64) bool {
	isolated := l.h.IsolatedData
	if k.Shard == record.ShardSystem {
		isolated = l.h.IsolatedSystem
	}
	if isolated == nil {
		return l.datedLater(k, written)
	}
	return revision > *isolated
}

// datedLater guesses from its timestamp whether a write is newer than the copy. It is the last resort for
// data without peers, which can be an empty start or precede the peering.
func (l *loss) datedLater(k record.Key, written int64) bool {
	if k.Shard == record.ShardSystem && l.fork.shared.sequence > 0 {
		return false // clocks have no effect on settings if the logs overlap
	}
	// A write that precedes this process cannot be dated after the healing began.
	return l.head.Time > 0 && written > l.head.Time && written <= l.h.Report.GetAt().AsTime().UnixNano()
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
	case revision > l.head.Revision || theirs > 0 && revision >= theirs:
		return true, true // a history that contained the change would have a higher revision
	}
	return false, false
}

// effect is what restoring a setting does to a peer's access. A setting reaches the log only with the
// next document, so one between the marks of the fork may be old or new. The removal then wins.
type effect int

const (
	neutral effect = iota
	grants
	revokes
)

// keeps reports whether the local version of a setting wins.
func (v verdict) keeps(restoring effect) bool {
	if v.guessed && restoring != neutral {
		return restoring == grants
	}
	return v.newer
}

func findPeer(setup *pb.RegionSetup, id string) *pb.PeerSetup {
	if at := slices.IndexFunc(setup.GetPeers(), func(p *pb.PeerSetup) bool { return p.GetId() == id }); at >= 0 {
		return setup.GetPeers()[at]
	}
	return nil
}

func (s *lostSetup) peerEffect(want *pb.PeerSetup) effect {
	switch {
	case want.GetRemoved():
		return revokes
	case findPeer(s.local, want.GetId()).GetRemoved():
		return grants
	case bytes.Equal(want.GetFeedKey(), findPeer(s.shared.GetSetup(), want.GetId()).GetFeedKey()):
		return grants // if the key differs here, it has replaced that of the copy
	}
	return neutral
}

func selectorEffect(have *pb.PeerSetup, want record.Selector) effect {
	mine, _ := record.DecodeSelectorRow(have.GetImportSelector()) // it fails only if there is none
	switch {
	case covers(mine, want):
		return revokes
	case covers(want, mine):
		return grants
	}
	return neutral
}

// covers reports whether a selector picks everything that another one picks.
func covers(wide, narrow record.Selector) bool {
	for _, n := range narrow {
		key := &record.FeedKey{Tenant: n.Tenant, Namespace: n.Namespace, Kind: n.Kind, Name: n.Name}
		if !slices.ContainsFunc(wide, func(w record.Term) bool { return (n.Exact || !w.Exact) && record.Selector{w}.Picks(key) }) {
			return len(wide) == 0
		}
	}
	return len(narrow) > 0 || len(wide) == 0
}

func importKey(p *pb.PeerSetup) record.Key { return settingKey("import/" + p.GetId()) }

func linkKey(p *pb.PeerSetup, remote string) record.Key {
	return settingKey("link/" + p.GetId() + "/" + remote)
}

// findShared reads the last document that both logs have. If its entry is trimmed, it uses the
// document's history, which also provides a revision before the fork.
func (s *lostSetup) findShared(r state.Reader) (err error) {
	at, key := &s.from.fork, registry.RegionRecordKey(s.f.here.Identity.RegionID)
	if s.shared, err = publishedDocument(r, s.from.channel.ID, at.shared.sequence); err != nil || s.shared != nil || s.doc.GetName() == "" {
		return err
	}
	versions, err := state.History(r, key, 0)
	for i := range versions {
		if revision := versions[i].ModifyRevision; revision <= at.shared.revision || at.adjacent() && revision < at.own.revision {
			s.shared, at.shared.revision = new(pb.Region), max(at.shared.revision, revision)
			return proto.Unmarshal(versions[i].Value, s.shared)
		}
	}
	return err
}

// publishedDocument returns the document that a control channel had at a sequence, or nil.
func publishedDocument(r state.Reader, channel uint32, sequence uint64) (*pb.Region, error) {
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
				return doc, err
			}
		}
	}
	return nil, nil
}

// forks has the fork of each data channel, by its ID.
type forks map[uint32]fork

func (h *healing) findDataForks(ctx context.Context, s *survey) forks {
	all := forks{}
	for i := range h.channels {
		if c := &h.channels[i]; c.Class != record.ClassControl && len(s.sources[c.ID]) > 0 {
			all[c.ID], _ = h.findFork(ctx, c, s.sources[c.ID][0].u) // without it, more records are set aside
		}
	}
	return all
}

// inOldData reports whether a placed record certainly precedes the start from old data.
func (s *lostSetup) inOldData(r state.Reader, all forks, in *localSpace, rec *record.Record) bool {
	if s.restored() {
		return rec.ModifyRevision <= s.StartedData
	}
	key := &record.FeedKey{Tenant: in.Tenant, Namespace: in.Namespace, Kind: rec.Key.Kind, Name: rec.Key.Name, Regional: rec.Key.Scope == record.ScopeRegion}
	for channel, at := range all {
		if rec.ModifyRevision <= at.shared.revision {
			return true
		}
		if before, err := at.exportedBefore(r, channel, key); err == nil && before {
			return true
		}
	}
	return false
}
