package state

import (
	"cmp"
	"slices"

	"supercluster/region/record"
)

// A hold is stored in the counters of its namespace, which every write reads anyway. A setting repeats it for the view.

// hold holds or releases a namespace.
func (m *machine) hold(op *record.Op, r *record.Result) error {
	h := op.Hold
	if h.Epoch == 0 {
		refuse(r, record.StatusInvalid, "a hold requires an epoch")
		return nil
	}
	if ok, err := m.hasNamespace(h.Tenant, h.Namespace, r); err != nil || !ok {
		return err
	}
	stored, err := m.holdOf(h.Tenant, h.Namespace)
	switch {
	case err != nil, h.Release && stored == 0, !h.Release && stored >= h.Epoch:
		return err
	case h.Release && stored != h.Epoch:
		refuse(r, record.StatusStale, "the namespace is held with epoch %d, not %d", stored, h.Epoch)
		return nil
	case h.Release:
		return m.storeHold(op, 0)
	case stored == 0:
		leases, err := Leases(m.kv, record.LeaseKey{Tenant: h.Tenant, Namespace: h.Namespace}, 1)
		if len(leases) > 0 {
			refuse(r, record.StatusNotEmpty, "the namespace has leases, which cannot move to another store")
		}
		if err != nil || len(leases) > 0 {
			return err
		}
	}
	return m.storeHold(op, h.Epoch)
}

// storeHold sets the epoch of a hold. 0 removes it.
func (m *machine) storeHold(op *record.Op, epoch uint64) error {
	h := op.Hold
	if err := m.describe(op, record.HoldKey(h.Tenant, h.Namespace), nil, epoch == 0, epoch, h.Writer, record.Trace{}); err != nil {
		return err
	}
	if err := m.setHold(h.Tenant, h.Namespace, epoch); err != nil {
		return err
	}
	var filter uint64
	err := EachHold(m.kv, func(_, namespace uint32, _ uint64) error {
		filter |= holdBit(namespace)
		return nil
	})
	if err != nil {
		return err
	}
	return m.setHold(0, 0, filter)
}

// holdBit is the bit of a namespace in the filter that the counters of the system have.
func holdBit(namespace uint32) uint64 { return 1 << (namespace % 64) }

func (m *machine) holdOf(tenant, namespace uint32) (uint64, error) {
	t, err := m.tally(tenant, namespace)
	if err != nil {
		return 0, err
	}
	return t.n.Hold, nil
}

func (m *machine) setHold(tenant, namespace uint32, value uint64) error {
	t, err := m.tally(tenant, namespace)
	if err == nil {
		t.n.Hold, t.dirty = value, true
	}
	return err
}

// EachHold calls fn with each held namespace, in the order of their IDs.
func EachHold(r Reader, fn func(tenant, namespace uint32, epoch uint64) error) error {
	rng := record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: record.HoldPrefix, To: record.PrefixEnd(record.HoldPrefix)}
	var failed error
	err := EachRecord(r, rng, 0, func(rec *record.Record) bool {
		if tenant, namespace, ok := record.HeldNamespace(rec.Key.Name); ok {
			failed = fn(tenant, namespace, rec.Attributes.Flags)
		}
		return failed == nil
	})
	return cmp.Or(err, failed)
}

// routedHere rejects an operation on the data of a held namespace, and returns false.
func (m *machine) routedHere(tenant, namespace uint32, r *record.Result) (bool, error) {
	if namespace == 0 { // the counters of the system have no epoch
		return true, nil
	}
	epoch, err := m.holdOf(tenant, namespace)
	if epoch != 0 {
		refuse(r, record.StatusHeld, "the data of the namespace is moving to another store; try again")
	}
	return err == nil && epoch == 0, err
}

// admitRouted rejects a transaction that mentions the data of a held namespace. Comparisons and reads count too, because
// their results would come from the wrong store.
func (m *machine) admitRouted(t *record.Txn, r *record.Result) (bool, error) {
	for i := range t.Compare {
		if k := &t.Compare[i].Key; k.Kind.Row().Holding.IsRouted() {
			if ok, err := m.routedHere(k.Tenant, k.Namespace, r); !ok {
				return false, err
			}
		}
	}
	for _, list := range [2][]record.TxnOp{t.Then, t.Else} {
		for i := range list {
			ok, err := true, error(nil)
			if list[i].Type == record.TxnNested {
				ok, err = m.admitRouted(list[i].Txn, r)
			} else if _, tenant, namespace, kind := target(&list[i]); kind.Row().Holding.IsRouted() {
				ok, err = m.routedHere(tenant, namespace, r)
			}
			if !ok {
				return false, err
			}
		}
	}
	return true, nil
}

// admitSystem rejects a list that changes a system record of a held namespace.
func (m *machine) admitSystem(shard uint32, list []record.TxnOp, r *record.Result) (bool, error) {
	if shard != record.ShardSystem {
		return true, nil
	}
	for i := range list {
		op := &list[i]
		if op.Type != record.TxnPut && op.Type != record.TxnDelete || op.Key.Kind.Row().Holding != record.PartlyRouted {
			continue
		}
		filter, err := m.holdOf(0, 0)
		if err != nil || filter == 0 {
			return err == nil, err
		}
		o, err := m.ownerOf(op)
		if err != nil {
			return false, err
		}
		if filter&holdBit(o.Namespace) == 0 {
			continue
		}
		if ok, err := m.routedHere(o.Tenant, o.Namespace, r); !ok {
			return false, err
		}
	}
	return true, nil
}

// ownerOf returns the owner of the system record that an operation puts or deletes.
func (m *machine) ownerOf(op *record.TxnOp) (Owner, error) {
	if op.Type == record.TxnPut {
		return OwnerOf(op.Key, op.Value), nil
	}
	stored, _, err := Get(m.kv, op.Key, 0)
	return OwnerOf(op.Key, stored.Value), err
}

// byFederation reports whether a change only follows what other regions have decided.
func byFederation(w *record.Writer) bool { return w.Actor == "federation" }

// bypassesHold reports whether an operator's placement would give names of a held namespace another home. The API rejects that too,
// but a hold can arrive after its check. The steps of moves and takeovers are conditional instead.
func bypassesHold(b *record.Place, ns *record.FederatedNamespace, home uint32) bool {
	return ns != nil && b.State == 0 && !byFederation(&b.Writer) && (b.Removed || ns.Home(b.Prefix).Home != home)
}

// admitLink rejects an operator's change of the link to the home of a held namespace, and returns false.
func (m *machine) admitLink(alias uint32, b *record.Link, r *record.Result) (bool, error) {
	links, err := Links(m.kv, alias)
	at := slices.IndexFunc(links, func(l TenantLink) bool { return l.Remote == b.Remote && l.Tenant != b.Tenant })
	if err != nil || at < 0 || byFederation(&b.Writer) {
		return err == nil, err
	}
	err = EachHold(m.kv, func(tenant, namespace uint32, _ uint64) error {
		ns, _, err := ReadFederated(m.kv, tenant, namespace)
		if ns != nil && tenant == links[at].Tenant && ns.Home("").Home == alias {
			refuse(r, record.StatusSurvives, "namespace %q survives the loss of its region or is about to, so its home must stay linked",
				ns.Namespace)
		}
		return err
	})
	return err == nil && r.Status == record.StatusOK, err
}
