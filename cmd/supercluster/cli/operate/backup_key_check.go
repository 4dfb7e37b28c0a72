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

// keyCheck verifies that the keys for the backup of a data directory are those of its region. A nil keyCheck verifies nothing.
type keyCheck struct {
	keys *keyring.Keys
	// master has the rows of the region's master key.
	master *state.Memory
}

// add takes each row of the backup.
func (c *keyCheck) add(key, value []byte) error {
	if c == nil || len(key) == 0 || key[0] != record.SpaceVersions {
		return nil
	}
	k, _, err := record.DecodeVersionKey(key)
	if err != nil || !keyring.IsMaster(k) {
		return err
	}
	return c.master.Set(key, value)
}

// verify follows the last row. The master key of a group is not encrypted by the key of any region.
func (c *keyCheck) verify(ctx context.Context, h *backup.Header) error {
	if c == nil || backup.OfGroup(h.Region, h.RegionID) {
		return nil
	}
	return state.Load(c.master, []record.Kind{record.KindAuthority}, func(rec record.Record) error {
		err := c.keys.CheckMaster(ctx, rec)
		if e, ok := fault.As(err); ok {
			return fault.New(fault.Invalid, "the key is not that of region %s: %s", h.Region, e.Message).
				WithHint("name the region's key with --config or --secrets-key; if it is lost, use --recipient or --plaintext")
		}
		return err
	})
}
