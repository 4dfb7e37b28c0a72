package operate

import (
	"context"

	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/secrets/keyring"
)

// errNoKeyNamed replaces archive.ErrNoKey for a data directory, whose region may well have a key.
var errNoKeyNamed = fault.New(fault.Invalid, "a backup of a data directory requires the key to encrypt it with").
	WithHint("add --config with the server's configuration, or --secrets-key; without such a key, add --recipient or --plaintext")

// keyCheck verifies that the keys for the backup of a data directory are those of its region, or of a member of its group.
// A nil keyCheck verifies nothing.
type keyCheck struct {
	keys *keyring.Keys
	// master has the rows of the region's master key, and of the group's root keys.
	master *state.Memory
}

// add takes each row of the backup.
func (c *keyCheck) add(key, value []byte) error {
	if c == nil || len(key) == 0 || key[0] != record.SpaceVersions {
		return nil
	}
	k, _, err := record.DecodeVersionKey(key)
	if err != nil || !keyring.IsMaster(k) && !keyring.IsGroupRoots(k) {
		return err
	}
	return c.master.Set(key, value)
}

// verify follows the last row.
func (c *keyCheck) verify(ctx context.Context, h *backup.Header) error {
	if c == nil {
		return nil
	}
	kind, check, owner := record.KindAuthority, c.keys.CheckMaster, "region "+h.Region
	if backup.OfGroup(h.Region, h.RegionID) { // its master key is encrypted by its root key
		kind, check, owner = record.KindSetting, c.keys.CheckGroupRoots, "a member of the group"
	}
	return state.Load(c.master, []record.Kind{kind}, func(rec record.Record) error {
		err := check(ctx, rec)
		if e, ok := fault.As(err); ok {
			return fault.New(fault.Invalid, "the key is not that of %s: %s", owner, e.Message).
				WithHint("name the region's key with --config or --secrets-key; without it, use --recipient or --plaintext")
		}
		return err
	})
}
