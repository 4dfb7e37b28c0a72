package rbac

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/valid"
)

// Region is this region or a peer.
type Region struct {
	// Alias is the scope of its records, and ID is in hex.
	Alias    uint32
	ID, Name string
}

// SetRegions sets the known regions. The records of any other region have no effect.
func (p *Policy) SetRegions(all []Region) { p.ownRules().regions = all }

func (p *Policy) findRegion(is func(Region) bool) Region {
	if i := slices.IndexFunc(p.rules.regions, is); i >= 0 {
		return p.rules.regions[i]
	}
	return Region{}
}

func (p *Policy) regionAt(alias uint32) Region {
	return p.findRegion(func(r Region) bool { return r.Alias == alias })
}

func (p *Policy) regionWithID(id string) Region {
	return p.findRegion(func(r Region) bool { return r.ID == id })
}

func (p *Policy) regionName(id string) string { return cmp.Or(p.regionWithID(id).Name, id) }

// RegionNames returns the names of the regions with some IDs. An unknown region keeps its ID.
func (p *Policy) RegionNames(ids []string) (names []string) {
	for _, id := range ids {
		names = append(names, p.regionName(id))
	}
	return names
}

// sharedRecord is a token, a role, a binding or an adoption of another region, or an adopted record.
// Several namespaces can carry the same item, and each of them adds a record.
type sharedRecord struct {
	item    Item
	alias   uint32
	regions []string
	// keys lists its entries in Policy.shared.
	keys []string
	// revision is that of the record. version is the number of a Version, and versionName the setting that replaces a replica.
	revision    uint64
	version     int64
	versionName string

	token    *Token
	role     *pb.Role
	binding  *pb.Binding
	adoption *Adoption
}

// The prefixes of the indexes in Policy.shared.
const (
	byItem     = "item/"     // originKey, TYPE/NAME/, namespace
	byAccessor = "accessor/" // ACCESSOR/, the key in byItem
	byToken    = "token/"    // originKey, the name of a subject, a slash, the key of the binding in byItem
	byAdoption = "adoption/" // the key in byItem
)

func originKey(tenant, alias uint32) string { return fmt.Sprintf("%08x/%08x/", tenant, alias) }

func sharedKey(k record.Key) string {
	item, _ := ItemOf(k)
	return fmt.Sprintf("%s%s%s/%s/%08x", byItem, originKey(item.Tenant, k.Scope), item.Type, item.Name, k.Namespace)
}

// PutShared adds or replaces an access replica of another region. It returns false for an invalid
// record, and treats it as absent. The tenant always comes from the key, which the tenant link determines.
func (p *Policy) PutShared(r *record.Record) bool { return p.putShared(r, 0) }

func (p *Policy) putShared(r *record.Record, version int64) bool {
	p.RemoveShared(r.Key)
	item, ok := ItemOf(r.Key)
	if !ok || item.Type == ItemLink || item.Type == ItemRevocation {
		return true
	}
	s := &sharedRecord{item: item, alias: r.Key.Scope, keys: []string{sharedKey(r.Key)}, revision: r.ModifyRevision, version: version}
	if version == 0 && s.alias != record.ScopeRegion {
		s.versionName = Homed{item, s.alias}.VersionKey().Name
	}
	if !s.decode(r.Value) {
		return false
	}
	for _, key := range s.keys {
		tree.Of(p.shared).Set(key, s)
	}
	p.sharedChanged(s)
	return true
}

// sharedChanged makes SameRules false if a record has an effect in this region.
func (p *Policy) sharedChanged(s *sharedRecord) {
	if s.item.Label() != "" && p.applies(s) {
		p.ownRules()
	}
	if slices.Contains(s.regions, p.regionAt(record.ScopeRegion).ID) && p.Ceiling(s.item.Tenant, p.regionAt(s.alias).ID) != nil {
		p.ownRules()
	}
}

