package adoption

import (
	"supercluster/region/state"
)

// EverPeered reports whether this region has a peer, or has had one.
func (a *Adopter) EverPeered() (peered bool, err error) {
	err = a.cfg.Here.Read(func(r state.Reader) error {
		regions, err := state.Regions(r)
		peered = len(regions) > 1
		return err
	})
	return peered, err
}

// StandsIn reports whether this region can serve a namespace to the clients of a peer: both federate
// it under the same tenant name, and this region has all of its records. The zero ID means every peer.
func (a *Adopter) StandsIn(in Space, tenant string, peer [16]byte) (can bool, err error) {
	err = a.cfg.Here.Read(func(r state.Reader) error {
		s, err := readSpace(r, in)
		if err != nil || s == nil {
			return err
		}
		for alias := state.AliasSelf + 1; int(alias) <= len(s.regions); alias++ {
			if g := s.regions[alias-1]; g.Removed || a.cfg.Peers.IsGroup(g.ID) || peer != [16]byte{} && peer != g.ID {
				continue
			}
			if can, err = s.standsIn(alias, tenant); err != nil || !can {
				return err
			}
		}
		return nil
	})
	return can, err
}

func (s *space) standsIn(peer uint32, tenant string) (bool, error) {
	for by, theirs := range s.placed {
		if by.region == peer && !s.agrees(theirs, by.prefix) {
			return false, nil
		}
	}
	for _, p := range s.Placements {
		if theirs := s.governing(peer, p.Prefix); theirs.tenant != tenant || !s.agrees(theirs, p.Prefix) {
			return false, nil
		}
		if p.Home == state.AliasSelf {
			continue
		}
		if n, err := s.copyOf(p.Home, p.Prefix); err != nil || n != everything {
			return false, err
		}
	}
	return true, nil
}

// agrees reports whether a peer has the same home for a prefix as this region, apart from a move or an
// adoption that one of them has not followed yet.
func (s *space) agrees(theirs *claim, prefix string) bool {
	home := s.Home(prefix).Home
	return theirs.home == home || theirs.from == home || s.own(prefix).from != 0
}
