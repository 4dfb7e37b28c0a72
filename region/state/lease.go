package state

import "supercluster/region/record"

// dispatchKeyspace runs an operation on leases or on the history of keys. It returns false if the
// operation has no body of its type.
func (m *machine) dispatchKeyspace(op *record.Op, r *record.Result) (bool, error) {
	switch {
	case op.Type == record.OpGrant && op.Grant != nil:
		return true, m.grant(op, r)
	case op.Type == record.OpRevoke && op.Revoke != nil:
		return true, m.revoke(op, r)
	case op.Type == record.OpRenew && op.Renew != nil:
		return true, m.renew(op.Renew, r)
	case op.Type == record.OpCompactKeys && op.CompactKeys != nil:
		return true, m.compactKeys(op, r)
	case op.Type == record.OpAdvance && op.Advance != nil:
		return true, m.advance(op, r)
	case op.Type == record.OpRestored && op.Advance != nil:
		return true, m.restored(op, r)
	default:
		return false, nil
	}
}

func (m *machine) grant(op *record.Op, r *record.Result) error {
	g := op.Grant
	if g.Lease.ID == 0 || g.TTL <= 0 || g.TTL > record.MaxLeaseTTL {
		refuse(r, record.StatusInvalid, "a lease requires an ID and a TTL of at most %d seconds", record.MaxLeaseTTL/1e9)
		return nil
	}
	if ok, err := m.hasNamespace(g.Lease.Tenant, g.Lease.Namespace, r); err != nil || !ok {
		return err
	}
	if ok, err := m.routedHere(g.Lease.Tenant, g.Lease.Namespace, r); !ok {
		return err
	}
	if m.full() {
		refuseGrowth(r)
		return nil
	}
	if _, found, err := ReadLease(m.kv, g.Lease); err != nil {
		return err
	} else if found {
		refuse(r, record.StatusExists, "lease %s already exists", record.LeaseHex(g.Lease.ID))
		return nil
	}
	l := record.Lease{LeaseKey: g.Lease, TTL: g.TTL, Generation: m.head.AppliedIndex, Release: g.Release, Owner: g.Owner}
	if g.Session != nil {
		if ok, err := m.planSession(op, r); err != nil || !ok {
			return err
		}
		l.Session, l.LockDelay = g.Session.ID, g.Session.LockDelay
	}
	if ok, err := m.countLease(g.Lease.Tenant, r); err != nil || !ok {
		return err
	}
	if err := m.extend(&l, record.LeaseGranted); err != nil || g.Session == nil {
		return err
	}
	return m.commit()
}

func (m *machine) hasNamespace(tenant, namespace uint32, r *record.Result) (bool, error) {
	t, err := m.tally(tenant, namespace)
	if err != nil {
		return false, err
	}
	if !t.exists || namespace == 0 {
		refuse(r, record.StatusNotFound, "there is no namespace with id %d in tenant %d", namespace, tenant)
		return false, nil
	}
	return true, nil
}

// countLease charges a new lease to the quota of its tenant as one entry.
func (m *machine) countLease(tenant uint32, r *record.Result) (bool, error) {
	t, err := m.tally(tenant, 0)
	if err != nil || !t.n.HasQuota() {
		return err == nil, err
	}
	if limit, used := t.n.Quota[record.LimitEntries], t.n.Usage[record.LimitEntries]; limit > 0 && used >= limit {
		refuseQuota(r, record.LimitEntries, limit, used, 1)
		return false, nil
	}
	t.n.Usage[record.LimitEntries]++
	t.dirty = true
	return true, nil
}

// extend stores a lease with a deadline that covers its TTL and the slack.
func (m *machine) extend(l *record.Lease, why record.LeaseChangeType) error {
	l.Deadline = record.Later(record.Later(m.head.Clock.Now, l.TTL), record.LeaseSlack(l.TTL))
	m.out.Leases = append(m.out.Leases, record.LeaseChange{Type: why, Lease: *l})
	return m.setLease(l)
}

func (m *machine) setLease(l *record.Lease) error {
	m.key, m.row = record.AppendLeaseKey(m.key[:0], l.LeaseKey), record.AppendLease(m.row[:0], l)
	return m.kv.Set(m.key, m.row)
}

// ownsClock rejects the operation of a former leader, whose proposals can still reach the log.
func (m *machine) ownsClock(term uint64, r *record.Result) bool {
	if term == 0 || term != m.head.Clock.Term {
		refuse(r, record.StatusStale, "term %d does not own the clock of term %d", term, m.head.Clock.Term)
		return false
	}
	return true
}

