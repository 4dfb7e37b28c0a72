package peering

import (
	"context"
	"slices"

	"supercluster/region/record"
	"supercluster/region/state"
)

// Home is the region that a record belongs to.
type Home struct {
	Region [16]byte
	Name   string
	// Here reports that it is this region. That is also so for records of namespaces that are not federated.
	Here bool
	// Known reports that it is this region or a current peer.
	Known bool
	// Epoch counts the changes of the placement.
	Epoch uint64
	// State tells whether the placement is moving or has moved.
	State record.PlacementState
}

// placedSpace is a federated namespace. The store has homes as aliases, which are resolved here once.
type placedSpace struct {
	placements []record.Placement // sorted by prefix
	homes      [][16]byte         // homes[i] is the home of placements[i]
}

func (s *placedSpace) at(n int, g *Registry) Home {
	id := s.homes[n]
	return Home{
		Region: id, Name: g.Name(id), Here: id == g.self, Known: id == g.self || g.Find(id) != nil, Epoch: s.placements[n].Epoch,
		State: s.placements[n].State,
	}
}

// of returns the home of a name: that of the longest prefix that the name begins with.
func (s *placedSpace) of(name string, g *Registry) Home {
	space := record.FederatedNamespace{Placements: s.placements}
	p := space.Home(name)
	n, found := slices.BinarySearchFunc(s.placements, p.Prefix, func(q record.Placement, prefix string) int {
		switch {
		case q.Prefix < prefix:
			return -1
		case q.Prefix > prefix:
			return 1
		}
		return 0
	})
	if !found {
		return Home{Region: g.self, Name: g.Name(g.self), Here: true, Known: true}
	}
	return s.at(n, g)
}

type spaceName struct{ tenant, namespace uint32 }

// readSpaces reads all federated namespaces.
func readSpaces(r state.Reader, regions []record.Region) (map[spaceName]*placedSpace, error) {
	spaces := map[spaceName]*placedSpace{}
	err := state.EachFederated(r, func(tenant, namespace uint32, s *record.FederatedNamespace) error {
		spaces[spaceName{tenant, namespace}] = spaceOf(s, regions)
		return nil
	})
	return spaces, err
}

func spaceOf(s *record.FederatedNamespace, regions []record.Region) *placedSpace {
	out := &placedSpace{placements: s.Placements, homes: make([][16]byte, len(s.Placements))}
	for i, p := range s.Placements {
		if n := int(p.Home); n >= 1 && n <= len(regions) {
			out.homes[i] = regions[n-1].ID
		}
	}
	return out
}

// Home returns the home of a placed record, from memory. After a change of placements this node may lag behind its region for a moment; the
// replicated store then refuses a write in the wrong region.
func (g *Registry) Home(tenant, namespace uint32, name string) Home {
	if s := g.space(tenant, namespace); s != nil {
		return s.of(name, g)
	}
	return g.homeHere()
}

func (g *Registry) homeHere() Home {
	return Home{Region: g.self, Name: g.Name(g.self), Here: true, Known: true}
}

// FreshHome is Home, read from this node's store.
func (g *Registry) FreshHome(tenant, namespace uint32, name string) (Home, error) {
	home := g.homeHere()
	err := g.here.Read(func(r state.Reader) error {
		s, found, err := state.ReadFederated(r, tenant, namespace)
		if err != nil || !found {
			return err
		}
		regions, err := state.Regions(r)
		home = spaceOf(s, regions).of(name, g)
		return err
	})
	return home, err
}

// Homes lists the regions that are the home of any name with a prefix, each once.
func (g *Registry) Homes(tenant, namespace uint32, prefix string) []Home {
	s := g.space(tenant, namespace)
	if s == nil {
		return []Home{g.homeHere()}
	}
	all := []Home{s.of(prefix, g)}
	for n, p := range s.placements {
		if len(p.Prefix) > len(prefix) && p.Prefix[:len(prefix)] == prefix {
			h := s.at(n, g)
			if !slices.ContainsFunc(all, func(o Home) bool { return o.Region == h.Region }) {
				all = append(all, h)
			}
		}
	}
	return all
}

// Federated reports whether a namespace is exchanged with other regions.
func (g *Registry) Federated(tenant, namespace uint32) bool { return g.space(tenant, namespace) != nil }

// StoredByGroup reports whether the home of a namespace is a group.
func (g *Registry) StoredByGroup(tenant, namespace uint32) bool {
	g.mu.RLock()
	defer g.mu.RUnlock()
	s := g.spaces[spaceName{tenant, namespace}]
	if s == nil || len(s.homes) == 0 {
		return false
	}
	home := g.peers[s.homes[0]]
	return home != nil && home.Doc.GetGroup() != nil
}

// Self returns the id of this region and its incarnation, which is 0 before the region has exchanged anything.
func (g *Registry) Self() (region [16]byte, incarnation uint64) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.self, g.incarnation
}

// HealingSince returns the time of the fence if this region is healing.
func (g *Registry) HealingSince() (fencedAt int64, healing bool) {
	if at := g.healingSince.Load(); at != nil {
		return *at, true
	}
	return 0, false
}

func (g *Registry) setHealing(row *record.Federation) {
	if row.Fence != record.FenceHealing {
		g.healingSince.Store(nil)
		return
	}
	at := row.FencedAt
	g.healingSince.Store(&at)
}

// Incarnation returns the incarnation of this region as this node's store has it, and a channel that is closed when the next one begins.
func (g *Registry) Incarnation(ctx context.Context) (incarnation uint64, ended <-chan struct{}, err error) {
	for {
		noted, ended := g.noted()
		var row record.Federation
		if err := g.here.Read(func(r state.Reader) (err error) {
			row, _, err = state.ReadFederation(r)
			return err
		}); err != nil {
			return 0, nil, err
		}
		if row.Incarnation == noted {
			return noted, ended, nil
		}
		select {
		case <-ended: // Run had not seen the store's incarnation yet
		case <-ctx.Done():
			return 0, nil, ctx.Err()
		}
	}
}

// noted returns the incarnation that Run saw last, and the channel that is closed when it ends.
func (g *Registry) noted() (incarnation uint64, ended <-chan struct{}) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.incarnation, g.ended
}

func (g *Registry) space(tenant, namespace uint32) *placedSpace {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.spaces[spaceName{tenant, namespace}]
}

// setIncarnation stores a new incarnation and wakes those who wait for the end of the previous one.
func (g *Registry) setIncarnation(n uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.incarnation = n
	close(g.ended)
	g.ended = make(chan struct{})
}
