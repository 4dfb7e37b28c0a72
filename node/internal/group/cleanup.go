package group

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region"
	"supercluster/region/state"
)

// This file decides which files of a group a server deletes. It never deletes a kept replica.

// removeReplaced deletes the replicas that a replica has replaced, once that has caught up.
func (h *Host) removeReplaced(ctx context.Context, r *replica, f folder, created int64) error {
	all, err := f.replicas()
	for _, other := range all {
		dir := f.replicaDir(other)
		if other < created {
			err = errors.Join(err, h.removeUnlessAhead(ctx, dir, r.store.Lacks))
		}
	}
	return err
}

// removeUnlessAhead deletes a replica, or keeps it if the group lacks its last commits. A replica that the group has removed while it
// was away has never compared its log with that of the leader.
func (h *Host) removeUnlessAhead(ctx context.Context, dir string, lacks func(context.Context, []region.LastCommit) (bool, error)) error {
	if isKept(dir) {
		return nil
	}
	commits, known := h.lastCommits.Load(dir)
	if !known {
		read, err := region.LastCommits(ctx, dir)
		if err != nil && !fault.Is(err, fault.NotFound) && !fault.Is(err, fault.Corrupt) { // these have nothing that could be saved
			return err
		}
		commits, _ = h.lastCommits.LoadOrStore(dir, read)
	}
	lost := false
	if last := commits.([]region.LastCommit); len(last) > 0 {
		var err error
		if lost, err = lacks(ctx, last); err != nil {
			return err
		}
	}
	h.lastCommits.Delete(dir)
	if lost {
		return h.keep(dir, lostWhileAway)
	}
	return os.RemoveAll(dir)
}

// removeAfterLeaving is removeReplaced for a group that this region has left.
func (h *Host) removeAfterLeaving(ctx context.Context, group *pb.Region) error {
	all, err := h.folderOf(group.GetId()).allReplicas()
	lacks := func(ctx context.Context, commits []region.LastCommit) (bool, error) {
		return h.groupLacks(ctx, group, commits)
	}
	for _, dir := range all {
		err = errors.Join(err, h.removeUnlessAhead(ctx, dir, lacks))
	}
	return err
}

// groupLacks asks a group whether it has lost some commits. It is false if the region no longer shares a tenant with the group.
func (h *Host) groupLacks(ctx context.Context, group *pb.Region, commits []region.LastCommit) (_ bool, err error) {
	for _, share := range h.cfg.Federation.Homes().SharedTenants() {
		tenant, _ := h.cfg.Views.View().Tenant(share.GetName())
		if !h.cfg.Federation.SharedWith(idOf(group.GetId()), tenant.GetId()) {
			continue
		}
		var payload []byte
		if payload, err = h.askAsFormer(ctx, group, question{Tenant: share.GetName(), Commits: commits}); err == nil {
			var answer report
			err = json.Unmarshal(payload, &answer)
			return answer.Lacks, err
		}
	}
	return false, err
}

// keepOldHistories marks the replicas of the histories before the previous one. They may have writes that a restore has lost, and
// would otherwise pile up unnoticed.
func (h *Host) keepOldHistories(f folder) error {
	all, err := f.numbered(historyPrefix)
	hasPrevious := false
	for _, number := range slices.Backward(slices.Insert(all, 0, 0)[:len(all)]) {
		replicas, failed := f.history(number).replicas()
		err = errors.Join(err, failed)
		older := hasPrevious
		for _, created := range replicas {
			dir := f.history(number).replicaDir(created)
			switch id, unreadable := region.StoredID(dir); {
			case unreadable == nil && id == [16]byte{}: // it has never joined
				err = errors.Join(err, os.RemoveAll(dir))
			case older:
				err = errors.Join(err, h.keep(dir, lostByRestore))
			default:
				hasPrevious = true
			}
		}
	}
	return err
}

// removeFolders deletes the files of the groups that this region has left, or has removed from its peers.
func (h *Host) removeFolders(ctx context.Context) {
	entries, _ := os.ReadDir(h.cfg.Dir) // most servers have no such directory
	for _, e := range entries {
		if err := h.removeFolder(ctx, e.Name()); err != nil {
			h.cfg.Log.Debug("cannot delete the files of a removed group", "group", e.Name(), "error", err)
		}
	}
}

func (h *Host) removeFolder(ctx context.Context, group string) error {
	removed := false
	err := read(h.cfg.Region, func(r state.Reader) error {
		_, peer, _, err := state.FindRegion(r, idOf(group))
		removed = peer.Removed
		return err
	})
	if err != nil || !removed && !h.hasLeft(group) {
		return err
	}
	if !removed {
		if err := h.removeAfterLeaving(ctx, h.groupDocument(idOf(group))); err != nil {
			return err
		}
	}
	defer h.recall()
	return removeAllButKept(string(h.folderOf(group)))
}

// removeAllButKept deletes a directory, apart from the kept replicas below it.
func removeAllButKept(dir string) error {
	if isKept(dir) {
		return nil
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			err = errors.Join(err, removeAllButKept(path))
		} else {
			err = errors.Join(err, os.Remove(path))
		}
	}
	if err != nil {
		return err
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		return err
	}
	return os.Remove(dir)
}
