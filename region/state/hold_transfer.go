package state

import "supercluster/region/record"

// transfer stores records that come from another store, with their create revisions and versions.
func (m *machine) transfer(op *record.Op, r *record.Result) error {
	t, x := op.Txn, op.Transfer
	if !validTxn(t, r) || !validTransfer(t, x, r) {
		return nil
	}
	if ok, err := m.hasNamespace(x.Tenant, x.Namespace, r); err != nil || !ok {
		return err
	}
	epoch, err := m.holdOf(x.Tenant, x.Namespace)
	if err != nil {
		return err
	}
	if epoch != x.Epoch {
		refuse(r, record.StatusStale, "the namespace is held with epoch %d, not %d", epoch, x.Epoch)
		return nil
	}
	m.beginPlan(t.Shard, t.Writer, t.Trace, op.RequestID)
	m.meter = Meter{Reader: m.kv}
	for _, l := range x.Lineages {
		m.plan.revision = max(m.plan.revision, l.CreateRevision+1)
	}
	holds, list, err := m.branch(t, r)
	if err != nil || r.Status != record.StatusOK {
		return err
	}
	if ok, err := m.writable(list, r); err != nil || !ok {
		return err
	}
	answers := m.answers(len(list))
	for i := range list {
		if err := m.planOp(&list[i], &answers[i], r); err != nil || r.Status != record.StatusOK {
			return err
		}
		if l := x.Lineages[i]; list[i].Type == record.TxnPut && l != (record.Lineage{}) {
			c := &m.plan.changes[len(m.plan.changes)-1]
			c.record.CreateRevision, c.record.Version = l.CreateRevision, l.Version
		}
	}
	r.Txn = &record.TxnResult{Succeeded: holds, Ops: answers}
	return m.commit()
}

func validTransfer(t *record.Txn, x *record.Transfer, r *record.Result) bool {
	valid := len(t.Else) == 0 && len(t.Then) == len(x.Lineages)
	for i := 0; valid && i < len(t.Then); i++ {
		op, l := &t.Then[i], x.Lineages[i]
		valid = (op.Type == record.TxnPut || op.Type == record.TxnDelete) && op.Lease == 0 && op.Key.Kind.Row().Holding != record.Unheld &&
			(t.Shard == record.ShardSystem || op.Key.Tenant == x.Tenant && op.Key.Namespace == x.Namespace) &&
			l.CreateRevision < record.MaxRevision && (l.CreateRevision == 0) == (l.Version == 0)
	}
	if !valid {
		refuse(r, record.StatusInvalid, "a transfer can only put and delete the regional records of its namespace")
	}
	return valid
}
