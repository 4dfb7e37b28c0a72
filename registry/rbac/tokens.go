package rbac

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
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

// Limits on tokens.
const (
	// MaxTokens limits the named tokens of one tenant.
	MaxTokens = 20_000
	// MaxLogins limits the logins of a region.
	MaxLogins = 100_000
	// MaxLoginsPerIdentity limits the logins of one identity. A further login replaces the oldest.
	MaxLoginsPerIdentity = 100
)

// Token is the record of a token. It must not be changed.
type Token struct {
	*pb.StoredToken
	Accessor string
	Revision uint64
	// Created is the revision at which a token of this region was created.
	Created uint64
	// imported is set for a token of another region, even if this region has adopted it. home is then
	// the alias of the region whose record this is.
	imported bool
	home     uint32
}

// Expired reports whether the token has expired at a time.
func (t *Token) Expired(now time.Time) bool {
	return t.GetExpires() != nil && !now.Before(t.GetExpires().AsTime())
}

// IsLogin reports whether the token was issued by a login.
func (t *Token) IsLogin() bool { return t.GetLogin() != nil }

// SortKey orders the tokens that Tokens and Logins list.
func (t *Token) SortKey() string {
	if t.IsLogin() {
		return t.GetLogin().GetName() + "\x00" + t.Accessor
	}
	if t.imported {
		return scoped(t.GetTenantId(), t.GetName()+"@"+t.GetShared().GetOrigin())
	}
	return scoped(t.GetTenantId(), t.GetName())
}

func (p *Policy) indexOf(t *Token) *tree.Map[string, *Token] {
	if t.IsLogin() {
		return p.logins
	}
	return p.named
}

func (p *Policy) putToken(r *record.Record) bool {
	t := &Token{&pb.StoredToken{}, strings.TrimPrefix(r.Key.Name, tokenRecords), r.ModifyRevision, r.CreateRevision, false, 0}
	old, replaces := p.Token(t.Accessor)
	p.removeToken(t.Accessor)
	if proto.Unmarshal(r.Value, t.StoredToken) != nil {
		return false
	}
	if t.GetShared() != nil {
		p.ownRules() // the rights of forwarded calls depend on it
	}
	tree.Of(p.tokens).Set(t.Accessor, t)
	if t.GetGrant() != nil {
		if replaces && !sameGrant(old.GetGrant(), t.GetGrant()) {
			p.ownRules() // open streams repeat their decisions
		}
		p.indexGranted(t)
		return true
	}
	tree.Of(p.indexOf(t)).Set(t.SortKey(), t)
	return true
}

func (p *Policy) removeToken(accessor string) {
	t, ok := tree.Of(p.tokens).Delete(accessor)
	if !ok {
		return
	}
	p.removals++
	if t.GetShared() != nil {
		p.ownRules()
	}
	if t.GetGrant() != nil {
		p.unindexGranted(t)
		return
	}
	// The same transaction may have given the name to a new token.
	if current, _ := tree.Of(p.indexOf(t)).Get(t.SortKey()); current == t {
		tree.Of(p.indexOf(t)).Delete(t.SortKey())
	}
}

// Token returns the token with an accessor.
func (p *Policy) Token(accessor string) (*Token, bool) { return tree.Of(p.tokens).Get(accessor) }

// TokenNamed returns the token with a name in a tenant.
func (p *Policy) TokenNamed(tenant uint32, name string) (*Token, bool) {
	return tree.Of(p.named).Get(scoped(tenant, name))
}

// Tokens lists the named tokens of a tenant.
func (p *Policy) Tokens(tenant uint32) iter.Seq[*Token] { return under(p.named, scoped(tenant, "")) }

// Logins lists the logins of an identity, or all logins if the identity is empty.
func (p *Policy) Logins(identity string) iter.Seq[*Token] {
	if identity != "" {
		identity += "\x00"
	}
	return under(p.logins, identity)
}

// AllTokens lists all named tokens and logins, including those of deleted tenants.
func (p *Policy) AllTokens() iter.Seq[*Token] { return under(p.tokens, "") }

// Identity returns the identity of a token, or nil if its tenant was deleted.
func (p *Policy) Identity(t *Token) *pb.Identity {
	if t.IsLogin() {
		return t.GetLogin()
	}
	if tenant, ok := p.TenantName(t.GetTenantId()); ok {
		id := TokenIdentity(tenant, p.NameOf(t))
		if id.Shared = t.GetShared(); t.imported {
			id.Subjects = nil // no binding of this region selects it
		}
		return id
	}
	return nil
}

// Lookup returns the record of a token, which may have expired. It returns nil if this region
// neither issued nor accepts the token, or if it was revoked.
func (p *Policy) Lookup(token string) *Token {
	if t, ok := tree.Of(p.tokens).Get(AccessorFor(token)); ok && t.matches(token) && !p.superseded(t) {
		if t.GetGrant().GetUnusable() || !p.Supported(t) {
			return nil
		}
		return t
	}
	return p.findImported(Accessor(token), func(t *Token) bool { return t.matches(token) })
}

func (t *Token) matches(token string) bool {
	hash := storedHash(token, t.GetShared())
	return subtle.ConstantTimeCompare(hash[:], t.GetHash()) == 1
}

// storedHash returns the hash in the record of a token. That of a shared token depends on its origin,
// so a region that sees the record cannot offer the token as its own.
func storedHash(token string, shared *pb.SharedToken) [sha256.Size]byte {
	hash := Hash(token)
	if shared == nil {
		return hash
	}
	return sha256.Sum256(append([]byte(shared.GetOrigin()), hash[:]...))
}

