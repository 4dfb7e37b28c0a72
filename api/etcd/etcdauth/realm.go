package etcdauth

import (
	"encoding/binary"
	"encoding/json"
	"math"
	"strconv"

	"go.etcd.io/etcd/api/v3/authpb"

	"supercluster/api/core"
	"supercluster/api/internal/logins"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
	"supercluster/secrets/envelope"
)

// The name of a setting is settingPrefix, the IDs of the tenant and the namespace, and the state or one of the others.
const (
	settingPrefix = rbac.SettingPrefix + "etcd/"
	userPrefix    = "user/"
	rolePrefix    = "role/"
)

// SettingPrefix returns the text that starts the names of the settings of a namespace.
func SettingPrefix(tenant, namespace uint32) string {
	return settingPrefix + strconv.FormatUint(uint64(tenant), 16) + "/" + strconv.FormatUint(uint64(namespace), 16) + "/"
}

// root is the name of the user, and of the role, that may do everything in a namespace.
const root = "root"

// user is the stored form of a user.
type user struct {
	// Hash is the bcrypt hash of the password. It is empty if no password is valid.
	Hash       []byte `json:"hash,omitempty"`
	NoPassword bool   `json:"no_password,omitempty"`
	// RegionWide is set if an administrator of the whole region has created the user without a password.
	RegionWide bool `json:"region_wide,omitempty"`
	// Key signs the user's tokens. It changes with the password.
	Key []byte `json:"key"`
	// Signed, if set, replaces the prefix of the realm in the signature. It keeps tokens valid in another store.
	Signed string `json:"signed,omitempty"`
	// Roles is sorted.
	Roles []string `json:"roles,omitempty"`
}

// role is the stored form of a role.
type role struct {
	// Permissions is sorted by key and end.
	Permissions []permission `json:"permissions,omitempty"`
}

// permission has a range as etcd encodes it: no End for one key, and a zero byte for no limit.
type permission struct {
	Type authpb.Permission_Type `json:"type"`
	Key  []byte                 `json:"key"`
	End  []byte                 `json:"end,omitempty"`
}

// realm is the users and roles of a namespace in one view.
type realm struct {
	logins.Realm
	// store is the serial number of the core that has the namespace.
	store   uint64
	inGroup bool
	// secrets is set in a group, which encrypts users because its witness must not be able to make their tokens.
	secrets *envelope.Key
	// stored is the revision of the state record, which every change writes.
	stored uint64
	// changes counts the changes. enabledAt is its value when authentication was enabled, or 0.
	changes, enabledAt uint64
}

func realmOf(v *registry.View, name registry.NamespaceKey) realm {
	r := realm{Realm: logins.RealmAt(v, name, SettingPrefix)}
	switch state, found := r.Get(logins.StateName); {
	case !found:
	case len(state.Value) < 16: // a damaged record must not disable authentication
		r.stored, r.enabledAt = state.Revision, math.MaxUint64
	default:
		r.stored, r.changes, r.enabledAt = state.Revision, binary.BigEndian.Uint64(state.Value), binary.BigEndian.Uint64(state.Value[8:])
	}
	return r
}

// realmIn is realmOf for a view of a store.
func realmIn(store *core.Core, v *registry.View, name registry.NamespaceKey) realm {
	r := realmOf(v, name)
	r.store, r.inGroup = store.Serial(), store.IsGroup()
	if r.inGroup {
		r.secrets = store.Secrets()
	}
	return r
}

// checkKey fails if this node cannot decrypt the users.
func (r *realm) checkKey() error {
	_, err := r.secrets.Resolve("")
	return err
}

func (r *realm) enabled() bool { return r.enabledAt != 0 }

func (r *realm) state() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, r.changes), r.enabledAt)
}

func (r *realm) has(name string) bool { return r.Setting(name).Revision != 0 }

// load decodes a user or a role. It returns missing if there is none.
func load[T user | role](r *realm, name string, missing error) (*T, error) {
	s := r.Setting(name)
	if s.Revision == 0 {
		return nil, missing
	}
	if sealed := rbac.SealedUser(s.Value); sealed != nil && r.secrets != nil {
		var err error
		if s.Value, err = rbac.Open(r.secrets, rbac.SettingKey(s.Name), sealed); err != nil {
			return nil, err
		}
	}
	v := new(T)
	if json.Unmarshal(s.Value, v) != nil { // the error could quote the record
		return nil, fault.New(fault.Corrupt, "cannot decode the etcd %s", name).WithHint("delete it, and create it again")
	}
	return v, nil
}

func (r *realm) user(name string) (*user, error) { return load[user](r, userPrefix+name, errNoUser) }

func (r *realm) role(name string) (*role, error) { return load[role](r, rolePrefix+name, errNoRole) }

// Orphans lists the records of deleted namespaces. They have no effect, because IDs are never reused.
func Orphans(v *registry.View) []record.Key { return logins.Orphans(v, settingPrefix) }
