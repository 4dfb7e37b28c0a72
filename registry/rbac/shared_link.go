package rbac

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// maxCeiling limits the verbs, and the kinds, of a ceiling.
const maxCeiling = 128

// link is the access setting of a tenant link.
type link struct {
	*pb.StoredSharingSetting
	item Item
	// ceiling is nil unless the link accepts shared access.
	ceiling *access.RuleSet
}

// AcceptSharedOp returns the operation with which a tenant link accepts shared access, with the default
// ceiling. It keeps an earlier setting. Propose it after the link, because the leader removes a
// setting that has none.
func AcceptSharedOp(region, remote [16]byte, tenant uint32, w record.Writer) record.Op {
	op := LinkAccessOp(&record.Link{RegionID: region, Remote: remote, Tenant: tenant, Writer: w}, &pb.LinkAccess{Accept: true})
	op.Txn.Compare = []record.Compare{{Key: op.Txn.Then[0].Key, Target: record.CompareModifyRevision, Operator: record.CompareEqual}}
	return op
}

// LinkAccessOp returns the operation that stores a valid access setting of a tenant link.
func LinkAccessOp(l *record.Link, a *pb.LinkAccess) record.Op {
	txn := NewTxn()
	txn.Writer = l.Writer
	putSetting(txn, Item{l.Tenant, ItemLink, hex.EncodeToString(l.RegionID[:])}, &pb.StoredSharingSetting{Access: a, Remote: l.Remote[:]})
	return record.Op{Type: record.OpTxn, Txn: txn}
}

// ForgetLinkOp returns the operation that deletes the access settings of both tenants of a link for
// its region, and false if there are none.
func (p *Policy) ForgetLinkOp(l *record.Link) (record.Op, bool) {
	txn, region := NewTxn(), hex.EncodeToString(l.RegionID[:])
	txn.Writer = l.Writer
	for old := range under(p.rules.links, "") {
		if old.item.Name == region && (old.item.Tenant == l.Tenant || bytes.Equal(old.GetRemote(), l.Remote[:])) {
			txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: old.item.Key()})
		}
	}
	return record.Op{Type: record.OpTxn, Txn: txn}, len(txn.Then) > 0
}

func putSetting(txn *record.Txn, item Item, m *pb.StoredSharingSetting) {
	m.Written = timestamppb.New(time.Unix(0, txn.Writer.Time))
	value, _ := proto.Marshal(m) // its strings are valid UTF-8
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: item.Key(), Value: value})
}

// CheckLinkAccess validates a setting, which may be nil, and requires its writer to have the ceiling.
func CheckLinkAccess(writer *access.Principal, tenant string, a *pb.LinkAccess) error {
	if !a.GetAccept() {
		if len(a.GetCeilingVerbs())+len(a.GetCeilingKinds()) > 0 {
			return fault.Field("access.accept", "must be true for a link with a ceiling")
		}
		return nil
	}
	verb := func(field, name string) (err error) {
		if name != access.Wildcard {
			_, err = ParseVerb(field, name)
		}
		return err
	}
	kind := func(field, name string) error {
		kind, err := ParseKind(field, name)
		switch {
		case name == access.Wildcard:
			return nil
		case err == nil && access.RegionOnly(access.VerbGet, kind):
			return fault.Field(field, "%s affects the whole region, and shared access never exceeds its tenant", name)
		}
		return err
	}
	if err := cmp.Or(each("access.ceiling_verbs", a.GetCeilingVerbs(), 0, maxCeiling, verb), each("access.ceiling_kinds", a.GetCeilingKinds(), 0, maxCeiling, kind)); err != nil {
		return err
	}
	if missing, lacks := writer.Lacks(access.Ceiling(a.GetCeilingVerbs(), a.GetCeilingKinds()), tenant, ""); lacks {
		return fault.Deny(writer.Name, "cannot set a ceiling without having all of its permissions; missing permission: %s", missing).
			WithHint("lower the ceiling, or ask an administrator")
	}
	return nil
}

// DescribeLinkAccess describes a setting in one line.
func DescribeLinkAccess(a *pb.LinkAccess) string {
	if !a.GetAccept() {
		return "not accepted"
	}
	return "accepted; verbs: " + cmp.Or(strings.Join(a.GetCeilingVerbs(), ","), "all except reveal and assume") +
		"; kinds: " + cmp.Or(strings.Join(a.GetCeilingKinds(), ","), "all except access control and audit")
}

// putLink compiles a setting if it is that of a link or an adoption.
func (p *Policy) putLink(r *record.Record) {
	item, ok := ItemOf(r.Key)
	if ok && item.Type == ItemAdoption {
		p.putAdoption(item, r)
	}
	l := &link{StoredSharingSetting: &pb.StoredSharingSetting{}, item: item}
	if !ok || item.Type != ItemLink || proto.Unmarshal(r.Value, l.StoredSharingSetting) != nil {
		return
	}
	if a := l.GetAccess(); a.GetAccept() {
		l.ceiling = access.Ceiling(a.GetCeilingVerbs(), a.GetCeilingKinds())
	}
	tree.Of(p.ownRules().links).Set(r.Key.Name, l)
}

