package membership

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/valid"
)

// maxCopiedNamespaces is the number of federated namespaces at which a tenant copies no more.
const maxCopiedNamespaces = 1024

// offer is a placement that members have and this region lacks.
type offer struct {
	tenant            *tenant
	namespace, prefix string
	// homes has the home that each of those members names.
	homes map[string]string
	// moved is set if the placement has taken part in a move or an adoption.
	moved bool
	// number is that of the namespace in this region, and undone the revision that undid an earlier
	// copy. Each is 0 if there is none.
	number uint32
	undone uint64

	// At most one of the following is set: the home with which to copy it, why it cannot be copied
	// now, or that an operator has removed it here.
	home, obstacle string
	removed        bool
}

func (o *offer) key() record.Key {
	return record.Key{Kind: record.KindPlacement, Scope: record.ScopeRegion, Name: o.tenant.uid + "/" + o.namespace + "/" + o.prefix}
}

func (o *offer) hash() uint64 {
	sum := sha256.Sum256([]byte(o.namespace + "/" + o.prefix))
	return binary.BigEndian.Uint64(sum[:])
}

// noted reports whether this region's document lists the placement as removed.
func (o *offer) noted() bool { return slices.Contains(o.tenant.share.GetRemovedPlacements(), o.hash()) }

// agreedHome returns nothing if the members name different homes.
func (o *offer) agreedHome() string {
	if all := slices.Compact(slices.Sorted(maps.Values(o.homes))); len(all) == 1 {
		return all[0]
	}
	return ""
}

// offers lists and judges the offers for all shared tenants. Longer prefixes come first, so that a
// shorter one does not change the home of their names in between.
func (m *Members) offers(r state.Reader) (all []*offer, err error) {
	if len(m.Peers.SharedTenants()) == 0 {
		return nil, nil
	}
	s, err := m.readSetup(r)
	if err != nil {
		return nil, err
	}
	for _, t := range s.tenants {
		found := map[string]*offer{}
		for member := range t.share.GetMembers() {
			if s.active(t, member) && err == nil {
				err = readOffers(r, t, member, found)
			}
		}
		for _, name := range slices.Backward(sortedKeys(found)) {
			if all = append(all, found[name]); err == nil {
				err = m.judge(r, s, found[name])
			}
		}
	}
	return all, err
}

// readOffers adds the placements in this region's copy of a member's control channel.
func readOffers(r state.Reader, t *tenant, member string, found map[string]*offer) error {
	alias, _, _, err := state.FindRegion(r, idOf(member))
	if err != nil {
		return err
	}
	front := t.links[member] + "/"
	return state.EachRecord(r, record.Range{Kind: record.KindPlacement, Scope: alias, From: front, To: record.PrefixEnd(front)}, 0, func(rec *record.Record) bool {
		name := strings.Clone(rec.Key.Name[len(front):])
		namespace, prefix, ok := strings.Cut(name, "/")
		if have := t.federated[namespace]; !ok || have[prefix] != "" || have == nil && prefix != "" {
			return true
		}
		p, adoption := &pb.Placement{}, &pb.StoredAdoption{}
		if proto.Unmarshal(rec.Value, p) != nil || proto.Unmarshal(rec.Value, adoption) != nil || !validID(p.GetHome()) ||
			valid.UnreservedLabel("namespace", namespace) != nil || valid.Text("prefix", prefix, maxPrefix) != nil {
			return true
		}
		if found[name] == nil {
			found[name] = &offer{tenant: t, namespace: namespace, prefix: prefix, homes: map[string]string{}}
		}
		o := found[name]
		o.homes[member], o.moved = p.GetHome(), o.moved || len(adoption.GetFrom()) > 0 || adoption.GetMove() != nil
		return true
	})
}

// readRemoval finds out whether an operator has removed the placement. Undoing a copy is no removal.
func (o *offer) readRemoval(r state.Reader) error {
	deleted, err := state.ChangedSince(r, o.key(), 0) // it does not exist, so any version is a deletion
	if o.removed = deleted || o.noted(); err != nil || !deleted || o.noted() {
		return err
	}
	change, changeErr := state.LastChange(r, o.key())
	versions, err := state.History(r, o.key(), 1)
	if len(versions) == 1 && isUndo(&change.Writer) {
		o.removed, o.undone = false, versions[0].ModifyRevision
	}
	return errors.Join(changeErr, err)
}

