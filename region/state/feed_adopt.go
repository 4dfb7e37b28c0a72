package state

import (
	"bytes"
	"slices"

	"supercluster/region/record"
)

// An adopted placement names its former home. Its records then pass to the new home without ever being deleted, in the bounded steps of the remap that
// every placement starts. What a step does depends on which region this is: see handOver.

// formerHome checks an adopting placement and returns the alias of its former home; 0 if it is refused or does not adopt.
func (m *machine) formerHome(ns *record.FederatedNamespace, b *record.Place, home uint32, r *record.Result) (uint32, error) {
	if b.From == [16]byte{} {
		return 0, nil
	}
	from, known, err := m.alias(b.From)
	if err != nil {
		return 0, err
	}
	if known == nil || ns == nil || b.Removed || from == home {
		refuse(r, record.StatusInvalid, "there is nothing to adopt from region %x", b.From)
		return 0, nil
	}
	switch now := ns.Home(b.Prefix); {
	case now.Home != from && (now.Home != home || now.From != from):
		refuse(r, record.StatusStale, "region %x is not the home of %q any more", b.From, b.Prefix)
	case m.fed.row.Fence == record.FenceHealing && (!m.rules.adoptsWhileHealing || !b.Writer.Recovers()):
		refuse(r, record.StatusFenced, "the region heals from its peers; try again in a while")
	default:
		return from, nil
	}
	return 0, nil
}

// placementOf returns the placement of a record; zero if it has none.
func (m *machine) placementOf(k record.Key) (record.Placement, error) {
	if k.Shard != record.ShardData || k.Scope != record.ScopePlaced {
		return record.Placement{}, nil
	}
	ns, err := m.federatedNamespace(k.Tenant, k.Namespace)
	if err != nil || ns == nil {
		return record.Placement{}, err
	}
	return ns.Home(k.Name), nil
}

// handOver runs before the changes in in.shown are committed, for those under an adopted placement:
//
//   - The new home makes a copy that is about to be hidden, or was hidden with its home, its own record.
//   - A third region shows the new home's record in place of such a copy.
//   - The former home sets aside its own record that the new home's is about to replace.
//
// A copy that was replaced is no longer of the former home, so hiding it does nothing.
func (m *machine) handOver(in *inbound) error {
	var adopt, replace, yield []*shownChange
	for i := range in.shown {
		c := &in.shown[i]
		switch p, err := m.placementOf(c.key); {
		case err != nil:
			return err
		case c.entry != nil && p.From == AliasSelf:
			yield = append(yield, c)
		case c.entry != nil || p.From != in.alias:
		case p.Home == AliasSelf:
			adopt = append(adopt, c)
		default:
			replace = append(replace, c)
		}
	}
	if len(adopt)+len(replace)+len(yield) == 0 {
		return nil
	}
	in.lookup.found = false
	if err := m.rewrite(adopt, in.region, "adopted from a lost home", m.planAdopted); err != nil {
		return err
	}
	if err := m.rewrite(yield, [16]byte{}, "superseded by an adoption", m.planSuperseded); err != nil {
		return err
	}
	for _, c := range replace {
		if err := m.showSuccessor(c); err != nil {
			return err
		}
	}
	return nil
}

