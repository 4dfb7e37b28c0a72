package heal

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/upgrade/normalize"
)

// merged is the decision about one record that a peer's copy has or lacks.
type merged struct {
	key       record.FeedKey
	ops       []record.TxnOp
	unchanged record.Compare // the condition of ops
	// kept is set if a newer local change wins, and unplaced if this region cannot write the record.
	kept, unplaced bool
	guessed        bool // see verdict
}

// localSpace is a federated namespace with its numbers in this region.
type localSpace struct {
	*record.FederatedNamespace
	tenant, namespace uint32
}

// readSpaces returns the namespaces that are federated here.
func readSpaces(r state.Reader) (map[space]*localSpace, error) {
	all := map[space]*localSpace{}
	return all, state.EachFederated(r, func(tenant, namespace uint32, ns *record.FederatedNamespace) error {
		all[space{ns.Tenant, ns.Namespace}] = &localSpace{ns, tenant, namespace}
		return nil
	})
}

// overtaken reports whether a record was recovered from a newer copy of another channel.
func (l *loss) overtaken(k *record.FeedKey) bool {
	return slices.ContainsFunc(l.h.channels, func(c record.Channel) bool {
		if c.ID == l.channel.ID || c.Class != l.channel.Class || !c.Selector.Picks(k) {
			return false
		}
		other := l.h.head(c.ID)
		return cmp.Or(cmp.Compare(other.Position.Incarnation, l.head.Position.Incarnation), cmp.Compare(other.Revision, l.head.Revision)) > 0
	})
}

// keepUnknown sets aside a record of the old data that is about to be replaced, if the copy is from
// a later incarnation that never had it, or if no revision shows which version is newer.
func (l *loss) keepUnknown(r state.Reader, m *merged, mine *record.Record) error {
	h := l.h
	if m.guessed && mine.ModifyRevision > 0 {
		return m.setAside(r, mine)
	}
	known := entryOf(h.Recovered, h.row.Incarnation).GetChannels()[l.channel.ID]
	if l.head.Position.Incarnation <= h.row.Incarnation || mine.Origin != (record.Origin{}) || mine.ModifyRevision <= known || mine.ModifyRevision > h.StartedData {
		return nil
	}
	return m.setAside(r, mine)
}

// merge decides what to do with an item of the copy. An item without an entry is missing there.
func (l *loss) merge(r state.Reader, item record.FeedItem) (m merged, err error) {
	if m.key, err = record.DecodeFeedKey(item.Key); err != nil || l.overtaken(&m.key) {
		return m, err
	}
	if m.key.Kind.Row().Class == record.ClassControl { // sent under this ID before the fence; see record.Channel.YieldsTo
		return m, nil
	}
	if l.spaces == nil {
		l.spaces, err = readSpaces(r)
	}
	in := l.spaces[space{m.key.Tenant, m.key.Namespace}]
	if m.unplaced = in == nil; err != nil || m.unplaced {
		return m, err
	}
	key := record.Key{Shard: record.ShardData, Tenant: in.tenant, Namespace: in.namespace, Kind: m.key.Kind, Name: m.key.Name}
	if m.key.Regional {
		key.Scope = record.ScopeRegion
	}
	mine, found, err := state.Get(r, key, 0)
	if err != nil {
		return m, err
	}
	if !found {
		mine = record.Record{Key: key}
	}
	m.unchanged = record.Compare{Key: key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: mine.ModifyRevision}
	if item.Entry != nil {
		err = l.mergePresent(r, &m, in, &mine, item.Entry)
	} else if found && l.selector.Picks(&m.key) {
		err = l.mergeMissing(r, &m, in, &mine)
	}
	return m, err
}

func (l *loss) decide(r state.Reader, m *merged, mine *record.Record, theirs uint64) error {
	v, err := l.changedHere(r, mine.Key, theirs)
	if v.guessed && l.fork.shared.revision == 0 { // the shared entry may have been trimmed here
		var old bool
		// A deletion leaves no sequence, but one after the fork would not precede the first own entry.
		if old, err = l.fork.exportedBefore(r, l.channel.ID, &m.key); old || mine.ModifyRevision == 0 && l.fork.adjacent() {
			v = verdict{}
		}
	}
	m.kept, m.guessed = v.newer, v.guessed
	return err
}

