package rbac

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// Ancestry is a decoded StoredGrant.parent_region. The region of the parent writes it, for the members that do not have that token.
type Ancestry struct {
	// Origin is the ID of the region, a slash, and its history.
	Origin string
	// Cover says how the permissions of the parent compare to those of the child. It is empty if they include them, and shared
	// roles and bindings alone grant them to a shared parent.
	Cover string
	// Shared is the accessor of the shared token whose roles the parent has, or "".
	Shared string
}

// The values of Ancestry.Cover, apart from the results of CoveredWithShared.
const (
	// ExceedsParent is for a child that has a permission which its parent lacks.
	ExceedsParent = "exceeds"
	// CoveredInRegion is for a child whose permissions its parent has without shared roles and bindings.
	CoveredInRegion = "local"
)

// AncestryOf decodes a parent_region.
func AncestryOf(text string) (a Ancestry) {
	region, rest, found := strings.Cut(text, "/")
	history, rest, _ := strings.Cut(rest, "/")
	a.Cover, a.Shared, _ = strings.Cut(rest, "/")
	if found {
		a.Origin = text[:len(region)+1+len(history)]
	}
	return a
}

// String encodes a parent_region.
func (a Ancestry) String() string {
	return a.Origin + strings.TrimRight("/"+a.Cover+"/"+a.Shared, "/")
}

// Region returns the ID of the parent's region.
func (a Ancestry) Region() string {
	id, _, _ := strings.Cut(a.Origin, "/")
	return id
}

// Root identifies the token that gives a parent its roles, provided that it is a shared one.
func (a Ancestry) Root(parent string) *pb.SharedToken {
	return &pb.SharedToken{Origin: a.Region(), Accessor: cmp.Or(a.Shared, parent)}
}

// SharedRoot is Root if the parent has the roles of a shared token, and nil otherwise.
func (a Ancestry) SharedRoot() *pb.SharedToken {
	if a.Shared == "" {
		return nil
	}
	return a.Root("")
}

// AdoptedHere reports whether this region has adopted a token, and returns that unless it has been revoked since.
func (p *Policy) AdoptedHere(id *pb.SharedToken) (_ *Token, adopted bool) {
	if home := p.AdopterOf(RegionID, id); home == "" || home != p.RegionID() {
		return nil, false
	}
	if t := p.FindShared(id); t != nil && !p.Revoked(t) {
		return t, true
	}
	return nil, true
}

// current lists the records under a prefix that are in the group or were adopted, and their replicas, whichever regions they name.
func (p *Policy) current(prefix string) iter.Seq[*sharedRecord] {
	return func(yield func(*sharedRecord) bool) {
		last := &sharedRecord{}
		for s := range under(p.shared, prefix) {
			a := p.adoptionOf(s.item)
			inHome := s.item.Label() == "" || a != nil && a.Home() == p.regionAt(s.alias).ID
			if s.item == last.item && s.alias == last.alias || !inHome || s.isCopy() || p.replaced(s) {
				continue
			}
			if last = s; !yield(s) {
				return
			}
		}
	}
}

// FindShared returns a token that is in the group or was adopted, even if it is not valid in this region, or nil.
func (p *Policy) FindShared(id *pb.SharedToken) *Token {
	for s := range p.current(byAccessor + id.GetAccessor() + "/") {
		if s.token.GetShared().GetOrigin() == id.GetOrigin() && p.isOfHome(s) && (p.fromGroup(s) || s.item.Label() != "") {
			return s.token
		}
	}
	return nil
}

// SharedParent is FindShared for the parent of a token of the group. It also reports whether that has ended for this region.
func (p *Policy) SharedParent(tenant uint32, a Ancestry, parent string, now time.Time) (t *Token, ended bool) {
	id := a.Root(parent)
	if t = p.FindShared(id); t != nil {
		return t, t.Expired(now) || p.Revoked(t)
	}
	return nil, a.Shared != "" && p.regionWithID(id.GetOrigin()).ID == "" || p.Superseded(tenant, id) ||
		p.Revoked(&Token{StoredToken: &pb.StoredToken{TenantId: tenant, Shared: id}, Accessor: id.GetAccessor()})
}

