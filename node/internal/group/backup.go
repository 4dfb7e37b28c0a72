package group

import (
	"context"
	"io"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/backup"
	"supercluster/region/schedule"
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