func (m *machine) renew(b *record.Renew, r *record.Result) error {
	if len(b.Leases) > record.MaxRenewals {
		refuse(r, record.StatusTooLarge, "a renewal has %d leases; the limit is %d", len(b.Leases), record.MaxRenewals)
		return nil
	}
	if !m.ownsClock(b.Term, r) {
		return nil
	}
	for _, k := range b.Leases {
		l, found, err := ReadLease(m.kv, k)
		if found {
			err = m.extend(&l, record.LeaseRenewed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) revoke(op *record.Op, r *record.Result) error {
	b := op.Revoke
	if b.Term != 0 && !m.ownsClock(b.Term, r) {
		return nil
	}
	l, found, err := ReadLease(m.kv, b.Lease)
	if err != nil {
		return err
	}
	if !found || b.Term != 0 && b.Generation != l.Generation {
		refuseNoLease(r, b.Lease.ID)
		if b.Term == 0 { // a client's lease may be in the other store
			_, err = m.routedHere(b.Lease.Tenant, b.Lease.Namespace, r)
		}
		return err
	}
	m.beginPlan(record.ShardData, b.Writer, b.Trace, op.RequestID)
	if err := m.planLeaseEnd(&l); err != nil {
		return err
	}
	m.key = record.AppendLeaseKey(m.key[:0], l.LeaseKey)
	if err := m.kv.Delete(m.key); err != nil {
		return err
	}
	t, err := m.tally(l.Tenant, 0)
	if err != nil {
		return err
	}
	if t.n.HasQuota() {
		t.n.Usage[record.LimitEntries]--
		t.dirty = true
	}
	m.out.Leases = append(m.out.Leases, record.LeaseChange{Type: record.LeaseEnded, Lease: l})
	return m.commit()
}

func refuseNoLease(r *record.Result, id uint64) {
	refuse(r, record.StatusNoLease, "lease %s does not exist: it has expired or was revoked", record.LeaseHex(id))
}

func (m *machine) planLeaseEnd(l *record.Lease) error {
	if l.Tenant == 0 {
		return m.endLockDelay(l)
	}
	if err := m.planDetach(l); err != nil || l.Session == "" {
		return err
	}
	return m.endSession(l)
}

// planDetach plans to delete or detach the keys of a lease, in key order.
func (m *machine) planDetach(l *record.Lease) error {
	if l.Keys == 0 {
		return nil
	}
	names, err := LeaseKeys(m.kv, l.LeaseKey)
	if err != nil {
		return err
	}
	for _, name := range names {
		k := record.KVKey(l.Tenant, l.Namespace, name)
		before, row, err := m.newest(k)
		if err != nil {
			return err
		}
		if !l.Release {
			m.addDelete(k, before)
			continue
		}
		kept, err := ownedRecord(k, m.plan.revision, row)
		if err != nil {
			return err
		}
		kept.Lease, kept.Attributes.Session, kept.Version = 0, "", kept.Version+1
		m.skipLostVersions(before, &kept)
		m.addChange(change{before: before, record: kept})
	}
	return nil
}

// mayAttach reports whether a put may attach a key to a lease.
func (m *machine) mayAttach(op *record.TxnOp, r *record.Result) (bool, error) {
	if op.Key.Kind != record.KindKV || op.Key.Scope != record.ScopeRegion {
		refuse(r, record.StatusNotFound, "there is no lease %d", op.Lease)
		return false, nil
	}
	l, found, err := ReadLease(m.kv, record.LeaseKey{Tenant: op.Key.Tenant, Namespace: op.Key.Namespace, ID: op.Lease})
	if err == nil && !found {
		refuseNoLease(r, op.Lease)
	}
	if l.Session == "" {
		return found, err
	}
	_, held, err := m.kv.Get(record.AppendAttachedKey(nil, l.LeaseKey, op.Key.Name))
	if err == nil && !held {
		refuse(r, record.StatusLocked, "lease %s belongs to a session, whose keys must be acquired", record.LeaseHex(op.Lease))
	}
	return held, err
}

// leasesOf returns the lease of a record before and after a change. An ID of 0 is none.
func (c *change) leasesOf() (before, after record.LeaseKey) {
	before = record.LeaseKey{Tenant: c.record.Key.Tenant, Namespace: c.record.Key.Namespace}
	after = before
	if after.ID = c.record.Lease; c.before.live() {
		before.ID = c.before.head.Lease
	}
	return before, after
}

// leaseGrowth is what the planned changes add to a lease.
type leaseGrowth struct {
	keys, nameBytes int
	largestValue    int
	heldBytes       int
}

// leasesFit reports whether every lease can still end in one revision after the planned changes. The end of a
// lease therefore needs no limit, and is never rejected.
func (m *machine) leasesFit(r *record.Result) (bool, error) {
	var growth map[record.LeaseKey]leaseGrowth
	var grown []record.LeaseKey
	for i := range m.plan.changes {
		c := &m.plan.changes[i]
		before, after := c.leasesOf()
		if before == after && (after.ID == 0 || len(c.record.Value) <= record.MaxReleaseValue && c.record.Attributes.Session == "") {
			continue
		}
		if growth == nil {
			growth = map[record.LeaseKey]leaseGrowth{}
		}
		g, name := growth[before], len(c.record.Key.Name)
		growth[before] = leaseGrowth{g.keys - 1, g.nameBytes - name, g.largestValue, g.heldBytes - c.before.size}
		g = growth[after]
		growth[after] = leaseGrowth{g.keys + 1, g.nameBytes + name, max(g.largestValue, len(c.record.Value)), g.heldBytes + name + len(c.record.Value)}
		if after.ID != 0 {
			grown = append(grown, after)
		}
	}
	for _, k := range grown {
		l, _, err := ReadLease(m.kv, k)
		if err != nil || !m.leaseFits(&l, growth[k], r) {
			return false, err
		}
	}
	return true, nil
}

func (m *machine) leaseFits(l *record.Lease, g leaseGrowth, r *record.Result) bool {
	switch keys := int(l.Keys) + g.keys; {
	case keys > m.limits.rangeKeys:
		refuse(r, record.StatusTooLarge, "a lease can have at most %d keys", m.limits.rangeKeys)
	case int(l.NameBytes)+g.nameBytes > record.MaxLeaseNameBytes:
		refuse(r, record.StatusTooLarge, "the names of a lease's keys can have at most %d bytes in total", record.MaxLeaseNameBytes)
	case l.Session != "":
		if l.Release && g.heldBytes > 0 && int(l.HeldBytes)+g.heldBytes > record.MaxHeldBytes {
			refuse(r, record.StatusTooLarge, "a session that releases its keys can hold at most %d bytes", record.MaxHeldBytes)
		}
	case l.Release && keys > record.MaxReleaseKeys:
		refuse(r, record.StatusTooLarge, "a lease that releases its keys can have at most %d", record.MaxReleaseKeys)
	case l.Release && g.largestValue > record.MaxReleaseValue:
		refuse(r, record.StatusTooLarge, "a lease that releases its keys can have values of at most %d bytes", record.MaxReleaseValue)
	}
	return r.Status == record.StatusOK
}

// reattach moves a changed key from its former lease to its new one.
func (m *machine) reattach(c *change) error {
	before, after := c.leasesOf()
	if before == after {
		return nil
	}
	if err := m.setAttached(before, c.record.Key, false); err != nil {
		return err
	}
	return m.setAttached(after, c.record.Key, true)
}

// setAttached adds a key to a lease or removes it, and does the same in the lock for which the key contends.
func (m *machine) setAttached(lease record.LeaseKey, k record.Key, attached bool) error {
	if lease.ID == 0 {
		return nil
	}
	m.key = record.AppendAttachedKey(m.key[:0], lease, k.Name)
	if err := m.setMark(m.key, attached); err != nil {
		return err
	}
	if lock, contends := record.LockOf(k.Name, lease.ID); contends {
		m.key = record.AppendContenderKey(m.key[:0], record.KVKey(k.Tenant, k.Namespace, lock), lease.ID)
		if err := m.setMark(m.key, attached); err != nil {
			return err
		}
	}
	l, found, err := ReadLease(m.kv, lease)
	if err != nil || !found { // the lease has just ended
		return err
	}
	if name := uint64(len(k.Name)); attached {
		l.Keys, l.NameBytes = l.Keys+1, l.NameBytes+name
	} else {
		l.Keys, l.NameBytes = l.Keys-1, l.NameBytes-name
	}
	return m.setLease(&l)
}

func (m *machine) setMark(key []byte, present bool) error {
	if present {
		return m.kv.Set(key, record.Mark())
	}
	return m.kv.Delete(key)
}
