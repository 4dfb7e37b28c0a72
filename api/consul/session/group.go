package session

import (
	"context"
	"encoding/hex"
	"net/http"
	"time"

	"supercluster/api/consul/endpoint"
	"supercluster/api/keyspace"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// The sessions of a namespace that survives its region are in the group's store, while their nodes and checks are in the
// catalog of the region that created them. Only that region judges them. The monitor knows such a session by the key that
// it would have in the region.

// origin is where a session of the group was created.
type origin struct {
	Region string
	// Revision is that of the catalog in which its node and checks were healthy.
	Revision uint64
}

func regionID(v *registry.View) string {
	self, _ := v.RegionAt(record.ScopeRegion)
	return hex.EncodeToString(self.ID[:])
}

// checkForGroup rejects a session that the group cannot store.
func checkForGroup(ttl time.Duration, holdsChecks bool) error {
	const prefix = "The namespace survives the loss of its region, so "
	switch {
	case ttl == 0:
		return endpoint.Errorf(http.StatusBadRequest, prefix+"a session needs a TTL: its locks would outlast a lost region")
	case holdsChecks:
		return endpoint.Errorf(http.StatusBadRequest, prefix+"a session cannot have checks of the type session")
	}
	return nil
}

// endangersGroup reports whether some commits can fail a session of the group.
func (m *monitor) endangersGroup(commits []record.Commit) bool {
	v := m.cfg.Views.View()
	if !v.PeersWithGroup() {
		return false
	}
	for i := range commits {
		for j := range commits[i].Events {
			e := &commits[i].Events[j]
			if k := &e.Record.Key; k.Scope == record.ScopeRegion && (k.Kind == record.KindCheckStatus || e.Type == record.EventDelete) {
				in, ok := v.NamespaceNamed(k.Tenant, k.Namespace)
				if ok && v.Hold(in) != 0 && (e.Type == record.EventDelete || failing(&e.Record)) {
					return true
				}
			}
		}
	}
	return false
}

// followGroup makes the monitor have the sessions that this region has in the group. While the replica is unavailable it
// forgets them, apart from those that have failed.
func (m *monitor) followGroup(ctx context.Context) {
	v, live := m.cfg.Views.View(), keySet{}
	for _, space := range m.cfg.Keys.GroupSpaces() {
		tenant, namespace, _ := v.NamespaceIDs(space.Name().Tenant, space.Name().Namespace)
		var added []record.Record
		err := eachSession(space, func(r *record.Record) {
			k := record.SessionKey(tenant, namespace, r.Key.Name)
			live[k] = struct{}{}
			if m.grouped[k] == nil {
				added = append(added, record.Record{Key: k, Value: append([]byte(nil), r.Value...)})
			}
		})
		for i := 0; err == nil && i < len(added); i++ {
			err = m.addFromGroup(ctx, &added[i], regionID(v))
		}
		if err != nil {
			m.cfg.Log.Debug("cannot read the sessions of the group; retrying", "error", err)
		}
	}
	for k := range m.grouped {
		if _, ok := live[k]; !ok {
			m.forget(k)
			delete(m.grouped, k)
		}
	}
}

func eachSession(space keyspace.Space, fn func(*record.Record)) error {
	store, err := space.Store()
	if err != nil {
		return err
	}
	tenant, namespace, _ := store.Core().Reads.Current().NamespaceIDs(space.Name().Tenant, space.Name().Namespace)
	rows, release, err := store.Region().Pin()
	if err != nil {
		return err
	}
	defer release()
	return state.EachRecord(rows, record.SessionKey(tenant, namespace, "").Until(""), 0, func(r *record.Record) bool {
		fn(r)
		return true
	})
}

// addFromGroup starts to monitor a session if it belongs to this region.
func (m *monitor) addFromGroup(ctx context.Context, rec *record.Record, self string) error {
	s, err := decode(rec)
	if err != nil {
		return err
	}
	if s.Origin == nil || s.Origin.Region != self {
		m.grouped[rec.Key] = &origin{}
		return nil
	}
	if m.cfg.Region.Freshness().Positions.Data < s.Origin.Revision { // this node may not have its checks yet
		ctx, cancel := context.WithTimeout(ctx, sweepEvery)
		defer cancel()
		if _, err := m.cfg.Region.Linearize(ctx); err != nil {
			return err
		}
	}
	rows, release, err := m.cfg.Region.Pin()
	if err != nil {
		return err
	}
	defer release()
	positions, err := state.PositionsOf(rows)
	if err != nil {
		return err
	}
	s.Origin.Revision = min(s.Origin.Revision, positions.Data) // a restore has lowered the revision
	if err := m.require(rows, rec, s); err != nil {
		return err
	}
	m.grouped[rec.Key] = s.Origin
	return nil
}

// leaseOf returns the store of a session and its lease there.
func (s *Sessions) leaseOf(session record.Key) (keyspace.Region, record.LeaseKey, error) {
	lease := record.LeaseKey{Tenant: session.Tenant, Namespace: session.Namespace, ID: record.SessionLease(session.Name)}
	in, exists := s.cfg.Views.View().NamespaceNamed(session.Tenant, session.Namespace)
	space := s.cfg.Keys.Space(nil, in.Tenant, in.Namespace)
	if !exists || !space.InGroup() {
		return s.cfg.Region, lease, nil
	}
	store, err := space.Store()
	if err != nil {
		return nil, lease, err
	}
	lease.Tenant, lease.Namespace, _ = store.Core().Reads.Current().NamespaceIDs(in.Tenant, in.Namespace)
	return store.Region(), lease, nil
}
