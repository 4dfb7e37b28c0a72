package state

import (
	"encoding/hex"

	"supercluster/region/record"
)

// link shows a tenant of another region under one of this region, or ends that.
func (m *machine) link(op *record.Op, r *record.Result) error {
	b := op.Link
	alias, known, err := m.alias(b.RegionID)
	if err != nil {
		return err
	}
	if known == nil || alias == AliasSelf {
		refuse(r, record.StatusNotFound, "there is no peer region %x", b.RegionID)
		return nil
	}
	if ok, err := m.admitLink(alias, b, r); !ok {
		return err
	}
	key := record.AppendLinkKey(nil, alias, b.Remote)
	if b.Tenant == 0 {
		if err := (formerPeers{m}).keepLink(alias, b); err != nil {
			return err
		}
		if err := m.kv.Delete(key); err != nil {
			return err
		}
		if err := m.startRemap(alias); err != nil {
			return err
		}
		return m.note(op, linkName(b), nil, &b.Writer)
	}
	t, err := m.tally(b.Tenant, 0)
	if err != nil {
		return err
	}
	if !t.exists {
		refuse(r, record.StatusNotFound, "there is no tenant with id %d", b.Tenant)
		return nil
	}
	taken, err := m.linkedTo(alias, b)
	if err != nil {
		return err
	}
	if taken {
		refuse(r, record.StatusExists, "another tenant of that region is linked to the tenant; unlink it first")
		return nil
	}
	if err := (formerPeers{m}).keepLink(alias, b); err != nil {
		return err
	}
	if err := m.kv.Set(key, record.AppendAlias(nil, b.Tenant)); err != nil {
		return err
	}
	if err := m.startRemap(alias); err != nil {
		return err
	}
	return m.note(op, linkName(b), record.AppendAlias(nil, b.Tenant), &b.Writer)
}

func linkName(b *record.Link) string {
	return "link/" + hex.EncodeToString(b.RegionID[:]) + "/" + hex.EncodeToString(b.Remote[:])
}