func validTimes(m *pb.StoredToken) bool {
	return (m.GetCreated() == nil || m.GetCreated().IsValid()) && (m.GetExpires() == nil || m.GetExpires().IsValid())
}

func (s *sharedRecord) decode(value []byte) bool {
	if CheckName("", s.item.Name) != nil {
		return false
	}
	switch s.item.Type {
	case ItemAdoption:
		s.adoption, s.keys = decodeAdoption(s.item, value), append(s.keys, byAdoption+s.keys[0])
		return s.adoption != nil
	case ItemToken:
		if s.item.Label() != "" {
			setting := &pb.StoredSharingSetting{}
			if proto.Unmarshal(value, setting) != nil {
				return false
			}
			value = setting.GetToken()
		}
		m := &pb.StoredToken{}
		if proto.Unmarshal(value, m) != nil || m.GetLogin() != nil || m.GetGrant() != nil || !validTimes(m) || !valid.IsLabel(m.GetShared().GetAccessor()) ||
			cmp.Or(valid.Text("", m.GetDescription(), maxDescription), valid.Line("", m.GetCreator(), 8*maxClaim), CheckRegions("", "", m.GetRegions())) != nil {
			return false
		}
		m.TenantId, m.Name = s.item.Tenant, s.item.Name
		s.token, s.regions = &Token{StoredToken: m, Accessor: m.GetShared().GetAccessor(), imported: true, home: s.alias}, m.GetRegions()
		s.keys = append(s.keys, byAccessor+s.token.Accessor+"/"+s.keys[0])
	case ItemRole:
		// It is not validated further, because a later release can have more verbs and kinds.
		if s.role = new(pb.Role); proto.Unmarshal(value, s.role) != nil || combinations(s.role) > maxCombinations {
			return false
		}
		s.regions = s.role.GetRegions()
	default:
		if s.binding = new(pb.Binding); proto.Unmarshal(value, s.binding) != nil || CheckBinding(s.binding) != nil {
			return false
		}
		if labelOf(s.binding.GetName()) != s.item.Label() {
			return false
		}
		QualifyReferences(s.binding)
		s.regions = s.binding.GetRegions()
		for _, subject := range s.binding.GetSubjects() {
			s.keys = append(s.keys, byToken+originKey(s.item.Tenant, s.alias)+subject.GetToken()+"/"+s.keys[0])
		}
	}
	return true
}

// RemoveShared removes an access replica of another region.
func (p *Policy) RemoveShared(k record.Key) {
	if s, ok := tree.Of(p.shared).Get(sharedKey(k)); ok {
		for _, key := range s.keys {
			tree.Of(p.shared).Delete(key)
		}
		p.sharedChanged(s)
	}
}

// offered lists the records under a prefix that apply in this region, each item once.
func (p *Policy) offered(prefix string) iter.Seq[*sharedRecord] {
	return func(yield func(*sharedRecord) bool) {
		last := &sharedRecord{}
		for s := range under(p.shared, prefix) {
			if s.item == last.item && s.alias == last.alias || !p.applies(s) {
				continue
			}
			if last = s; !yield(s) {
				return
			}
		}
	}
}

// Offers reports whether the peer with an ID shares anything with a tenant.
func (p *Policy) Offers(tenant uint32, region string) bool {
	for range p.offered(byItem + originKey(tenant, p.regionWithID(region).Alias)) {
		return true
	}
	return false
}

func (t *Token) revocation() Item {
	return Item{t.GetTenantId(), ItemRevocation, t.GetShared().GetOrigin() + "/" + t.Accessor}
}

// Revoked reports whether a token of another region was revoked in this region only.
func (p *Policy) Revoked(t *Token) bool {
	_, found := p.Setting(t.revocation().Key().Name)
	return found
}

// isToken reports whether a record is a token of the peer that sent it or of its adoption, and is not revoked here.
func (p *Policy) isToken(s *sharedRecord) bool {
	return s.token != nil && !p.Revoked(s.token) && p.isOfHome(s)
}

