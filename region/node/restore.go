package node

import (
	"context"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/tools"

	"supercluster/internal/base/fault"
)

// RestoreConfig is what one member of a restored region begins with.
type RestoreConfig struct {
	Dir      string
	Region   string
	RegionID [16]byte
	Node     string
	Members  []string
	// Base is below the replica ids that the members get, and at least the highest one that the region ever had. It must be the
	// same for all members, and differ between restores with other members or another state.
	Base uint64
	// Write writes the state as a snapshot stream; applied is the log index that it is to have.
	Write func(w io.Writer, applied uint64) error
}

// RestoreReplica is the replica id that a member gets.
func RestoreReplica(base uint64, members []string, member string) uint64 {
	return base + replicaIDs(members)[member]
}

// restoreName is a folder for temporary files of a restore. It is created first and removed last: in a data folder with it and without
// an identity a restore did not finish, and everything there is from that restore.
const restoreName = "supercluster-restore"

// Every member must begin at the same index and term, or their logs would differ in committed entries. A new log of one member gets to
// these after a few entries, unless it needs a second election.
const (
	restoreIndex = 8
	restoreTerm  = 2
	restoreTries = 5
	restoreBoot  = 1 // of the restore itself: the first start has 2
)

// Restore fills an unused data folder for one member of a region that begins again with a state. Every member is restored from the same
// state, and then all start as after a stop.
func Restore(ctx context.Context, cfg RestoreConfig) error {
	if err := refuseForeignSettings(); err != nil {
		return err
	}
	routeRaftLog(slog.New(slog.DiscardHandler)) // errors are returned
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return folderFault(cfg.Dir, err)
	}
	lock, err := lockFolder(cfg.Dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	f := &Folder{dir: cfg.Dir, id: identity{
		Format: folderFormat, Region: cfg.Region, Node: cfg.Node, Boot: restoreBoot, Members: map[string]uint64{},
		RegionID: hex.EncodeToString(cfg.RegionID[:]), Started: true, Restored: restoreIndex,
	}}
	for name, id := range replicaIDs(cfg.Members) {
		f.id.Members[name] = cfg.Base + id
	}
	f.id.Replica = f.id.Members[cfg.Node]
	switch done, err := finishedRestore(cfg.Dir); {
	case err != nil:
		return err
	case done != nil && done.RegionID == f.id.RegionID && done.Node == f.id.Node && done.Replica == f.id.Replica:
		// The same restore again: its operator may not have seen it end.
		return errors.Join(cfg.Write(io.Discard, restoreIndex), f.dropRestore())
	case done != nil:
		return inUseFault(cfg.Dir)
	}
	if err := beginRestore(cfg.Dir); err != nil {
		return err
	}
	if err := f.fill(ctx, cfg); err != nil {
		_ = clearRestore(cfg.Dir) // on failure the next restore clears the folder
		return err
	}
	return f.dropRestore()
}

// fill makes the log and the state in the folder, and last its identity: without that no node starts on it.
func (f *Folder) fill(ctx context.Context, cfg RestoreConfig) error {
	if err := f.prepareAndImport(ctx, cfg); err != nil {
		return err
	}
	if err := os.Mkdir(f.StateDir(), 0o700); err != nil {
		return folderFault(f.dir, err)
	}
	if err := syncAll(f.RaftDir()); err != nil {
		return folderFault(f.dir, err)
	}
	return f.save()
}

// prepareAndImport makes a temporary log of one member with the state, exports a snapshot of it, and begins the folder's log with that.
func (f *Folder) prepareAndImport(ctx context.Context, cfg RestoreConfig) error {
	temporary := filepath.Join(f.dir, restoreName)
	for range restoreTries {
		log, export := filepath.Join(temporary, "log"), filepath.Join(temporary, "export")
		if err := errors.Join(os.RemoveAll(log), os.RemoveAll(export), os.MkdirAll(export, 0o700)); err != nil {
			return folderFault(f.dir, err)
		}
		same, err := f.prepare(ctx, cfg, log, export)
		if err != nil {
			return err
		}
		if same {
			return f.importFrom(export)
		}
	}
	return fault.New(fault.Unavailable, "the temporary Raft log for the restore did not start in the expected state after %d attempts", restoreTries).
		WithHint("the machine may be overloaded; try again")
}

// offlineHost is the configuration of a host without connections.
func (f *Folder) offlineHost(dir string) config.NodeHostConfig {
	n := &Node{
		cfg: Config{Node: f.id.Node, Folder: f, Transport: noTransport{}},
		tan: newTanLog(nil),
	}
	c := n.hostConfig()
	c.NodeHostDir, c.RaftEventListener, c.EnableMetrics = dir, nil, false
	return c
}

// importFrom begins the folder's log with an exported snapshot.
func (f *Folder) importFrom(export string) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = panicFault(f.RaftDir(), cause)
		}
	}()
	exported, err := os.ReadDir(export)
	if err != nil || len(exported) != 1 {
		return fault.Wrap(fault.Internal, err, "the temporary Raft log for the restore exported %d snapshots", len(exported))
	}
	members := map[uint64]string{}
	for name, id := range f.id.Members {
		members[id] = hostID(name)
	}
	c := f.offlineHost(f.RaftDir())
	c.RaftAddress = hostID(f.id.Node) // ImportSnapshot looks for it among the members
	if err := tools.ImportSnapshot(c, filepath.Join(export, exported[0].Name()), members, f.id.Replica); err != nil {
		return fault.Wrap(fault.Internal, err, "cannot import the state into the Raft log in %s", f.RaftDir())
	}
	// hostFlag has this other address now; the first start writes a new one.
	hosts, err := filepath.Glob(filepath.Join(f.RaftDir(), "*", "*", hostFlag))
	flat, globErr := filepath.Glob(filepath.Join(f.RaftDir(), hostFlag))
	more, moreErr := filepath.Glob(filepath.Join(f.RaftDir(), "*", hostFlag))
	if err := errors.Join(err, globErr, moreErr); err != nil {
		return folderFault(f.RaftDir(), err)
	}
	for _, path := range slices.Concat(hosts, flat, more) {
		if err := os.Remove(path); err != nil {
			return folderFault(f.RaftDir(), err)
		}
	}
	return nil
}

// Time limits of one entry of the temporary log, and of writing the state.
const (
	restoreEntryLimit = 10 * time.Second
	restoreLimit      = 6 * time.Hour
)
