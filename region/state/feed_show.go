package state

import (
	"bytes"
	"encoding/hex"
	"slices"

	"supercluster/region/record"
)

// shownChange is a change of this region's records that follows from an imported record.
type shownChange struct {
	key      record.Key
	entry    *record.FeedEntry // nil to delete the record
	sequence uint64
	feed     record.FeedKey // feed key of the deleted record
	// deleted is set if the home has deleted the record. Otherwise it is only hidden, and is retained
	// if a protection needs it.
	deleted bool
	// stored is a hidden record that this region adopts.
	stored *record.FeedEntry
}

// hideMoved hides an imported record where it was shown, unless it is still shown there.
func (m *machine) hideMoved(in *inbound, key []byte, old, next *record.Imported, local record.Key) error {
	if !old.Shown {
		return nil
	}
	k, err := record.DecodeFeedKey(key)
	if err != nil {
		return nil // such a record was never shown
	}
	was := localKey(in, &k, old)
	if next.Shown && was == local {
		return nil
	}
	in.shown = append(in.shown, shownChange{key: was, feed: k})
	return nil
}

// localKey returns the key of the local record that shows an imported one.
func localKey(in *inbound, k *record.FeedKey, row *record.Imported) record.Key {
	shard, _ := k.Kind.Shard()
	local := record.Key{Shard: shard, Tenant: row.Tenant, Namespace: row.Namespace, Kind: k.Kind, Name: k.Name}
	if k.Regional {
		local.Scope = in.alias
	}
	return local
}

// show decides whether and where an imported record is shown. It sets Shown, Quarantine, Tenant and Namespace.
func (m *machine) show(in *inbound, key []byte, row *record.Imported) (record.Key, *record.FeedEntry, error) {
	k, err := record.DecodeFeedKey(key)
	entry, err2 := record.DecodeFeedEntry(row.Entry)
	if err != nil || err2 != nil || !m.validScope(&k) {
		row.Quarantine = record.QuarantineMalformed
		return record.Key{}, nil, nil
	}
	if known, _, err := m.regionOf(in.alias); err != nil || known.Removed {
		return record.Key{}, nil, err
	}
	if k.Kind < record.FirstDataKind {
		m.showSystem(in, &k, &entry, row)
		return localKey(in, &k, row), &entry, nil
	}
	if ok, err := m.linked(in, &k, row); err != nil || !ok {
		return record.Key{}, nil, err
	}
	local := localKey(in, &k, row)
	if !k.Regional {
		if row.Quarantine, err = m.findCollision(in, local); err != nil || row.Quarantine != record.QuarantineNone {
			return local, nil, err
		}
	}
	row.Shown = true
	return local, &entry, nil
}

// validScope reports whether a record has the scope of its kind: a regional record must not be claimed as placed, or
// vice versa.
func (m *machine) validScope(k *record.FeedKey) bool {
	if row := m.rules.kind(k.Kind); row.Class != record.NeverLeaves {
		return k.Regional == (row.Scope == record.ScopeRegion)
	}
	return k.Kind != 0
}

// showSystem shows the records that a region has about itself. Other system records are stored and relayed, but not
// shown.
func (m *machine) showSystem(in *inbound, k *record.FeedKey, e *record.FeedEntry, row *record.Imported) {
	switch {
	case k.Tenant != [16]byte{} || k.Namespace != "":
		row.Quarantine = record.QuarantineMalformed
	case k.Kind == record.KindRegion && k.Name != hex.EncodeToString(in.region[:]):
		row.Quarantine = record.QuarantineNotHome
	case k.Kind == record.KindRegion:
		e.Attributes.Flags = uint64(in.alias)
		row.Shown = true
	case k.Kind == record.KindPlacement:
		row.Shown = true
	}
}

// linked sets the local tenant and namespace of an imported record. It returns false if the record is not shown,
// since either does not exist, the namespace is not federated here, or the import selector does not include it.
func (m *machine) linked(in *inbound, k *record.FeedKey, row *record.Imported) (bool, error) {
	if !in.selector.Picks(k) {
		return false, nil
	}
	at, err := m.localNamespaceOf(in, k)
	if err != nil || at.namespace == 0 {
		return false, err
	}
	ns, err := m.federatedNamespace(at.tenant, at.namespace)
	if err != nil || ns == nil {
		return false, err
	}
	row.Tenant, row.Namespace = at.tenant, at.namespace
	if k.Regional {
		return true, nil
	}
	p := ns.Home(k.Name)
	if p.Home != in.alias && p.From != in.alias { // records of a former home were adopted, so they need no attention
		row.Quarantine = record.QuarantineNotHome
	}
	return p.Home == in.alias, nil
}

// findCollision looks for a record of this region with the name of an imported placed one.
func (m *machine) findCollision(in *inbound, k record.Key) (record.Quarantine, error) {
	v, row, err := m.newest(k)
	if err != nil {
		return record.QuarantineNone, err
	}
	in.lookup = lastLookup{found: true, key: k, version: v, row: append(in.lookup.row[:0], row...)}
	if !v.live() {
		return record.QuarantineNone, nil
	}
	var rec record.Record
	if _, err := record.DecodeVersion(row, &rec); err != nil {
		return record.QuarantineNone, err
	}
	if rec.Origin == (record.Origin{}) {
		if p, err := m.placementOf(k); err != nil || p.From != AliasSelf { // a former home gives way: see handOver
			return record.QuarantineCollision, err
		}
	}
	return record.QuarantineNone, nil
}

