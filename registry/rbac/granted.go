package rbac

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/access"
)

// A realm is the policies, login methods and tokens of the Vault or the Consul API in one namespace. Its
// tokens have a grant, which package api/internal/logins evaluates. Here, they have no permissions.

// RealmPrefix starts the names of the settings of all realms.
const RealmPrefix = SettingPrefix + "logins/"

// MaxGranted limits the tokens with a grant in one tenant.
const MaxGranted = 200_000

// childIndex starts the keys of Policy.granted that list the children of a token.
const childIndex = "child/"

func namespacePrefix(tenant, namespace uint32) string {
	return fmt.Sprintf("%s%08x/%08x/", RealmPrefix, tenant, namespace)
}

// RealmName returns the text that starts the names of the settings of a realm.
func RealmName(tenant, namespace uint32, api string) string {
	return namespacePrefix(tenant, namespace) + api + "/"
}

// AccessorFor returns the accessor of a token. That of a secret from another system is derived from it.
func AccessorFor(secret string) string {
	if accessor := Accessor(secret); accessor != "" {
		return accessor
	}
	hash := Hash("accessor:" + secret)
	return encoding.EncodeToString(hash[:10])
}

// IsUUID reports whether a text has the shape of a UUID, as Consul's tokens do.
func IsUUID(text string) bool {
	return len(text) == 36 && strings.Count(text, "-") == 4 && text[8] == '-' && strings.Trim(text, "0123456789abcdefABCDEF-") == ""
}

// Alias returns the ID by which the API of a token with a grant refers to it.
func (t *Token) Alias() string {
	if alias := t.GetGrant().GetAlias(); alias != "" {
		return alias
	}
	return t.Accessor
}

// RecordKey returns the key of the record of a token of this region.
func (t *Token) RecordKey() record.Key { return tokenKey(t.Accessor) }

func (t *Token) grantedKeys() []string {
	g := t.GetGrant()
	keys := []string{RealmName(t.GetTenantId(), g.GetNamespaceId(), g.GetApi()) + t.Alias()}
	if g.GetParent() != "" {
		keys = append(keys, childIndex+g.GetParent()+"/"+t.Accessor)
	}
	return keys
}

func (p *Policy) indexGranted(t *Token) {
	for _, key := range t.grantedKeys() {
		tree.Of(p.granted).Set(key, t)
	}
	p.countGranted(t.GetTenantId(), 1)
}

func (p *Policy) unindexGranted(t *Token) {
	for _, key := range t.grantedKeys() {
		// The same transaction may have given the alias to a new token.
		if current, _ := tree.Of(p.granted).Get(key); current == t {
			tree.Of(p.granted).Delete(key)
		}
	}
	p.countGranted(t.GetTenantId(), -1)
}

func (p *Policy) countGranted(tenant uint32, by int) {
	if n, _ := tree.Of(p.grantedBy).Get(tenant); n+by == 0 {
		tree.Of(p.grantedBy).Delete(tenant)
	} else {
		tree.Of(p.grantedBy).Set(tenant, n+by)
	}
}

// sameGrant reports whether two grants give the same permissions.
func sameGrant(a, b *pb.StoredGrant) bool {
	return slices.Equal(a.GetPolicies(), b.GetPolicies()) && slices.Equal(a.GetRoles(), b.GetRoles()) && bytes.Equal(a.GetRules(), b.GetRules()) &&
		a.GetParent() == b.GetParent() && a.GetInherits() == b.GetInherits()
}

// Granted lists the tokens whose realm name and alias start with a prefix, including those that have ended.
func (p *Policy) Granted(prefix string) iter.Seq[*Token] { return under(p.granted, prefix) }

// GrantedAs returns the token with an alias in a realm.
func (p *Policy) GrantedAs(realm, alias string) (*Token, bool) {
	return tree.Of(p.granted).Get(realm + alias)
}

// Children lists the tokens that have a parent.
func (p *Policy) Children(parent string) iter.Seq[*Token] {
	return under(p.granted, childIndex+parent+"/")
}