func (p *Policy) link(tenant uint32, region string) (*link, bool) {
	return tree.Of(p.rules.links).Get(Item{tenant, ItemLink, region}.Key().Name)
}

// Ceiling returns the ceiling of a tenant for the peer with an ID, or nil if it accepts nothing.
func (p *Policy) Ceiling(tenant uint32, region string) *access.RuleSet {
	if l, ok := p.link(tenant, region); ok && p.regionWithID(region).Alias > record.ScopeRegion {
		return l.ceiling
	}
	return nil
}

// Lowers reports whether a setting turns shared access from a peer off, or only takes permissions away.
func (p *Policy) Lowers(tenant uint32, region string, a *pb.LinkAccess) bool {
	if !a.GetAccept() {
		return a != nil
	}
	current, next := p.Ceiling(tenant, region), access.Ceiling(a.GetCeilingVerbs(), a.GetCeilingKinds())
	return current != nil && current.Exceeds(next) && !next.Exceeds(current)
}

// Restricts reports whether this region has revoked a shared token, which may be nil, or whether the
// link of a tenant to its origin has an access setting.
func (p *Policy) Restricts(tenant uint32, token *pb.SharedToken) bool {
	if token == nil {
		return false
	}
	if token.GetOrigin() == p.regionAt(record.ScopeRegion).ID {
		_, exists := p.Token(token.GetAccessor())
		return !exists || p.Superseded(tenant, token)
	}
	_, limited := p.link(tenant, token.GetOrigin())
	return limited || p.AdoptedFrom(tenant, token.GetOrigin()) ||
		p.Revoked(&Token{StoredToken: &pb.StoredToken{TenantId: tenant, Shared: token}, Accessor: token.GetAccessor()})
}

// ObsoleteSettings lists the links and revocations of deleted tenants, and the revocations of tokens
// that expired before a time.
func (p *Policy) ObsoleteSettings(before time.Time) (keys []record.Key) {
	for s := range p.Settings(SharingPrefix) {
		item, _ := ItemOf(SettingKey(s.Name))
		m := &pb.StoredSharingSetting{}
		expired := proto.Unmarshal(s.Value, m) == nil && m.GetExpires() != nil && m.GetExpires().AsTime().Before(before)
		if _, exists := p.TenantName(item.Tenant); !exists || expired {
			keys = append(keys, SettingKey(s.Name))
		}
	}
	return keys
}

// SharedItems lists the unexpired tokens, the roles and the bindings of this region that name other regions.
func (p *Policy) SharedItems(now time.Time) (all []Item) {
	for t := range under(p.named, "") {
		if len(t.GetRegions()) > 0 && !t.Expired(now) {
			all = append(all, Item{t.GetTenantId(), ItemToken, t.GetName()})
		}
	}
	add := func(key record.Key, regions []string) {
		if item, ok := ItemOf(key); ok && len(regions) > 0 {
			all = append(all, item)
		}
	}
	for r := range under(p.rules.roles, "") {
		add(r.key, r.sharedWith)
	}
	for b := range under(p.rules.bindings, "") {
		add(b.key, b.GetRegions())
	}
	return all
}

// SharedAccess describes the peers that share something with a tenant or whose link has a setting,
// followed by the adoptions.
func (p *Policy) SharedAccess(tenant uint32) (all []*pb.SharedAccess) {
	for _, region := range p.rules.regions {
		out := &pb.SharedAccess{Region: region.Name, Access: p.LinkAccess(tenant, region.ID)}
		p.countShared(out, tenant, region.Alias, "")
		if out.GetTokens() == 0 && p.AdoptedFrom(tenant, region.ID) {
			continue
		}
		if out.GetAccess() != nil || out.GetTokens()+out.GetRoles()+out.GetBindings() > 0 {
			all = append(all, out)
		}
	}
	for a := range under(p.rules.adoptions, SharingPrefix+scoped(tenant, "")) {
		out := &pb.SharedAccess{Region: a.Item.Name, Home: p.regionName(a.Home())}
		for _, home := range a.GetHomes() {
			out.Access = cmp.Or(out.GetAccess(), p.LinkAccess(tenant, home), a.GetCeilings()[home])
		}
		p.countShared(out, tenant, p.regionWithID(a.Home()).Alias, a.Item.Name)
		all = append(all, out)
	}
	return all
}

func (p *Policy) countShared(out *pb.SharedAccess, tenant, alias uint32, label string) {
	for s := range p.offered(byItem + originKey(tenant, alias)) {
		switch {
		case s.item.Label() != label:
		case s.role != nil:
			out.Roles++
		case s.binding != nil:
			out.Bindings++
		case !p.superseded(s.token):
			out.Tokens++
			if p.Revoked(s.token) {
				out.Revoked++
			}
		}
	}
}