func (p *Policy) isOfHome(s *sharedRecord) bool {
	origin := s.token.GetShared().GetOrigin()
	if a := p.adoptionOf(s.item); a != nil {
		return a.Origin() == origin
	}
	return p.regionWithID(origin).Alias == s.alias && !p.superseded(s.token)
}

func (p *Policy) accepts(s *sharedRecord) bool {
	return p.isToken(s) && p.ceilingsOf(s.token) != nil
}

// findImported returns the accepted token of another region with an accessor, or nil. Each origin
// chooses its accessors, so they need not be unique.
func (p *Policy) findImported(accessor string, is func(*Token) bool) *Token {
	for s := range p.offered(byAccessor + accessor + "/") {
		if is(s.token) && p.accepts(s) {
			return s.token
		}
	}
	return nil
}

// TokenOf returns the token with an accessor that an identity has presented, unless it was revoked.
func (p *Policy) TokenOf(id *pb.Identity, accessor string) (*Token, bool) {
	origin := id.GetShared().GetOrigin()
	if t, ok := p.Token(accessor); origin == "" || ok && t.GetShared().GetOrigin() == origin && !p.superseded(t) {
		return t, ok && p.Supported(t)
	}
	tenant, bound := p.TenantID(id.GetTenant())
	t := p.findImported(accessor, func(t *Token) bool {
		return t.GetShared().GetOrigin() == origin && (!bound || t.GetTenantId() == tenant)
	})
	return t, t != nil
}

// NameOf returns the name of a token, which is NAME@ORIGIN for that of another region.
func (p *Policy) NameOf(t *Token) string {
	if t.imported {
		return Qualify(t.GetName(), p.regionName(t.GetShared().GetOrigin()))
	}
	return cmp.Or(t.GetName(), t.GetLogin().GetName())
}

// UsableTokens lists the named tokens of a tenant, and those that it accepts from other regions or has from the group, by SortKey.
func (p *Policy) UsableTokens(tenant uint32) iter.Seq[*Token] {
	var all []*Token
	for s := range under(p.shared, byItem+scoped(tenant, "")) {
		if p.applies(s) && p.accepts(s) || p.fromGroup(s) && p.isToken(s) {
			all = append(all, s.token)
		}
	}
	if len(all) == 0 && tree.Of(p.rules.adoptions).Len() == 0 {
		return p.Tokens(tenant)
	}
	sorted := &tree.Map[string, *Token]{}
	for _, t := range slices.AppendSeq(all, p.Tokens(tenant)) {
		if !p.superseded(t) {
			tree.Of(sorted).Set(t.SortKey(), t)
		}
	}
	return under(sorted, "")
}

// ImportedTokens returns the tokens of other regions with an accessor or a NAME@ORIGIN, whether or not
// their link accepts them. With RegionID, an accessor matches in all tenants.
func (p *Policy) ImportedTokens(tenant uint32, name string) (found []*Token) {
	prefixes := []string{byAccessor + name + "/"}
	if name, origin, ok := strings.Cut(name, "@"); ok {
		region := p.findRegion(func(r Region) bool { return r.Name == origin || r.ID == origin })
		prefixes[0] = byItem + originKey(tenant, region.Alias) + ItemToken + "/" + name + "/"
		for a := range p.Adoptions(tenant) {
			if a.Item.Name == origin || a.Origin() == origin {
				home := p.regionWithID(a.Home())
				prefixes = append(prefixes, byItem+originKey(tenant, home.Alias)+ItemToken+"/"+Qualify(name, a.Item.Name)+"/")
			}
		}
	}
	for _, prefix := range prefixes {
		for s := range under(p.shared, prefix) {
			if (tenant == RegionID || s.item.Tenant == tenant) && p.revocable(s) && len(found) < record.MaxOps/2 &&
				!slices.ContainsFunc(found, func(t *Token) bool { return t.revocation() == s.token.revocation() }) {
				found = append(found, s.token)
			}
		}
	}
	return found
}

