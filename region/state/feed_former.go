package state

import (
	"bytes"

	"supercluster/region/record"
)

// formerPeers lets this region adopt from a home that it has removed or unlinked. The records of
// such a home are hidden, but its imported rows are still stored. The remap that an adoption starts
// passes them to handOver once, so that a later remap cannot bring back a deleted record.
//
// All methods do nothing without rules.keepsFormerPeers.
type formerPeers struct{ *machine }

// keepDocument stores the document of a peer that is being removed, for its name.
func (m formerPeers) keepDocument(alias uint32, b *record.Peer) error {
	if !b.Removed || !m.rules.keepsFormerPeers {
		return nil
	}
	doc, found, err := Get(m.kv, regionKey(b.RegionID), 0)
	if err != nil || !found {
		return err
	}
	return m.kv.Set(record.AppendFormerPeerKey(nil, alias), doc.Value)
}

// keepLink stores a tenant link that is about to change.
func (m formerPeers) keepLink(alias uint32, b *record.Link) error {
	if !m.rules.keepsFormerPeers {
		return nil
	}
	tenant, found, err := readLink(m.kv, alias, b.Remote)
	if err != nil || !found || tenant == b.Tenant {
		return err
	}
	return m.kv.Set(record.AppendFormerLinkKey(nil, alias, tenant), b.Remote[:])
}

// beginAdoption notes an adoption in each channel of a former home whose records are hidden.
func (m formerPeers) beginAdoption(b *record.Place, home, from uint32) error {
	if home != AliasSelf || from == 0 || !m.rules.keepsFormerPeers {
		return nil
	}
	g, _, err := readRegion(m.kv, from)
	if err != nil {
		return err
	}
	remote, linked, err := lastLinked(m.kv, from, b.Tenant)
	if err != nil || linked && !g.Removed || remote == [16]byte{} {
		return err
	}
	a := record.HiddenAdoption{Remote: remote, Tenant: b.Tenant, Namespace: b.Namespace, Prefix: b.Prefix, Revision: m.head.Positions.Data}
	return eachFeedState(m.kv, from, func(channel uint32, s *record.FeedState) error {
		key := record.AppendHiddenAdoptionsKey(nil, from, channel)
		all, err := m.pending(key)
		if err != nil || m.withdrawn(&inbound{state: *s}) {
			return err
		}
		return m.kv.Set(key, record.AppendHiddenAdoptions(nil, append(all, a)))
	})
}

func (m formerPeers) pending(key []byte) ([]record.HiddenAdoption, error) {
	b, found, err := m.kv.Get(key)
	if err != nil || !found {
		return nil, err
	}
	return record.DecodeHiddenAdoptions(bytes.Clone(b))
}

// adoptRows adds the rows of a remap step that pending adoptions cover to in.shown.
func (m formerPeers) adoptRows(in *inbound, rows []importedRow, last bool) error {
	if !m.rules.keepsFormerPeers {
		return nil
	}
	key := record.AppendHiddenAdoptionsKey(nil, in.alias, in.channel)
	all, err := m.pending(key)
	for a := range all {
		for i := 0; err == nil && i < len(rows); i++ {
			err = m.adoptRow(in, &all[a], &rows[i])
		}
	}
	if err != nil || !last || len(all) == 0 {
		return err
	}
	return m.kv.Delete(key)
}

func (m formerPeers) adoptRow(in *inbound, a *record.HiddenAdoption, r *importedRow) error {
	ns, err := m.federatedNamespace(a.Tenant, a.Namespace)
	if err != nil || ns == nil {
		return err
	}
	k, keyErr := record.DecodeFeedKey(r.key)
	entry, entryErr := record.DecodeFeedEntry(r.row.Entry)
	kind, p := m.rules.kind(k.Kind), ns.Home(k.Name)
	valid := keyErr == nil && entryErr == nil && k.Kind >= record.FirstDataKind && !k.Regional &&
		kind.Scope == record.ScopePlaced && kind.Class != record.NeverLeaves
	covered := k.Tenant == a.Remote && k.Namespace == ns.Namespace && p.Prefix == a.Prefix && p.Home == AliasSelf && p.From == in.alias
	if !valid || !covered || !in.selector.Picks(&k) {
		return nil
	}
	local := localKey(in, &k, &record.Imported{Tenant: a.Tenant, Namespace: a.Namespace})
	v, _, err := m.newest(local)
	if own := v.live() && !v.head.Imported(); err == nil && !own && v.revision <= a.Revision {
		in.shown = append(in.shown, shownChange{key: local, feed: k, stored: &entry})
	}
	return err
}

// LinkedTenant returns the tenant of a region that is linked to a local tenant.
func LinkedTenant(r Reader, alias, tenant uint32) (remote [16]byte, found bool, err error) {
	links, err := Links(r, alias)
	for _, l := range links {
		if l.Tenant == tenant {
			return l.Remote, true, err
		}
	}
	return remote, false, err
}

// lastLinked is LinkedTenant, but returns the tenant that was unlinked last if none is linked. The
// tenant is zero if there never was a link.
func lastLinked(r Reader, alias, tenant uint32) (remote [16]byte, linked bool, err error) {
	if remote, linked, err = LinkedTenant(r, alias, tenant); err != nil || linked {
		return remote, linked, err
	}
	former, _, err := r.Get(record.AppendFormerLinkKey(nil, alias, tenant))
	copy(remote[:], former)
	return remote, false, err
}

// EachAdoptable calls fn with the stored placed records of a region, visible or not, that an adoption
// in a namespace can take over. A record occurs once for each channel that carries it.
func EachAdoptable(r Reader, alias, tenant uint32, namespace string, fn func(*record.FeedKey)) error {
	return eachAdoptableRow(r, alias, tenant, namespace, func(k *record.FeedKey, _ []byte) error {
		fn(k)
		return nil
	})
}

// EachAdoptablePolicy is EachAdoptable for policies, with their values. A value is valid only during the call.
func EachAdoptablePolicy(r Reader, alias, tenant uint32, namespace string, fn func(k *record.FeedKey, value []byte)) error {
	return eachAdoptableRow(r, alias, tenant, namespace, func(k *record.FeedKey, stored []byte) error {
		if !IsPolicy(k.Kind) {
			return nil
		}
		row, err := record.DecodeImported(stored)
		if err != nil {
			return err
		}
		entry, err := record.DecodeFeedEntry(row.Entry)
		if err == nil {
			fn(k, entry.Value)
		}
		return err
	})
}

func eachAdoptableRow(r Reader, alias, tenant uint32, namespace string, fn func(k *record.FeedKey, row []byte) error) error {
	remote, _, err := lastLinked(r, alias, tenant)
	if err != nil {
		return err
	}
	selector, err := ImportSelector(r, alias)
	if err != nil {
		return err
	}
	return eachFeedState(r, alias, func(channel uint32, _ *record.FeedState) error {
		from := record.AppendImportedKey(nil, alias, channel, remote[:])
		return scan(r, from, record.PrefixSuccessor(bytes.Clone(from)), func(key, row []byte) error {
			if k, err := record.DecodeFeedKey(record.ImportedFeedKey(key)); err == nil && k.Namespace == namespace && !k.Regional && selector.Picks(&k) {
				return fn(&k, row)
			}
			return nil
		})
	})
}
