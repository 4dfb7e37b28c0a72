package keyring

import (
	"context"
	"fmt"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
)

// BackupKey is a key that encrypts backups. Each backup carries its copies, so that a key file or a KMS is enough to open it.
// It is an alias, so that region/archive can declare the same type without importing this package.
type BackupKey = struct {
	// ID changes whenever the copies require another key.
	ID string
	// Secret returns the key. It is a function so that printing a BackupKey does not show it.
	Secret func() []byte
	// Copies have the key, each encrypted by a key file or a KMS key. Keys.Recover decrypts them.
	Copies []*pb.StoredKey
}

// HasKey reports whether the region has a ring, or this node is configured with a key, even one that it cannot use now.
func (r *Ring) HasKey(ctx context.Context) bool {
	if r == nil {
		return false
	}
	m, err := r.open(ctx, record.LevelLocal, false)
	return err != nil || m.revision != 0 || r.keys.Load().configured()
}

func (k *Keys) configured() bool { return k.Key != nil || k.KMS != nil || k.Problem != nil }

// BackupKeys returns the key for the region's backups, or none if HasKey is false. That is the master key, which a node has in memory,
// so backups continue while the KMS is down. A node without it uses its configured key.
func (r *Ring) BackupKeys(ctx context.Context) ([]BackupKey, error) {
	if !r.HasKey(ctx) {
		return nil, nil
	}
	m, err := r.open(ctx, record.LevelLocal, false)
	if err != nil {
		return nil, err
	}
	if m.current == nil {
		keys, err := r.keys.Load().BackupKeys(ctx)
		if err == nil && len(keys) == 0 {
			return nil, m.err
		}
		return keys, err
	}
	id := m.current.stored.GetWrapper()
	if !IsFile(id) { // the name of a KMS key does not show which of its versions was used
		id = fmt.Sprintf("%s/%d", id, m.current.key.version)
	}
	return []BackupKey{m.current.forBackups(id)}, nil
}

// BackupKeys returns a new key for one backup, or none if no key is configured.
func (k *Keys) BackupKeys(ctx context.Context) ([]BackupKey, error) {
	if !k.configured() {
		return nil, nil
	}
	primary, err := k.primary()
	if err != nil {
		return nil, err
	}
	key, err := generateMaster(ctx, k, primary, 1)
	if err != nil {
		return nil, err
	}
	return []BackupKey{key.forBackups(primary.Name())}, nil
}

func (u *unwrapped) forBackups(id string) BackupKey {
	return BackupKey{ID: id, Secret: func() []byte { return u.key.bytes }, Copies: []*pb.StoredKey{u.stored}}
}

// backupsNeedKey ends the warning of a node whose configured keys no longer decrypt the master key.
const backupsNeedKey = "; backups are still encrypted for the key that the node started with, and cannot be restored without it"

// BackupWarning describes why the configured keys of this node cannot open the backups that it makes. It is empty if they can.
func (r *Ring) BackupWarning() string {
	if r == nil {
		return ""
	}
	if s := r.status(); s.backupsAtRisk {
		return s.Warning
	}
	return ""
}

// IsMaster reports whether a record has the master key.
func IsMaster(k record.Key) bool { return k == recordKey(masterName) }

// CheckMaster fails unless the keys decrypt the master key in its record.
func (k *Keys) CheckMaster(ctx context.Context, rec record.Record) error {
	stored, err := decode(rec)
	if err != nil {
		return err
	}
	_, err = k.unwrap(ctx, newest(stored))
	return err
}

// CanRecover reports whether it is worth calling Recover for a key that was encrypted by the named key file or KMS key.
func (k *Keys) CanRecover(wrapper string) bool {
	if IsFile(wrapper) {
		return k.file(wrapper[len(filePrefix):]) != nil
	}
	return k.KMS != nil
}

// Err returns Problem.
func (k *Keys) Err() error { return k.Problem }

// Recover decrypts a copy of a BackupKey, or a result of Ring.Protect.
func (k *Keys) Recover(ctx context.Context, stored *pb.StoredKey) ([]byte, error) {
	plain, err := k.unwrap(ctx, stored)
	if err != nil {
		return nil, err
	}
	return plain.key.bytes, nil
}
