package vaultengines

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/store"
)

const (
	// DefaultKeyType is the type of a key that names none.
	DefaultKeyType = "aes256-gcm96"
	maxKeyVersions = 4096
	materialField  = "key"
)

var keySizes = map[string]int{DefaultKeyType: 32, "aes128-gcm96": 16}

// Key describes a key of a transit mount.
type Key struct {
	ID   string `json:"id"`
	Type string `json:"type"`
	// Derived keys encrypt with a key that is derived from the context of each request.
	Derived bool `json:"derived,omitempty"`
	// Created has the Unix time of each version, starting with version 1. It is 0 for one that a restored key lacks.
	Created []int64 `json:"created"`
	// Later has the times of the versions that follow the gap which a restore of the region leaves, by their numbers.
	Later         map[int]int64 `json:"later,omitempty"`
	MinDecryption int           `json:"min_decryption"`
	MinEncryption int           `json:"min_encryption,omitempty"`
	Deletable     bool          `json:"deletable,omitempty"`
}

// Latest returns the newest version.
func (k *Key) Latest() int {
	latest := len(k.Created)
	for version := range k.Later {
		latest = max(latest, version)
	}
	return latest
}

// Has reports whether a version exists.
func (k *Key) Has(version int) bool { return k.createdAt(version) != 0 }

func (k *Key) createdAt(version int) int64 {
	if version >= 1 && version <= len(k.Created) {
		return k.Created[version-1]
	}
	return k.Later[version]
}

// Versions returns the Unix time of each version that can decrypt, by its number.
func (k *Key) Versions() map[int]int64 {
	all := map[int]int64{}
	maps.Copy(all, k.Later)
	for i, created := range k.Created {
		all[i+1] = created
	}
	maps.DeleteFunc(all, func(version int, created int64) bool { return created == 0 || version < k.MinDecryption })
	return all
}

func materialPrefix(m *Mount) string { return "/engine/" + m.ID + "/" }

// material returns the key under which the versions of k are stored, like those of a secret.
func (s *Space) material(m *Mount, k *Key) record.Key { return s.key(materialPrefix(m) + k.ID) }

func keyName(m *Mount, name string) string { return m.prefix("key/") + name }

// IsKey reports whether a record is a Key.
func IsKey(key record.Key) bool {
	rest, ok := strings.CutPrefix(key.Name, "mount/")
	_, rest, _ = strings.Cut(rest, "/")
	return key.Kind == record.KindVaultEngine && ok && strings.HasPrefix(rest, "key/")
}

func errNoKey() error { return fault.New(fault.Invalid, "encryption key not found") } // clients match this text

// Key returns a key, or nil if it does not exist.
func (s *Space) Key(ctx context.Context, m *Mount, name string) (*Key, error) {
	k, _, err := read[Key](ctx, s, keyName(m, name))
	return k, err
}

// Keys lists the names of the keys of a mount.
func (s *Space) Keys(ctx context.Context, m *Mount) ([]string, error) {
	return s.names(ctx, record.KindVaultEngine, keyName(m, ""))
}

// CreateKey creates a key unless it exists, and returns the stored one.
func (s *Space) CreateKey(ctx context.Context, m *Mount, name, keyType string, derived bool) (k *Key, err error) {
	if keyType = cmp.Or(keyType, DefaultKeyType); keySizes[keyType] == 0 {
		return nil, fault.New(fault.Unsupported, "the key type %.32q is not supported by SuperCluster's Vault API", keyType).WithHint("use aes256-gcm96 or aes128-gcm96")
	}
	err = s.change(ctx, m, func(t *txn) (err error) {
		if k, err = watch[Key](ctx, t, keyName(m, name)); k != nil || err != nil {
			return err
		}
		k = &Key{ID: newID(16), Type: keyType, Derived: derived, MinDecryption: 1}
		return cmp.Or(s.addVersion(ctx, t, m, k), t.put(keyName(m, name), k))
	})
	return k, err
}

func (s *Space) addVersion(ctx context.Context, t *txn, m *Mount, k *Key) error {
	if len(k.Created)+len(k.Later) >= maxKeyVersions {
		return fault.New(fault.Invalid, "the key has %d versions, which is the limit", maxKeyVersions)
	}
	restore, err := s.engines.store.LastRestore()
	if err != nil {
		return err
	}
	latest := k.Latest()
	version := int(restore.NextVersion(uint64(latest), k.createdAt(latest)))
	if version > latest+1 && !s.engines.store.HasLevel(record.LevelSafeDefaults) {
		version = k.leaveGap(restore, version)
	}
	if version == len(k.Created)+1 {
		k.Created = append(k.Created, time.Now().Unix())
	} else {
		if k.Later == nil {
			k.Later = map[int]int64{}
		}
		k.Later[version], t.Needs = time.Now().Unix(), record.LevelSafeDefaults
	}
	material := make([]byte, keySizes[k.Type])
	_, _ = rand.Read(material) // crypto/rand does not fail
	return s.putMaterial(ctx, t, m, k, version, material)
}

