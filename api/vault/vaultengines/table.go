package vaultengines

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
	"supercluster/secrets/store"
)

// The types of mounts.
const (
	KV       = "kv"
	Transit  = "transit"
	Database = "database"
)

const (
	// BuiltIn is the path of the KV mount that every namespace has. Its folder is the whole namespace.
	BuiltIn = secretspec.BuiltInMount
	// SystemTTL is the default and the maximum lifetime of a lease, unless the mount has its own.
	SystemTTL = 768 * time.Hour

	builtInID      = "secret"
	maxMounts      = 512
	maxPath        = 256
	maxDescription = 512
)

// reserved has the paths that Vault uses for itself.
var reserved = []string{"audit/", "auth/", "cubbyhole/", "identity/", "sys/"}

// Mount is a secrets engine at a path.
type Mount struct {
	ID string `json:"id"`
	// Path ends with a slash.
	Path        string `json:"path"`
	Type        string `json:"type"`
	Description string `json:"description,omitempty"`
	// Version is that of the KV API.
	Version int `json:"version,omitempty"`
	// VersionImplied is set if the user has not named version 1. Terraform expects to read what it has written.
	VersionImplied bool `json:"version_implied,omitempty"`
	// Folder is the prefix of the names of the mount's secrets. It is empty or ends with a slash.
	Folder string `json:"folder,omitempty"`
	// Adopts is set if the user has named the folder, which gives the mount the secrets that other mounts have there.
	Adopts bool `json:"adopts,omitempty"`
	// Config applies to KV version 2.
	Config     store.MountConfig `json:"config,omitzero"`
	DefaultTTL time.Duration     `json:"default_ttl,omitempty"`
	MaxTTL     time.Duration     `json:"max_ttl,omitempty"`
	// Local is only reported, because no mount leaves its region.
	Local bool `json:"local,omitempty"`
	// Disabling is set while the data of the mount is being removed. Setting it shortens the record, so no
	// quota prevents that.
	Disabling bool `json:"disabling"`
}

// TTLs returns the default and the maximum lifetime of the mount's leases.
func (m *Mount) TTLs() (usual, most time.Duration) {
	most = cmp.Or(m.MaxTTL, SystemTTL)
	return min(cmp.Or(m.DefaultTTL, SystemTTL), most), most
}

func (m *Mount) hasSecrets() bool { return m.Type != Transit }

func (m *Mount) prefix(sort string) string { return "mount/" + m.ID + "/" + sort }

func (m *Mount) check() error {
	switch {
	case m.Type != KV && m.Type != Transit && m.Type != Database:
		return fault.New(fault.Unsupported, "the secrets engine %.64q is not supported by SuperCluster's Vault API", m.Type).WithHint("use kv, kv-v2, transit or database")
	case m.Type == KV && m.Version != 1 && m.Version != 2:
		return fault.Field("version", "must be 1 or 2")
	case m.Type != KV && m.Version != 0:
		return fault.Field("version", "applies only to the type kv")
	case strings.ContainsAny(m.Path, "*+"):
		return fault.Field("path", "must not contain * or +, which are wildcards in policies")
	case m.MaxTTL > secretspec.MaxTTL || m.DefaultTTL > cmp.Or(m.MaxTTL, SystemTTL):
		return fault.Field("default_lease_ttl", "must not exceed max_lease_ttl, which is at most 100 years")
	case m.Folder != "":
		if err := secretspec.Name("folder", strings.TrimSuffix(m.Folder, "/")); err != nil {
			return err
		}
	}
	return cmp.Or(
		valid.Line("path", m.Path, maxPath), secretspec.Name("path", strings.TrimSuffix(m.Path, "/")), valid.Text("description", m.Description, maxDescription),
	)
}

// Table is the mounts of a namespace. It is immutable.
type Table struct {
	// Mounts is sorted by path.
	Mounts   []*Mount
	revision uint64
}

var defaultTable = Table{Mounts: []*Mount{{ID: builtInID, Path: BuiltIn, Type: KV, Version: 2, Description: "key/value secret storage"}}}

func byPath(m *Mount, path string) int { return strings.Compare(m.Path, path) }

// Find returns the mount that has a path, and the part of the path that follows it. The mount is nil if
// there is none.
func (t Table) Find(path string) (*Mount, string) {
	// No path of a mount is a prefix of another, so only the last one that does not sort later can match. BuiltIn is an
	// exception while it is off, but then it serves nothing.
	i, equal := slices.BinarySearchFunc(t.Mounts, path+"/", byPath)
	switch {
	case equal:
		return t.Mounts[i], ""
	case i > 0 && strings.HasPrefix(path, t.Mounts[i-1].Path):
		return t.Mounts[i-1], path[len(t.Mounts[i-1].Path):]
	}
	return nil, ""
}

func (t Table) withID(id string) *Mount {
	if i := slices.IndexFunc(t.Mounts, func(m *Mount) bool { return m.ID == id }); i >= 0 {
		return t.Mounts[i]
	}
	return nil
}

// admit checks that a new mount fits beside the others.
func (t Table) admit(m *Mount) error {
	if i := slices.IndexFunc(reserved, func(path string) bool { return strings.HasPrefix(m.Path, path) }); i >= 0 {
		return fault.New(fault.Invalid, "cannot mount %q: the path %s is reserved", m.Path, reserved[i])
	}
	if strings.HasPrefix(m.Folder, secretspec.SpareRoot) && !m.Displaced() {
		return fault.Field("folder", "must not be in %s, which is reserved", secretspec.SpareRoot)
	}
	for _, other := range t.Mounts {
		if other.Off() && m.insideBuiltIn() {
			continue
		}
		if strings.HasPrefix(m.Path, other.Path) || strings.HasPrefix(other.Path, m.Path) {
			return errPathInUse(other.Path)
		}
		if m.overlaps(other) {
			return fault.New(fault.Invalid, "the folder %q overlaps that of the mount %s", m.Folder, other.Path)
		}
	}
	if len(t.Mounts) >= maxMounts {
		return fault.New(fault.Invalid, "the namespace has %d mounts, which is the limit", maxMounts)
	}
	return nil
}

// errPathInUse has the text of Vault's error, which its clients match.
func errPathInUse(path string) error {
	return fault.New(fault.Invalid, "path is already in use at %s", path).WithReason(fault.PathInUse, fault.Details{"path": path})
}

// setMount replaces or adds the mount with an ID, or removes it if m is nil.
func (t *txn) setMount(id string, m *Mount) error {
	mounts := slices.DeleteFunc(slices.Clone(t.space.Mounts), func(m *Mount) bool { return m.ID == id })
	if m != nil {
		i, _ := slices.BinarySearchFunc(mounts, m.Path, byPath)
		mounts = slices.Insert(mounts, i, m)
	}
	if len(mounts) == 1 && *mounts[0] == *defaultTable.Mounts[0] { // a record would prevent the deletion of the namespace
		t.remove(tableName)
		t.space.engines.tables.Delete(t.space.base)
		return nil
	}
	return t.put(tableName, mounts)
}