// rewrite calls plan for each live record of an origin, and commits the changes as this region's, in revisions of bounded size.
func (m *machine) rewrite(all []*shownChange, origin [16]byte, why string, plan func(*shownChange, *record.Record) error) error {
	for len(all) > 0 {
		m.beginPlan(record.ShardData, record.Writer{Time: m.entry.Time, Actor: "federation", Message: why}, record.Trace{}, "")
		for size := 0; len(all) > 0 && size < maxBackfillBytes && len(m.plan.changes) < record.MaxBackfill; all = all[1:] {
			if e := all[0].stored; e != nil {
				size += len(all[0].key.Name) + len(e.Value)
				if err := plan(all[0], &record.Record{Key: all[0].key, Value: e.Value, Attributes: e.Attributes, Version: e.Version}); err != nil {
					return err
				}
				continue
			}
			v, row, err := m.newest(all[0].key)
			if err != nil {
				return err
			}
			if !v.live() {
				continue
			}
			rec, err := ownedRecord(all[0].key, v.revision, row)
			if err == nil && rec.Origin.Home == origin {
				size += v.size
				err = plan(all[0], &rec)
			}
			if err != nil {
				return err
			}
		}
		if err := m.commit(); err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) planAdopted(_ *shownChange, rec *record.Record) error {
	return m.planCopy(rec.Key, rec)
}

// planSuperseded takes an own record out of the channels, which must never name a record of another region, and keeps it if its successor differs.
func (m *machine) planSuperseded(c *shownChange, rec *record.Record) error {
	f, err := m.exporting()
	if err != nil {
		return err
	}
	e, ok, err := m.exportOf(rec)
	for i := 0; ok && err == nil && i < len(f.channels); i++ {
		err = m.exportTo(&f.channels[i], []export{e}, record.FeedRecord{Revision: m.head.Positions.Data, Backfill: true, Writer: record.Writer{Time: m.entry.Time}})
	}
	if err != nil || bytes.Equal(rec.Value, c.entry.Value) {
		return err
	}
	if p, err := m.placementOf(rec.Key); err != nil || p.State.Has(record.PlacementHandedOver) {
		return err
	}
	return m.planCopy(record.SupersededKey(rec.Key, rec.ModifyRevision), rec)
}

// planCopy plans a record of this region with the value, version and author of another.
func (m *machine) planCopy(k record.Key, of *record.Record) error {
	before, _, err := m.newest(k)
	if _, twice := m.planned(k); err != nil || twice {
		return err
	}
	c := change{before: before, record: record.Record{
		Key: k, Value: of.Value, Attributes: of.Attributes, Version: of.Version, CreateRevision: m.plan.revision, ModifyRevision: m.plan.revision,
	}}
	if before.live() {
		c.record.CreateRevision = before.head.CreateRevision
	}
	if m.history(k.Kind) {
		c.ordinal = before.head.Ordinal + 1
	} else {
		c.record.Attributes.Writer = record.Writer{}
	}
	m.addChange(c)
	return nil
}

// showSuccessor remaps the new home's record of a name now, ahead of the remap of its channel.
func (m *machine) showSuccessor(c *shownChange) error {
	p, err := m.placementOf(c.key)
	if err != nil {
		return err
	}
	links, err := Links(m.kv, p.Home)
	at := slices.IndexFunc(links, func(l TenantLink) bool { return l.Tenant == c.key.Tenant })
	if err != nil || at < 0 {
		return err
	}
	k := c.feed
	k.Tenant = links[at].Remote
	channels, err := feedChannels(m.kv, p.Home)
	for i := 0; err == nil && i < len(channels); i++ {
		err = m.remapOne(&inbound{alias: p.Home, channel: channels[i]}, record.AppendFeedKey(nil, &k))
	}
	return err
}

// remapOne shows one imported record that is not shown, if the rules allow it now.
func (m *machine) remapOne(in *inbound, key []byte) error {
	row, found, err := m.imported(in, key)
	if err != nil || !found || row.Shown {
		return err
	}
	row.Entry = bytes.Clone(row.Entry)
	home, _, err := readRegion(m.kv, in.alias)
	if err != nil {
		return err
	}
	if in.selector, err = ImportSelector(m.kv, in.alias); err != nil {
		return err
	}
	if in.state, in.known, err = readFeedState(m.kv, in.alias, in.channel); err != nil || m.withdrawn(in) {
		return err
	}
	in.region, in.incarnation = home.ID, in.state.Position.Incarnation
	if err := m.remapRow(in, key, &row); err != nil {
		return err
	}
	if err := m.setFeedState(in.alias, in.channel, &in.state); err != nil {
		return err
	}
	return m.commitShown(in, record.Writer{Time: m.entry.Time}, record.Trace{}, in.state.Revision)
}
