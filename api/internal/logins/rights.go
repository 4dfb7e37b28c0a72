package logins

import (
	"encoding/binary"
	"slices"
	"sync/atomic"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// Compiled is what the policies, roles and rules of a grant allow together.
type Compiled struct {
	// Sources apply in the tenant of the realm, whichever they name.
	Sources []access.Source
	// Value is anything else that the API derives from the grant.
	Value any
}

// Compiler compiles the Policies, Roles and Rules of a grant. It must not use other fields, or the tokens of the realm.
type Compiler func(r *Realm, g *pb.StoredGrant) Compiled

// Evaluated is a compiled grant. It must not be changed.
type Evaluated struct {
	Compiled
	Rights *access.Rights
}

// Register sets the compiler of an API. It must be called before the Service is used.
func (s *Service) Register(api string, compile Compiler) { s.compilers[api] = compile }

// Evaluate compiles a grant. Tokens with the same policies share the result until the realm changes.
func (s *Service) Evaluate(r *Realm, g *pb.StoredGrant) *Evaluated {
	key := binary.AppendUvarint(append(make([]byte, 0, 128), r.prefix...), r.Revision())
	if r.store != nil {
		key = binary.AppendUvarint(key, r.store.Serial())
	}
	for _, list := range [...][]string{g.GetPolicies(), g.GetRoles()} {
		key = binary.AppendUvarint(key, uint64(len(list)))
		for _, name := range list {
			key = append(binary.AppendUvarint(key, uint64(len(name))), name...)
		}
	}
	text := string(append(key, g.GetRules()...))
	if e, ok := s.evaluated.get(text); ok {
		return e
	}
	e, size := &Evaluated{}, 0
	if compile := s.compilers[r.API]; compile != nil && r.Exists() {
		e.Compiled = compile(r, g)
	}
	for i := range e.Sources {
		e.Sources[i].Tenant = r.Name.Tenant
		size += e.Sources[i].Rules.Len()
	}
	e.Rights = access.NewRights(e.Sources)
	s.evaluated.put(r.tenant, text, e, size+e.Rights.Size())
	return e
}

// inheritedRights caches the rights of identities for one version of the roles and bindings.
type inheritedRights struct{ current atomic.Pointer[rightsVersion] }

type rightsVersion struct {
	policy *rbac.Policy
	// byToken is indexed by accessor and revision.
	byToken cache[*access.Rights]
}

// of returns the rights of a token without a grant.
func (c *inheritedRights) of(policy *rbac.Policy, t *rbac.Token) *access.Rights {
	version := c.current.Load()
	if version == nil || !policy.SameRules(version.policy) {
		version = &rightsVersion{policy: policy}
		c.current.Store(version)
	}
	key := string(binary.AppendUvarint([]byte(t.Accessor), t.Revision))
	rights, ok := version.byToken.get(key)
	if !ok {
		rights = policy.Rights(policy.Identity(t))
		version.byToken.put(t.GetTenantId(), key, rights, rights.Size())
	}
	return rights
}

// Complete gives a caller whose token has a grant its rights. api is the API that it calls. A token of the
// Vault API is valid only there, because that API enforces its networks and its number of uses.
func (s *Service) Complete(p *access.Principal, api string) error {
	t, err := s.WithAccessor(p.Credential.Accessor)
	switch {
	case err != nil:
		return err
	case t.Token == nil || t.GetGrant() == nil || s.ended(t):
		return fault.New(fault.Unauthenticated, "the token of %q has expired or was revoked", p.Name).WithHint("log in again")
	case t.GetGrant().GetApi() == Vault && api != Vault:
		return fault.New(fault.Unauthenticated, "the token of %q is valid only for the Vault API", p.Name).
			WithHint("create a token for this API with `supercluster token create`")
	}
	*p = s.principal(t)
	return nil
}

// PrincipalOf returns the caller that presents a valid token of a realm.
func (s *Service) PrincipalOf(r *Realm, t *rbac.Token) access.Principal {
	return s.principal(Located{t, r.store, r.view})
}

// principal requires a token that has not ended.
func (s *Service) principal(l Located) access.Principal {
	policy, t, g := l.Policy(), l.Token, l.GetGrant()
	if g == nil {
		return access.Principal{Identity: policy.Identity(t), Rights: s.inherited.of(policy, t)}
	}
	p, parent := rbac.GrantedPrincipal(t), Located{policy.Parent(t), l.store, l.view}
	shared := false
	if origin := g.GetParentRegion(); parent.Token == nil || origin != "" && !policy.IsOrigin(origin) {
		parent, shared, _ = s.regionalParent(l)
	}
	if g.GetInherits() && parent.Token != nil {
		inherited := s.principal(parent)
		p.Tenant, p.Namespace, p.Rights, p.Limit = inherited.Tenant, inherited.Namespace, inherited.Rights, inherited.Limit
		return p
	}
	r := s.realmOfToken(l)
	if r == nil {
		return p
	}
	p.Tenant, p.Namespace, p.Rights = r.Name.Tenant, r.Name.Namespace, s.Evaluate(r, g).Rights
	var creator access.Principal
	switch a := rbac.AncestryOf(g.GetParentRegion()); {
	case parent.Token == nil && a.Cover != rbac.ExceedsParent, shared && parent.Policy().Vouches(parent.Token, a):
		return p
	case shared:
		creator.Rights = access.NewRights(parent.Policy().OriginSources(parent.Token))
	case parent.Token != nil:
		creator = s.principal(parent)
	}
	if r.Limits(&creator) {
		p.Limit = access.LimitTo(creator)
	}
	return p
}

// Limits reports whether a parent limits its children. Under Vault's rule, a child can exceed its parent, but only while the parent
// could create it again.
func (r *Realm) Limits(parent *access.Principal) bool {
	create := core.On(access.VerbUse, access.KindVaultPath, r.Name.Tenant, r.Name.Namespace, access.VaultName("update", "auth/token/create"))
	return !r.UnrestrictedGrants() || !parent.Allows(create)
}

// GrantOf returns the token of a caller and its realm, if the token has a grant.
func (s *Service) GrantOf(p *access.Principal) (*Realm, *rbac.Token, bool) {
	if !p.Credential.Granted {
		return nil, nil, false
	}
	l, _ := s.WithAccessor(p.Credential.Accessor)
	r := s.realmOfToken(l)
	return r, l.Token, r != nil
}

// Review rejects a change that grants a permission in after which neither its author nor before has. what
// names the change in the error.
func Review(author *access.Principal, what string, after, before []access.Source) error {
	allowed := *author
	if len(before) > 0 {
		sources := slices.Clone(before)
		for _, s := range author.Rights.Sources() {
			sources = append(sources, *s)
		}
		allowed.Rights = access.NewRights(sources)
	}
	for _, s := range after {
		namespaces := s.Namespaces
		if len(namespaces) == 0 {
			namespaces = []string{""}
		}
		for _, namespace := range namespaces {
			if missing, lacks := allowed.Lacks(s.Rules, s.Tenant, namespace); lacks {
				return fault.Deny(author.Name, "%s would grant a permission that the caller does not have: %s", what, missing).
					WithHint("ask an administrator who has this permission to make the change")
			}
		}
	}
	return nil
}
