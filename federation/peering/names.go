package peering

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// ParseID parses the id of a region or tenant: 32 hex digits.
func ParseID(text string) (id [16]byte, ok bool) {
	b, err := hex.DecodeString(text)
	if err != nil || len(b) != len(id) {
		return id, false
	}
	return [16]byte(b), true
}

// sharedNames maps each name that several regions have to their ids, sorted.
func sharedNames(own *pb.Region, peers map[[16]byte]*Peer) map[string][]string {
	having := map[string][]string{own.GetName(): {own.GetId()}}
	for _, p := range peers {
		having[p.Doc.GetName()] = append(having[p.Doc.GetName()], p.Doc.GetId())
	}
	maps.DeleteFunc(having, func(_ string, ids []string) bool { return len(ids) < 2 })
	for _, ids := range having {
		slices.Sort(ids)
	}
	return having
}

// Name returns the name of a region, or its id if it is unknown or shares its name with another region.
func (g *Registry) Name(region [16]byte) string {
	g.mu.RLock()
	defer g.mu.RUnlock()
	if region == g.self {
		return g.own.GetName()
	}
	if p := g.peers[region]; p != nil && p.Doc.GetName() != "" && g.shared[p.Doc.GetName()] == nil {
		return p.Doc.GetName()
	}
	return g.formerName(region)
}

// RegionID finds this region or a peer by id, name or former name, in this order. A name that several regions have is an error, except that in
// each of them it means that region itself. Package registry resolves names in the same way.
func (g *Registry) RegionID(name string) ([16]byte, error) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, is := range []func(d *pb.Region) bool{
		func(d *pb.Region) bool { return d.GetId() == name },
		func(d *pb.Region) bool { return d == g.own && d.GetName() == name },
		func(d *pb.Region) bool { return d.GetName() == name },
		func(d *pb.Region) bool { return slices.Contains(d.GetAliases(), name) },
	} {
		switch found := g.all(is); len(found) {
		case 0:
		case 1:
			return found[0], nil
		default:
			ids := make([]string, len(found))
			for i := range found {
				ids[i] = hex.EncodeToString(found[i][:])
			}
			return [16]byte{}, registry.SeveralRegions("", name, ids)
		}
	}
	return [16]byte{}, fault.New(fault.NotFound, "there is no region %q", name).WithHint("run `supercluster region peer ls` to list the regions")
}

// all returns the regions whose documents satisfy a condition. The caller holds the lock.
func (g *Registry) all(is func(d *pb.Region) bool) (found [][16]byte) {
	if is(g.own) {
		found = append(found, g.self)
	}
	for id, p := range g.peers {
		if is(p.Doc) {
			found = append(found, id)
		}
	}
	return found
}

// SharedNames lists the names that several regions have, for the status of the federation.
func (g *Registry) SharedNames() (all []*pb.Disagreement) {
	g.mu.RLock()
	defer g.mu.RUnlock()
	for _, name := range slices.Sorted(maps.Keys(g.shared)) {
		all = append(all, &pb.Disagreement{
			Region: name, About: "its name",
			Problem: fmt.Sprintf("several regions share this name: %s. Other regions cannot resolve it and refer to each of them by id; "+
				"run `supercluster region rename NAME` in one of them", strings.Join(g.shared[name], " and ")),
		})
	}
	return all
}

// nameIsFree fails if another region than the one with this id has the name, had it, or joined with it.
func (g *Registry) nameIsFree(id, name string) error { return g.checkName(id, name, true) }

// checkName is nameIsFree, and can ignore former names. It does for members, since a region that was renamed
// in order to join has the name of a member as an alias. The current name takes precedence.
func (g *Registry) checkName(id, name string, former bool) error {
	has := func(d *pb.Region) bool {
		return d.GetId() != id && (d.GetName() == name || former && slices.Contains(d.GetAliases(), name))
	}
	peers, _ := g.List()
	if !has(g.ownDocument()) && !slices.ContainsFunc(peers, func(p *Peer) bool { return has(p.Doc) || p.joined == name && p.Doc.GetId() != id }) {
		return nil
	}
	return fault.New(fault.Exists, "another region is already named %q", name).
		WithHint("choose another name, or rename the other region first: `supercluster region rename NAME`; `supercluster region peer ls` lists the names")
}

// Rename changes the name of this region. The former name remains valid as an alias.
func (g *Registry) Rename(ctx context.Context, name string, w record.Writer) (*pb.Region, error) {
	return g.ChangeSelf(ctx, w, func(doc *pb.Region) error {
		if doc.GetName() == name {
			return nil
		}
		if err := g.nameIsFree(doc.GetId(), name); err != nil {
			return err
		}
		if was := doc.GetName(); !slices.Contains(doc.Aliases, was) {
			doc.Aliases = append(doc.Aliases, was)
		}
		doc.Name = name
		doc.Aliases = slices.DeleteFunc(doc.Aliases, func(a string) bool { return a == name })
		return nil
	})
}

// PeerNamed is RegionID, but refuses this region itself.
func (g *Registry) PeerNamed(name string) ([16]byte, error) {
	id, err := g.RegionID(name)
	if err == nil && id == g.self {
		return id, errNoPeer
	}
	return id, err
}

var errNoPeer = fault.New(fault.Invalid, "that is the local region; specify a different region")
