package browse

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Limits on the work of one search.
const (
	// searchBudget is the number of names that a search examines in the view, and again in the store.
	searchBudget = 250_000
	// searchTime bounds the reads from the store, whose cost also depends on the size of the values.
	searchTime = time.Second
	// keysPerRead is the size of one read from the store. A read counts as at least readCost names.
	keysPerRead, readCost = 256, 16
)

// Search finds the records whose names contain a text, among those that the caller may list.
func (s *Service) Search(ctx context.Context, req *pb.SearchRequest) (*pb.SearchResponse, error) {
	c := core.CallFrom(ctx).Caller
	q := &search{
		who: &c.Principal, view: s.Views.View(), region: s.Region, found: newRanking(req.GetQuery(), int(req.GetLimit())),
		first: registry.NamespaceOf(req.GetFirstTenant(), req.GetFirstNamespace()),
	}
	for tenant := range q.tenants() { // charge the request quota of one tenant
		if r := anyIn(nil, registry.NamespaceKey{Tenant: tenant}); q.who.Allows(r) {
			if err := c.Decide(r); err != nil {
				return nil, err
			}
			break
		}
	}
	if err := q.run(ctx, searchBudget); err != nil {
		return nil, err
	}
	return &pb.SearchResponse{Results: q.found.results(), More: q.found.more, Incomplete: q.incomplete}, nil
}

// search is the state of one call.
type search struct {
	who    *access.Principal
	view   *registry.View
	region core.Region
	first  registry.NamespaceKey
	found  *ranking

	budget     int
	deadline   time.Time
	incomplete bool
}

func (q *search) run(ctx context.Context, budget int) error {
	q.budget = budget
	q.inView()
	q.budget, q.deadline = budget, time.Now().Add(searchTime)
	kinds := slices.DeleteFunc(record.Kinds(), func(k record.Kind) bool {
		return !registry.IsResource(k) || k.Numbered() || k == record.KindService // those are in the view
	})
	for in := range q.places() {
		for _, kind := range kinds {
			if ref := registry.RefTo(kind, in.Tenant, in.Namespace, ""); ref.NamespaceKey == in && q.who.Allows(anyIn(kind, in)) {
				if err := q.inStore(ctx, ref); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// anyIn returns the request to list anything of a kind in a place.
func anyIn(kind access.Thing, in registry.NamespaceKey) access.Request {
	return access.Request{Verb: access.VerbList, Kind: kind, Tenant: in.Tenant, Namespace: in.Namespace, Match: access.MatchAny}
}

// spend reports whether the budget allows n more names.
func (q *search) spend(n int) bool {
	if q.budget -= n; q.budget < 0 {
		q.incomplete = true
	}
	return q.budget >= 0
}

// tenants yields the tenants in which the caller has a role, starting with the preferred one.
func (q *search) tenants() iter.Seq[string] {
	return withFirst(q.first.Tenant, q.view.Tenants(), func(tenant string) bool {
		return q.who.Rights.Includes(tenant, "") || q.who.Allows(anyIn(nil, registry.NamespaceKey{Tenant: tenant}))
	})
}

// places yields the region, and each of the caller's tenants with its namespaces.
func (q *search) places() iter.Seq[registry.NamespaceKey] {
	return func(yield func(registry.NamespaceKey) bool) {
		if !yield(registry.NamespaceKey{}) || !yield(registry.NamespaceKey{Tenant: access.AllTenants}) {
			return
		}
		for tenant := range q.tenants() {
			if !yield(registry.NamespaceKey{Tenant: tenant}) {
				return
			}
			for namespace := range withFirst(q.first.Namespace, q.view.Namespaces(tenant), func(string) bool { return true }) {
				if !q.spend(1) || !yield(registry.NamespaceKey{Tenant: tenant, Namespace: namespace}) {
					return
				}
			}
		}
	}
}

// withFirst yields the names in a sequence that keep selects, starting with first if it is among them.
func withFirst[T interface{ GetName() string }](first string, all iter.Seq[T], keep func(string) bool) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, isFirst := range []bool{true, false} {
			for m := range all {
				if name := m.GetName(); (name == first) == isFirst && keep(name) && !yield(name) {
					return
				}
			}
		}
	}
}

// offer adds a record to the results if one of the texts matches and the caller may see it.
func (q *search) offer(ref registry.Ref, texts ...string) {
	q.offerAs(ref, nil, texts...)
}

// offerAs is offer for a record that can have other names in the Consul API.
func (q *search) offerAs(ref registry.Ref, consulNames []string, texts ...string) {
	h := hit{rank: q.found.match(texts)}
	for i, name := range consulNames {
		if rank := q.found.match(consulNames[i : i+1]); rank < h.rank {
			h.rank, h.consulName = rank, name
		}
	}
	if h.rank != noMatch && (may(q.who, access.VerbList, ref.Kind, ref.NamespaceKey, ref.Name) || belongsTo(q.who, ref)) {
		h.name = nameOf(ref)
		q.found.add(h)
	}
}

// inView searches tenants, namespaces, services and instances.
func (q *search) inView() {
	for in := range q.places() {
		switch {
		case in.Tenant == "" || in.Tenant == access.AllTenants:
		case in.Namespace == "":
			q.offer(registry.RefTo(record.KindTenant, "", "", in.Tenant), in.Tenant)
		default:
			q.offer(registry.RefTo(record.KindNamespace, in.Tenant, "", in.Namespace), in.Namespace)
			q.inServices(in)
		}
	}
}

func (q *search) inServices(in registry.NamespaceKey) {
	instances, qualified := q.who.Allows(anyIn(record.KindInstance, in)), strings.Contains(q.found.query, "/")
	if !instances && !q.who.Allows(anyIn(record.KindService, in)) {
		return
	}
	for sv := range q.view.KnownServices(in.Tenant, in.Namespace) {
		if !q.spend(1) {
			return
		}
		q.offerAs(registry.Ref{NamespaceKey: in, Kind: record.KindService, Name: sv.Key.Name}, ConsulNames(sv), sv.Key.Name)
		for i := 0; instances && i < len(sv.Instances) && q.spend(1); i++ {
			one := sv.Instances[i]
			ref := registry.Ref{NamespaceKey: in, Kind: record.KindInstance, Name: registry.InstanceName(sv.Key.Name, one.Key.ID)}
			consul := []string{one.Instance.GetConsul().GetId(), one.Instance.GetConsulNode().GetName()}
			if qualified {
				q.offerAs(ref, consul, ref.Name)
			} else {
				q.offerAs(ref, consul, one.Key.ID, one.Instance.GetAddress())
			}
		}
	}
}

// inStore searches the records of one kind in one place.
func (q *search) inStore(ctx context.Context, ref registry.Ref) error {
	rng, err := registry.ResourceRange(q.view, ref)
	if err != nil {
		return nil // no record of the kind can be in this place
	}
	rng.Limit, rng.KeysOnly = keysPerRead, true
	for more := true; more; {
		if time.Now().After(q.deadline) {
			q.budget = 0
		}
		if !q.spend(readCost) {
			return nil
		}
		res, _, err := q.region.Range(ctx, rng, 0, record.LevelLocal)
		if err != nil {
			return err
		}
		for i := range res.Records {
			key := &res.Records[i].Key
			ref.Name, rng.From = registry.NameOf(key), key.Name+"\x00"
			q.offer(ref, ref.Name)
		}
		q.budget -= max(len(res.Records)-readCost, 0)
		more = res.More
	}
	return nil
}
