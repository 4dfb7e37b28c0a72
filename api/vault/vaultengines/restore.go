package vaultengines

import (
	"cmp"
	"context"
	"crypto/subtle"
	"maps"
	"slices"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// restoreBatch is the number of versions that one transaction adds.
const restoreBatch = record.MaxOps / 2

// KeyVersion is one version of a key that was created elsewhere.
type KeyVersion struct {
	Material []byte
	// Created is a Unix time.
	Created int64
}

// RestoreKey stores a key that was created elsewhere, with the settings of from. It need not have all versions.
// If the key exists, merge must be set, and the versions that it lacks are added. No version is ever replaced or removed.
func (s *Space) RestoreKey(ctx context.Context, m *Mount, name string, from Key, versions map[int]KeyVersion, merge bool) error {
	if err := from.checkRestored(versions); err != nil {
		return err
	}
	id := newID(16)
	for more := true; more; {
		err := s.change(ctx, m, func(t *txn) error {
			k, err := watch[Key](ctx, t, keyName(m, name))
			switch {
			case err != nil:
				return err
			case k == nil:
				k = &Key{ID: id, Type: from.Type, Derived: from.Derived}
			case !merge && k.ID != id:
				return fault.New(fault.Invalid, "key %q already exists", name).WithHint("force=true adds the versions that it lacks")
			case k.Type != from.Type || k.Derived != from.Derived:
				return fault.New(fault.Invalid, "key %q already exists with another type or derivation", name)
			}
			missing, err := s.missingVersions(ctx, m, k, versions)
			if err != nil {
				return err
			}
			more = len(missing) > restoreBatch
			for _, version := range missing[:min(len(missing), restoreBatch)] {
				k.Created = append(k.Created, make([]int64, max(0, version-len(k.Created)))...)
				k.Created[version-1] = max(versions[version].Created, 1)
				if err := s.putMaterial(ctx, t, m, k, version, versions[version].Material); err != nil {
					return err
				}
			}
			k.MinDecryption, k.MinEncryption, k.Deletable = from.MinDecryption, from.MinEncryption, from.Deletable
			return t.put(keyName(m, name), k)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (k Key) checkRestored(versions map[int]KeyVersion) error {
	latest := 0
	for number, v := range versions {
		switch {
		case number < 1 || number > maxKeyVersions:
			return fault.Field("backup", "has version %d, but versions must be between 1 and %d", number, maxKeyVersions)
		case len(v.Material) == 0 || len(v.Material) != keySizes[k.Type]:
			return fault.Field("backup", "version %d is not a key of the type %s", number, k.Type)
		}
		latest = max(latest, number)
	}
	if latest == 0 {
		return fault.Field("backup", "has no version of the key")
	}
	k.Created = make([]int64, latest)
	for number := range versions {
		k.Created[number-1] = 1
	}
	return k.checkMinimums(0)
}

// missingVersions returns the versions that a key lacks, newest first. It fails if another one differs.
func (s *Space) missingVersions(ctx context.Context, m *Mount, k *Key, versions map[int]KeyVersion) (missing []int, _ error) {
	for _, version := range slices.Backward(slices.Sorted(maps.Keys(versions))) {
		if !k.Has(version) {
			missing = append(missing, version)
			continue
		}
		stored, err := s.loadMaterial(ctx, m, k, version)
		if err != nil || subtle.ConstantTimeCompare(stored, versions[version].Material) == 0 {
			return nil, cmp.Or[error](err, fault.New(fault.Invalid, "version %d of the existing key differs", version).
				WithHint("versions are never replaced; restore the key under another name, or delete it first"))
		}
	}
	return missing, nil
}