// lastLookup is a result of newest.
type lastLookup struct {
	found   bool // there is a result
	key     record.Key
	version version
	row     []byte
}

// newestShown is newest for a record that is about to be shown. findCollision has usually just read it.
func (m *machine) newestShown(in *inbound, k record.Key) (v version, row []byte, err error) {
	if in.lookup.found && in.lookup.key == k {
		return in.lookup.version, in.lookup.row, nil
	}
	return m.newest(k)
}

// commitShown writes the changes in in.shown as one revision of each shard.
func (m *machine) commitShown(in *inbound, w record.Writer, t record.Trace, revision uint64) error {
	if err := m.handOver(in); err != nil {
		return err
	}
	for _, shard := range [2]uint32{record.ShardSystem, record.ShardData} {
		m.beginPlan(shard, w, t, "")
		m.plan.changes = slices.Grow(m.plan.changes, len(in.shown))
		m.plan.home, m.plan.homeAt = in.region, record.Position{Shard: shard, Revision: revision}
		for i := range in.shown {
			if c := &in.shown[i]; c.key.Shard == shard {
				if err := m.planShown(in, c); err != nil {
					return err
				}
			}
		}
		if err := m.commit(); err != nil {
			return err
		}
	}
	clear(in.shown)
	in.shown, in.lookup.found = in.shown[:0], false // the commit may have changed the record
	m.scratch.shown, in.protection = in.shown, Protection{}
	return nil
}

func (m *machine) planShown(in *inbound, s *shownChange) error {
	if _, twice := m.planned(s.key); twice {
		return nil // a hostile peer may have two records for the same place: the first one counts
	}
	before, row, err := m.newestShown(in, s.key)
	if err != nil {
		return err
	}
	mine := false // the present record came from this region's channels
	var rec record.Record
	if before.live() {
		if _, err := record.DecodeVersion(row, &rec); err != nil {
			return err
		}
		mine = rec.Origin.Home == in.region
	}
	entry, sequence, incarnation := s.entry, s.sequence, in.incarnation
	if entry == nil {
		if !mine {
			return nil
		}
		if Retainable(s.key.Kind) {
			rec.Value = bytes.Clone(rec.Value) // further reads invalidate the row
		}
		if entry, sequence, incarnation, err = m.shownElsewhere(in, s); err != nil {
			return err
		}
		switch {
		case entry == nil:
			deferred, err := deferral{m}.keep(in, s)
			if err != nil {
				return err
			}
			if kept, err := (retention{m}).keep(in, s, &rec); kept || deferred || err != nil {
				return err
			}
			m.addDelete(s.key, before)
			m.plan.changes[len(m.plan.changes)-1].deletedOrigin = deletionOrigin(m.plan.home, m.plan.homeAt.Revision, in.incarnation, &rec.Origin)
			return nil
		case before.head.Version == entry.Version && rec.Origin.HomeRevision == entry.Revision && bytes.Equal(rec.Value, entry.Value):
			return nil
		}
	}
	c := change{before: before, record: record.Record{
		Key: s.key, Value: bytes.Clone(entry.Value), Attributes: entry.Attributes,
		CreateRevision: m.plan.revision, ModifyRevision: m.plan.revision, Version: entry.Version,
		Origin: record.Origin{
			Home: in.region, OwnerEpoch: entry.OwnerEpoch, HomeRevision: entry.Revision, FeedSequence: sequence,
		},
	}}
	if m.rules.storesIncarnations {
		c.record.Origin.Incarnation = incarnation
	}
	if before.live() {
		c.record.CreateRevision = before.head.CreateRevision
	}
	if m.history(s.key.Kind) {
		c.ordinal = before.head.Ordinal + 1
	} else {
		c.record.Attributes.Writer = record.Writer{}
	}
	m.addChange(c)
	return nil
}

// shownElsewhere returns another imported record to show in place of a deleted one: from a second channel that
// carries it, or from the tenant that was linked instead of the earlier one. It returns nil if there is none.
func (m *machine) shownElsewhere(in *inbound, s *shownChange) (entry *record.FeedEntry, sequence, incarnation uint64, err error) {
	if !in.siblingsRead {
		in.siblingsRead = true
		if in.links, err = Links(m.kv, in.alias); err != nil {
			return nil, 0, 0, err
		}
		if in.siblings, err = feedChannels(m.kv, in.alias); err != nil {
			return nil, 0, 0, err
		}
	}
	k := s.feed
	for _, l := range in.links {
		if s.key.Tenant != 0 && l.Tenant == s.key.Tenant {
			k.Tenant = l.Remote
		}
	}
	wire := record.AppendFeedKey(nil, &k)
	for _, channel := range in.siblings {
		row, found, err := m.imported(&inbound{alias: in.alias, channel: channel}, wire)
		if err != nil {
			return nil, 0, 0, err
		}
		if !found || !row.Shown || row.Tenant != s.key.Tenant || row.Namespace != s.key.Namespace {
			continue
		}
		e, err := record.DecodeFeedEntry(bytes.Clone(row.Entry))
		if err != nil {
			continue // it cannot be shown
		}
		if k.Kind == record.KindRegion {
			e.Attributes.Flags = uint64(in.alias)
		}
		st, _, err := readFeedState(m.kv, in.alias, channel)
		return &e, row.Sequence, st.Position.Incarnation, err
	}
	return nil, 0, 0, nil
}