func (s *Space) putMaterial(ctx context.Context, t *txn, m *Mount, k *Key, version int, material []byte) error {
	at := registry.SecretValueKey(s.material(m, k), uint64(version))
	sealed, err := s.engines.store.Seal(ctx, s.tenantUID, s.in.Namespace, at.Name, &pb.SecretValue{BinaryFields: map[string][]byte{materialField: material}})
	t.Then = append(t.Then, record.TxnOp{Type: record.TxnPut, Key: at, Value: sealed})
	return err
}

func (s *Space) changeKey(ctx context.Context, m *Mount, name string, edit func(*txn, *Key) error) (k *Key, err error) {
	err = s.change(ctx, m, func(t *txn) (err error) {
		if k, err = watch[Key](ctx, t, keyName(m, name)); k == nil || err != nil {
			return cmp.Or(err, errNoKey())
		}
		return cmp.Or(edit(t, k), t.put(keyName(m, name), k))
	})
	return k, err
}

// RotateKey adds a version to a key.
func (s *Space) RotateKey(ctx context.Context, m *Mount, name string) (*Key, error) {
	return s.changeKey(ctx, m, name, func(t *txn, k *Key) error { return s.addVersion(ctx, t, m, k) })
}

// ConfigureKey lets edit change the minimum versions of a key, and whether it can be deleted.
func (s *Space) ConfigureKey(ctx context.Context, m *Mount, name string, edit func(*Key)) (*Key, error) {
	return s.changeKey(ctx, m, name, func(_ *txn, k *Key) error {
		before := k.MinDecryption
		edit(k)
		return k.checkMinimums(before)
	})
}

// checkMinimums accepts the MinDecryption that the key had before even without such a version: a key that is created after a
// restore has no version 1.
func (k *Key) checkMinimums(before int) error {
	switch {
	case k.MinDecryption < 1 || k.MinDecryption > k.Latest():
		return fault.Field("min_decryption_version", "must be between 1 and the latest version, %d", k.Latest())
	case k.MinDecryption != before && !k.Has(k.MinDecryption):
		return fault.Field("min_decryption_version", "cannot be %d, because the key was restored without that version", k.MinDecryption)
	case k.MinEncryption != 0 && (k.MinEncryption < k.MinDecryption || k.MinEncryption > k.Latest()):
		return fault.Field("min_encryption_version", "must be 0, or between min_decryption_version and the latest version, %d", k.Latest())
	}
	return nil
}

// DeleteKey removes a key with all its versions.
func (s *Space) DeleteKey(ctx context.Context, m *Mount, name string) error {
	return s.change(ctx, m, func(t *txn) error {
		k, err := watch[Key](ctx, t, keyName(m, name))
		if k == nil || err != nil {
			return cmp.Or(err, errNoKey())
		}
		if !k.Deletable {
			return fault.New(fault.Invalid, "deletion is not allowed for this key").WithHint("set deletion_allowed=true at %skeys/%s/config", m.Path, name)
		}
		t.remove(keyName(m, name))
		t.Then = append(t.Then, record.TxnOp{Type: record.TxnDeleteRange, Range: registry.SecretValues(s.material(m, k))})
		return nil
	})
}

// Cipher returns the cipher of a key, which may be nil if it does not exist.
func (s *Space) Cipher(m *Mount, k *Key) (*Cipher, error) {
	if k == nil {
		return nil, errNoKey()
	}
	return &Cipher{key: k, materials: map[int][]byte{}, load: func(ctx context.Context, version int) ([]byte, error) {
		return s.loadMaterial(ctx, m, k, version)
	}}, nil
}

func (s *Space) loadMaterial(ctx context.Context, m *Mount, k *Key, version int) ([]byte, error) {
	if !k.Has(version) {
		return nil, fault.New(fault.Invalid, "the key was restored without version %d", version).
			WithHint("a restore loses the versions of a key that are newer than the backup")
	}
	rec, found, _, err := s.region().Get(ctx, registry.SecretValueKey(s.material(m, k), uint64(version)), 0, record.LevelLocal)
	if err != nil || !found { // it has been deleted since it was read
		return nil, cmp.Or(err, errNoKey())
	}
	value, err := s.engines.store.Unseal(ctx, s.tenantUID, s.in.Namespace, rec.Key.Name, rec.Value)
	return value.GetBinaryFields()[materialField], err
}

// ReadKey loads each version of the Key in a record, as a request does, and returns the first error. Its mount need not exist yet.
func ReadKey(ctx context.Context, secrets *store.Store, v *registry.View, in registry.NamespaceKey, rec *record.Record) error {
	var k Key
	if err := decode(rec, &k); err != nil {
		return err
	}
	tenant, _ := v.Tenant(in.Tenant)
	s := &Space{engines: &Engines{store: secrets}, in: in, base: rec.Key, tenantUID: tenant.GetUid()}
	mount, _, _ := strings.Cut(strings.TrimPrefix(rec.Key.Name, "mount/"), "/")
	k.MinDecryption = 0 // a client can lower it again
	for _, version := range slices.Sorted(maps.Keys(k.Versions())) {
		material, err := s.loadMaterial(ctx, &Mount{ID: mount}, &k, version)
		if fault.Is(err, fault.Invalid) || err == nil && len(material) != keySizes[k.Type] {
			return fault.New(fault.Corrupt, "version %d is missing or damaged", version)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
