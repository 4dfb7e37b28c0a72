package rbac

import (
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/registry/access"
)

// subjectKey returns a key for a subject that is not a prefix of the key of any other subject.
// tenant is the ID of the tenant that a token belongs to.
func subjectKey(s *pb.Subject, tenant uint32) string {
	var fields []string
	switch t := s.GetType().(type) {
	case *pb.Subject_Token:
		fields = []string{"token", scoped(tenant, t.Token)}
	case *pb.Subject_Oidc:
		fields = []string{"oidc", t.Oidc.GetIssuer(), t.Oidc.GetGroup(), t.Oidc.GetUser()}
	case *pb.Subject_Kubernetes:
		fields = []string{"kubernetes", t.Kubernetes.GetCluster(), t.Kubernetes.GetAccount()}
	case *pb.Subject_Region:
		fields = []string{"region", t.Region.GetName(), t.Region.GetGroup(), t.Region.GetCaller()}
	case *pb.Subject_Certificate:
		fields = []string{"certificate", t.Certificate}
	default:
		fields = []string{"unknown"}
	}
	var key strings.Builder
	for _, f := range fields {
		key.WriteString(strconv.Itoa(len(f)) + ":" + f)
	}
	return key.String()
}

// TokenIdentity returns the identity of the token with a name in a tenant or access.AllTenants.
func TokenIdentity(tenant, name string) *pb.Identity {
	id := &pb.Identity{Name: "token:" + name, Tenant: tenant, Subjects: []*pb.Subject{{Type: &pb.Subject_Token{Token: name}}}}
	if tenant != access.AllTenants {
		id.Name = tenant + "/" + id.Name
	}
	return id
}

// Groups lists the single sign-on groups of an identity.
func Groups(id *pb.Identity) []string {
	var groups []string
	for _, s := range id.GetSubjects() {
		if g := s.GetOidc().GetGroup(); g != "" {
			groups = append(groups, g)
		}
	}
	return groups
}

// Rights compiles the permissions that the bindings grant to an identity.
func (p *Policy) Rights(id *pb.Identity) *access.Rights { return access.NewRights(p.Sources(id)) }

// Sources lists the roles that the bindings grant to an identity, region-wide bindings first.
func (p *Policy) Sources(id *pb.Identity) []access.Source {
	own, hasTenant := p.TenantID(id.GetTenant())
	var bindings []*binding
	for _, s := range id.GetSubjects() {
		if _, isToken := s.GetType().(*pb.Subject_Token); s.GetType() != nil && (hasTenant || !isToken) {
			bindings = slices.AppendSeq(bindings, under(p.rules.bySubject, subjectKey(s, own)))
		}
	}
	slices.SortFunc(bindings, func(a, b *binding) int { return strings.Compare(a.key.Name, b.key.Name) })
	var sources []access.Source
	for _, b := range slices.Compact(bindings) {
		sources = append(sources, p.sourcesOf(b)...)
	}
	return append(sources, p.sharedSources(id)...)
}

func (p *Policy) sourcesOf(b *binding) []access.Source {
	tenant, exists := p.TenantName(b.tenant)
	if !exists {
		return nil
	}
	var sources []access.Source
	add := func(role string, rules *access.RuleSet) {
		if rules = p.editedBy(editorOf(b), b.tenant, rules); rules != nil {
			sources = append(sources, access.Source{Tenant: tenant, Namespaces: b.GetNamespaces(), Binding: b.GetName(), Role: role, Rules: rules})
		}
	}
	for _, name := range b.GetRoles() {
		if r := p.role(b.tenant, name); r != nil {
			add(name, p.editedBy(r.editor, b.tenant, r.rules))
		}
	}
	for i, service := range b.GetServices() {
		add(access.ServicePrefix+service, b.services[i])
	}
	return sources
}

// role resolves a name in a binding of a tenant. A built-in role has no key.
func (p *Policy) role(tenant uint32, name string) *role {
	if set := access.BuiltInRules(name); set != nil {
		return &role{rules: set}
	}
	if r, ok := tree.Of(p.rules.roles).Get(scoped(tenant, name)); ok {
		return r
	}
	r, _ := tree.Of(p.rules.roles).Get(scoped(RegionID, name))
	return r
}

// RoleNames lists what a binding grants: its roles, and a role `service:NAME` for each of its services.
func RoleNames(b *pb.Binding) []string {
	names := slices.Clone(b.GetRoles())
	for _, service := range b.GetServices() {
		names = append(names, access.ServicePrefix+service)
	}
	return names
}

// GrantOf describes a source in a response.
func GrantOf(s *access.Source) *pb.RoleGrant {
	return &pb.RoleGrant{Role: s.Role, Binding: s.Binding, Tenant: s.Tenant, Namespaces: s.Namespaces}
}

// NamesPod reports whether a subject selects the tokens of one pod.
func NamesPod(s *pb.Subject) bool { return strings.Count(s.GetKubernetes().GetAccount(), "/") > 1 }
