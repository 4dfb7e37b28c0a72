package applyset

import (
	"context"
	"slices"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// Entries never leave their region, so a restore loses those that were written after the backup, while peers return the
// records. Each of these has the mark of its set. The first run of a set after the region has healed looks for them,
// and stores their entries again.

// maxAdopted is the number of entries that one transaction stores again.
const maxAdopted = 250

// pinner is a region whose rows can be read.
type pinner interface {
	Pin() (state.Reader, func(), error)
}

func (s *Service) federation() (record.Federation, error) {
	region, ok := s.Region.(pinner)
	if !ok {
		return record.Federation{}, nil
	}
	rows, release, err := region.Pin()
	if err != nil {
		return record.Federation{}, err
	}
	defer release()
	row, _, err := state.ReadFederation(rows)
	return row, err
}

// outdated reports whether the region has healed since the last run of the set. Healing ends with a new incarnation.
func (s *openSet) outdated() bool { return s.federation.Incarnation > max(s.Incarnation, 1) }

func (s *openSet) healing() bool { return s.federation.Fence == record.FenceHealing }

// requireHealed fails while peers may still return members.
func (s *openSet) requireHealed() error {
	if !s.healing() {
		return nil
	}
	return fault.New(fault.Conflict, "the region is healing from its peers, so the members of set %s are not known yet", s.id.Path).
		WithHint("run the command again when `supercluster federation status` no longer shows the fence")
}

// completeUntil returns the revision up to which the entries cover all records. An earlier record that has the mark
// of the set but no entry was released.
func (s *openSet) completeUntil() uint64 {
	if s.Complete != nil {
		return *s.Complete
	}
	return s.revision
}

// hasMark reports whether the set wrote a record at a time that its entries do not cover.
func (s *openSet) hasMark(rec *record.Record) bool {
	if !s.outdated() || rec.ModifyRevision <= s.completeUntil() || !travels(rec.Key.Kind) {
		return false
	}
	self, ok := s.view.RegionAt(state.AliasSelf)
	return ok && registry.SetMark{Path: s.id.Path, Region: registry.SetRegion(self.ID)}.IsOn(rec)
}

// isReturned is hasMark, but excludes the service for which the `to` of a route stands, which belongs to that route.
func (s *openSet) isReturned(ref registry.Ref, rec *record.Record) (bool, error) {
	if marked := s.hasMark(rec); !marked || ref.Kind != record.KindService {
		return marked, nil
	}
	r, err := registry.ResourceAnswer(s.view, ref.NamespaceKey, nil, rec)
	return r.GetService().GetMetadata()[registry.RouteMark] != ref.Name, err
}

// travels reports whether peers have the records of a kind of document, with the marks of their sets.
func travels(kind record.Kind) bool {
	row := kind.Row()
	placed := kind >= record.FirstDataKind && row.Scope == record.ScopePlaced && row.Class != record.NeverLeaves
	return (placed || kind == record.KindInstance) && registry.KindOf(kind).Document != nil
}

// returned finds the members that only their marks assign to the set.
func (s *openSet) returned(ctx context.Context) (all []member, err error) {
	if !s.outdated() {
		return nil, nil
	}
	kinds := slices.DeleteFunc(slices.Clone(record.Kinds()), func(k record.Kind) bool { return !travels(k) })
	for tenant := range s.view.Tenants() {
		for namespace := range s.view.Namespaces(tenant.GetName()) {
			for _, kind := range kinds {
				found, err := s.returnedIn(ctx, registry.RefTo(kind, tenant.GetName(), namespace.GetName(), ""))
				if err != nil {
					return nil, err
				}
				all = append(all, found...)
			}
		}
	}
	return all, nil
}

// returnedIn is returned for the kind and the namespace of ref.
func (s *openSet) returnedIn(ctx context.Context, ref registry.Ref) (all []member, err error) {
	r := record.Range{Shard: record.ShardData, Kind: ref.Kind, Scope: ref.Kind.Row().Scope, Limit: pageSize, KeysOnly: true}
	r.Tenant, r.Namespace, _ = s.view.NamespaceIDs(ref.Tenant, ref.Namespace)
	for more := true; more; {
		page, _, err := s.region.Range(ctx, r, 0, record.LevelLocal)
		if err != nil {
			return nil, err
		}
		for i := range page.Records {
			ref.Name = page.Records[i].Key.Name
			r.From = ref.Name + "\x00"
			if !s.hasMark(&page.Records[i]) {
				continue
			}
			m, err := s.member(ctx, ref)
			if err != nil {
				return nil, err
			}
			if m.returned {
				all = append(all, m)
			}
		}
		more = page.More
	}
	return all, ctx.Err()
}

// adopt adds the entries of returned members to a transaction, and reports whether that leaves any for the next one.
func (s *openSet) adopt(ctx context.Context, txn *record.Txn) (more bool, err error) {
	returned, err := s.returned(ctx)
	if err != nil {
		return false, err
	}
	for _, m := range returned[:min(len(returned), maxAdopted)] {
		expect(txn, m.key, m.revision)
		if err := put(txn, m.key, m.entry); err != nil {
			return false, err
		}
		if !slices.Contains(s.Tenants, m.key.Tenant) {
			s.Tenants = append(s.Tenants, m.key.Tenant)
		}
	}
	more = len(returned) > maxAdopted
	if more || s.healing() {
		s.Complete = new(s.completeUntil())
	} else {
		s.Complete, s.Incarnation = nil, s.federation.Incarnation
	}
	return more, nil
}
