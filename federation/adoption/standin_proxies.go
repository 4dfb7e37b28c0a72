package adoption

import (
	"encoding/hex"
	"slices"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/valid"
)

// ServesProxies is StandsIn for the proxies of a peer, which also need its instances, and outlive its removal. member is
// set if the peer has joined the tenant, and so has shared its namespaces.
func (a *Adopter) ServesProxies(in Space, tenant string, peer [16]byte, member bool) (bool, error) {
	return a.compareWith(in, peer, func(s *space, alias uint32) (bool, error) {
		if s.regions[alias-1].Removed {
			return s.outlives(alias, member)
		}
		if can, err := s.standsIn(alias, tenant); err != nil || !can {
			return false, err
		}
		return s.importsInstances(alias)
	})
}

// SameHomes reports whether a peer has the same homes in a namespace as this region.
func (a *Adopter) SameHomes(in Space, peer [16]byte) (bool, error) {
	return a.compareWith(in, peer, func(s *space, alias uint32) (bool, error) {
		return !slices.ContainsFunc(s.Placements, func(p record.Placement) bool { return s.governing(alias, p.Prefix).home != p.Home }), nil
	})
}

// RemoteHomes returns the peers that are the home of some part of a namespace.
func (a *Adopter) RemoteHomes(in Space) (homes [][16]byte, err error) {
	return a.remoteHomes(in, func(string) bool { return true })
}

// PolicyHomes is RemoteHomes for the prefixes with which the name of a policy, a DNS label, can start.
func (a *Adopter) PolicyHomes(in Space) ([][16]byte, error) {
	return a.remoteHomes(in, func(prefix string) bool { return valid.IsLabel(prefix) || valid.IsLabel(prefix+"a") })
}

func (a *Adopter) remoteHomes(in Space, counts func(prefix string) bool) (homes [][16]byte, err error) {
	err = a.cfg.Here.Read(func(r state.Reader) error {
		s, err := readSpace(r, in)
		if err != nil || s == nil {
			return err
		}
		for _, p := range s.Placements {
			if p.Home > state.AliasSelf && !s.regions[p.Home-1].Removed && counts(p.Prefix) {
				homes = append(homes, s.id(p.Home))
			}
		}
		return nil
	})
	return homes, err
}

// compareWith returns the result of test, or false if the namespace is not federated or the region has never been a peer.
func (a *Adopter) compareWith(in Space, peer [16]byte, test func(s *space, alias uint32) (bool, error)) (ok bool, err error) {
	err = a.cfg.Here.Read(func(r state.Reader) error {
		s, err := readSpace(r, in)
		if err != nil || s == nil {
			return err
		}
		if alias := s.alias(hex.EncodeToString(peer[:])); alias > state.AliasSelf {
			ok, err = test(s, alias)
		}
		return err
	})
	return ok, err
}

// outlives reports whether a removed peer has shared the namespace, and all of it has a home among the remaining regions.
func (s *space) outlives(removed uint32, shared bool) (bool, error) {
	for _, p := range s.Placements {
		shared = shared || s.own(p.Prefix).from == removed
		if p.Home == state.AliasSelf {
			continue
		}
		if n, err := s.copyOf(p.Home, p.Prefix); err != nil || n != everything || s.regions[p.Home-1].Removed {
			return false, err
		}
	}
	return shared, nil
}

// importsInstances reports whether no selector or audience leaves out any of a peer's instances.
func (s *space) importsInstances(peer uint32) (all bool, _ error) {
	tenant, linked, err := state.LinkedTenant(s.rows, peer, s.Space.Tenant)
	if err != nil || !linked {
		return false, err
	}
	key := record.FeedKey{Tenant: tenant, Namespace: s.FederatedNamespace.Namespace, Kind: record.KindInstance}
	if selector, err := state.ImportSelector(s.rows, peer); err != nil || selected(selector, key) != everything {
		return false, err
	}
	err = s.eachChannel(peer, func(c *record.Channel, _ *record.FeedState) error {
		all = all || c.Class == record.ClassEndpoints && c.Admits(s.id(state.AliasSelf)) && selected(c.Selector, key) == everything
		return nil
	})
	return all, err
}
