package state

import "supercluster/region/record"

// tally is a counters row while an entry is applied. Namespace 0 has the counters of the whole tenant. Tenant 0 is
// the system, which always exists and counts the records of shard 0.
type tally struct {
	tenant, namespace uint32
	exists, dirty     bool
	n                 record.Counters
	// growth is what the current plan adds to the usage of a tenant with a quota.
	growth record.Usage
}

// tally returns the counters of a namespace. The pointer is valid until the next call.
func (m *machine) tally(tenant, namespace uint32) (*tally, error) {
	for i := len(m.tallies) - 1; i >= 0; i-- {
		if t := &m.tallies[i]; t.tenant == tenant && t.namespace == namespace {
			return t, nil
		}
	}
	m.key = record.AppendCountersKey(m.key[:0], tenant, namespace)
	b, found, err := m.kv.Get(m.key)
	if err != nil {
		return nil, err
	}
	t := tally{tenant: tenant, namespace: namespace, exists: found || tenant == 0 && namespace == 0}
	if found {
		if t.n, err = record.DecodeCounters(b); err != nil {
			return nil, err
		}
	}
	m.tallies = append(m.tallies, t)
	return &m.tallies[len(m.tallies)-1], nil
}

// delta is a change of counters. Negative values are represented by wrapping around.
type delta struct{ keys, bytes, history uint64 }

// charge adds a delta to the counters of a record's namespace and tenant, or of the system. Deleted namespaces and
// tenants have no counters any more, although their history is purged later.
func (m *machine) charge(k record.Key, d delta) error {
	if k.Shard == record.ShardSystem {
		return m.add(0, 0, d)
	}
	if err := m.add(k.Tenant, k.Namespace, d); err != nil {
		return err
	}
	return m.add(k.Tenant, 0, d)
}

func (m *machine) add(tenant, namespace uint32, d delta) error {
	t, err := m.tally(tenant, namespace)
	if err != nil || !t.exists {
		return err
	}
	t.n.Keys += d.keys
	t.n.Bytes += d.bytes
	t.n.History += d.history
	t.dirty = true
	return nil
}

func (m *machine) flushTallies() error {
	for i := range m.tallies {
		t := &m.tallies[i]
		if !t.dirty {
			continue
		}
		m.key = record.AppendCountersKey(m.key[:0], t.tenant, t.namespace)
		if !t.exists {
			if err := m.kv.Delete(m.key); err != nil {
				return err
			}
			continue
		}
		m.row = record.AppendCounters(m.row[:0], &t.n)
		if err := m.kv.Set(m.key, m.row); err != nil {
			return err
		}
	}
	return nil
}

// open creates the counters of a new namespace or tenant.
func (m *machine) open(tenant, namespace uint32) error {
	t, err := m.tally(tenant, namespace)
	if err != nil {
		return err
	}
	*t = tally{tenant: tenant, namespace: namespace, exists: true, dirty: true}
	return nil
}

// drop deletes the counters of a deleted namespace or tenant, and records that its rows have to be purged.
func (m *machine) drop(tenant, namespace uint32) error {
	t, err := m.tally(tenant, namespace)
	if err != nil {
		return err
	}
	t.exists, t.dirty, t.n = false, true, record.Counters{}
	m.key = record.AppendKeyFloorKey(m.key[:0], tenant, namespace)
	if err := m.kv.Delete(m.key); err != nil {
		return err
	}
	if err := m.dropGraves(tenant, namespace); err != nil {
		return err
	}
	m.key = record.AppendOrphanKey(m.key[:0], record.Orphan{
		Tenant: tenant, Namespace: namespace, Revision: m.head.Positions.Data,
	})
	return m.kv.Set(m.key, record.Mark())
}
