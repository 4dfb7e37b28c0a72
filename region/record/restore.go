package record

import (
	"crypto/sha256"
	"encoding/binary"

	"supercluster/internal/base/fault"
)

// RestoreGap is the number of revisions that a restore is assumed to have lost at most.
const RestoreGap = 1_000_000_000

const (
	// versionGap is RestoreGap for the versions of one secret or transit key.
	versionGap = 1_000_000
	// versionSpread bounds the random part of their skip. It keeps more than a hundred restores within the 32 bits that some Vault
	// clients have, which is also why a version cannot be a time that is finer than the writes.
	versionSpread = 1 << 24
)

// Restore describes the restore that the history of a store began with. It is zero if there was none.
type Restore struct {
	// Backup is the data revision of the backup, and Raised the one at which the store continued.
	Backup, Raised uint64
	// Time is that of the first start, in Unix seconds. It is 0 if release 0.5.0 or an earlier one began the history. Those went on
	// to use the revisions after Backup.
	Time int64
	// System is set once the system shard has been raised too.
	System bool
}

// RestoreOf returns the last restore of a store, if the store keeps track of that.
func RestoreOf(store any) (Restore, error) {
	if s, ok := store.(interface{ LastRestore() (Restore, error) }); ok {
		return s.LastRestore()
	}
	return Restore{}, nil
}

// Lost reports whether a revision may have been issued after the backup and before the restore.
func (r Restore) Lost(shard uint32, revision uint64) bool {
	if shard == ShardSystem {
		return r.System && revision > 0 && revision < r.Raised
	}
	return r.Time != 0 && revision > r.Backup && revision < r.Raised
}

// Check fails as Compacted for a revision that is lost.
func (r Restore) Check(shard uint32, revision uint64) error {
	if !r.Lost(shard, revision) {
		return nil
	}
	return fault.New(fault.Compacted, "the region was restored from a backup, so revision %d may have been lost", revision).
		WithHint("read the current state, and continue from its revision").WithRevision(r.Raised)
}

// NextVersion returns the number that follows a version of a secret or a transit key, which was created at a time in Unix seconds.
// If that precedes the restore, the result is above the numbers that may have been lost. Its random part keeps it away from those
// that were issued after an earlier restore of the same backup. The first version, which follows 0, skips too, because the restore
// may have lost a whole secret or key of the same name.
func (r Restore) NextVersion(version uint64, created int64) uint64 {
	if r.Time == 0 || version > 0 && created >= r.Time {
		return version + 1
	}
	return version + versionGap + r.Random(versionSpread)
}

// Random returns a number below a limit that is the same on all nodes, and unrelated to that of another restore.
func (r Restore) Random(limit uint64) uint64 {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, r.Raised))
	return binary.BigEndian.Uint64(sum[:]) % limit
}