// Parent returns the parent of a token, or nil if it has none or the parent is gone.
func (p *Policy) Parent(t *Token) *Token {
	if origin := t.GetGrant().GetParentRegion(); origin != "" {
		if parent, ok := p.Token(t.GetGrant().GetParent()); ok && p.IsOrigin(origin) && parent.IsRegional() {
			return parent
		}
		parent, _ := p.AdoptedHere(AncestryOf(origin).SharedRoot())
		return parent
	}
	// A parent is older than its child, which rules out cycles. Neither has a revision before it is stored.
	if parent, ok := p.Token(t.GetGrant().GetParent()); ok && (parent.Created < t.Created || t.Created == 0 && parent.Created != 0) {
		return parent
	}
	return nil
}

// IsRegional reports whether a token stays in its region when the data of a namespace moves to another store.
func (t *Token) IsRegional() bool { return t.GetGrant() == nil || t.GetGrant().GetInherits() }

// IsOrigin reports whether a value of StoredGrant.parent_region names this region.
func (p *Policy) IsOrigin(origin string) bool {
	id, _, _ := strings.Cut(origin, "/")
	return id != "" && id == p.RegionID()
}

// RegionID returns the ID of the region or the group whose records these are. It is empty without federation.
func (p *Policy) RegionID() string { return p.regionAt(record.ScopeRegion).ID }

// Supported reports whether the tenant, the owners and the ancestors of a token with a grant still exist.
// It is true for any other token.
func (p *Policy) Supported(t *Token) bool {
	for g := t.GetGrant(); g != nil; g = t.GetGrant() {
		if _, ok := p.TenantName(t.GetTenantId()); !ok {
			return false
		}
		if owner, ok := p.Setting(g.GetOwner()); g.GetOwner() != "" && (!ok || owner.Created != g.GetOwnerCreated()) {
			return false
		}
		if g.GetParent() == "" {
			break
		}
		if origin := g.GetParentRegion(); origin != "" && !p.IsOrigin(origin) {
			parent, adopted := p.AdoptedHere(AncestryOf(origin).SharedRoot())
			return parent != nil || !adopted
		}
		if t = p.Parent(t); t == nil {
			return false
		}
	}
	return true
}

// Ended reports whether a token or one of its ancestors has expired, or is no longer Supported.
func (p *Policy) Ended(t *Token, now time.Time) bool {
	if !p.Supported(t) {
		return true
	}
	for ; t != nil; t = p.Parent(t) {
		if t.Expired(now) {
			return true
		}
	}
	return false
}

// LookupUnusable is Lookup for a credential that can only be exchanged for a token.
func (p *Policy) LookupUnusable(secret string) *Token {
	if t, ok := p.Token(AccessorFor(secret)); ok && t.matches(secret) && t.GetGrant().GetUnusable() {
		return t
	}
	return nil
}

// AddGranted adds the creation of a token with a grant to a transaction, and returns the token without its
// revisions. It sets the hash in stored.
func (p *Policy) AddGranted(txn *record.Txn, secret string, stored *pb.StoredToken) (*Token, error) {
	hash := Hash(secret)
	stored.Hash = hash[:]
	t := &Token{StoredToken: stored, Accessor: AccessorFor(secret)}
	if _, exists := p.Token(t.Accessor); exists {
		return nil, fault.New(fault.Exists, "the secret is already in use")
	}
	if n, _ := tree.Of(p.grantedBy).Get(stored.GetTenantId()); n >= MaxGranted {
		return nil, fault.New(fault.Exhausted, "the tenant has %d tokens and secret IDs of the Vault and Consul APIs, which is the limit", MaxGranted).
			WithHint("shorten their lifetimes, or revoke some")
	}
	return t, PutGranted(txn, t)
}

// PutGranted adds the write of a token with a grant to a transaction, which fails unless the stored token is at t.Revision.
func PutGranted(txn *record.Txn, t *Token) error {
	value, err := proto.Marshal(t.StoredToken)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot encode the token")
	}
	Require(txn, t.RecordKey(), t.Revision)
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: t.RecordKey(), Value: value})
	return nil
}

// GrantedPrincipal returns the caller that presents a token with a grant, without its permissions.
func GrantedPrincipal(t *Token) access.Principal {
	who := access.Principal{Name: t.GetLogin().GetName(), Identity: t.GetLogin(), Credential: access.Credential{Accessor: t.Accessor, Granted: true}}
	if t.GetExpires() != nil {
		who.Credential.Expires = t.GetExpires().AsTime().UnixNano()
	}
	return who
}
