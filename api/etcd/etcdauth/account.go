package etcdauth

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/authpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/access"
)

// rootRules allow everything that the etcd API can do in a namespace.
var rootRules = access.CompileRules([]*pb.RoleRule{
	{Verbs: []string{"get", "list", "watch", "put", "delete", "admin"}, Kinds: []string{access.KindKV.Name()}},
	{Verbs: []string{"get", "list", "put", "delete", "admin"}, Kinds: []string{access.KindEtcdUser.Name()}},
	leaseRule,
}, "")

// leaseRule applies to every user, as in etcd. The keys of a lease determine who can use it.
var leaseRule = &pb.RoleRule{Verbs: []string{"create", "get", "list", "heartbeat", "delete"}, Kinds: []string{access.KindLease.Name()}}

var verbsOf = map[authpb.Permission_Type][]access.Verb{
	authpb.Permission_READ:      {access.VerbGet, access.VerbList, access.VerbWatch},
	authpb.Permission_WRITE:     {access.VerbPut, access.VerbDelete},
	authpb.Permission_READWRITE: {access.VerbGet, access.VerbList, access.VerbWatch, access.VerbPut, access.VerbDelete},
}

func (p *permission) keyRange() access.KeyRange {
	r := access.KeyRange{Verbs: verbsOf[p.Type], From: string(p.Key), To: string(p.End)}
	switch r.To {
	case "":
		r.To = r.From + "\x00"
	case "\x00":
		r.To = ""
	}
	if r.From == "\x00" { // the first key, since keys cannot be empty
		r.From = ""
	}
	return r
}

// account is a user with its compiled permissions. Only its atomic fields change.
type account struct {
	*user
	principal access.Principal
	// token is what follows the namespace in the user's token.
	token string
	// setting is the name of the user's record. It is empty in a group, whose IDs of namespaces differ from those of the region.
	setting string
	// versions identifies what the account was compiled from.
	versions []uint64
	// checked is the latest realm.stored at which versions was current.
	checked atomic.Uint64
	// password is a fast hash of the last password that was right.
	password atomic.Pointer[[sha256.Size]byte]
}

// userTokenPrefix starts the token of a user. The name and a signature follow.
const userTokenPrefix = "sce_"

// tokenUser returns the name of the user that a token claims.
func tokenUser(token string) string {
	encoded, _, _ := strings.Cut(strings.TrimPrefix(token, userTokenPrefix), ".")
	name, _ := base64.RawURLEncoding.DecodeString(encoded) // the whole token is compared afterwards
	return string(name)
}

// principalName returns the name of a user in logs and quotas.
func principalName(r *realm, name string) string {
	return r.Name.Tenant + "/" + r.Name.Namespace + "/etcd:" + name
}

func (r *realm) versions(name string, u *user) []uint64 {
	versions := []uint64{r.enabledAt, r.Setting(userPrefix + name).Revision}
	for _, role := range u.Roles {
		versions = append(versions, r.Setting(rolePrefix+role).Revision)
	}
	return versions
}

func (r *realm) compile(name string, u *user) *account {
	rules := rootRules
	if !slices.Contains(u.Roles, root) {
		var ranges []access.KeyRange
		for _, roleName := range u.Roles {
			if role, err := r.role(roleName); err == nil { // a damaged role grants nothing
				for i := range role.Permissions {
					ranges = append(ranges, role.Permissions[i].keyRange())
				}
			}
		}
		rules = access.CompileRanges([]*pb.RoleRule{leaseRule}, ranges)
	}
	mac := hmac.New(sha256.New, u.Key)
	mac.Write(fmt.Appendf(nil, "%s%d/%s", cmp.Or(u.Signed, r.Prefix()), r.enabledAt, name))
	who, tenant := principalName(r, name), r.Name.Tenant
	roles := strings.Join(u.Roles, ",")
	source := access.Source{Tenant: tenant, Namespaces: []string{r.Name.Namespace}, Binding: "etcd:" + name, Role: roles, Rules: rules}
	return &account{
		user: u, versions: r.versions(name, u),
		token: userTokenPrefix + base64.RawURLEncoding.EncodeToString([]byte(name)) + "." + base64.RawURLEncoding.EncodeToString(mac.Sum(nil)),
		principal: access.Principal{
			Name: who, Tenant: tenant, Namespace: r.Name.Namespace,
			Identity: &pb.Identity{Name: who, Tenant: tenant}, Rights: access.NewRights([]access.Source{source}),
		},
	}
}

// maxCachedBytes bounds the stored size of the cached accounts. A full cache starts over.
const maxCachedBytes = 8 << 20

// accounts caches compiled users. A change of one user leaves the principals of the others as they are,
// so their streams do not have to repeat their decisions.
type accounts struct {
	byName sync.Map // accountKey to *account
	size   atomic.Int64
}

type accountKey struct {
	store       uint64
	realm, name string
}

// get returns the account of a user, or nil if there is none or authentication is disabled.
func (c *accounts) get(r *realm, name string) *account {
	if !r.enabled() {
		return nil
	}
	key := accountKey{r.store, r.Prefix(), name}
	if cached, ok := c.byName.Load(key); ok {
		if a := cached.(*account); a.checked.Load() == r.stored {
			return a
		} else if slices.Equal(a.versions, r.versions(name, a.user)) {
			a.checked.Store(r.stored)
			return a
		}
	}
	u, err := r.user(name)
	if err != nil || len(u.Key) == 0 {
		return nil
	}
	a, size := r.compile(name, u), 512
	if !r.inGroup {
		a.setting = r.Prefix() + userPrefix + name
	}
	a.checked.Store(r.stored)
	for _, role := range u.Roles {
		size += len(r.Setting(rolePrefix + role).Value)
	}
	if c.size.Add(int64(size)) > maxCachedBytes {
		c.size.Store(int64(size))
		c.byName.Clear()
	}
	c.byName.Store(key, a)
	return a
}