// Describe returns a token as the API shows it.
func (p *Policy) Describe(t *Token) *pb.Token {
	tenant, _ := p.TenantName(t.GetTenantId())
	out := &pb.Token{
		Tenant: tenant, Name: p.NameOf(t), Accessor: t.Accessor, Description: t.GetDescription(),
		Created: t.GetCreated(), Expires: t.GetExpires(), Creator: t.GetCreator(), Login: t.IsLogin(), Regions: p.RegionNames(t.GetRegions()),
	}
	if t.imported {
		out.Origin = labelOf(out.GetName())
	}
	if t.home > record.ScopeRegion {
		out.Home = p.regionAt(t.home).Name
	}
	for _, s := range p.Sources(p.Identity(t)) {
		out.Roles = append(out.Roles, GrantOf(&s))
	}
	return out
}

// NewTxn returns an empty transaction on access control records.
func NewTxn() *record.Txn {
	return &record.Txn{Shard: record.ShardSystem}
}

// AddToken adds the creation of a token to a transaction. It sets the hash in stored.
func (p *Policy) AddToken(txn *record.Txn, token string, stored *pb.StoredToken) error {
	if len(stored.GetRegions()) > 0 {
		stored.Shared = &pb.SharedToken{Origin: p.regionAt(record.ScopeRegion).ID, Accessor: Accessor(token)}
	}
	hash := storedHash(token, stored.GetShared())
	stored.Hash = hash[:]
	value, err := proto.Marshal(stored)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "cannot encode the token")
	}
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: tokenKey(Accessor(token)), Value: value})
	if stored.GetLogin() != nil {
		return p.makeRoomForLogin(txn, stored.GetLogin().GetName())
	}
	return p.reserveName(txn, stored)
}

func (p *Policy) makeRoomForLogin(txn *record.Txn, identity string) error {
	if tree.Of(p.logins).Len() >= MaxLogins {
		return fault.New(fault.Exhausted, "the region has %d logins, which is the limit", MaxLogins).
			WithHint("shorten the token lifetime of the issuers, or revoke logins")
	}
	own := slices.SortedFunc(p.Logins(identity), func(a, b *Token) int { return cmp.Compare(b.Revision, a.Revision) })
	for _, t := range own[min(len(own), MaxLoginsPerIdentity-1):] {
		RemoveToken(txn, t)
	}
	return nil
}

// reserveName claims the name of a new token. It replaces an expired token, and a token from an
// earlier attempt of the same request, whose secret the client never received.
func (p *Policy) reserveName(txn *record.Txn, stored *pb.StoredToken) error {
	key := nameKey(stored.GetTenantId(), stored.GetName())
	old, exists := p.TokenNamed(stored.GetTenantId(), stored.GetName())
	retry := exists && old.GetRequestId() != "" && old.GetRequestId() == stored.GetRequestId() && old.GetCreator() == stored.GetCreator()
	switch {
	case exists && (retry || old.Expired(stored.GetCreated().AsTime())):
		Require(txn, key, old.Revision)
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: tokenKey(old.Accessor)})
	case exists:
		return fault.New(fault.Exists, "token %q already exists", stored.GetName()).
			WithHint("choose another name, or run `supercluster token revoke %s` first", stored.GetName())
	case tree.Of(p.named).Len() >= MaxTokens && count(p.Tokens(stored.GetTenantId())) >= MaxTokens:
		return fault.New(fault.Exhausted, "the tenant has %d tokens, which is the limit", MaxTokens).WithHint("revoke unused tokens")
	default:
		Require(txn, key, 0)
	}
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnPut, Key: key})
	return nil
}

// RemoveToken adds the deletion of a token to a transaction: at most two operations and one
// comparison. A token whose home is another region is revoked in this region only.
func RemoveToken(txn *record.Txn, t *Token) {
	if t.home == record.ScopeRegion {
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: t.item().Key()})
		return
	}
	if t.imported {
		putSetting(txn, t.revocation(), &pb.StoredSharingSetting{Expires: t.GetExpires()})
		return
	}
	txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: tokenKey(t.Accessor)})
	if !t.IsLogin() {
		key := nameKey(t.GetTenantId(), t.GetName())
		Require(txn, key, t.Revision)
		txn.Then = append(txn.Then, record.TxnOp{Type: record.TxnDelete, Key: key})
	}
}

// Require makes a transaction fail unless a record is at a revision, or with 0 does not exist.
func Require(txn *record.Txn, key record.Key, revision uint64) {
	txn.Compare = append(txn.Compare, record.Compare{Key: key, Target: record.CompareModifyRevision, Operator: record.CompareEqual, Number: revision})
}

// Principal returns the caller that presents a token, or false if the token's tenant was deleted.
func (p *Policy) Principal(t *Token) (access.Principal, bool) {
	id := p.Identity(t)
	if id == nil {
		return access.Principal{}, false
	}
	who := access.Principal{Name: id.GetName(), Identity: id, Rights: p.Rights(id), Credential: access.Credential{Accessor: t.Accessor}}
	if t.GetExpires() != nil {
		who.Credential.Expires = t.GetExpires().AsTime().UnixNano()
	}
	return who, true
}

// TokenAt returns the token of this region, or the adopted one, that is stored under a key, or nil.
func (p *Policy) TokenAt(k record.Key) *Token {
	if accessor, ok := AccessorOf(k.Name); ok && k.Kind == record.KindToken {
		t, _ := p.Token(accessor)
		return t
	}
	if item, ok := ItemOf(k); ok && p.adopted(item) != nil {
		return p.adopted(item).token
	}
	return nil
}
