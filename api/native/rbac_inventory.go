package native

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"path"
	"slices"
	"strings"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/internal/inventory"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

// keyed is an item of a list with the key by which the list is ordered.
type keyed[T any] struct {
	key  string
	item T
}

func (k keyed[T]) sortKey() string { return k.key }
func (k keyed[T]) value() T        { return k.item }

// keyPrefix starts the keys of a section of a list. The separator sorts before every character of a name.
func keyPrefix(parts ...string) string { return strings.Join(parts, "\x00") + "\x00" }

// resume returns the rest of the key after which a page continues in a section, and false if it begins after the section.
func (p page) resume(prefix string) (after string, ok bool) {
	if after, inside := strings.CutPrefix(p.last, prefix); inside {
		return after, true
	}
	return "", prefix > p.last
}

// tenantsOf returns the names of the tenants that a request selects, in order.
func tenantsOf(v *registry.View, tenant string) (names []string) {
	if tenant != access.AllTenants {
		return []string{tenant}
	}
	for t := range v.Tenants() {
		names = append(names, t.GetName())
	}
	return names
}

func (r rbacService) otherAPIs() []string { return slices.Sorted(maps.Keys(r.api.cfg.Inventories)) }

// decideAll requires the permissions to list the credentials of every other API in a whole tenant.
func (r rbacService) decideAll(c *core.Caller, tenant string) error {
	for _, api := range r.otherAPIs() {
		if err := r.api.cfg.Inventories[api].ToList().Decide(c, registry.NamespaceKey{Tenant: tenant}); err != nil {
			return err
		}
	}
	return nil
}

// credentials lists what a principal may see of the credentials of all APIs, from the beginning of a page on.
func (r rbacService) credentials(v *registry.View, who *access.Principal, tenant string, p page) iter.Seq[keyed[*pb.Token]] {
	tenants := tenantsOf(v, tenant)
	if tenant == access.AllTenants {
		tenants = slices.Insert(tenants, 0, tenant)
	}
	return func(yield func(keyed[*pb.Token]) bool) {
		for _, tenant := range tenants {
			if _, ok := p.resume(keyPrefix(tenant)); !ok {
				continue
			}
			if !nativeCredentials(v.Policy(), who, tenant, p, yield) || !r.otherCredentials(v, who, tenant, p, yield) {
				return
			}
		}
	}
}

func nativeCredentials(policy *rbac.Policy, who *access.Principal, tenant string, p page, yield func(keyed[*pb.Token]) bool) bool {
	id, _ := policy.TenantID(tenant) // the view of the policy has the tenant
	request, sections := onToken(access.VerbList, tenant, ""), []iter.Seq[*rbac.Token]{policy.UsableTokens(id)}
	if tenant == access.AllTenants && who.Allows(request) {
		sections = append(sections, policy.Logins(""))
	}
	for n, tokens := range sections {
		prefix := keyPrefix(tenant, "", string(rune('0'+n)))
		for t := range tokens {
			key := prefix + t.SortKey()
			if key <= p.last || !t.IsLogin() && !who.Allows(request.ForName(policy.NameOf(t))) {
				continue
			}
			shown := policy.Describe(t)
			shown.Api = inventory.Native
			if !yield(keyed[*pb.Token]{key, shown}) {
				return false
			}
		}
	}
	return true
}

func (r rbacService) otherCredentials(
	v *registry.View, who *access.Principal, tenant string, p page, yield func(keyed[*pb.Token]) bool,
) bool {
	for _, api := range r.otherAPIs() {
		source := r.api.cfg.Inventories[api]
		for namespace := range v.Namespaces(tenant) {
			in, prefix := registry.NamespaceOf(tenant, namespace.GetName()), keyPrefix(tenant, api, namespace.GetName())
			after, ok := p.resume(prefix)
			if !ok || !source.ToList().AllowedTo(who, in) {
				continue
			}
			for id, t := range source.Credentials(in, after) {
				t.Api, t.Tenant, t.Namespace = api, in.Tenant, in.Namespace
				if !yield(keyed[*pb.Token]{prefix + id, t}) {
					return false
				}
			}
		}
	}
	return true
}

// revokeOther revokes a credential of another API. Its errors omit the name, which may be a secret that was mistaken for an ID.
func (r rbacService) revokeOther(ctx context.Context, c *core.Caller, req *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	source, request := r.api.cfg.Inventories[req.GetApi()], onToken(access.VerbDelete, req.GetTenant(), "").ForAnyName()
	if source == nil {
		return nil, fault.Field("api", "must be one of %s, %s", inventory.Native, strings.Join(r.otherAPIs(), ", "))
	}
	if err := c.Decide(request); err != nil {
		return nil, err
	}
	if err := r.api.core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	needs, in := source.ToRevoke(req.GetName()), registry.NamespaceOf(request.Tenant, req.GetNamespace())
	if found, ok := r.namespaceOfToken(req); ok && needs.AllowedTo(&c.Principal, found) {
		in = found
	} else if in.Tenant == access.AllTenants {
		return nil, fault.New(fault.NotFound, "there is no %s token with this accessor", req.GetApi()).
			WithHint("an AccessorID of Consul or a user of etcd requires its tenant and namespace")
	}
	if err := needs.Decide(c, in); err != nil {
		return nil, err
	}
	t, res, err := source.Revoke(ctx, c, in, req.GetName())
	switch {
	case err != nil:
		return nil, err
	case t == nil:
		return nil, fault.New(fault.NotFound, "there is no such credential in namespace %q of tenant %q", in.Namespace, in.Tenant).
			WithHint("`supercluster token list --all` shows the credentials")
	case !source.ToList().AllowedTo(&c.Principal, in):
		t = &pb.Token{Name: path.Base(req.GetName())}
	}
	t.Api, t.Tenant, t.Namespace = req.GetApi(), in.Tenant, in.Namespace
	return &pb.RevokeTokenResponse{Header: core.WriteHeader(res), Tokens: []*pb.Token{t}}, nil
}

