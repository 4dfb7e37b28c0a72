package native

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/registry/valid"
)

func (r rbacService) WhoAmI(ctx context.Context, _ *pb.WhoAmIRequest) (*pb.WhoAmIResponse, error) {
	p := &core.CallFrom(ctx).Principal
	resp := &pb.WhoAmIResponse{
		Name: p.Name, Method: r.method(p), Tenant: p.Tenant, Groups: rbac.Groups(p.Identity),
		Accessor: p.Credential.Accessor, Region: r.api.cfg.Views.View().CurrentName(), ConfiguredRegion: r.api.cfg.RegionName,
	}
	if tenant := p.Identity.GetTenant(); tenant != "" && tenant != access.AllTenants {
		resp.Tenant = tenant
	}
	if p.Credential.Expires != 0 {
		resp.Expires = timestamppb.New(time.Unix(0, p.Credential.Expires))
	}
	if p.Role != access.RoleAnonymous {
		resp.Roles = append(resp.Roles, r.builtInGrant(p))
	}
	for _, s := range p.Rights.Sources() {
		resp.Roles = append(resp.Roles, rbac.GrantOf(s))
	}
	return resp, nil
}

// method returns how a caller was authenticated.
func (r rbacService) method(p *access.Principal) string {
	switch {
	case p.Identity.GetTenant() != "":
		return "token"
	case p.Identity != nil && p.Role != access.RoleAnonymous && r.api.cfg.TLS: // in a list and in a binding
		return "certificate"
	case p.Identity != nil:
		method, _, _ := strings.Cut(p.Name, ":")
		return method
	case p.Role == access.RoleDev:
		return "dev"
	case r.api.cfg.TLS:
		return "certificate"
	default:
		return "loopback"
	}
}

// builtInGrant describes the role that a caller has from the server's configuration.
func (r rbacService) builtInGrant(p *access.Principal) *pb.RoleGrant {
	grant := &pb.RoleGrant{Role: p.Role.String(), Binding: r.method(p), Tenant: cmp.Or(p.Tenant, access.AllTenants), BuiltIn: true}
	if grant.GetBinding() == "certificate" {
		grant.Binding = strings.Replace(p.Role.String(), "proxy", "proxie", 1) + "s"
	}
	if p.Administers(access.AllTenants) {
		grant.Role = access.AdminRole
	}
	if p.Namespace != "" {
		grant.Namespaces = []string{p.Namespace}
	}
	return grant
}

func (r rbacService) CheckAccess(ctx context.Context, req *pb.CheckAccessRequest) (*pb.CheckAccessResponse, error) {
	request, err := requestToCheck(req)
	if err != nil {
		return nil, err
	}
	who := core.CallFrom(ctx).Principal
	if len(req.GetSubjects()) > 0 {
		if who, err = r.impersonate(ctx, req); err != nil {
			return nil, err
		}
	}
	d := r.decide(&who, request)
	resp := &pb.CheckAccessResponse{Allowed: d.Allow, Reason: d.Reason}
	switch {
	case d.Source != nil:
		resp.Grant = rbac.GrantOf(d.Source)
	case d.Allow:
		resp.Grant = r.builtInGrant(&who)
		resp.Reason = "built-in binding " + valid.Quote(resp.GetGrant().GetBinding()) + ", role " + valid.Quote(resp.GetGrant().GetRole())
	case len(who.Rights.Sources()) == 0 && who.Role == access.RoleAnonymous:
		resp.Reason += "; no binding grants a role to this subject"
	}
	return resp, nil
}

func (r rbacService) BatchCheckAccess(ctx context.Context, req *pb.BatchCheckAccessRequest) (*pb.BatchCheckAccessResponse, error) {
	resp := &pb.BatchCheckAccessResponse{Allowed: make([]bool, len(req.GetChecks()))}
	who, room := &core.CallFrom(ctx).Principal, maxPartialNames
	for i, c := range req.GetChecks() {
		request, err := requestToCheck(&pb.CheckAccessRequest{
			Tenant: c.GetTenant(), Namespace: c.GetNamespace(), Verb: c.GetVerb(), Kind: c.GetKind(), Name: c.GetName(),
		})
		if e, ok := fault.As(err); ok {
			e.Field = valid.Nested(valid.Indexed("checks", i), e.Field)
		}
		if err != nil {
			return nil, err
		}
		resp.Allowed[i] = r.decide(who, request).Allow
		if c.GetName() != "" || who.Allows(request) {
			continue
		}
		if prefixes, names := who.Rights.AllowedNames(request); len(prefixes)+len(names) > 0 {
			partial := &pb.PartialAccess{Check: uint32(i), More: len(prefixes)+len(names) > room}
			partial.Prefixes = takeNames(prefixes, &room)
			partial.Names = takeNames(names, &room)
			resp.Partial = append(resp.Partial, partial)
		}
	}
	return resp, nil
}

