package group

import (
	"encoding/json"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/region"
	"supercluster/region/state"
	"supercluster/secrets/ca"
)

// folder is the directory of one group in a server. It has the group's identity, and a data directory for each time that the
// server has joined, named by that time. A replica that has failed keeps its files open, so its directory is never used again.
// The replicas that follow a restore are in a subdirectory, which is a folder too.
type folder string

const (
	identityDir   = "identity"
	replicaPrefix = region.GroupReplicaPrefix
	historyPrefix = region.GroupHistoryPrefix
)

// identityFiles are written in this order, because an identity counts once its region file exists.
var identityFiles = []string{ca.FeedKeyFile, ca.CAKeyFile, ca.CACertFile, ca.RegionFile}

func (h *Host) folderOf(group string) folder { return folder(filepath.Join(h.cfg.Dir, group)) }

func (f folder) identityDir() string { return filepath.Join(string(f), identityDir) }

func (f folder) replicaDir(created int64) string {
	return filepath.Join(string(f), replicaPrefix+strconv.FormatInt(created, 10))
}

// replicas returns the times of the data directories, oldest first.
func (f folder) replicas() ([]int64, error) { return f.numbered(replicaPrefix) }

// history returns the folder with the replicas of a history.
func (f folder) history(number int64) folder {
	if number == 0 {
		return f
	}
	return folder(filepath.Join(string(f), historyPrefix+strconv.FormatInt(number, 10)))
}

// latestHistory returns the number of the latest history of which this server knows.
func (f folder) latestHistory() (int64, error) {
	all, err := f.numbered(historyPrefix)
	return slices.Max(append(all, 0)), err
}

// removeOldHistories deletes the replicas of all earlier histories but one, which may have writes that the restore has lost.
func (f folder) removeOldHistories() error {
	all, err := f.numbered(historyPrefix)
	kept := false
	for _, number := range slices.Backward(slices.Insert(all, 0, 0)[:len(all)]) {
		replicas, failed := f.history(number).replicas()
		if kept {
			failed = f.history(number).removeBefore(math.MaxInt64)
		}
		kept, err = kept || len(replicas) > 0, errors.Join(err, failed)
	}
	return err
}

func (f folder) numbered(prefix string) (all []int64, err error) {
	entries, err := os.ReadDir(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		text, ok := strings.CutPrefix(e.Name(), prefix)
		if created, malformed := strconv.ParseInt(text, 10, 64); ok && malformed == nil {
			all = append(all, created)
		}
	}
	slices.Sort(all)
	return all, err
}

// successor returns the time of a data directory that follows another one, even if the clock has gone back.
func successor(created int64) int64 { return max(created+1, time.Now().UnixNano()) }

// removeBefore deletes the data directories that a replica has replaced.
func (f folder) removeBefore(created int64) error {
	all, err := f.replicas()
	for _, other := range all {
		if other < created {
			err = errors.Join(err, os.RemoveAll(f.replicaDir(other)))
		}
	}
	return err
}

// packIdentity encodes the identity files for a server that joins.
func (f folder) packIdentity() ([]byte, error) {
	files := map[string][]byte{}
	for _, name := range identityFiles {
		data, err := os.ReadFile(filepath.Join(f.identityDir(), name))
		if err != nil {
			return nil, err
		}
		files[name] = data
	}
	return json.Marshal(files)
}

func (f folder) unpackIdentity(packed []byte) error {
	var files map[string][]byte
	if json.Unmarshal(packed, &files) != nil {
		return fault.New(fault.Invalid, "the identity of the group is malformed")
	}
	if err := os.MkdirAll(f.identityDir(), 0o700); err != nil {
		return err
	}
	for _, name := range identityFiles {
		if err := atomicfile.Write(filepath.Join(f.identityDir(), name), files[name]); err != nil {
			return err
		}
	}
	return f.sync()
}

// sync makes the folder's own entries durable. Otherwise a power loss could take the log of a voter with them.
func (f folder) sync() error {
	groups := filepath.Dir(string(f))
	return errors.Join(atomicfile.Sync(string(f)), atomicfile.Sync(groups), atomicfile.Sync(filepath.Dir(groups)))
}

// removeFolders deletes the files of the groups that this region has left, or has removed from its peers.
func (h *Host) removeFolders() {
	entries, _ := os.ReadDir(h.cfg.Dir) // most servers have no such directory
	for _, e := range entries {
		err := read(h.cfg.Region, func(r state.Reader) error {
			if _, peer, _, err := state.FindRegion(r, idOf(e.Name())); err != nil || !peer.Removed && !h.hasLeft(e.Name()) {
				return err
			}
			defer h.recall()
			return os.RemoveAll(string(h.folderOf(e.Name())))
		})
		if err != nil {
			h.cfg.Log.Debug("cannot delete the files of a removed group", "group", e.Name(), "error", err)
		}
	}
}
