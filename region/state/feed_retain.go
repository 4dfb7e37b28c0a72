package state

import (
	"bytes"

	"supercluster/region/record"
)

// retention keeps imported records in force that are hidden although their home has not deleted
// them, if more requests could pass without them. Such a record is left as it is, so readers see no
// change, and gets a mark. Any later version of the record, or its deletion, removes the mark.
//
// All methods do nothing without rules.retains.
type retention struct{ *machine }

func (m retention) covers(kind record.Kind) bool {
	return m.rules.retains && Retainable(kind)
}

// keep retains a record that a change is about to hide, and reports whether it did.
func (m retention) keep(in *inbound, s *shownChange, rec *record.Record) (bool, error) {
	if !m.covers(s.key.Kind) || s.deleted {
		return false, nil
	}
	if needed, err := in.protection.Needs(m.kv, s.key, rec.Value); err != nil || !needed {
		return false, err
	}
	mark, err := ReadRetention(m.kv, s.key)
	if err != nil {
		return false, err
	}
	return true, m.set(s.key, &record.Retention{
		Alias: in.alias, Tenant: s.feed.Tenant, Namespace: s.feed.Namespace, Incarnation: in.state.Position.Incarnation,
		Generation: in.replacedGeneration, DeletedBy: mark.DeletedBy,
	})
}

func (m retention) set(k record.Key, mark *record.Retention) error {
	return m.kv.Set(record.AppendRetentionKey(nil, k), record.AppendRetention(nil, mark))
}

// unmark removes the mark of an imported record that is being replaced or deleted.
func (m retention) unmark(k record.Key) error {
	if !m.covers(k.Kind) {
		return nil
	}
	m.key = record.AppendRetentionKey(m.key[:0], k)
	if _, found, err := m.kv.Get(m.key); err != nil || !found {
		return err
	}
	return m.kv.Delete(m.key)
}

// deleteImported drops a record that its region has deleted, along with its retained copies. A
// region that is no longer the home here cannot end a retention.
func (m retention) deleteImported(in *inbound, key []byte) error {
	at := len(in.shown)
	if err := m.dropImported(in, key); err != nil || !m.rules.retains {
		return err
	}
	var k record.FeedKey
	if len(in.shown) > at {
		in.shown[at].deleted, k = true, in.shown[at].feed
	} else if decoded, err := record.DecodeFeedKey(key); err == nil {
		k = decoded
	}
	if k.Regional || !Retainable(k.Kind) {
		return nil
	}
	var copies []record.Key
	if err := eachRetention(m.kv, record.AppendRetentionName(nil, k.Kind, k.Name), func(local record.Key, mark *record.Retention) error {
		if mark.Alias == in.alias && mark.Tenant == k.Tenant && mark.Namespace == k.Namespace {
			copies = append(copies, local)
		}
		return nil
	}); err != nil {
		return err
	}
	for _, local := range copies {
		if p, err := m.placementOf(local); err != nil {
			return err
		} else if p.Home == in.alias {
			in.shown = append(in.shown, shownChange{key: local, feed: k, deleted: true})
		}
	}
	return m.noteDeletion(in, &k)
}

// noteDeletion remembers that a region deleted a record whose copy here is of another region. That
// happens between an adoption and the time at which this region follows it.
func (m retention) noteDeletion(in *inbound, k *record.FeedKey) error {
	at, err := m.localNamespaceOf(in, k)
	if err != nil || at.namespace == 0 {
		return err
	}
	local := localKey(in, k, &record.Imported{Tenant: at.tenant, Namespace: at.namespace})
	rec, found, err := Get(m.kv, local, 0)
	if err != nil || !found || rec.Origin == (record.Origin{}) || rec.Origin.Home == in.region {
		return err
	}
	mark, err := ReadRetention(m.kv, local)
	if err != nil {
		return err
	}
	mark.DeletedBy = in.alias
	return m.set(local, &mark)
}

// discardable reports whether a record is retained, so that this region may delete it.
func (m retention) discardable(k record.Key) (bool, error) {
	if !m.covers(k.Kind) {
		return false, nil
	}
	mark, err := ReadRetention(m.kv, k)
	return mark.Alias != 0, err
}

