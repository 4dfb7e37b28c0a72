package state

import "supercluster/region/record"

// A session is a lease with a record of the kind session. The grant creates both, and the end of the lease deletes both.

// planSession plans the record of a new session. It returns false if the grant is rejected.
func (m *machine) planSession(op *record.Op, r *record.Result) (bool, error) {
	g, s := op.Grant, op.Grant.Session
	if s.ID == "" || g.Lease.ID != record.SessionLease(s.ID) || s.LockDelay < 0 || s.LockDelay > record.MaxLockDelay {
		refuse(r, record.StatusInvalid, "a session requires the lease of its ID, and a lock delay of at most %d seconds", record.MaxLockDelay/1e9)
		return false, nil
	}
	m.beginPlan(record.ShardData, s.Writer, record.Trace{}, op.RequestID)
	k := record.SessionKey(g.Lease.Tenant, g.Lease.Namespace, s.ID)
	before, _, err := m.newest(k)
	if err != nil {
		return false, err
	}
	m.addChange(change{before: before, record: record.Record{
		Key: k, Value: s.Value, CreateRevision: m.plan.revision, ModifyRevision: m.plan.revision, Version: 1,
	}})
	return m.withinQuota(op, r)
}

// endSession plans to delete the record of a session, and starts the lock delay of the keys that are planned so far.
//
// The state clock is too coarse for a lock delay, and stands still without leases. So the delay is a lease of tenant 0,
// which no API can reach. Its ID is the revision, and the names of its keys are the row keys of the delays.
func (m *machine) endSession(l *record.Lease) error {
	if l.LockDelay > 0 && len(m.plan.changes) > 0 {
		timer := record.Lease{LeaseKey: record.LeaseKey{ID: m.plan.revision}, TTL: l.LockDelay, Generation: m.head.AppliedIndex}
		for i := range m.plan.changes {
			row := record.AppendLockDelayKey(nil, m.plan.changes[i].record.Key)
			if err := m.kv.Set(row, record.AppendLockDelay(nil, l.LockDelay)); err != nil {
				return err
			}
			if err := m.kv.Set(record.AppendAttachedKey(nil, timer.LeaseKey, string(row)), record.Mark()); err != nil {
				return err
			}
		}
		timer.Deadline = record.Later(m.head.Clock.Now, timer.TTL+record.MinLeaseSlack)
		m.out.Leases = append(m.out.Leases, record.LeaseChange{Type: record.LeaseGranted, Lease: timer})
		if err := m.setLease(&timer); err != nil {
			return err
		}
	}
	k := record.SessionKey(l.Tenant, l.Namespace, l.Session)
	before, _, err := m.newest(k)
	if err == nil {
		m.addDelete(k, before)
	}
	return err
}

// endLockDelay removes the rows of a lease that times a lock delay.
func (m *machine) endLockDelay(timer *record.Lease) error {
	rows, err := LeaseKeys(m.kv, timer.LeaseKey)
	for i := 0; err == nil && i < len(rows); i++ {
		if err = m.kv.Delete([]byte(rows[i])); err == nil {
			err = m.kv.Delete(record.AppendAttachedKey(nil, timer.LeaseKey, rows[i]))
		}
	}
	return err
}

// LockDelay returns the whole length of the lock delay that is in effect for a key, in nanoseconds, or 0.
func LockDelay(r Reader, k record.Key) (int64, error) {
	b, found, err := r.Get(record.AppendLockDelayKey(nil, k))
	if err != nil || !found {
		return 0, err
	}
	return record.DecodeLockDelay(b)
}

// keepSession makes a put keep the lock of a session on its key. It rejects a put that would move the key to another
// lease, and returns false. row is the newest row of the key.
func keepSession(c *change, row []byte, r *record.Result) (bool, error) {
	c.record.Attributes.Session = ""
	if !c.before.live() || c.before.head.Lease == 0 {
		return true, nil
	}
	var old record.Record
	if _, err := record.DecodeVersion(row, &old); err != nil || old.Attributes.Session == "" {
		return err == nil, err
	}
	if c.record.Lease != 0 && c.record.Lease != old.Lease {
		refuse(r, record.StatusLocked, "key %q is locked by a session, so it cannot be attached to a lease", c.record.Key.Name)
		return false, nil
	}
	c.record.Lease, c.record.Attributes.Session = old.Lease, old.Attributes.Session
	return true, nil
}

// countHeld updates the size of the rows that a session holds, after a change whose row has size bytes.
func (m *machine) countHeld(c *change, size int) error {
	before, after := c.leasesOf()
	if before == after && c.record.Attributes.Session == "" {
		return nil
	}
	if err := m.addHeld(before, -c.before.size); err != nil || c.record.Attributes.Session == "" {
		return err
	}
	return m.addHeld(after, size)
}

func (m *machine) addHeld(k record.LeaseKey, size int) error {
	if k.ID == 0 {
		return nil
	}
	l, found, err := ReadLease(m.kv, k)
	if err != nil || !found || l.Session == "" {
		return err
	}
	l.HeldBytes += uint64(size)
	return m.setLease(&l)
}
