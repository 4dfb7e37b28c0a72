package state

import (
	"slices"

	"supercluster/region/record"
)

// buriedKinds are the kinds whose purged deletions leave graves.
var buriedKinds = []record.Kind{record.KindKV, record.KindSession}

func readGraves(r Reader, tenant, namespace uint32, kind record.Kind) (record.Graves, error) {
	b, found, err := r.Get(record.AppendGravesKey(nil, tenant, namespace, kind))
	if err != nil || !found {
		return nil, err
	}
	return record.DecodeGraves(b)
}

// bury adds the deletions among purged transactions to the graves of their namespaces.
func (m *machine) bury(revisions []uint64, rows []record.Transaction) error {
	if !m.rules.keepsGraves {
		return nil
	}
	added := map[record.Key][]record.Grave{}
	var places []record.Key
	for i := range rows {
		for _, c := range rows[i].Changes {
			if c.Type != record.EventDelete || !slices.Contains(buriedKinds, c.Key.Kind) {
				continue
			}
			place := record.Key{Tenant: c.Key.Tenant, Namespace: c.Key.Namespace, Kind: c.Key.Kind}
			if added[place] == nil {
				places = append(places, place)
			}
			added[place] = append(added[place], record.GraveOf(c.Key.Name, revisions[i]))
		}
	}
	for _, at := range places {
		if err := m.addGraves(at, added[at]); err != nil {
			return err
		}
	}
	return nil
}

func (m *machine) addGraves(at record.Key, added []record.Grave) error {
	if t, err := m.tally(at.Tenant, at.Namespace); err != nil || !t.exists {
		return err
	}
	graves, err := readGraves(m.kv, at.Tenant, at.Namespace, at.Kind)
	if err != nil {
		return err
	}
	return m.kv.Set(record.AppendGravesKey(nil, at.Tenant, at.Namespace, at.Kind), record.AppendGraves(nil, graves.With(added)))
}

// dropGraves removes the graves of a deleted namespace.
func (m *machine) dropGraves(tenant, namespace uint32) error {
	for _, kind := range buriedKinds {
		if err := m.kv.Delete(record.AppendGravesKey(nil, tenant, namespace, kind)); err != nil {
			return err
		}
	}
	return nil
}
