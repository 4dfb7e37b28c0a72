package membership

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
)

// namespaces returns the numbers of a tenant's namespaces by name.
func (m *Members) namespaces(t *tenant) (map[string]uint32, error) {
	all := map[string]uint32{}
	return all, m.Here.Read(func(r state.Reader) error {
		return state.EachHead(r, record.Range{Shard: record.ShardSystem, Tenant: t.number, Kind: record.KindNamespace}, func(rec *record.Record) error {
			all[strings.Clone(rec.Key.Name)] = uint32(rec.Attributes.Flags)
			return nil
		})
	})
}

// FederatedNamespaces returns the names of a tenant's federated namespaces, or nil after an error.
func (m *Members) FederatedNamespaces(number uint32) (names []string) {
	if m.Here.Read(func(r state.Reader) error {
		return state.EachFederated(r, func(tenant, _ uint32, ns *record.FederatedNamespace) error {
			if tenant == number {
				names = append(names, strings.Clone(ns.Namespace))
			}
			return nil
		})
	}) != nil {
		return nil
	}
	return names
}

// listPlacements lists placements in order. name converts the IDs of their homes.
func listPlacements(tenant string, spaces map[string]homes, name func(string) string) (all []*pb.Placement) {
	for _, namespace := range sortedKeys(spaces) {
		for _, prefix := range sortedKeys(spaces[namespace]) {
			all = append(all, &pb.Placement{Tenant: tenant, Namespace: namespace, Prefix: prefix, Home: name(spaces[namespace][prefix])})
		}
	}
	return all
}

// checkPlacements fails if the federation's placements would change the home of an existing record,
// or of a placement on which a linked region may rely.
func (m *Members) checkPlacements(t *tenant, want map[string]homes, name func(string) string) error {
	numbers, err := m.namespaces(t)
	if err != nil {
		return err
	}
	for _, namespace := range sortedKeys(want) {
		have, next := t.federated[namespace], want[namespace]
		if numbers[namespace] == 0 || maps.Equal(have, next) {
			continue
		}
		differs := func(what, key string) error {
			return fault.New(fault.Conflict, "the home of %s %q in namespace %s/%s is region %q here, but region %q in the federation",
				what, key, t.name, namespace, name(have.of(key)), name(next.of(key))).
				WithHint("compare `supercluster placement ls` in both regions, wait for a move to finish or make the placements match, " +
					"and join again; if this region was taken over and removed, leave its placements alone and use " +
					"`supercluster region peer invite` and `accept` first, so that it follows the takeover")
		}
		for _, prefix := range sortedKeys(have) {
			if len(t.links) > 0 && have[prefix] != next.of(prefix) {
				return differs("prefix", prefix)
			}
		}
		if err := m.eachPlaced(t.number, numbers[namespace], func(rec *record.Record) error {
			switch home, now := next.of(rec.Key.Name), cmp.Or(have.of(rec.Key.Name), m.self); {
			case home == now:
			case now != m.self || have != nil && len(t.links) > 0: // deleting it would delete it in other regions too
				return differs(rec.Key.Kind.Name(), rec.Key.Name)
			default:
				return fault.New(fault.Conflict, "this region has %s %q in namespace %s/%s, whose home would become region %q",
					rec.Key.Kind.Name(), rec.Key.Name, t.name, namespace, name(home)).
					WithHint("save such records with `supercluster get KIND -o yaml`, delete them, join, and apply them again")
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

func (m *Members) eachPlaced(tenant, namespace uint32, fn func(*record.Record) error) error {
	return m.Here.Read(func(r state.Reader) error {
		for _, kind := range record.PlacedKinds() {
			if err := state.EachHead(r, record.Range{Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: kind, Scope: record.ScopePlaced}, fn); err != nil {
				return err
			}
		}
		return nil
	})
}

// writePlacements gives namespaces exactly the wanted placements, and creates missing namespaces.
func (m *Members) writePlacements(ctx context.Context, t *tenant, want map[string]homes, w record.Writer) error {
	numbers, err := m.namespaces(t)
	if err != nil {
		return err
	}
	for _, namespace := range sortedKeys(want) {
		if err := m.createNamespace(ctx, t, namespace, numbers, w); err != nil {
			return err
		}
		have := t.federated[namespace]
		for _, prefix := range writeOrder(have, want[namespace]) {
			if home := want[namespace][prefix]; home != have[prefix] {
				if err := m.place(ctx, t, numbers[namespace], &pb.Placement{Tenant: t.name, Namespace: namespace, Prefix: prefix, Home: home}, w); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// createNamespace creates a namespace that numbers lacks, and adds it there.
func (m *Members) createNamespace(ctx context.Context, t *tenant, name string, numbers map[string]uint32, w record.Writer) error {
	if numbers[name] != 0 {
		return nil
	}
	created, err := m.Here.Propose(ctx, record.Op{Type: record.OpCreateNamespace, Tenancy: &record.Tenancy{Tenant: t.name, Namespace: name, Writer: w}})
	numbers[name] = created.ID
	return err
}

// writeOrder lists the prefixes so that no visible record changes its home in between: longer ones
// first, and deletions last. A namespace that is not federated needs the empty prefix first.
func writeOrder(have, want homes) []string {
	order := sortedKeys(want)
	if have != nil {
		slices.Reverse(order)
	}
	return append(order, slices.DeleteFunc(sortedKeys(have), func(prefix string) bool { return want[prefix] != "" })...)
}

// place writes a placement, or deletes it if it has no home.
func (m *Members) place(ctx context.Context, t *tenant, namespace uint32, p *pb.Placement, w record.Writer) error {
	value, err := local.Encode(p)
	if err != nil {
		return err
	}
	_, err = m.Here.Propose(ctx, record.Op{Type: record.OpPlace, Place: &record.Place{
		Tenant: t.number, Namespace: namespace, UID: idOf(t.uid), Name: p.GetNamespace(), Prefix: p.GetPrefix(),
		Home: idOf(p.GetHome()), Removed: p.GetHome() == "", Value: value, Writer: w,
	}})
	return err
}
