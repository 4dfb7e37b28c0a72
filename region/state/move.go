package state

import (
	"bytes"
	"cmp"
	"slices"

	"supercluster/region/record"
)

// moves applies the steps of moves and takeovers, and keeps conditions and request IDs valid across
// them. It does nothing for a placement without record.PlacementTracked.
type moves struct{ *machine }

// place applies a placement that has a state. Unlike other placements it is conditional, because its
// record contains promises to other regions that a former leader must not overwrite.
func (m moves) place(op *record.Op, ns *record.FederatedNamespace, home uint32, r *record.Result) error {
	b := op.Place
	from, _, err := m.alias(b.From)
	switch {
	case err != nil:
		return err
	case ns == nil || b.Removed || from == home || ns.Tenant != b.UID || ns.Namespace != b.Name:
		refuse(r, record.StatusInvalid, "there is nothing to move under %q", b.Prefix)
		return nil
	case m.fed.row.Fence == record.FenceHealing && !b.Writer.Recovers():
		refuse(r, record.StatusFenced, "the region heals from its peers; try again in a while")
		return nil
	}
	was := ns.Home(b.Prefix)
	before, _, err := m.newest(placementKey(&record.Place{UID: b.UID, Name: b.Name, Prefix: was.Prefix}))
	if err != nil {
		return err
	}
	if before.current() != b.Revision || was.Home != home && was.Home != from {
		refuse(r, record.StatusStale, "the placement of %q has changed in the meantime", b.Prefix)
		return nil
	}
	// Exported records contain the epoch, so a prefix that is split off keeps that of its parent.
	p, next := record.Placement{Prefix: b.Prefix, Home: home, Epoch: was.Epoch, From: from, State: b.State}, *ns
	if home != was.Home {
		p.Epoch++
	}
	next.Placements = append(slices.DeleteFunc(slices.Clone(ns.Placements), func(o record.Placement) bool { return o.Prefix == p.Prefix }), p)
	slices.SortFunc(next.Placements, func(x, y record.Placement) int { return cmp.Compare(x.Prefix, y.Prefix) })
	if len(next.Placements) > record.MaxPlacements {
		refuse(r, record.StatusTooLarge, "a namespace has %d placements; that is the limit", record.MaxPlacements)
		return nil
	}
	if err := m.store(b, &next, was, p); err != nil {
		return err
	}
	return m.describe(op, placementKey(b), b.Value, false, uint64(home), b.Writer, b.Trace)
}

// store writes a changed placement, and starts the backfills and remaps that it requires.
func (m moves) store(b *record.Place, ns *record.FederatedNamespace, was, now record.Placement) error {
	m.fed.namespaces = nil
	err := m.kv.Set(record.AppendFederatedKey(nil, b.Tenant, b.Namespace), record.AppendFederated(nil, ns))
	if err == nil && was.Home != now.Home {
		err = formerPeers(m).beginAdoption(b, now.Home, now.From)
	}
	if err != nil || was.Home == now.Home && was.From == now.From {
		return err
	}
	// Writers wait for these steps, so channels without placed records are left out.
	for i := range m.fed.channels {
		if c := &m.fed.channels[i]; c.doc.Class.Places() && (was.Home == AliasSelf || now.Home == AliasSelf) {
			c.startBackfill()
		}
	}
	for _, alias := range [...]uint32{was.Home, was.From, now.Home, now.From} {
		if err == nil && alias > AliasSelf {
			err = m.startRemap(alias)
		}
	}
	return err
}

// admit rejects a transaction that can write to a placement which is moving or has moved away. It looks at
// both branches: a comparison with an outdated copy must not report a conflict for a write that the new
// home has applied.
func (m moves) admit(op *record.Op, r *record.Result) (bool, error) {
	if f, err := m.federated(); err != nil || f == nil || op.Type == record.OpHeal || op.Txn.Shard != record.ShardData {
		return err == nil, err
	}
	for _, list := range [...][]record.TxnOp{op.Txn.Then, op.Txn.Else} {
		for i := range list {
			if err := m.admitWrite(op, &list[i], r); err != nil || r.Status != record.StatusOK {
				return false, err
			}
		}
	}
	return true, nil
}

func (m moves) admitWrite(op *record.Op, write *record.TxnOp, r *record.Result) error {
	k, to := write.Key, write.Key.Name
	switch write.Type {
	case record.TxnPut, record.TxnDelete:
	case record.TxnDeleteRange:
		k, to = record.Key{Tenant: write.Range.Tenant, Namespace: write.Range.Namespace, Scope: write.Range.Scope, Name: write.Range.From}, write.Range.To
	default:
		return nil
	}
	if k.Scope != record.ScopePlaced {
		return nil
	}
	ns, err := m.federatedNamespace(k.Tenant, k.Namespace)
	if err != nil || ns == nil {
		return err
	}
	p := ns.Home(k.Name)
	held := p.State.Has(record.PlacementHeld) || write.Type == record.TxnDeleteRange && slices.ContainsFunc(ns.Placements, func(o record.Placement) bool {
		return o.State.Has(record.PlacementHeld) && o.Prefix > k.Name && (to == "" || o.Prefix < to)
	})
	// A client's deletion is meant for the home, even while the former home still has its own record.
	forHome := write.Type == record.TxnPut || p.State.Has(record.PlacementHandedOver) && op.Tenant != 0
	if held || p.State != 0 && p.Home != AliasSelf && forHome {
		refuse(r, record.StatusNotHome, "the home of %q is moving or has moved to another region", k.Name)
	}
	return nil
}

// hadRevision reports whether the current version of a record had a revision in a former home. An
// adoption copies the version number and the writer, whereas any other write changes them.
func (m moves) hadRevision(k record.Key, revision uint64) (had bool, err error) {
	if f, err := m.federated(); err != nil || f == nil {
		return false, err
	}
	if p, err := m.placementOf(k); err != nil || p.State == 0 || p.Home != AliasSelf {
		return false, err
	}
	from := record.AppendVersionPrefix(nil, k)
	it, err := m.kv.Scan(from, record.PrefixSuccessor(bytes.Clone(from)), false)
	if err != nil {
		return false, err
	}
	var current, older record.Record
	for n := 0; err == nil && !had && n < record.ConfigVersions && it.Next(); n++ {
		if n == 0 {
			current, err = ownedRecord(k, revisionOf(it.Key()), it.Value())
			continue
		}
		_, err = record.DecodeVersion(it.Value(), &older)
		if older.Deleted || older.Version != current.Version || older.Attributes != current.Attributes || !bytes.Equal(older.Value, current.Value) {
			break
		}
		had = cmp.Or(older.Origin.HomeRevision, revisionOf(it.Key())) == revision
	}
	return had, cmp.Or(err, it.Close())
}

// recall remembers requests as if this region had applied them.
func (m moves) recall(op *record.Op, r *record.Result) error {
	if len(op.Recall.Requests) > record.MaxRecalled {
		refuse(r, record.StatusTooLarge, "an operation recalls %d requests; the limit is %d", len(op.Recall.Requests), record.MaxRecalled)
		return nil
	}
	for _, applied := range op.Recall.Requests {
		_, known, err := m.request(op.Tenant, applied.ID)
		if err == nil && !known {
			first := &record.Op{Tenant: op.Tenant, RequestID: applied.ID, RequestHash: applied.Hash}
			err = m.rememberRequest(first, &record.Result{Revision: applied.Revision},
				record.Outcome(record.StatusOK, true, applied.Succeeded), m.head.Positions.Data+1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
