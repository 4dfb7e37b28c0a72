package native

import (
	"context"
	"iter"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// hasRoles reports whether a stored binding gives the caller any role. Such a caller may see the
// names of its own tenants and namespaces, and the basic status of the region.
func hasRoles(p *access.Principal) bool { return len(p.Rights.Sources()) > 0 }

// where returns the values of a sequence that keep selects.
func where[T any](all iter.Seq[T], keep func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for v := range all {
			if keep(v) && !yield(v) {
				return
			}
		}
	}
}

// visibility filters a list that spans tenants or namespaces.
type visibility struct {
	who  *access.Principal
	verb access.Verb
	kind access.Thing
}

// visibleIn requires that the caller has a permission somewhere within a tenant and a namespace,
// each of which may be empty. The result selects the entries that it may see.
func visibleIn(ctx context.Context, verb access.Verb, kind access.Thing, tenant, namespace string) (visibility, error) {
	c, r := core.CallFrom(ctx), access.Request{Verb: verb, Kind: kind, Tenant: tenant, Match: access.MatchAny}
	if tenant != "" {
		r.Namespace = namespace
	}
	return visibility{&c.Principal, verb, kind}, c.Decide(r)
}

// checkFilter rejects the tenant or the namespace by which a list is filtered, if the caller can see none of that name. An empty one
// selects all.
func (api *API) checkFilter(ctx context.Context, visible visibility, tenant, namespace string) error {
	exists := func() bool {
		v := api.cfg.Views.View()
		for t := range v.Tenants() {
			_, has := v.Namespace(t.GetName(), namespace)
			if (has || namespace == "") && (t.GetName() == tenant || tenant == "" && visible.some(t.GetName())) {
				return true
			}
		}
		return false
	}
	if tenant+namespace == "" || exists() {
		return nil
	}
	if err := api.core.Reads.CatchUp(ctx); err != nil || exists() {
		return err
	}
	if tenant == "" {
		return fault.New(fault.NotFound, "no tenant has a namespace %q", namespace).WithHint("see `supercluster namespace ls`")
	}
	_, err := api.cfg.Views.View().Resolve("", tenant, namespace)
	return err
}

// visibleTo is visibleIn without the requirement.
func visibleTo(ctx context.Context, verb access.Verb, kind access.Thing) visibility {
	return visibility{&core.CallFrom(ctx).Principal, verb, kind}
}

// one reports whether the permission covers one name.
func (s visibility) one(tenant, namespace, name string) bool {
	return s.who.Allows(access.Request{Verb: s.verb, Kind: s.kind, Tenant: tenant, Namespace: namespace, Name: name, Match: access.MatchName})
}

// all reports whether the permission covers a namespace, a whole tenant or the whole region.
func (s visibility) all(tenant, namespace string) bool {
	return s.who.Allows(access.Request{Verb: s.verb, Kind: s.kind, Tenant: tenant, Namespace: namespace, Match: access.MatchPrefix})
}

// some reports whether the permission covers anything in a tenant.
func (s visibility) some(tenant string) bool {
	return s.who.Allows(access.Request{Verb: s.verb, Kind: s.kind, Tenant: tenant, Match: access.MatchAny})
}

// mayName returns a function that reports whether a warning about a record of one tenant may name a
// namespace. Those of other tenants require the permission to list a kind there.
func mayName(ctx context.Context, tenant string, kind access.Thing) func(registry.NamespaceKey) bool {
	return func(in registry.NamespaceKey) bool {
		return in.Tenant == tenant || visibleTo(ctx, access.VerbList, kind).all(in.Tenant, in.Namespace)
	}
}

// seesCheckOutput reports whether the caller may see the output of the health checks of a service.
// The output can contain anything that an instance responded.
func seesCheckOutput(ctx context.Context, tenant, namespace, service string) bool {
	return core.CallFrom(ctx).Principal.Allows(core.InstancesOf(tenant, namespace, service))
}
