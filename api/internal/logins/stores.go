package logins

import (
	"context"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// The realms of a namespace that survives its region are in the group. Tokens that inherit roles stay in the region.

// Located is a token and the store that decides whether it is valid. Token is nil if there is none.
type Located struct {
	*rbac.Token
	store *core.Core
	view  *registry.View
}

// Policy returns the access control records in which the token was found.
func (l Located) Policy() *rbac.Policy { return l.view.Policy() }

// Namespace returns that of a token with a grant, and false if there is no such token or namespace.
func (l Located) Namespace() (registry.NamespaceKey, bool) {
	if l.Token == nil {
		return registry.NamespaceKey{}, false
	}
	return l.view.NamespaceNamed(l.GetTenantId(), l.GetGrant().GetNamespaceId())
}

func locateIn(store *core.Core, find func(*rbac.Policy) *rbac.Token) Located {
	v := store.Reads.Current()
	return Located{find(v.Policy()), store, v}
}

// locate finds a token in the region or the group. A store can have outdated copies of the tokens of a namespace that is in the
// other one. With an error, the result may be such a copy.
func (s *Service) locate(find func(*rbac.Policy) *rbac.Token) (Located, error) {
	here := locateIn(s.cfg.Core, find)
	if here.Token != nil && here.IsRegional() {
		return here, nil
	}
	found := here
	if here.Token == nil {
		group, err := s.cfg.Core.GroupStore()
		if group == nil {
			return here, err
		}
		if found = locateIn(group, find); found.Token == nil || found.IsRegional() {
			return locateIn(s.cfg.Core, find), nil // it may just have moved here
		}
	}
	in, exists := found.Namespace()
	if !exists {
		return here, nil
	}
	store, err := s.cfg.Core.StoreOf(in)
	switch {
	case err != nil || store == found.store:
		return found, err
	}
	return locateIn(store, find), nil
}

// WithSecret finds a token by its secret.
func (s *Service) WithSecret(secret string) (Located, error) {
	return s.locate(func(p *rbac.Policy) *rbac.Token { return p.Lookup(secret) })
}

// WithAccessor finds a token by its accessor.
func (s *Service) WithAccessor(accessor string) (Located, error) {
	return s.locate(byAccessor(accessor))
}

func byAccessor(accessor string) func(*rbac.Policy) *rbac.Token {
	return func(p *rbac.Policy) *rbac.Token {
		t, _ := p.Token(accessor)
		return t
	}
}

// Valid reports whether a token with a grant exists and has not ended.
func (s *Service) Valid(accessor string) (bool, error) {
	l, err := s.WithAccessor(accessor)
	return err == nil && l.Token != nil && !s.ended(l), err
}

// Await is WithSecret, but waits while the token is moving. With latest, it first catches up with the group.
func (s *Service) Await(ctx context.Context, secret string, latest bool) (l Located, err error) {
	if group, _ := s.cfg.Core.GroupStore(); group != nil && latest {
		if err := group.Reads.CatchUp(ctx); err != nil {
			return l, err
		}
	}
	err = core.WhileMoving(ctx, func() error {
		l, err = s.WithSecret(secret)
		return err
	})
	return l, err
}

// Regional returns the part of a realm that is in the region's own store.
func (s *Service) Regional(r *Realm) *Realm {
	if r.store == s.cfg.Core {
		return r
	}
	own := s.realmOf(s.cfg.Core, s.cfg.Views.View(), r.API, r.Name)
	own.regional = true
	return own
}

// Parts returns a realm, and its regional part if that is in another store.
func (s *Service) Parts(r *Realm) []*Realm {
	if own := s.Regional(r); own != r {
		return []*Realm{r, own}
	}
	return []*Realm{r}
}

// Origin returns what identifies this region in the records of a realm that refer to its tokens. It is empty if the realm is in
// the same store as those.
func (s *Service) Origin(r *Realm) string {
	if r.store == s.cfg.Core {
		return ""
	}
	return s.cfg.Core.Origin()
}

// regionalParent returns the parent of a token that is or was in the group if this region knows that, and whether the token has
// ended with it. shared is set if the result is not a token of this region, but a shared one that gives the parent its roles.
func (s *Service) regionalParent(l Located) (parent Located, shared, ended bool) {
	g := l.GetGrant()
	if g.GetParentRegion() == "" || l.Policy().IsOrigin(g.GetParentRegion()) {
		return parent, false, false
	}
	parent = locateIn(s.cfg.Core, byAccessor(g.GetParent()))
	all, a := parent.Policy(), rbac.AncestryOf(g.GetParentRegion())
	in, _ := l.Namespace()
	tenant, _ := all.TenantID(in.Tenant)
	if all.IsOrigin(a.Origin) && !all.Superseded(tenant, a.Root(g.GetParent())) && (parent.Token != nil || a.Origin == s.cfg.Core.Origin()) {
		return parent, false, parent.Token == nil || all.Ended(parent.Token, time.Now())
	}
	parent.Token, ended = all.SharedParent(tenant, a, g.GetParent(), time.Now())
	return parent, parent.Token != nil, ended
}

// LimitOf returns the realm and the grant of a token of this region, and its parent if that limits it.
func (s *Service) LimitOf(accessor string) (r *Realm, g *pb.StoredGrant, parent *access.Principal) {
	l := locateIn(s.cfg.Core, byAccessor(accessor))
	if l.Token == nil || s.principal(l).Limit == nil {
		return nil, nil, nil
	}
	creator := Located{l.Policy().Parent(l.Token), l.store, l.view}
	if creator.Token == nil {
		return nil, nil, nil
	}
	return s.realmOfToken(l), l.GetGrant(), new(s.principal(creator))
}

// ended is Ended for a token whose first ancestor may have a parent in a region.
func (s *Service) ended(l Located) bool {
	if Ended(l.view, l.Token, time.Now()) {
		return true
	}
	for parent := l.Policy().Parent(l.Token); parent != nil; parent = l.Policy().Parent(parent) {
		l.Token = parent
	}
	_, _, ended := s.regionalParent(l)
	return ended
}
