package group

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/region/state"
)

// This file decides which files of a group a server deletes. One rule applies to every replica that no longer runs, whether a successor,
// a restore or a change of the members has set it aside: it is deleted if the group has its last commits, and otherwise kept and reported.

// lacksFunc asks a group whether it has lost the last commits of a replica of a history.
type lacksFunc func(ctx context.Context, history int64, commits []region.LastCommit) (bool, error)

// lacks implements lacksFunc.
func (r *replica) lacks(ctx context.Context, history int64, commits []region.LastCommit) (bool, error) {
	return r.store.Lacks(ctx, commits, history != r.history)
}

// reviewReplaced reviews the replicas that a replica has replaced, once that has caught up. It repeats that until it succeeds.
func (h *Host) reviewReplaced(ctx context.Context, r *replica, created int64) {
	replaced := func(other storedReplica) bool {
		return other.history < r.history || other.history == r.history && other.created < created
	}
	for pauses := (retry.Backoff{First: reviewEvery, Max: time.Hour}); ; {
		err := h.review(ctx, h.folderOf(r.doc.GetId()), replaced, r.lacks)
		if err == nil || !lifecycle.Sleep(ctx, pauses.Next()) {
			return
		}
		h.cfg.Log.Warn("cannot compare an earlier replica with the group; retrying", "error", err)
	}
}

// removeAfterLeaving reviews all replicas of a group that this region has left.
func (h *Host) removeAfterLeaving(ctx context.Context, group *pb.Region) error {
	lacks := func(ctx context.Context, history int64, commits []region.LastCommit) (bool, error) {
		return h.groupLacks(ctx, group, question{History: history, Commits: commits})
	}
	return h.review(ctx, h.folderOf(group.GetId()), func(storedReplica) bool { return true }, lacks)
}

// review deletes or keeps each of some replicas.
func (h *Host) review(ctx context.Context, f folder, selects func(storedReplica) bool, lacks lacksFunc) error {
	latest, err := f.latestHistory()
	if err != nil {
		return err
	}
	all, err := f.allReplicas()
	for _, s := range all {
		if selects(s) && !isKept(s.dir) {
			err = errors.Join(err, h.removeUnlessAhead(ctx, s, s.history < latest, lacks))
		}
	}
	return err
}

// removeUnlessAhead deletes a replica, or keeps it if the group lacks its last commits. restored is set if a restore has set it aside.
func (h *Host) removeUnlessAhead(ctx context.Context, s storedReplica, restored bool, lacks lacksFunc) error {
	reason := lostWhileAway
	if restored {
		reason = lostByRestore
	}
	commits, known := h.lastCommits.Load(s.dir)
	if !known {
		read, err := region.LastCommits(ctx, s.dir)
		switch {
		case err == nil, fault.Is(err, fault.NotFound): // it has never run
		case restored && ctx.Err() == nil: // nothing shows that the backup had its writes
			return h.keep(s.dir, reason, 0)
		case !fault.Is(err, fault.Corrupt): // a damaged one has nothing that could be saved
			return err
		}
		commits, _ = h.lastCommits.LoadOrStore(s.dir, read)
	}
	last, lost := commits.([]region.LastCommit), false
	if len(last) > 0 {
		var err error
		if lost, err = lacks(ctx, s.history, last); err != nil {
			return err
		}
	}
	h.lastCommits.Delete(s.dir)
	if lost {
		data := slices.IndexFunc(last, func(c region.LastCommit) bool { return c.Shard == record.ShardData })
		return h.keep(s.dir, reason, last[data].Revision)
	}
	return os.RemoveAll(s.dir)
}

// groupLacks asks a group whether it has lost some commits. It is false if the region no longer shares a tenant with the group.
func (h *Host) groupLacks(ctx context.Context, group *pb.Region, q question) (_ bool, err error) {
	for _, share := range h.cfg.Federation.Homes().SharedTenants() {
		tenant, _ := h.cfg.Views.View().Tenant(share.GetName())
		if !h.cfg.Federation.SharedWith(idOf(group.GetId()), tenant.GetId()) {
			continue
		}
		var payload []byte
		q.Tenant = share.GetName()
		if payload, err = h.askAsFormer(ctx, group, q); err == nil {
			var answer report
			err = json.Unmarshal(payload, &answer)
			return answer.Lacks, err
		}
	}
	return false, err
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
	err := state.Read(h.cfg.Region, func(r state.Reader) error {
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
