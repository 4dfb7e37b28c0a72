package store

import (
	"cmp"
	"context"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/secretspec"
)

// MountConfig is the settings that a KV mount of the Vault API has for all its secrets.
type MountConfig struct {
	// MaxVersions applies unless the secret has a higher limit.
	MaxVersions    uint32 `json:"max_versions,omitempty"`
	RequireVersion bool   `json:"require_version,omitempty"`
	// TTL applies unless the secret has a shorter one. If it is negative, neither applies.
	TTL time.Duration `json:"ttl,omitempty"`
}

// Keeps returns the number of versions that a write through the mount keeps.
func (c MountConfig) Keeps(m *pb.Secret) uint32 {
	return cmp.Or(max(c.MaxVersions, m.GetMaxVersions()), secretspec.DefaultMaxVersions)
}

// lifetime returns that of a new version, or 0 if it does not expire.
func (c MountConfig) lifetime(m *pb.Secret) time.Duration {
	own := m.GetTtl().AsDuration()
	return max(min(cmp.Or(own, c.TTL), cmp.Or(c.TTL, own)), 0)
}

// Mount is a mount of the Vault API.
type Mount struct {
	// Path is the value of Secret.vault_mount.
	Path   string
	Config MountConfig
}

// Mounts knows the mounts of the region. Package vaultengines implements it.
type Mounts interface {
	MountOf(ctx context.Context, in registry.NamespaceKey, m *pb.Secret) (Mount, error)
}

// UseMounts must be called before the Store is used. Without it, every secret belongs to the mount that it has stored.
func (s *Store) UseMounts(mounts Mounts) { s.mounts = mounts }

// MountOf returns the mount to which a secret belongs.
func (s *Store) MountOf(ctx context.Context, in registry.NamespaceKey, m *pb.Secret) (Mount, error) {
	if s.mounts == nil {
		return Mount{Path: m.GetVaultMount()}, nil
	}
	return s.mounts.MountOf(ctx, in, m)
}

type throughKey struct{}

// Through returns a context whose updates are requests to a mount. They follow its settings, give it the
// secrets that they create, and fail for the secrets of other mounts.
func Through(ctx context.Context, m Mount) context.Context {
	return context.WithValue(ctx, throughKey{}, m)
}

// IsThrough reports whether a context comes from Through.
func IsThrough(ctx context.Context) bool { return ctx.Value(throughKey{}) != nil }

// findMount runs before the edit, so that a write cannot move a secret to another mount.
func (d *Draft) findMount(ctx context.Context) (err error) {
	if d.Exists {
		if d.mount, err = d.store.MountOf(ctx, d.at.ref.NamespaceKey, d.Secret); err != nil {
			return err
		}
	}
	through, ok := ctx.Value(throughKey{}).(Mount)
	if owner := cmp.Or(d.mount.Path, secretspec.BuiltInMount); ok && d.Exists && owner != through.Path {
		return fault.New(fault.Conflict, "%s belongs to the mount %s", d.at.ref, owner)
	}
	if ok {
		d.mount, d.through = through, through.Config
	}
	return nil
}

// recordMount runs after an edit that has changed the secret, but not its mount. A copy has the mount of its home.
func (d *Draft) recordMount(ctx context.Context) (err error) {
	if d.Secret.GetStatus().GetHome() != "" {
		return nil
	}
	if !d.Exists && d.mount.Path == "" {
		d.mount, err = d.store.MountOf(ctx, d.at.ref.NamespaceKey, d.Secret)
	}
	if err == nil && d.mount.Path != d.Secret.GetVaultMount() {
		d.Secret.VaultMount = d.mount.Path
	}
	return err
}

// keeps returns the number of versions to keep. A write that bypasses the mount must not destroy versions that
// the mount keeps.
func (d *Draft) keeps() int { return int(max(d.through.Keeps(d.Secret), d.mount.Config.MaxVersions)) }

// RequiresVersion reports whether a write of a value must state the version that it replaces.
func (d *Draft) RequiresVersion() bool {
	return d.Secret.GetRequireVersion() || d.through.RequireVersion
}