// OriginSources lists the roles that shared bindings grant to a result of FindShared in its origin.
func (p *Policy) OriginSources(t *Token) []access.Source {
	origin := t.GetShared().GetOrigin()
	return p.sourcesIn(t, p.current, []string{origin, cmp.Or(p.regionWithID(origin).Name, labelOf(t.GetName()))})
}

// SplitSources lists the roles of a token of this region: all, those that only this region can change, and those that others know.
func (p *Policy) SplitSources(t *Token) (all, local, shared []access.Source) {
	all = p.Sources(p.Identity(t))
	for _, s := range all {
		tenant, _ := p.TenantID(s.Tenant)
		b, found := tree.Of(p.rules.bindings).Get(scoped(tenant, s.Binding))
		r := p.role(tenant, s.Role)
		builtIn := r == nil || r.key == record.Key{}
		switch sharedBinding := found && len(b.GetRegions()) > 0; {
		case sharedBinding && (builtIn || len(r.sharedWith) > 0):
			shared = append(shared, s)
		case !sharedBinding && (builtIn || len(r.sharedWith) == 0):
			local = append(local, s)
		}
	}
	return all, local, shared
}

// CoveredWithShared returns the Ancestry.Cover for a child that needs both local and shared records of its parent's region. It
// changes with each of the shared ones.
func (p *Policy) CoveredWithShared(parent *Token) string {
	sum, prefix := sha256.New(), versionPrefix+originKey(parent.GetTenantId(), cmp.Or(parent.home, record.ScopeRegion))
	for _, itemType := range []string{ItemRole, ItemBinding} {
		for s := range p.Settings(prefix + itemType + "/") {
			sum.Write(s.Value)
		}
	}
	return fmt.Sprintf("%s-%.8x", CoveredInRegion, sum.Sum(nil))
}

// Vouches reports whether the origin of a result of FindShared gives it the permissions of a child, beyond its OriginSources.
func (p *Policy) Vouches(parent *Token, a Ancestry) bool {
	return labelOf(parent.GetName()) == "" && // the local bindings of the origin do not apply after a takeover
		(a.Cover == CoveredInRegion || strings.HasPrefix(a.Cover, CoveredInRegion) && a.Cover == p.CoveredWithShared(parent))
}

// IsAdopted reports whether this region or a peer follows the adoption of a token by another region than some homes.
func (p *Policy) IsAdopted(id *pb.SharedToken, homes ...string) bool {
	all := slices.Collect(p.Adoptions(RegionID))
	for _, a := range p.PeerAdoptions() {
		all = append(all, a)
	}
	return slices.ContainsFunc(all, func(a *Adoption) bool {
		_, listed := slices.BinarySearch(a.GetAccessors(), id.GetAccessor())
		return listed && a.Origin() == id.GetOrigin() && !slices.Contains(homes, a.Home())
	})
}

// RevokedInGroup returns the origins and accessors of the tokens whose versions say that they have ended. It omits those that
// a home has only given to the next one.
func (p *Policy) RevokedInGroup() map[[2]string]bool {
	all := map[[2]string]bool{}
	for s := range p.Settings(versionPrefix) {
		if !bytes.Contains(s.Value, []byte(`"revoked"`)) { // most versions need not be decoded
			continue
		}
		h, ok := homedOf(s.Name)
		v, home := DecodeVersion(s.Value, 0), p.regionAt(h.Home).ID
		homes := []string{home}
		if a := p.adoptionOf(h.Item); a != nil && a.Home() == home {
			homes = a.GetHomes()
		} else if !ok || h.Item.Label() != "" {
			continue
		}
		if v.Region != home || !p.IsAdopted(&pb.SharedToken{Origin: homes[0], Accessor: v.Revoked}, homes...) {
			all[[2]string{homes[0], v.Revoked}] = true
		}
	}
	return all
}
