package peering

import (
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// readFormerNames returns the last names of the removed peers. Placements and retained records can
// still refer to them.
func readFormerNames(r state.Reader, regions []record.Region) (map[[16]byte]string, error) {
	names := map[[16]byte]string{}
	for i, region := range regions {
		if !region.Removed {
			continue
		}
		value, _, err := r.Get(record.AppendFormerPeerKey(nil, uint32(i+1)))
		if err != nil {
			return nil, err
		}
		if doc := new(pb.Region); proto.Unmarshal(value, doc) == nil && doc.GetName() != "" {
			names[region.ID] = doc.GetName()
		} else if names[region.ID], _, err = readJoinedName(r, region.ID); err != nil {
			return nil, err
		}
	}
	return names, nil
}

// formerName returns the name of a removed peer, or its ID if the name is unknown or ambiguous. The
// caller holds the lock.
func (g *Registry) formerName(region [16]byte) string {
	name := g.removedNames[region]
	unique := name != "" && len(g.all(func(d *pb.Region) bool { return d.GetName() == name || slices.Contains(d.GetAliases(), name) })) == 0
	for id, other := range g.removedNames {
		unique = unique && (id == region || other != name)
	}
	if !unique {
		return hex.EncodeToString(region[:])
	}
	return name
}

// CurrentOrFormer is RegionID, but also finds removed peers.
func (g *Registry) CurrentOrFormer(name string) ([16]byte, error) {
	region, err := g.RegionID(name)
	if !fault.Is(err, fault.NotFound) {
		return region, err
	}
	g.mu.RLock()
	defer g.mu.RUnlock()
	for id := range g.removedNames {
		if name == g.formerName(id) || name == hex.EncodeToString(id[:]) {
			return id, nil
		}
	}
	return region, err
}

// FormerNamed returns the removed peers that last had a name, ordered by ID.
func (g *Registry) FormerNamed(name string) (ids [][16]byte) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	for id, last := range g.removedNames {
		if last == name {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b [16]byte) int { return slices.Compare(a[:], b[:]) })
	return ids
}