// revocable reports whether this region can revoke a token. Its home can, even if it is not valid there.
func (p *Policy) revocable(s *sharedRecord) bool {
	if s.alias == record.ScopeRegion {
		return p.CheckHome(s.item.Key()) == nil
	}
	return p.applies(s) && p.isToken(s) || p.fromGroup(s) && p.isOfHome(s)
}

// sharedSources lists the roles that an identity has through a shared token, other than those that
// its subjects select.
func (p *Policy) sharedSources(id *pb.Identity) []access.Source {
	if id.GetShared().GetOrigin() == "" {
		return nil
	}
	t, ok := p.TokenOf(id, id.GetShared().GetAccessor())
	switch forwarder := id.GetForwarder(); {
	case !ok:
	case forwarder == "" && t.imported:
		sources := p.importedSources(t)
		for _, ceiling := range p.ceilingsOf(t) { // TokenOf returns no token without a ceiling
			sources = within(sources, ceiling)
		}
		return sources
	case forwarder == t.GetShared().GetOrigin() || slices.Contains(t.GetRegions(), forwarder):
		// The forwarder only claims to have seen the token. Within its own ceiling that adds no trust,
		// because it could share such a token itself.
		return within(p.Sources(p.Identity(t)), p.Ceiling(t.GetTenantId(), forwarder))
	}
	return nil
}

// within limits roles to a ceiling. A nil ceiling allows nothing.
func within(sources []access.Source, ceiling *access.RuleSet) []access.Source {
	if ceiling == nil {
		return nil
	}
	limited := map[*access.RuleSet]*access.RuleSet{}
	for i, s := range sources {
		if limited[s.Rules] == nil {
			limited[s.Rules] = s.Rules.Within(ceiling)
		}
		sources[i].Rules = limited[s.Rules]
	}
	return sources
}

// importedSources lists the roles that the bindings of its origin grant to a token. It ignores what
// exceeds the limits of a tenant, which the origin should have enforced.
func (p *Policy) importedSources(t *Token) []access.Source {
	return p.sourcesIn(t, p.offered, p.regionNames)
}

// sourcesIn is importedSources for the records that list selects, in the region with some names.
func (p *Policy) sourcesIn(t *Token, list func(prefix string) iter.Seq[*sharedRecord], region []string) (sources []access.Source) {
	tenant, exists := p.TenantName(t.GetTenantId())
	origin := labelOf(p.NameOf(t))
	scope, compiled, size, granted := originKey(t.GetTenantId(), t.home), map[string]*access.RuleSet{}, 0, 0
	rulesOf := func(name string) *access.RuleSet {
		if set := cmp.Or(access.BuiltInRules(name), compiled[name]); set != nil {
			return set
		}
		for s := range list(byItem + scope + ItemRole + "/" + name + "/") {
			if size += combinations(s.role); size <= maxTenantCombinations {
				compiled[name] = p.editedBy(editorOf(s.role), s.item.Tenant, access.CompileRulesIn(s.role.GetRules(), region))
			}
		}
		return compiled[name]
	}
	for s := range list(byToken + scope + t.GetName() + "/") {
		if granted += grants(s.binding); !exists || granted > maxTenantGrants {
			break
		}
		source := access.Source{Tenant: tenant, Namespaces: s.binding.GetNamespaces(), Binding: Qualify(s.item.Name, origin)}
		add := func(role string, rules *access.RuleSet) {
			if source.Role, source.Rules = role, p.editedBy(editorOf(s.binding), s.item.Tenant, rules); source.Rules != nil {
				sources = append(sources, source)
			}
		}
		for _, name := range s.binding.GetRoles() {
			add(Qualify(name, origin), rulesOf(name))
		}
		for _, service := range s.binding.GetServices() {
			add(access.ServicePrefix+service, access.ServiceRules(service))
		}
	}
	return sources
}
