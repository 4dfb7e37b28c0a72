package state

import "supercluster/region/record"

// Records that users write (record.KindRow) keep their last versions regardless of compaction, so that a client's
// compaction does not prevent a rollback. An old row is removed when there are ConfigVersions newer ones and no
// readable revision shows it. The write that makes both true removes it: a put of the record, or else the purge.
//
// Looking for such rows costs a seek from the oldest row on, several times as much as the rest of a put. So a put
// looks only at every trimEvery-th version, and the purge only at one of trimEvery changes and at the last change of
// a record. Before the first compaction every revision is readable, so no put looks.
const (
	// trimEvery must be a power of two. A record that is being written may have up to this many rows more than
	// necessary. After a burst of writes that only the purge can trim it may keep a few more until its next look, if
	// trimAtOnce changes in a row were not sampled.
	trimEvery = 16
	// trimAtOnce bounds the rows of one record that a write removes.
	trimAtOnce = 64
	// dropKeysAtOnce and dropRowsAtOnce bound the deleted records and rows whose history one write removes.
	dropKeysAtOnce = 4
	dropRowsAtOnce = 256
)

// history reports whether versions of a kind outlive compaction.
func (m *machine) history(k record.Kind) bool { return m.rules.hasHistory(k) }

// keepHistory updates the history of a record after a write.
func (m *machine) keepHistory(c *change) error {
	k := c.record.Key
	if c.before.found && c.before.head.Deleted { // the record is created again
		m.key = record.AppendDeletedKey(m.key[:0], c.before.revision, k)
		if err := m.kv.Delete(m.key); err != nil {
			return err
		}
	}
	if c.record.Deleted {
		m.key = record.AppendDeletedKey(m.key[:0], c.record.ModifyRevision, k)
		if err := m.kv.Set(m.key, record.Mark()); err != nil {
			return err
		}
		if err := m.dropDeleted(k); err != nil {
			return err
		}
	}
	if c.ordinal > record.ConfigVersions && c.ordinal%trimEvery == 0 && m.head.Compacted.Of(k.Shard) > 0 {
		return m.trim(k, c.ordinal)
	}
	return nil
}

// oldRow is a version row that may be removed.
type oldRow struct {
	key     []byte
	size    int
	ordinal uint64
}

// trim removes old rows of a record. newest is the ordinal of its newest row. It reads from the oldest row on and
// stops at the first one that must stay, so its cost is proportional to what it removes.
func (m *machine) trim(k record.Key, newest uint64) error {
	m.from = record.AppendVersionPrefix(m.from[:0], k)
	m.to = record.PrefixSuccessor(append(m.to[:0], m.from...))
	it, err := m.kv.Scan(m.from, m.to, true)
	if err != nil {
		return err
	}
	var gone []oldRow
	var at oldRow
	for len(gone) < trimAtOnce && it.Next() {
		head, err := record.DecodeVersionHead(it.Value())
		if err != nil {
			_ = it.Close() // keep the first error
			return err
		}
		if at.key != nil {
			superseded := revisionOf(it.Key())
			if at.ordinal+record.ConfigVersions > newest || superseded > m.head.Compacted.Of(k.Shard) {
				break
			}
			gone = append(gone, at)
		}
		at = oldRow{key: append([]byte(nil), it.Key()...), size: len(it.Key()) + len(it.Value()), ordinal: head.Ordinal}
	}
	if err := it.Close(); err != nil {
		return err
	}
	return m.removeOld(k, gone)
}

func (m *machine) removeOld(k record.Key, rows []oldRow) error {
	var size uint64
	for _, row := range rows {
		if err := m.kv.Delete(row.key); err != nil {
			return err
		}
		size += uint64(row.size)
	}
	if size == 0 {
		return nil
	}
	return m.charge(k, delta{history: -size})
}

// dropDeleted removes the history of deleted records, oldest first, while that of their tenant exceeds its limit. The
// tenant is the one that is charged for a given record. Rows that a readable revision shows stay.
func (m *machine) dropDeleted(of record.Key) error {
	tenant := of.Charged()
	for range dropKeysAtOnce {
		t, err := m.tally(tenant, 0)
		if err != nil || !t.exists || t.n.History <= m.limits.history {
			return err
		}
		from := record.AppendDeletedPrefix(nil, tenant)
		mark, _, found, err := m.kv.First(from, record.PrefixSuccessor(record.AppendDeletedPrefix(nil, tenant)))
		if err != nil || !found {
			return err
		}
		mark = append([]byte(nil), mark...)
		tombstone, k, err := record.DecodeDeletedKey(mark)
		if err != nil || tombstone > m.head.Compacted.Of(k.Shard) {
			return err
		}
		left, err := m.dropHistory(k)
		if err != nil || left {
			return err
		}
		if err := m.kv.Delete(mark); err != nil {
			return err
		}
	}
	return nil
}

// dropHistory removes rows of a deleted record and reports whether there are more.
func (m *machine) dropHistory(k record.Key) (bool, error) {
	m.from = record.AppendVersionPrefix(m.from[:0], k)
	m.to = record.PrefixSuccessor(append(m.to[:0], m.from...))
	it, err := m.kv.Scan(m.from, m.to, true)
	if err != nil {
		return false, err
	}
	var gone []oldRow
	more := it.Next()
	for ; more && len(gone) < dropRowsAtOnce; more = it.Next() {
		gone = append(gone, oldRow{key: append([]byte(nil), it.Key()...), size: len(it.Key()) + len(it.Value())})
	}
	if err := it.Close(); err != nil {
		return false, err
	}
	return more, m.removeOld(k, gone)
}
