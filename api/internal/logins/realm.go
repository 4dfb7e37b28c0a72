package logins

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"strings"
	"time"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// StateName is the setting that every change of an object writes.
const StateName = "state"

// Realm is the objects and tokens of one API in one namespace, in one view. It is immutable.
type Realm struct {
	API  string
	Name registry.NamespaceKey

	store             *core.Core
	view              *registry.View
	policy            *rbac.Policy
	tenant, namespace uint32
	// prefix starts the names of its settings. It is empty if the namespace does not exist.
	prefix string
	// local is the view of the region, which has the settings of the namespace.
	local *registry.View
	// regional is set for the part of a realm that has stayed in the region, while the rest is in the group.
	regional bool
	// err is why the store of the namespace cannot be used. The prefix is then empty.
	err error
}

// RealmAt returns a realm that has only objects, whose names start with the prefix for the IDs of its namespace.
func RealmAt(v *registry.View, in registry.NamespaceKey, prefixOf func(tenant, namespace uint32) string) Realm {
	r := Realm{Name: in, view: v, local: v, policy: v.Policy()}
	var exists bool
	if r.tenant, r.namespace, exists = v.NamespaceIDs(in.Tenant, in.Namespace); exists {
		r.prefix = prefixOf(r.tenant, r.namespace)
	}
	return r
}

func (s *Service) realmOf(store *core.Core, v *registry.View, api string, in registry.NamespaceKey) *Realm {
	prefixOf := func(tenant, namespace uint32) string { return rbac.RealmName(tenant, namespace, api) }
	r := RealmAt(v, registry.NamespaceOf(in.Tenant, in.Namespace), prefixOf)
	r.API, r.store = api, store
	if store != s.cfg.Core {
		r.local = s.cfg.Views.View()
	}
	return &r
}

// realmOfToken returns the realm of a token with a grant, or nil if its namespace was deleted.
func (s *Service) realmOfToken(l Located) *Realm {
	in, exists := l.Namespace()
	if !exists {
		return nil
	}
	r := s.realmOf(l.store, l.view, l.GetGrant().GetApi(), in)
	r.regional = l.IsRegional() && l.store.Reads.InGroup(in)
	return r
}

// Err returns why the store of the namespace cannot be used, or nil.
func (r *Realm) Err() error { return r.err }

// Index returns the revision of access control in the store of the realm.
func (r *Realm) Index() uint64 { return r.view.At().System }

// AwaitChange waits until the store of the realm has passed an index, or ctx ends.
func (r *Realm) AwaitChange(ctx context.Context, index uint64) {
	if r.store != nil {
		_ = r.store.Views().Wait(ctx, record.Positions{System: index + 1}) // the wait may end without a change
	}
}

// Exists reports whether the namespace exists.
func (r *Realm) Exists() bool { return r.prefix != "" }

// Prefix starts the names of the settings of the realm.
func (r *Realm) Prefix() string { return r.prefix }

func (r *Realm) check() error {
	if r.Exists() || r.err != nil {
		return r.err
	}
	err := fault.New(fault.NotFound, "namespace %.64q does not exist in tenant %.64q", r.Name.Namespace, r.Name.Tenant)
	err.Field = "namespace"
	return err
}

// UnrestrictedGrants reports whether Vault's rule applies, by which a caller can grant what it does not have.
func (r *Realm) UnrestrictedGrants() bool {
	n, _ := r.local.Namespace(r.Name.Tenant, r.Name.Namespace)
	return r.API == Vault && n.GetUnrestrictedVaultGrants()
}

// Policy returns all access control records of the view.
func (r *Realm) Policy() *rbac.Policy { return r.policy }

// Revision is that of the last change of an object, or 0.
func (r *Realm) Revision() uint64 { return r.Setting(StateName).Revision }

// Setting is like Get, but returns a record with revision 0 if there is no object.
func (r *Realm) Setting(name string) rbac.Setting {
	s, _ := r.Get(name)
	return s
}

// Get returns the record of an object.
func (r *Realm) Get(name string) (rbac.Setting, bool) {
	if !r.Exists() {
		return rbac.Setting{}, false
	}
	return r.policy.Setting(r.prefix + name)
}

// Names lists the objects whose names start with a prefix, in order and without the prefix.
func (r *Realm) Names(prefix string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !r.Exists() {
			return
		}
		for s := range r.policy.Settings(r.prefix + prefix) {
			if !yield(s.Name[len(r.prefix)+len(prefix):]) {
				return
			}
		}
	}
}

// Load decodes an object. It returns nil if there is none.
func Load[T any](r *Realm, name string) (*T, error) {
	s, ok := r.Get(name)
	if !ok {
		return nil, r.err
	}
	v := new(T)
	if json.Unmarshal(s.Value, v) != nil { // the error could quote the record
		return nil, fault.New(fault.Corrupt, "cannot decode %q", name).WithHint("delete it, and create it again")
	}
	return v, nil
}

// Tokens lists the valid tokens, by alias. It includes those that are unusable.
func (r *Realm) Tokens() iter.Seq[*rbac.Token] { return r.TokensWithPrefix("") }

// TokensWithPrefix is Tokens for those whose alias has a prefix.
func (r *Realm) TokensWithPrefix(prefix string) iter.Seq[*rbac.Token] {
	return func(yield func(*rbac.Token) bool) {
		now := time.Now()
		for t := range r.policy.Granted(r.prefix + prefix) {
			if !r.Exists() || (!r.regional || t.IsRegional()) && !Ended(r.view, t, now) && !yield(t) {
				return
			}
		}
	}
}

// Token returns the valid token with an alias or an accessor.
func (r *Realm) Token(id string) (*rbac.Token, bool) {
	t, ok := r.policy.GrantedAs(r.prefix, id)
	if !ok {
		t, _ = r.policy.Token(id)
	}
	return r.own(t)
}

// TokenWith returns the valid token with a secret.
func (r *Realm) TokenWith(secret string) (*rbac.Token, bool) { return r.own(r.policy.Lookup(secret)) }

// UnusableWith returns the valid credential with a secret that can only be exchanged for a token.
func (r *Realm) UnusableWith(secret string) (*rbac.Token, bool) {
	return r.own(r.policy.LookupUnusable(secret))
}

func (r *Realm) own(t *rbac.Token) (*rbac.Token, bool) {
	if t == nil || !r.Exists() || t.GetTenantId() != r.tenant || t.GetGrant().GetNamespaceId() != r.namespace ||
		t.GetGrant().GetApi() != r.API || r.regional && !t.IsRegional() || Ended(r.view, t, time.Now()) {
		return nil, false
	}
	return t, true
}

// Ended reports whether a token with a grant will never be valid again, because it or an ancestor has
// expired, or has lost its parent, its owner or its namespace.
func Ended(v *registry.View, t *rbac.Token, now time.Time) bool {
	_, exists := v.NamespaceNamed(t.GetTenantId(), t.GetGrant().GetNamespaceId())
	return !exists || v.Policy().Ended(t, now)
}

// Orphans lists the objects of deleted namespaces below a prefix, such as rbac.RealmPrefix. They
// have no effect, because IDs are never reused.
func Orphans(v *registry.View, prefix string) (keys []record.Key) {
	for s := range v.Policy().Settings(prefix) {
		var tenant, namespace uint32
		if _, err := fmt.Sscanf(strings.TrimPrefix(s.Name, prefix), "%x/%x/", &tenant, &namespace); err != nil {
			continue
		}
		if _, exists := v.NamespaceNamed(tenant, namespace); !exists {
			keys = append(keys, rbac.SettingKey(s.Name))
		}
	}
	return keys
}
