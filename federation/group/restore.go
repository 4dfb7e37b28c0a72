package group

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/fileowner"
	"supercluster/internal/base/lifecycle"
	"supercluster/region"
	"supercluster/region/node"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/secrets/ca"
)

const (
	// stagingDir has a restored history until it is complete.
	stagingDir = "restoring"
	// raisedName is the setting with the number of the last history whose revision has been raised.
	raisedName = "survival-raised"
)

// Restore makes a server the only founder of a new history of its group. dir is Config.Dir, and host the ID of the
// server's region. read chooses the backup, as for a region. Earlier replicas are left in place for the server
// to review. If that is running, it notices the new history by itself.
func Restore(dir, server string, host [16]byte, read func(region.RestoreConfig) (region.Restored, error)) (region.Restored, error) {
	f, id, err := onlyIdentity(dir)
	if err != nil {
		return region.Restored{}, err
	}
	lock, err := f.lockForRestore()
	if err != nil {
		return region.Restored{}, err
	}
	defer lock.Close()
	latest, err := f.latestHistory()
	if err != nil {
		return region.Restored{}, err
	}
	staging, number, name := folder(filepath.Join(string(f), stagingDir)), successor(latest), roster.InZone(server, idText(host))
	if err := os.RemoveAll(string(staging)); err != nil {
		return region.Restored{}, err
	}
	defer os.RemoveAll(string(staging))
	restored, err := read(region.RestoreConfig{
		DataDir: staging.replicaDir(number), Region: id.Name, ID: id.RegionID, Node: name, Members: []string{name},
	})
	if err != nil {
		return restored, err
	}
	if err := atomicfile.Sync(string(staging)); err != nil {
		return restored, err
	}
	if err := atomicfile.Rename(string(staging), string(f.history(number))); err != nil {
		return restored, err
	}
	return restored, f.sync()
}

// NewestReplica returns the data directory of the last replica that has joined the group, which Restore sets aside, or "".
func NewestReplica(dir string) string {
	f, _, err := onlyIdentity(dir)
	if err != nil { // Restore reports that
		return ""
	}
	all, _ := f.allReplicas() // the server reports those that it cannot list
	for _, s := range slices.Backward(all) {
		if id, err := region.StoredID(s.dir); err != nil || id != [16]byte{} {
			return s.dir
		}
	}
	return ""
}

// lockForRestore excludes other restores, and users whose files the server could not use.
func (f folder) lockForRestore() (io.Closer, error) {
	info, err := os.Stat(string(f))
	if err != nil {
		return nil, err
	}
	if user, _, known := fileowner.Of(info); known && user != os.Geteuid() {
		return nil, fault.New(fault.Invalid, "%s is owned by user %d", f, user).WithHint("run this command as the server's user")
	}
	return node.Lock(string(f))
}

// onlyIdentity returns the group whose identity files a server has.
func onlyIdentity(dir string) (folder, *ca.Identity, error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", nil, err
	}
	var found []string
	for _, e := range entries {
		f := folder(filepath.Join(dir, e.Name()))
		if _, err := os.Stat(f.identityDir()); err == nil {
			found = append(found, string(f))
		}
	}
	// An interrupted command can leave the files of a group that never stored anything.
	if used := slices.DeleteFunc(slices.Clone(found), func(f string) bool { return !folder(f).served() }); len(used) > 0 {
		found = used
	}
	switch {
	case len(found) == 0:
		return "", nil, fault.New(fault.NotFound, "%s has no identity files of a group, and backups do not contain them", dir).
			WithHint("copy the directory group/ID/identity to the same place in this data directory, from any server that has hosted the group")
	case len(found) > 1:
		return "", nil, fault.New(fault.Conflict, "this server has the files of several groups: %s", strings.Join(found, ", ")).
			WithHint("move away all but the one that you restore")
	}
	f := folder(found[0])
	id, err := ca.Load(ca.In(f.identityDir()), time.Now())
	if err == nil && filepath.Base(string(f)) != idText(id.RegionID) {
		err = fault.New(fault.Conflict, "%s has the identity of group %x", f, id.RegionID).WithHint("name the directory after that ID")
	}
	return f, id, err
}

// raised reports whether the revision has passed all that an earlier history can have issued.
func (r *replica) raised() bool {
	return r.history == 0 || r.current().raised == r.history
}

// awaitRaised raises the revision of a restored group. It runs on the leader.
func (r *replica) awaitRaised(ctx context.Context) {
	for !r.raised() && lifecycle.Sleep(ctx, dutyEvery) {
		attempt, cancel := context.WithTimeout(ctx, stepWithin)
		if err := r.raise(attempt); err != nil {
			r.host.cfg.Log.Debug("cannot raise the revision of the restored group; retrying", "error", err)
		}
		cancel()
	}
}

// raise ends the watches of the lost history as compacted, up to the revision to which the store has raised its own.
func (r *replica) raise(ctx context.Context) error {
	all, err := r.fresh(ctx)
	if err != nil || r.api.Load() == nil || r.raised() {
		return err
	}
	if err := r.keepMembers(ctx); err != nil {
		return err
	}
	restore, err := r.store.LastRestore()
	if err != nil {
		return err
	}
	var ops []record.Op
	for ns := range all.namespaces {
		if tenant, namespace, exists := r.views.View().NamespaceIDs(ns.Tenant, ns.Namespace); exists {
			compact := &record.CompactKeys{Tenant: tenant, Namespace: namespace, Revision: restore.Raised}
			ops = append(ops, record.Op{Type: record.OpCompactKeys, CompactKeys: compact})
		}
	}
	done := record.TxnOp{Type: record.TxnPut, Key: settingKey(raisedName), Value: strconv.AppendInt(nil, r.history, 10)}
	txn := &record.Txn{Shard: done.Key.Shard, Writer: writer("restore"), Then: []record.TxnOp{done}}
	for _, op := range append(ops, record.Op{Type: record.OpTxn, Txn: txn}) {
		if _, err := r.store.Propose(ctx, op); err != nil && !fault.Is(err, fault.Compacted) {
			return err
		}
	}
	return nil
}
