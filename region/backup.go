package region

import (
	"context"
	"encoding/hex"
	"io"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/region/record"
	"supercluster/region/regioninfo"
	"supercluster/region/state"
	"supercluster/region/store"
)

// Backup writes a backup of the region as this node has it once it shows every write acknowledged before the call. Updates
// go on meanwhile. at is for display.
func (r *Region) Backup(ctx context.Context, w io.Writer, version string, at time.Time) (backup.Trailer, error) {
	rows, release, err := r.linearized(ctx)
	if err != nil {
		return backup.Trailer{}, err
	}
	defer release()
	head, err := r.backupHeader(rows)
	if err != nil {
		return backup.Trailer{}, err
	}
	head.Version, head.Time = version, at.UTC()
	return writeBackup(w, &head, rows)
}

// PinBackup pins the state once this node shows every acknowledged write, and calls use with its header and a function that writes the backup. use
// may complete the header before.
func (r *Region) PinBackup(ctx context.Context, use func(h *backup.Header, write func(io.Writer) error) error) error {
	rows, release, err := r.linearized(ctx)
	if err != nil {
		return err
	}
	defer release()
	head, err := r.backupHeader(rows)
	if err != nil {
		return err
	}
	return use(&head, func(w io.Writer) error {
		_, err := writeBackup(w, &head, rows)
		return err
	})
}

// Tail returns the newest log entries, for incremental backups. The region must be ready.
func (r *Region) Tail() *store.Tail { return r.parts.Load().store.Tail() }

func writeBackup(w io.Writer, head *backup.Header, rows state.Reader) (backup.Trailer, error) {
	out, err := backup.NewWriter(w, head)
	if err != nil {
		return backup.Trailer{}, err
	}
	n, sum, err := state.WriteHashed(out, rows)
	if err != nil {
		return backup.Trailer{}, err
	}
	return out.Close(n, sum)
}

// Hashes are those of the state at an entry.
type Hashes = regioninfo.Hashes

// StateHash reads all of the state.
func (r *Region) StateHash(ctx context.Context) (h Hashes, err error) {
	rows, release, err := r.linearized(ctx)
	if err != nil {
		return h, err
	}
	defer release()
	sum, err := state.Summarize(rows)
	if err != nil {
		return h, err
	}
	h.Applied, h.Revision = sum.AppliedIndex, sum.Positions.Data
	if h.State, err = state.Hash(rows); err != nil {
		return h, err
	}
	restore, _ := r.LastRestore() // until it is known, the revision has not been raised
	h.Content, err = state.ContentBefore(rows, restore)
	return h, err
}

// pinWithin is how long a region without a leader is waited for.
const pinWithin = 10 * time.Second

func (r *Region) linearized(ctx context.Context) (state.Reader, func(), error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout().Extend(pinWithin, 3))
	defer cancel()
	if _, err := r.reach(ctx, record.LevelLinearizable); err != nil {
		return nil, nil, err
	}
	return r.Pin()
}

func (r *Region) backupHeader(rows state.Reader) (backup.Header, error) {
	h, err := headerOf(rows)
	h.Node = r.cfg.Node
	if r.cfg.Group != nil {
		h.Node = r.cfg.Group.ShownAs
	}
	return h, err
}

func headerOf(rows state.Reader) (backup.Header, error) {
	sum, err := state.Summarize(rows)
	if err != nil {
		return backup.Header{}, err
	}
	if sum.RegionID == [16]byte{} {
		return backup.Header{}, errNoIdentity
	}
	fed, federated, err := state.ReadFederation(rows)
	if err != nil {
		return backup.Header{}, err
	}
	highest, err := state.MaxReplica(rows)
	if err != nil {
		return backup.Header{}, err
	}
	return backup.Header{
		Region: sum.RegionName, RegionID: hex.EncodeToString(sum.RegionID[:]), Federated: federated, Incarnation: fed.Incarnation,
		SystemRevision: sum.Positions.System, Revision: sum.Positions.Data, CompactedRevision: sum.Compacted.Data,
		AppliedIndex: sum.AppliedIndex, FeatureLevel: sum.FeatureLevel, Replica: highest,
	}, nil
}

// checkContent compares what a backup says of itself with what its state is.
func checkContent(t *backup.Trailer, rows uint64, sum [32]byte) error {
	switch {
	case rows != t.Rows:
		return fault.New(fault.Corrupt, "the backup has %d rows, expected %d", rows, t.Rows)
	case sum != t.Hash:
		return fault.New(fault.Corrupt, "the state in the backup has hash %x, expected %x", sum, t.Hash).
			WithHint("this file cannot be restored: use another backup")
	}
	return nil
}

// checkHeader refuses a file that this version cannot restore by itself.
func checkHeader(h *backup.Header) error {
	switch {
	case h.After != 0:
		return fault.New(fault.Invalid, "this is an incremental backup, not a full backup").WithHint("specify the directory that contains it")
	case h.FeatureLevel > record.FeatureLevel:
		return fault.New(fault.Unsupported, "the backup requires feature level %d; this version supports %d", h.FeatureLevel, record.FeatureLevel).
			WithHint("use the version that created the backup, or a newer one")
	}
	return nil
}