// uncover turns each planned deletion of a local record that shadows its home's policy into a put
// of that policy. The remap would show it only after a gap without either.
func (m retention) uncover() error {
	for i := 0; len(m.cleared) > 0 && i < len(m.plan.changes); i++ {
		c := &m.plan.changes[i]
		if !c.record.Deleted || !m.covers(c.record.Key.Kind) {
			continue
		}
		p, err := m.placementOf(c.record.Key)
		if err == nil && p.Home > AliasSelf {
			err = m.uncoverFrom(p.Home, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (m retention) uncoverFrom(alias uint32, c *change) error {
	k := c.record.Key
	remote, linked, err := LinkedTenant(m.kv, alias, k.Tenant)
	if err != nil || !linked {
		return err
	}
	home, _, err := readRegion(m.kv, alias)
	if err != nil {
		return err
	}
	ns, err := m.federatedNamespace(k.Tenant, k.Namespace)
	if err != nil {
		return err
	}
	wire := record.AppendFeedKey(nil, &record.FeedKey{Tenant: remote, Namespace: ns.Namespace, Kind: k.Kind, Name: k.Name})
	return eachFeedState(m.kv, alias, func(channel uint32, s *record.FeedState) error {
		in := &inbound{alias: alias, channel: channel}
		row, _, err := m.imported(in, wire)
		if err != nil || row.Quarantine != record.QuarantineCollision || row.Tenant != k.Tenant || !c.record.Deleted {
			return err
		}
		row.Entry, row.Shown, row.Quarantine = bytes.Clone(row.Entry), true, record.QuarantineNone
		e, err := record.DecodeFeedEntry(row.Entry)
		if err != nil {
			return err
		}
		c.record = record.Record{
			Key: k, Value: e.Value, Attributes: e.Attributes, Version: e.Version,
			CreateRevision: c.before.head.CreateRevision, ModifyRevision: m.plan.revision,
			Origin: record.Origin{
				Home: home.ID, OwnerEpoch: e.OwnerEpoch, HomeRevision: e.Revision, FeedSequence: row.Sequence,
				Incarnation: s.Position.Incarnation,
			},
		}
		s.Quarantined--
		if err := m.setImported(in, wire, &row); err != nil {
			return err
		}
		return m.setFeedState(alias, channel, s)
	})
}

// ReadRetention reads the mark of a record. Its Alias is 0 if the record is not retained.
func ReadRetention(r Reader, k record.Key) (record.Retention, error) {
	b, found, err := r.Get(record.AppendRetentionKey(nil, k))
	if err != nil || !found {
		return record.Retention{}, err
	}
	return record.DecodeRetention(b)
}

// EachRetained calls fn for every retained record, ordered by kind and name.
func EachRetained(r Reader, fn func(record.Key, *record.Retention) error) error {
	return eachRetention(r, record.RetentionPrefix(), fn)
}

// EachRetainedAfter continues EachRetained after a result of record.AppendRetentionName.
func EachRetainedAfter(r Reader, name string, fn func(record.Key, *record.Retention) error) error {
	prefix := record.RetentionPrefix()
	if next := record.PrefixSuccessor([]byte(name)); bytes.HasPrefix(next, prefix) {
		return eachRetentionFrom(r, next, prefix, fn)
	}
	return eachRetention(r, prefix, fn)
}

func eachRetention(r Reader, prefix []byte, fn func(record.Key, *record.Retention) error) error {
	return eachRetentionFrom(r, prefix, prefix, fn)
}

func eachRetentionFrom(r Reader, from, prefix []byte, fn func(record.Key, *record.Retention) error) error {
	return scan(r, from, record.PrefixSuccessor(bytes.Clone(prefix)), func(key, value []byte) error {
		k, err := record.DecodeRetentionKey(key)
		if err != nil {
			return err
		}
		mark, err := record.DecodeRetention(value)
		if err != nil || mark.Alias == 0 {
			return err
		}
		return fn(k, &mark)
	})
}
