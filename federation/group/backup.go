package group

import (
	"context"
	"io"
	"maps"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/region/schedule"
	"supercluster/secrets/keyring"
)

// BackupGroup writes a backup of the group. With local set it has this server's replica as it is, and needs no majority.
func (h *Host) BackupGroup(ctx context.Context, w io.Writer, local bool, at time.Time) (backup.Trailer, error) {
	if h.chosen() == nil {
		return backup.Trailer{}, fault.New(fault.NotFound, "this region hosts no group").
			WithHint("a group exists in the regions that were named in `supercluster namespace federate --survive region`")
	}
	if r := h.replica.Load(); local && r != nil {
		return r.store.BackupLocal(ctx, w, h.cfg.Version, at)
	}
	r, err := h.serving()
	if err != nil {
		return backup.Trailer{}, err
	}
	return r.store.Backup(ctx, w, h.cfg.Version, at)
}

// BackupKeys returns the keys for a backup of the group: that of this region, and the root key if this server has it. The members
// have each stored a copy of the root key, so any of them can restore the backups of a region that is lost.
func (h *Host) BackupKeys(ctx context.Context) ([]keyring.BackupKey, error) {
	own, failed := h.cfg.Ring.BackupKeys(ctx)
	r := h.replica.Load()
	if r == nil {
		return own, failed
	}
	all, err := r.readRoots()
	if err != nil {
		return nil, err
	}
	root := r.roots.get(all.Current)
	if root == nil {
		return own, failed
	}
	shared := keyring.BackupKey{ID: root.ID(), Secret: root.Bytes}
	for _, member := range slices.Sorted(maps.Keys(all.Stored)) {
		if stored, found := all.Stored[member][all.Current]; found {
			shared.ID += " " + stored.Wrapper
			shared.Copies = append(shared.Copies, &pb.StoredKey{Wrapper: stored.Wrapper, Wrapped: stored.Wrapped})
		}
	}
	if len(shared.Copies) == 0 {
		return own, failed
	}
	return append(own, shared), nil
}

// Scheduled returns the store that backup schedules must cover, or why this server cannot read it. Both are nil while no
// namespace is in a group of this region.
func (h *Host) Scheduled() (schedule.Store, error) {
	doc := h.chosen()
	if doc == nil {
		return nil, nil
	}
	r, err := h.serving()
	if err != nil {
		if !h.inUse(doc) {
			return nil, nil
		}
		return nil, err
	}
	for _, s := range r.current().namespaces {
		if s.State != stateOff {
			return r.store, nil
		}
	}
	return nil, nil
}
