package adoption

import (
	"cmp"
	"fmt"
	"slices"

	"supercluster/region/record"
	"supercluster/region/state"
)

// After a move, the former home deletes each of its records that the new home does not send back, as one that was deleted there.
// An import can store a record without serving it, so the target proves that it serves all of them before it accepts.
// Placed records are not encrypted, and secrets do not move with them, so that takes no key.

// unserved describes a record of a placement that this region has received from its home but does not serve, or returns "".
func (s *space) unserved(home uint32, prefix string) (first string, _ error) {
	var failed error
	kinds := record.PlacedKinds()
	err := state.EachAdoptable(s.rows, home, s.Space.Tenant, s.FederatedNamespace.Namespace, func(k *record.FeedKey) {
		if first != "" || failed != nil || !s.covers(prefix, k.Name) {
			return
		}
		if !slices.Contains(kinds, k.Kind) {
			first = fmt.Sprintf("the record %q, whose kind it does not know", k.Name)
			return
		}
		key := record.Key{Shard: record.ShardData, Tenant: s.Space.Tenant, Namespace: s.Space.Namespace, Kind: k.Kind, Name: k.Name}
		rec, found, err := state.Get(s.rows, key, 0)
		failed = err
		if err == nil && (!found || rec.Origin.Home != s.id(home)) {
			first = fmt.Sprintf("the %s %q", k.Kind.Name(), k.Name)
		}
	})
	return first, cmp.Or(err, failed)
}

// prove reports whether this region serves every record that a home has released. If it does not, and no import is still showing
// records, refusal says why.
func (s *space) prove(home uint32, prefix string) (proved bool, refusal string, _ error) {
	missing, err := s.unserved(home, prefix)
	if err != nil || missing == "" {
		return err == nil, "", err
	}
	if settled, err := s.settled(s.rows); err != nil || !settled {
		return false, "", err
	}
	return false, "it cannot serve " + missing, nil
}
