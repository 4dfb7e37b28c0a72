package heal

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"supercluster/region/record"
	"supercluster/region/state"
)

// space is a namespace as channels identify it.
type space struct {
	tenant [16]byte
	name   string
}

func (s space) compare(t space) int {
	return cmp.Or(slices.Compare(s.tenant[:], t.tenant[:]), cmp.Compare(s.name, t.name))
}

// maxKeptNames bounds the names of records in a report.
const maxKeptNames = 100

// unknownRecords counts the records in a peer's copy that cannot be written, because their placement
// is missing here. It has up to maxKeptNames names for each namespace.
type unknownRecords map[space]*unknownNames

type unknownNames struct {
	count int
	names []string
}

// note counts a record.
func (u unknownRecords) note(k *record.FeedKey) {
	s := space{k.Tenant, k.Namespace}
	if u[s] == nil {
		u[s] = &unknownNames{}
	}
	if u[s].count++; len(u[s].names) < maxKeptNames {
		u[s].names = append(u[s].names, k.Name)
	}
}

// block keeps the region fenced for the records.
func (u unknownRecords) block(h *healing) {
	for _, s := range slices.SortedFunc(maps.Keys(u), space.compare) {
		n := u[s]
		names := strings.Join(n.names, ", ")
		if n.count > len(n.names) {
			names += ", ..."
		}
		what := fmt.Sprintf("%d records of namespace %s, tenant id %s", n.count, s.name, hex.EncodeToString(s.tenant[:]))
		h.found.Unrecovered += uint64(n.count)
		h.Report.Lost = append(h.Report.Lost, what+", which was not yet federated in the state that this region started from: "+names)
		h.blocked("", "supercluster placement ls", "the peers have %s, but no placement here makes this region their home", what)
	}
}

// noteKept adds the records that were changed locally to the report. A later copy of a channel finds
// the same records again.
func (h *healing) noteKept(names []string) {
	report, before := h.Report, h.Report.KeptNames
	for _, name := range names {
		if slices.Contains(before, name) {
			continue
		}
		if report.Kept++; len(report.KeptNames) < maxKeptNames {
			report.KeptNames = append(report.KeptNames, name)
		}
	}
}

// nameLosses adds to the report what could not be restored.
func (h *healing) nameLosses() error {
	report := h.Report
	for _, name := range slices.Backward(h.Status.GetAwaited()) {
		report.Lost = slices.Insert(report.Lost, 0, fmt.Sprintf("region %s was unreachable: any records of this region that only that peer had", name))
	}
	return h.f.here.Read(func(r state.Reader) error {
		channels, err := h.channelLosses(r)
		if err != nil {
			return err
		}
		report.Lost = append(report.Lost, channels...)
		if err := h.loseAccessChanges(r); err != nil {
			return err
		}
		if h.f.here.Identity.Group != nil { // it stores no data of the namespaces that have another home
			_, own, err := namespaceNames(r, func(tenant, namespace uint32) bool { return !h.f.peers.Home(tenant, namespace, "").Here })
			h.loseWrites(own, "has its keys, leases and secrets only in the group: any writes to them")
			return err
		}
		alone, shared, err := namespaceNames(r, h.f.peers.StoredByGroup)
		h.loseWrites(alone, "is not federated, so no other region has a copy: all writes")
		// Nothing that is left shows whether there were such writes.
		h.loseWrites(shared, "is federated, but its keys, leases and secrets are not: any writes to them")
		return err
	})
}

// loseAccessChanges asks for a review if the old data has bindings.
func (h *healing) loseAccessChanges(r state.Reader) error {
	restored := false
	err := state.EachHead(r, record.Range{Kind: record.KindBinding, Scope: record.ScopeRegion}, func(binding *record.Record) error {
		restored = restored || binding.ModifyRevision <= h.StartedSystem
		return nil
	})
	if restored {
		h.Report.Lost = append(h.Report.Lost, "any later changes to roles and bindings without `regions`, so access that was removed "+
			"applies again: repeat the changes that `supercluster audit list` shows")
	}
	return err
}

// loseWrites adds a line for each namespace to the report.
func (h *healing) loseWrites(namespaces []string, what string) {
	for i, name := range namespaces {
		if i == maxKeptNames {
			h.Report.Lost = append(h.Report.Lost, fmt.Sprintf("and writes to %d more namespaces", len(namespaces)-i))
			break
		}
		h.Report.Lost = append(h.Report.Lost, fmt.Sprintf("namespace %s %s after the state that this region started from", name, what))
	}
}

// namespaceNames lists the namespaces that exist only in this region and the federated ones, as
// tenant/namespace. It omits the federated ones that another store keeps.
func namespaceNames(r state.Reader, elsewhere func(tenant, namespace uint32) bool) (alone, shared []string, err error) {
	type id struct{ tenant, namespace uint32 }
	federated := map[id]bool{}
	if err := state.EachFederated(r, func(tenant, namespace uint32, _ *record.FederatedNamespace) error {
		federated[id{tenant, namespace}] = true
		return nil
	}); err != nil {
		return nil, nil, err
	}
	tenants := map[uint32]string{}
	namespaces := map[id]string{}
	if err := state.Load(r, []record.Kind{record.KindTenant, record.KindNamespace}, func(rec record.Record) error {
		if number := uint32(rec.Attributes.Flags); rec.Key.Kind == record.KindTenant {
			tenants[number] = rec.Key.Name
		} else {
			namespaces[id{rec.Key.Tenant, number}] = rec.Key.Name
		}
		return nil
	}); err != nil {
		return nil, nil, err
	}
	for k, name := range namespaces {
		name = tenants[k.tenant] + "/" + name
		switch {
		case !federated[k]:
			alone = append(alone, name)
		case !elsewhere(k.tenant, k.namespace):
			shared = append(shared, name)
		}
	}
	slices.Sort(alone)
	slices.Sort(shared)
	return alone, shared, nil
}