// maxPartialNames limits the prefixes and names in one response to BatchCheckAccess.
const maxPartialNames = 4096

// takeNames returns the names that fit into the remaining room, and reduces it. It omits binary and
// very long keys, which only the roles of etcd clients can contain.
func takeNames(names []string, room *int) []string {
	names = slices.DeleteFunc(names, func(name string) bool { return !utf8.ValidString(name) || len(name) > valid.MaxConfigName })
	names = slices.Clone(names[:min(len(names), *room)])
	*room -= len(names)
	return names
}

// decide evaluates a request and those that it implies, without recording them for the audit log.
func (r rbacService) decide(who *access.Principal, request access.Request) access.Decision {
	d := access.Decide(*who, request)
	for _, further := range r.implied(who, request) {
		if more := access.Decide(*who, further); d.Allow && !more.Allow {
			d = more
		}
	}
	return d
}

// requestToCheck builds the request that the API would authorize for a verb on a resource.
func requestToCheck(req *pb.CheckAccessRequest) (access.Request, error) {
	verb, verbErr := rbac.ParseVerb("verb", req.GetVerb())
	kind, kindErr := rbac.ParseKind("kind", req.GetKind())
	if err := cmp.Or(verbErr, kindErr, rbac.CheckTenant("tenant", req.GetTenant()), valid.Line("name", req.GetName(), valid.MaxConfigName)); err != nil {
		return access.Request{}, err
	}
	name, prefix := strings.CutSuffix(req.GetName(), access.Wildcard)
	request := core.On(verb, kind, req.GetTenant(), req.GetNamespace(), name)
	switch k, _ := kind.(record.Kind); {
	case registry.IsResource(k) && prefix: // no single tenant or namespace
		request = core.About(access.VerbList, registry.RefTo(k, req.GetTenant(), req.GetNamespace(), name))
		request.Verb = verb
	case registry.IsResource(k):
		request = core.About(verb, registry.RefTo(k, req.GetTenant(), req.GetNamespace(), name))
	case kind == record.KindToken || kind == access.KindAudit:
		request.Namespace = ""
	case kind == access.KindBootstrap:
		return access.Request{Verb: verb, Kind: kind, Match: access.MatchAny}, nil
	case kind == record.KindInstance && verb == access.VerbList && !prefix && name != "" && !strings.Contains(name, "/"):
		request = core.InstancesOf(req.GetTenant(), req.GetNamespace(), name)
	}
	if prefix || name == "" {
		request.Match = access.MatchPrefix
	}
	return request, nil
}

// implied returns the further permissions that a write requires regardless of its new content.
func (r rbacService) implied(who *access.Principal, request access.Request) []access.Request {
	kind, ok := request.Kind.(record.Kind)
	if !ok || request.Verb != access.VerbPut && request.Verb != access.VerbDelete {
		return nil
	}
	ref := registry.RefTo(kind, request.Tenant, request.Namespace, request.Name)
	all := core.Implied(who, request.Verb, ref, nil)
	if further, needed := core.Replaced(r.api.cfg.Views.View(), request.Verb, ref); needed {
		all = append(all, further)
	}
	return all
}

// impersonate returns a principal that matches the subjects of a request. It has only the roles
// of the request's tenant and of region-wide bindings, because other tenants are not the caller's
// concern.
func (r rbacService) impersonate(ctx context.Context, req *pb.CheckAccessRequest) (access.Principal, error) {
	tenant := cmp.Or(req.GetTenant(), registry.DefaultTenant)
	if err := core.CallFrom(ctx).Decide(access.Request{Verb: access.VerbList, Kind: record.KindBinding, Tenant: tenant}); err != nil {
		return access.Principal{}, err
	}
	if err := r.api.core.Reads.CatchUp(ctx); err != nil {
		return access.Principal{}, err
	}
	v := r.api.cfg.Views.View()
	if _, err := v.PolicyTenant("tenant", tenant); err != nil {
		return access.Principal{}, err
	}
	for i, s := range req.GetSubjects() {
		field := valid.Indexed("subjects", i)
		if err := rbac.CheckSubject(field, s); err != nil {
			return access.Principal{}, err
		}
		if err := v.ResolveSubject(field, s); err != nil {
			return access.Principal{}, err
		}
	}
	id := &pb.Identity{Tenant: tenant, Subjects: req.GetSubjects()}
	var sources []access.Source
	for _, s := range v.Policy().Sources(id) {
		if s.Tenant == tenant || s.Tenant == access.AllTenants {
			sources = append(sources, s)
		}
	}
	return access.Principal{Identity: id, Rights: access.NewRights(sources)}, nil
}
