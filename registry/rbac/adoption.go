package rbac

import (
	"iter"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

// MaxHomes limits the regions through which the records of an adoption can pass.
const MaxHomes = 32

// Adoption gives a new home to everything that one region shared with a tenant. Its records are named
// NAME@LABEL, and refer only to each other. Each region stores the adoptions that it follows. It must
// not be changed.
type Adoption struct {
	*pb.AccessAdoption
	// Item.Name is the label.
	Item Item
	// Revision and Written describe the setting of this region.
	Revision uint64
	Written  time.Time

	ceilings map[string]*access.RuleSet
}

// Origin returns the ID of the region that created the records.
func (a *Adoption) Origin() string { return a.GetHomes()[0] }

// Home returns the ID of the region that can change the records.
func (a *Adoption) Home() string { return a.GetHomes()[len(a.GetHomes())-1] }

// decodeAdoption returns nil for an invalid value.
func decodeAdoption(item Item, value []byte) *Adoption {
	m := &pb.StoredSharingSetting{}
	if proto.Unmarshal(value, m) != nil || each("", m.GetAdoption().GetHomes(), 2, MaxHomes, valid.Label) != nil ||
		!valid.IsLabel(item.Name) || !slices.IsSorted(m.GetAdoption().GetAccessors()) {
		return nil
	}
	return &Adoption{AccessAdoption: m.GetAdoption(), Item: item, Written: m.GetWritten().AsTime()}
}

func (p *Policy) putAdoption(item Item, r *record.Record) {
	a := decodeAdoption(item, r.Value)
	if a == nil {
		return
	}
	a.Revision, a.ceilings = r.ModifyRevision, map[string]*access.RuleSet{}
	for _, home := range a.GetHomes() {
		if l := a.GetCeilings()[home]; l.GetAccept() {
			a.ceilings[home] = access.Ceiling(l.GetCeilingVerbs(), l.GetCeilingKinds())
		}
	}
	tree.Of(p.ownRules().adoptions).Set(r.Key.Name, a)
}

// PutAdoption adds the write of an adoption to a transaction, which fails unless the stored one is at a.Revision.
func PutAdoption(txn *record.Txn, a *Adoption) {
	Require(txn, a.Item.Key(), a.Revision)
	putSetting(txn, a.Item, &pb.StoredSharingSetting{Adoption: a.AccessAdoption})
}

// Adoption returns the adoption with a label that this region follows, or nil.
func (p *Policy) Adoption(tenant uint32, label string) *Adoption {
	a, _ := tree.Of(p.rules.adoptions).Get(Item{tenant, ItemAdoption, label}.Key().Name)
	return a
}

// Adoptions lists the adoptions that this region follows in a tenant, or with RegionID in all tenants.
func (p *Policy) Adoptions(tenant uint32) iter.Seq[*Adoption] {
	if tenant == RegionID {
		return under(p.rules.adoptions, "")
	}
	return under(p.rules.adoptions, SharingPrefix+scoped(tenant, ""))
}

// PeerAdoptions lists the adoptions that peers have made or followed, each with the ID of the peer.
func (p *Policy) PeerAdoptions() iter.Seq2[string, *Adoption] {
	return func(yield func(string, *Adoption) bool) {
		for s := range under(p.shared, byAdoption) {
			if peer := p.regionAt(s.alias).ID; peer != "" && !yield(peer, s.adoption) {
				return
			}
		}
	}
}

// AdoptedFrom reports whether this region follows an adoption of the records of an origin.
func (p *Policy) AdoptedFrom(tenant uint32, origin string) bool {
	for a := range p.Adoptions(tenant) {
		if a.Origin() == origin {
			return true
		}
	}
	return false
}

// Superseded reports whether a token was adopted, so that the record of its origin never applies again.
func (p *Policy) Superseded(tenant uint32, token *pb.SharedToken) bool {
	return p.AdopterOf(tenant, token) != ""
}

// AdopterOf returns the ID of the home of an adopted token, or "".
func (p *Policy) AdopterOf(tenant uint32, token *pb.SharedToken) string {
	if token == nil || tree.Of(p.rules.adoptions).Len() == 0 {
		return ""
	}
	for a := range p.Adoptions(tenant) {
		if _, listed := slices.BinarySearch(a.GetAccessors(), token.GetAccessor()); listed && a.Origin() == token.GetOrigin() {
			return a.Home()
		}
	}
	return ""
}

func (p *Policy) superseded(t *Token) bool {
	return labelOf(t.GetName()) == "" && p.Superseded(t.GetTenantId(), t.GetShared())
}

// LinkAccess returns the access setting of a tenant's link to a region, or nil.
func (p *Policy) LinkAccess(tenant uint32, region string) *pb.LinkAccess {
	if l, ok := p.link(tenant, region); ok {
		return l.GetAccess()
	}
	return nil
}

// ceilingsOf returns the ceilings of an imported or adopted token, or nil if it is not accepted. Each of
// its homes could have changed its permissions, so the links to all of them apply.
func (p *Policy) ceilingsOf(t *Token) (all []*access.RuleSet) {
	homes, kept := []string{t.GetShared().GetOrigin()}, map[string]*access.RuleSet(nil)
	if a := p.adoptionOf(t.item()); a != nil {
		homes, kept = a.GetHomes(), a.ceilings
	}
	for i, home := range homes {
		if home == p.regionAt(record.ScopeRegion).ID {
			continue
		}
		ceiling := kept[home]
		if i == len(homes)-1 {
			ceiling = p.Ceiling(t.GetTenantId(), home)
		} else if l, linked := p.link(t.GetTenantId(), home); linked {
			ceiling = l.ceiling
		}
		if ceiling == nil {
			return nil
		}
		all = append(all, ceiling)
	}
	return all
}

// adoptionOf returns nil unless an item belongs to an adoption that this region follows.
func (p *Policy) adoptionOf(item Item) *Adoption {
	if item.Label() == "" {
		return nil
	}
	return p.Adoption(item.Tenant, item.Label())
}

// applies reports whether a record comes from its home, and is meant for this region. An adopted record
// still applies in its origin.
func (p *Policy) applies(s *sharedRecord) bool {
	self := p.regionAt(record.ScopeRegion).ID
	if s.isCopy() || p.replaced(s) {
		return false
	}
	if s.item.Label() == "" {
		return slices.Contains(s.regions, self)
	}
	a := p.adoptionOf(s.item)
	return a != nil && a.Home() == p.regionAt(s.alias).ID && (a.Origin() == self || slices.Contains(s.regions, self))
}

// EndsWith lists the tokens that stop working in this region if the peer with an ID is removed, and the
// roles and bindings that it shares with their tenants.
func (p *Policy) EndsWith(region string, now time.Time) (all []Item) {
	peer := p.regionWithID(region)
	for _, tenant := range tree.Of(p.rules.tenantNames).Keys() {
		var items []Item
		hasToken := false
		for s := range p.offered(byItem + originKey(tenant, peer.Alias)) {
			if s.token == nil || p.accepts(s) && !s.token.Expired(now) {
				items, hasToken = append(items, Item{tenant, s.item.Type, Qualify(s.item.Name, peer.Name)}), hasToken || s.token != nil
			}
		}
		if hasToken {
			all = append(all, items...)
		}
	}
	return all
}
