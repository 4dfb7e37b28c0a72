package state

import (
	"bytes"

	"supercluster/region/record"
)

// lostCopies sets aside the copies that a snapshot from a new incarnation of their home removes or
// changes. The home may have lost them, and then they are the last ones. Apply cannot tell a loss
// from a later write, so the leader discards the copies that the home declares to have recovered.
type lostCopies struct {
	m  *machine
	in *inbound
}

// possible reports whether the snapshot that is being imported can lack records of its home.
func (l lostCopies) possible() bool {
	was := l.in.state.Position.Incarnation
	return l.m.rules.keepsLostCopies && was > 0 && l.in.incarnation > was
}

// keep runs before a chunk is applied. gone are the keys that the chunk removes.
func (l lostCopies) keep(gone [][]byte, items []record.FeedItem) error {
	if !l.possible() {
		return nil
	}
	all := make([]record.FeedItem, 0, len(gone)+len(items))
	for _, key := range gone {
		all = append(all, record.FeedItem{Key: key})
	}
	all = append(all, items...)
	for m := l.m; len(all) > 0; {
		m.beginPlan(record.ShardData, record.Writer{Actor: "federation", Message: "missing in a new incarnation of its home"}, record.Trace{}, "")
		for size := 0; len(all) > 0 && size < maxBackfillBytes && len(m.plan.changes) < record.MaxBackfill; all = all[1:] {
			rec, err := l.replacedBy(&all[0])
			if err == nil && rec != nil {
				size += len(rec.Value)
				err = m.planCopy(rec.Key, rec)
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

// replacedBy returns the record that keeps the version which an item replaces, or nil if there is
// nothing to keep. An item without an entry is a removal.
func (l lostCopies) replacedBy(item *record.FeedItem) (*record.Record, error) {
	m, in := l.m, l.in
	k, err := record.DecodeFeedKey(item.Key)
	if err != nil || k.Regional && k.Kind != record.KindSuperseded || m.rules.kind(k.Kind).Class == record.NeverLeaves {
		return nil, nil
	}
	row, found, err := m.imported(in, item.Key)
	if err != nil || !found {
		return nil, err
	}
	old, err := record.DecodeFeedEntry(bytes.Clone(row.Entry))
	if next, malformed := record.DecodeFeedEntry(item.Entry); err != nil || malformed == nil && bytes.Equal(next.Value, old.Value) {
		return nil, nil
	}
	at, err := m.localNamespaceOf(in, &k)
	if err != nil || at.namespace == 0 {
		return nil, err
	}
	d := record.Dropped{
		Record: record.Key{Shard: record.ShardData, Tenant: at.tenant, Namespace: at.namespace, Kind: k.Kind, Name: k.Name},
		Alias:  in.alias, Incarnation: in.state.Position.Incarnation, Revision: old.Revision, Channel: in.channel,
	}
	if k.Kind == record.KindSuperseded { // a version that the region had set aside
		if d.Record, found = record.SupersededOf(d.Record); !found {
			return nil, nil
		}
	} else if p, err := m.placementOf(d.Record); err != nil || p.Home == 0 || p.From == in.alias {
		return nil, err // an adopted record lives on in its new home
	}
	return &record.Record{Key: d.Key(), Value: old.Value, Attributes: old.Attributes, Version: old.Version}, nil
}
