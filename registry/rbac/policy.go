package rbac

import (
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// Policy holds the access control records of a region. Only the owner of a Fork may change it, and
// only until it is published.
type Policy struct {
	// regionNames are the names by which rules can refer to this region.
	regionNames []string
	rules       *rules
	// ownsRules is set once this fork has its own copy of rules.
	ownsRules bool

	tokens  *tree.Map[string, *Token] // by accessor
	named   *tree.Map[string, *Token] // by tenant ID and name
	logins  *tree.Map[string, *Token] // by identity and accessor
	granted *tree.Map[string, *Token] // by realm and alias, and by parent and accessor
	// grantedBy counts the tokens with a grant by tenant ID.
	grantedBy *tree.Map[uint32, int]
	// removals counts the tokens that were removed or replaced.
	removals uint64

	settings *tree.Map[string, Setting]
	// settingsVersion is replaced whenever a setting changes.
	settingsVersion *byte
	// shared holds each adopted record, and each record of another region, under all of its keys.
	shared *tree.Map[string, *sharedRecord]
}

// rules is replaced whenever the rights of an identity may change.
type rules struct {
	tenantNames *tree.Map[uint32, string]
	tenantIDs   *tree.Map[string, uint32]
	// roles and bindings are indexed by the names of their records.
	roles    *tree.Map[string, *role]
	bindings *tree.Map[string, *binding]
	// bySubject has an entry for each subject of each binding: subjectKey, then the record name.
	bySubject *tree.Map[string, *binding]
	// usage is by tenant ID.
	usage *tree.Map[uint32, usage]
	// regions lists this region and its peers.
	regions []Region
	// links and adoptions are indexed by the names of the settings.
	links     *tree.Map[string, *link]
	adoptions *tree.Map[string, *Adoption]
}

// usage is what the bindings of a tenant count toward its limits.
type usage struct{ bindings, grants int }

// count adds a binding to the usage of its tenant if sign is 1, and subtracts it if sign is -1.
func (r *rules) count(b *binding, sign int) {
	u, _ := tree.Of(r.usage).Get(b.tenant)
	if u = (usage{u.bindings + sign, u.grants + sign*grants(b.Binding)}); u.bindings == 0 {
		tree.Of(r.usage).Delete(b.tenant)
	} else {
		tree.Of(r.usage).Set(b.tenant, u)
	}
}

type role struct {
	key      record.Key
	revision uint64
	rules    *access.RuleSet
	// combinations counts toward the limit of the tenant.
	combinations int
	// regional holds the source of rules if any of them is limited to regions.
	regional []*pb.RoleRule
	// sharedWith has the IDs in Role.Regions.
	sharedWith []string
	editor     string
}

type binding struct {
	*pb.Binding
	key      record.Key
	revision uint64
	tenant   uint32
	author   string
	// services has the rules of each entry of Binding.Services.
	services []*access.RuleSet
}

// Setting is a setting record whose name starts with SettingPrefix. Value must not be changed.
type Setting struct {
	Name     string
	Value    []byte
	Revision uint64
	// Created is the revision at which the setting was created.
	Created uint64
}

// Empty returns the policy of a region without records.
func Empty(region string) *Policy {
	return &Policy{
		regionNames: []string{region},
		rules: &rules{
			tenantNames: &tree.Map[uint32, string]{}, tenantIDs: &tree.Map[string, uint32]{},
			roles: &tree.Map[string, *role]{}, bindings: &tree.Map[string, *binding]{}, bySubject: &tree.Map[string, *binding]{},
			usage: &tree.Map[uint32, usage]{}, links: &tree.Map[string, *link]{}, adoptions: &tree.Map[string, *Adoption]{},
		},
		tokens: &tree.Map[string, *Token]{}, named: &tree.Map[string, *Token]{}, logins: &tree.Map[string, *Token]{},
		settings: &tree.Map[string, Setting]{}, shared: &tree.Map[string, *sharedRecord]{},
		granted: &tree.Map[string, *Token]{}, grantedBy: &tree.Map[uint32, int]{},
	}
}

// Fork returns a copy that can be changed. It takes constant time.
func (p *Policy) Fork() *Policy {
	return &Policy{
		regionNames: p.regionNames, rules: p.rules, removals: p.removals, shared: tree.Fork(p.shared),
		tokens: tree.Fork(p.tokens), named: tree.Fork(p.named), logins: tree.Fork(p.logins), settings: tree.Fork(p.settings),
		granted: tree.Fork(p.granted), grantedBy: tree.Fork(p.grantedBy), settingsVersion: p.settingsVersion,
	}
}

func (p *Policy) ownRules() *rules {
	if r := p.rules; !p.ownsRules {
		p.rules = &rules{
			tree.Fork(r.tenantNames), tree.Fork(r.tenantIDs), tree.Fork(r.roles), tree.Fork(r.bindings), tree.Fork(r.bySubject), tree.Fork(r.usage),
			r.regions, tree.Fork(r.links), tree.Fork(r.adoptions),
		}
		p.ownsRules = true
	}
	return p.rules
}

// SameRules reports whether each identity has the same rights in both policies.
func (p *Policy) SameRules(other *Policy) bool { return other != nil && p.rules == other.rules }

// SameSettings reports whether two policies are known to have the same settings.
func (p *Policy) SameSettings(other *Policy) bool { return p.settingsVersion == other.settingsVersion }

// KeepsTokens reports whether a policy has every token of an earlier one from which it was forked.
func (p *Policy) KeepsTokens(earlier *Policy) bool { return p.removals == earlier.removals }

// Holds reports whether a Policy holds the record with a key.
func Holds(k record.Key) bool {
	return k.Kind == record.KindRole || k.Kind == record.KindBinding ||
		k.Kind == record.KindToken && strings.HasPrefix(k.Name, tokenRecords) ||
		k.Kind == record.KindSetting && strings.HasPrefix(k.Name, SettingPrefix)
}

// SetRegionNames sets the names of this region, and compiles the roles that depend on them again.
func (p *Policy) SetRegionNames(names []string) {
	p.regionNames = names
	p.ownRules() // shared roles are compiled on demand
	for _, name := range tree.Of(p.rules.roles).Keys() {
		if old, _ := tree.Of(p.rules.roles).Get(name); old.regional != nil {
			next := *old
			next.rules = access.CompileRulesIn(old.regional, names)
			tree.Of(p.ownRules().roles).Set(name, &next)
		}
	}
}

// PutTenant adds a tenant.
func (p *Policy) PutTenant(id uint32, name string) {
	r := p.ownRules()
	tree.Of(r.tenantNames).Set(id, name)
	tree.Of(r.tenantIDs).Set(name, id)
}

// RemoveTenant removes a tenant. Its records remain until they are deleted, but have no effect.
func (p *Policy) RemoveTenant(name string) {
	r := p.ownRules()
	if id, ok := tree.Of(r.tenantIDs).Delete(name); ok {
		tree.Of(r.tenantNames).Delete(id)
	}
}

// RemoveNamespace makes SameRules false, because the credentials that belong to a namespace end with it.
func (p *Policy) RemoveNamespace() { p.ownRules() }

// TenantID returns the ID of a tenant, or RegionID for access.AllTenants.
func (p *Policy) TenantID(name string) (uint32, bool) {
	if name == access.AllTenants {
		return RegionID, true
	}
	return tree.Of(p.rules.tenantIDs).Get(name)
}

// TenantName is the inverse of TenantID.
func (p *Policy) TenantName(id uint32) (string, bool) {
	if id == RegionID {
		return access.AllTenants, true
	}
	return tree.Of(p.rules.tenantNames).Get(id)
}

// Put adds or replaces a record for which Holds is true. It returns false if the record cannot be
// decoded, and then treats it as absent.
func (p *Policy) Put(r *record.Record) bool {
	if r.Key.Kind == record.KindToken {
		return p.putToken(r)
	}
	p.Remove(r.Key)
	if r.Key.Kind == record.KindSetting {
		tree.Of(p.settings).Set(r.Key.Name, Setting{r.Key.Name, slices.Clone(r.Value), r.ModifyRevision, r.CreateRevision})
		p.putLink(r)
		p.putVersion(r)
		return !isAdopted(r.Key) || p.PutShared(r)
	}
	if isAdopted(r.Key) {
		return p.PutShared(r)
	}
	tenant, name, ok := SplitName(r.Key.Name)
	if r.Key.Kind == record.KindRole {
		m := &pb.Role{}
		if ok = ok && proto.Unmarshal(r.Value, m) == nil; ok {
			rules := access.CompileRulesIn(m.GetRules(), p.regionNames)
			compiled := &role{r.Key, r.ModifyRevision, rules, combinations(m), nil, m.GetRegions(), editorOf(m)}
			if slices.ContainsFunc(m.GetRules(), func(rule *pb.RoleRule) bool { return len(rule.GetRegions()) > 0 }) {
				compiled.regional = m.GetRules()
			}
			tree.Of(p.ownRules().roles).Set(r.Key.Name, compiled)
		}
		return ok
	}
	b := &binding{&pb.Binding{}, r.Key, r.ModifyRevision, tenant, r.Attributes.Writer.Actor, nil}
	if !ok || proto.Unmarshal(r.Value, b.Binding) != nil {
		return false
	}
	b.Name = name
	for _, service := range b.GetServices() {
		b.services = append(b.services, access.ServiceRules(service))
	}
	tree.Of(p.ownRules().bindings).Set(r.Key.Name, b)
	p.rules.count(b, 1)
	for _, s := range b.GetSubjects() {
		tree.Of(p.rules.bySubject).Set(subjectKey(s, tenant)+r.Key.Name, b)
	}
	return true
}

// Remove removes a record for which Holds is true.
func (p *Policy) Remove(k record.Key) {
	if isAdopted(k) {
		p.RemoveShared(k)
	}
	switch {
	case k.Kind == record.KindSetting:
		tree.Of(p.settings).Delete(k.Name)
		p.settingsVersion = new(byte)
		p.removeVersion(k.Name)
		if strings.HasPrefix(k.Name, SharingPrefix) { // a revocation changes the rights of forwarded calls too
			tree.Of(p.ownRules().links).Delete(k.Name)
			tree.Of(p.rules.adoptions).Delete(k.Name)
		}
	case k.Kind == record.KindToken:
		p.removeToken(strings.TrimPrefix(k.Name, tokenRecords))
	case k.Kind == record.KindRole:
		tree.Of(p.ownRules().roles).Delete(k.Name)
	default:
		if b, ok := tree.Of(p.ownRules().bindings).Delete(k.Name); ok {
			p.rules.count(b, -1)
			for _, s := range b.GetSubjects() {
				tree.Of(p.rules.bySubject).Delete(subjectKey(s, b.tenant) + k.Name)
			}
		}
	}
}

// Setting returns the setting with a name.
func (p *Policy) Setting(name string) (Setting, bool) { return tree.Of(p.settings).Get(name) }

// Settings lists the settings whose names start with a prefix, by name.
func (p *Policy) Settings(prefix string) iter.Seq[Setting] { return under(p.settings, prefix) }

// Bindings lists the bindings of a tenant by name, each with the caller that last wrote it. They
// must not be changed.
func (p *Policy) Bindings(tenant uint32) iter.Seq2[*pb.Binding, string] {
	return func(yield func(*pb.Binding, string) bool) {
		for b := range under(p.rules.bindings, "") {
			if b.tenant == tenant && !yield(b.Binding, b.author) {
				return
			}
		}
	}
}

// under lists the values whose keys start with a prefix.
func under[V any](m *tree.Map[string, V], prefix string) iter.Seq[V] {
	return func(yield func(V) bool) {
		tree.Of(m).Ascend(prefix, func(k string, v V) bool { return strings.HasPrefix(k, prefix) && yield(v) })
	}
}

func count[V any](values iter.Seq[V]) (n int) {
	for range values {
		n++
	}
	return n
}

// Orphans lists the roles and bindings of deleted tenants.
func (p *Policy) Orphans() []record.Key {
	var keys []record.Key
	add := func(k record.Key) {
		id, _, _ := SplitName(k.Name)
		if _, exists := p.TenantName(id); !exists {
			keys = append(keys, k)
		}
	}
	for b := range under(p.rules.bindings, "") {
		add(b.key)
	}
	for r := range under(p.rules.roles, "") {
		add(r.key)
	}
	for s := range under(p.shared, byItem) {
		if s.alias == record.ScopeRegion && s.token == nil {
			add(s.item.Key())
		}
	}
	return keys
}