func (m *Members) judge(r state.Reader, s *setup, o *offer) error {
	if err := o.readRemoval(r); err != nil || o.removed {
		return err
	}
	ns, _, err := o.namespaceRecord(r)
	if err != nil {
		return err
	}
	o.number = uint32(ns.Attributes.Flags)
	home, have := o.agreedHome(), o.tenant.federated[o.namespace]
	if now := have.of(o.prefix); have != nil && now != m.self {
		home = o.homes[now] // only the present home knows that it has no records to lose
	}
	switch {
	case have != nil && (o.moved || home == "" || len(have) >= record.MaxPlacements):
		return nil // package adoption follows moves, and package placement reports disagreements
	case s.fenced: // it may have forgotten a removal
		o.obstacle = "this region is fenced"
	case home == "":
		o.obstacle = "the members name different homes"
	case home != m.self && !s.active(o.tenant, home):
		o.obstacle = "its home is not a member here"
	case home == m.self && o.moved:
		o.obstacle = "its records were moved to this region, which no longer has them"
	case have == nil:
		o.obstacle, err = namespaceObstacle(r, o)
	default:
		var hides bool
		if hides, err = o.hides(r, home); hides {
			o.obstacle = "it would hide records"
		}
	}
	if err == nil && o.obstacle == "" {
		o.home = home
	}
	return err
}

func (o *offer) namespaceRecord(r state.Reader) (record.Record, bool, error) {
	return state.Get(r, record.Key{Tenant: o.tenant.number, Kind: record.KindNamespace, Name: o.namespace}, 0)
}

// namespaceObstacle keeps a local namespace local. Otherwise, a member could read and write it by
// federating one of the same name. The exception is an empty one that an interrupted copy has created.
func namespaceObstacle(r state.Reader, o *offer) (string, error) {
	if len(o.tenant.federated) >= maxCopiedNamespaces {
		return fmt.Sprintf("the tenant has %d federated namespaces", len(o.tenant.federated)), nil
	}
	rec, found, err := o.namespaceRecord(r)
	if err != nil || !found {
		return "", err
	}
	change, err := state.LastChange(r, rec.Key)
	if err != nil {
		return "", err
	}
	count, _, err := state.Count(r, o.tenant.number, uint32(rec.Attributes.Flags))
	if !isCopy(&change.Writer) || count.Keys > 0 {
		return "this region has a local namespace of that name", err
	}
	return "", err
}

// hides reports whether this region has a record of the prefix's present home that a new home would hide.
func (o *offer) hides(r state.Reader, home string) (hides bool, err error) {
	have := o.tenant.federated[o.namespace]
	if have == nil || have.of(o.prefix) == home {
		return false, nil
	}
	nested := maps.Clone(have)
	nested[o.prefix] = ""
	for _, kind := range record.PlacedKinds() {
		if err != nil || hides {
			break
		}
		err = state.EachRecord(r, record.Range{
			Shard: record.ShardData, Tenant: o.tenant.number, Namespace: o.number, Kind: kind, Scope: record.ScopePlaced,
			From: o.prefix, To: record.PrefixEnd(o.prefix),
		}, 0, func(rec *record.Record) bool {
			hides = nested.of(rec.Key.Name) == "" && rec.Origin.Home != idOf(home)
			return !hides
		})
	}
	return hides, err
}

// UncopiedProblems lists the namespaces that members have federated and this region cannot copy.
func (m *Members) UncopiedProblems(r state.Reader) (all []*pb.FederationProblem, err error) {
	offers, err := m.offers(r)
	for _, o := range offers {
		if o.prefix == "" && o.obstacle != "" {
			member := sortedKeys(o.homes)[0]
			all = append(all, &pb.FederationProblem{
				Code: "namespace-unshared", Region: m.name(member),
				Command: fmt.Sprintf("supercluster namespace federate %s --home %s --tenant %s", o.namespace, o.homes[member], o.tenant.name),
				Summary: fmt.Sprintf("region %s has federated namespace %s/%s with the home %s, which is not copied because %s; "+
					"to share it, create it here if necessary and run the command", m.name(member), o.tenant.name, o.namespace, m.name(o.homes[member]), o.obstacle),
			})
		}
	}
	return all, err
}