// mergePresent recovers a record of the copy. If the name has a newer local version or another home
// by now, the record is set aside, because the next incarnation removes it from the peers.
func (l *loss) mergePresent(r state.Reader, m *merged, in *localSpace, mine *record.Record, encoded []byte) error {
	entry, err := record.DecodeFeedEntry(encoded)
	if err != nil {
		return err
	}
	home := m.key.Regional || in.Home(m.key.Name).Home == state.AliasSelf
	equal := mine.ModifyRevision > 0 && normalize.SameValue(mine.Key.Kind, mine.Value, entry.Value) &&
		mine.Attributes.Format == entry.Attributes.Format
	switch {
	case !home && len(l.h.found.Obstacles) > 0: // the placement may still be recovered
		m.unplaced = true
		return nil
	case equal && (!home || mine.Origin == record.Origin{}):
		return nil
	}
	if err := l.decide(r, m, mine, entry.Revision); err != nil {
		return err
	}
	if home && !m.kept {
		m.ops = []record.TxnOp{{Type: record.TxnPut, Key: mine.Key, Value: entry.Value, Attributes: entry.Attributes}}
		return l.keepUnknown(r, m, mine)
	}
	return m.setAside(r, &record.Record{Key: mine.Key, ModifyRevision: entry.Revision, Value: entry.Value, Attributes: entry.Attributes})
}

// mergeMissing deletes a record that the copy lacks, unless the copy may never have had it.
func (l *loss) mergeMissing(r state.Reader, m *merged, in *localSpace, mine *record.Record) (err error) {
	if mine.Key.Kind == record.KindSuperseded {
		return nil // it may be a last copy, which only an operator discards
	}
	if err := l.decide(r, m, mine, 0); err != nil || m.kept {
		return err
	}
	if l.head.Position.Incarnation == l.h.row.Incarnation && l.head.Revision < mine.ModifyRevision && mine.ModifyRevision <= l.h.StartedData {
		return nil // the copy is from another history, in which the record was never written
	}
	placement := placementKey(space{in.Tenant, in.Namespace}, "")
	if !m.key.Regional {
		if slices.ContainsFunc(l.h.postponed, func(prefix string) bool { return strings.HasPrefix(placement.Name+m.key.Name, prefix) }) {
			return nil // it left the channel because another region adopted it
		}
		placement.Name += in.Home(m.key.Name).Prefix
	}
	placed, _, err := state.Get(r, placement, 0)
	if err != nil {
		return err
	}
	if placed.ModifyRevision <= l.h.StartedSystem && mine.ModifyRevision <= l.h.StartedData { // not written by an earlier round
		if later, err := l.fork.exportedAfter(r, l.channel.ID, &m.key); err != nil || later {
			return err // the record entered the channel after the fork, but before this process started
		}
	}
	if placed.ModifyRevision > l.h.StartedSystem && !l.h.sameHomeAtStart(r, &placed) {
		// The record entered the channel with a placement that the old data did not have.
		adopted := &pb.StoredAdoption{}
		_ = proto.Unmarshal(placed.Value, adopted) // an unreadable placement is no adoption
		complete := record.FeedPosition{Incarnation: adopted.GetIncarnation(), Sequence: adopted.GetSequences()[l.channel.ID]}
		switch {
		case !placed.Attributes.Writer.Recovers():
			return nil // the placement is newer than the copy
		case len(adopted.GetFrom()) == 0: // the peer may have received only a part of the backfill
			err = m.setAside(r, mine)
		case complete.Incarnation == 0 || complete.After(l.head.Position):
			return nil // the peer has only a part of the adopted records
		}
	}
	if err == nil && len(m.ops) == 0 {
		err = l.keepUnknown(r, m, mine)
	}
	m.ops = append(m.ops, record.TxnOp{Type: record.TxnDelete, Key: mine.Key})
	return err
}

// sameHomeAtStart reports whether the old data had a placement with the same home. It is false if
// that cannot be determined.
func (h *healing) sameHomeAtStart(r state.Reader, placed *record.Record) bool {
	old, found, err := state.Get(r, placed.Key, h.StartedSystem)
	return err == nil && found && old.Attributes.Flags == placed.Attributes.Flags
}

// setAside keeps a version of a placed record for `federation superseded`.
func (m *merged) setAside(r state.Reader, rec *record.Record) error {
	if m.key.Regional {
		return nil
	}
	for revision := rec.ModifyRevision; ; revision++ { // revisions repeat across incarnations
		key := record.SupersededKey(rec.Key, revision)
		have, found, err := state.Get(r, key, 0)
		if err != nil || found && bytes.Equal(have.Value, rec.Value) {
			return err
		}
		if !found {
			m.ops = append(m.ops, record.TxnOp{Type: record.TxnPut, Key: key, Value: rec.Value, Attributes: record.Attributes{Format: rec.Attributes.Format}})
			return nil
		}
	}
}