// namespaceOfToken finds the namespace of the accessor in a request, among those that the request selects.
func (r rbacService) namespaceOfToken(req *pb.RevokeTokenRequest) (registry.NamespaceKey, bool) {
	api, in := r.api.cfg.LocateToken(req.GetName())
	ok, tenant := api == req.GetApi(), cmp.Or(req.GetTenant(), registry.DefaultTenant)
	return in, ok && (tenant == access.AllTenants || tenant == in.Tenant) && cmp.Or(req.GetNamespace(), in.Namespace) == in.Namespace
}

func (r rbacService) ListAccessObjects(ctx context.Context, req *pb.ListAccessObjectsRequest) (*pb.ListAccessObjectsResponse, error) {
	c, tenant := core.CallFrom(ctx).Caller, cmp.Or(req.GetTenant(), registry.DefaultTenant)
	if tenant != access.AllTenants {
		need := access.Request{Verb: access.VerbGet, Kind: access.KindConsulACL, Tenant: tenant, Namespace: req.GetNamespace()}.ForAnyName()
		if !c.Principal.Allows(need) {
			need.Verb, need.Kind = access.VerbUse, access.KindVaultPath
		}
		if err := c.Decide(need); err != nil {
			return nil, err
		}
	}
	p, err := pageOf(req.GetPageSize(), req.GetPageToken(), "access-objects", tenant, req.GetNamespace(), req.GetSearch())
	if err != nil {
		return nil, err
	}
	v, header, err := r.accessView(ctx, req.GetRead())
	if err != nil {
		return nil, err
	}
	if _, err := v.PolicyTenant("tenant", tenant); err != nil {
		return nil, err
	}
	if _, ok := v.Namespace(tenant, req.GetNamespace()); !ok && req.GetNamespace() != "" && tenant != access.AllTenants {
		return nil, fault.New(fault.NotFound, "namespace %s does not exist in tenant %q", valid.Quote(req.GetNamespace()), tenant)
	}
	var all []keyed[*pb.AccessObject]
	for _, tenant := range tenantsOf(v, tenant) {
		for namespace := range v.Namespaces(tenant) {
			if name := namespace.GetName(); len(all) <= p.size && cmp.Or(req.GetNamespace(), name) == name {
				q := inventory.Query{Caller: &c.Principal, In: registry.NamespaceOf(tenant, name), Search: strings.ToLower(req.GetSearch())}
				found, err := r.objectsIn(ctx, q, p)
				if err != nil {
					return nil, err
				}
				all = append(all, found...)
			}
		}
	}
	objects, next := collect(p, header.GetRevision(), slices.Values(all), keyed[*pb.AccessObject].sortKey, keyed[*pb.AccessObject].value)
	return &pb.ListAccessObjectsResponse{Header: header, Objects: objects, NextPageToken: next}, nil
}

// objectsIn returns the objects of a namespace from the beginning of a page on, in order.
func (r rbacService) objectsIn(ctx context.Context, q inventory.Query, p page) (all []keyed[*pb.AccessObject], _ error) {
	for api, source := range r.api.cfg.Inventories {
		prefix := keyPrefix(q.In.Tenant, q.In.Namespace, api)
		if _, ok := p.resume(prefix); !ok {
			continue
		}
		objects, err := source.Objects(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, o := range objects {
			o.Api, o.Tenant, o.Namespace = api, q.In.Tenant, q.In.Namespace
			if key := prefix + keyPrefix(o.GetType()) + o.GetName(); key > p.last {
				all = append(all, keyed[*pb.AccessObject]{key, o})
			}
		}
	}
	slices.SortFunc(all, func(a, b keyed[*pb.AccessObject]) int { return strings.Compare(a.key, b.key) })
	return all, nil
}

// accessView returns the view for a list of access control records, which is linearizable by default.
func (r rbacService) accessView(ctx context.Context, read *pb.ReadOptions) (*registry.View, *pb.ReadHeader, error) {
	if read.GetConsistency() == pb.Consistency_CONSISTENCY_UNSPECIFIED {
		read = &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}
	}
	v, header, err := r.api.core.Reads.View(ctx, read)
	if err != nil {
		return nil, nil, err
	}
	header.Revision = v.At().Of(record.ShardSystem)
	return v.View, header, nil
}
