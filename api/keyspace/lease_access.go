package keyspace

import (
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
)

// Leases have no names that rules could select. Instead, the keys of a lease determine who can use it.

// unrestricted reports whether the caller may use a verb on every key, so that those of a lease need no check.
func (s Space) unrestricted(verb access.Verb) bool {
	return s.caller.Current().Allows(access.Request{
		Verb: verb, Kind: access.KindKV, Tenant: s.name.Tenant, Namespace: s.name.Namespace, Match: access.MatchPrefix,
	})
}

// visibleLeases reads the leases whose keys the caller may get. With a limit, it skips the others. Without one,
// the result must be complete, so it fails if there are any.
func (s Space) visibleLeases(snap *snapshot, from uint64, limit int) (visible []record.Lease, err error) {
	if s.unrestricted(access.VerbGet) {
		return state.Leases(snap.rows, snap.lease(from), limit)
	}
	const batch = 1024
	for {
		page, err := state.Leases(snap.rows, snap.lease(from), batch+1)
		if err != nil {
			return nil, err
		}
		for _, l := range page[:min(len(page), batch)] {
			if _, err := s.attached(snap, l.ID, access.VerbGet); limit > 0 && fault.Is(err, fault.Denied) {
				continue
			} else if err != nil {
				return nil, err
			}
			if visible = append(visible, l); len(visible) == limit {
				return visible, nil
			}
		}
		if len(page) <= batch {
			return visible, nil
		}
		from = page[batch].ID
	}
}
