package core

import (
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/xds/ir"
)

// alsoRequired lists the permissions that a request requires before it leaves the region, in addition
// to those that authorize decides.
func (p *placed) alsoRequired(request any) (all []access.Request) {
	switch m := request.(type) {
	case *pb.ExplainRequest:
		return p.lists(record.KindRoute)
	case *pb.ExplainRouteRequest:
		return p.lists(explainedKinds()...)
	case *pb.ListRolloutsRequest:
		if m.GetKind() == "" {
			return p.lists(ir.RouteKinds()...)
		}
	case *pb.PutResourceRequest:
		return servedAtHome(registry.NamespaceOf(*p.tenant, *p.namespace), m.GetResource().GetGateway())
	}
	for _, x := range p.items {
		gateway, _ := x.Message.(*pb.Gateway)
		all = append(all, servedAtHome(x.NamespaceKey, gateway)...)
	}
	return all
}

// servedAtHome returns the permissions for the namespaces that a gateway can serve in its home. The
// home accepts only the gateway's own tenant, but may know it by the name of another tenant here.
func servedAtHome(own registry.NamespaceKey, g *pb.Gateway) (all []access.Request) {
	for _, in := range registry.ServedNamespaces(own, g) {
		all = append(all, On(access.VerbList, access.KindRoute, own.Tenant, in.Namespace, ""), On(access.VerbList, access.KindService, own.Tenant, in.Namespace, ""))
	}
	for _, name := range registry.GuestCertificates(g) {
		all = append(all, toServeKey(registry.CertificateRef(own, name), g.GetName())...)
	}
	return all
}

func explainedKinds() []record.Kind {
	return append(ir.RouteKinds(), record.KindRoute, record.KindGateway)
}

// lists returns the permissions to list some kinds in the namespace of a request.
func (p *placed) lists(kinds ...record.Kind) []access.Request {
	all := make([]access.Request, len(kinds))
	for i, kind := range kinds {
		all[i] = On(access.VerbList, kind, *p.tenant, *p.namespace, "")
	}
	return all
}

// unforeseen lists the permissions that a request may require beyond its namespace, depending on
// records that only the home is sure to have. crossesTenants is set if these can belong to any tenant.
func (p *placed) unforeseen(request any) (all []access.Request, crossesTenants bool) {
	explain, _ := request.(*pb.ExplainRouteRequest)
	switch {
	case explain.GetGateway() != "": // the host can belong to any namespace that the gateway serves
		return p.lists(explainedKinds()...), true
	case p.write == nil:
		return nil, false
	case p.rollback && p.kind == record.KindGateway: // the version can serve other namespaces
		return p.lists(record.KindRoute, record.KindService), false
	case p.rollback && p.kind == record.KindRoute: // the version can have backends in other namespaces
		return []access.Request{{Verb: access.VerbDiscover, Kind: access.KindService, Match: access.MatchPrefix}}, false
	case p.rollback && p.kind == record.KindAccess: // the version can use the service and the consumers of another namespace
		all = []access.Request{
			{Verb: access.VerbDiscover, Kind: access.KindService, Match: access.MatchPrefix},
			{Verb: access.VerbDiscover, Kind: access.KindConsumer, Match: access.MatchPrefix},
		}
	case p.rollback && p.kind == record.KindTransform: // the version can have error pages from other namespaces
		all = []access.Request{{Verb: access.VerbPut, Kind: access.KindRoute, Match: access.MatchPrefix}}
	}
	refs := []registry.Ref{registry.RefTo(p.kind, *p.tenant, *p.namespace, p.name)}
	for _, x := range p.items {
		refs = append(refs, x.Ref)
	}
	for _, ref := range refs { // the version that is replaced or restored can target the whole tenant
		if ref.Namespace == registry.DefaultNamespace && registry.IsTrafficKind(ref.Kind) {
			all = append(all, About(p.verb, ref))
		}
	}
	return all, false
}

// claim describes the caller of an authorized request to the home.
//
// A caller with bindings or a scope claims the narrowest role that serves the request. The scope keeps the
// request from doing anything in the home that the caller may not do here.
func (p *placed) claim(who *access.Principal, request any) *federation.ForwardedCall {
	call := &federation.ForwardedCall{Principal: who.Name, Role: who.Role.String(), Groups: rbac.Groups(who.Identity)}
	if who.Identity == nil && who.Tenant == "" {
		return call
	}
	call.Role = p.roleFor(who, request).String()
	unforeseen, crossesTenants := p.unforeseen(request)
	allowedIn := func(tenant string) bool {
		return !slices.ContainsFunc(unforeseen, func(r access.Request) bool {
			r.Tenant, r.Namespace = tenant, ""
			return !who.Allows(r)
		})
	}
	if crossesTenants && allowedIn("") {
		return call
	}
	call.Scope = &pb.ForwardedScope{Role: call.Role, Token: who.Identity.GetShared()}
	if in := registry.NamespaceOf(*p.tenant, *p.namespace); !allowedIn(in.Tenant) {
		call.Scope.Namespace = in.Namespace
	}
	return call
}

// isCheck reports whether the request validates documents without writing them.
func (p *placed) isCheck() bool { return p.items != nil && p.write == nil }

// roleFor returns the narrowest built-in role that serves a request, or RoleAnonymous if each role
// that serves it would reveal too much.
func (p *placed) roleFor(who *access.Principal, request any) access.Role {
	if p.write != nil || p.isCheck() { // a check also reports whether the home would allow the write
		return access.RoleOperator
	}
	// In these responses, a reader sees the output of health checks.
	withoutOutput := access.RoleReader
	switch request.(type) {
	case *pb.LookupRequest:
		withoutOutput = access.RoleProxy
	case *pb.GetServiceRequest, *pb.ExplainRequest:
		withoutOutput = access.RoleAnonymous
	}
	if who.Allows(InstancesOf(*p.tenant, *p.namespace, p.name)) {
		return access.RoleReader
	}
	return withoutOutput
}
