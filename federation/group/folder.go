package group

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/region"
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

// storedReplica is the data directory of a replica.
type storedReplica struct {
	history, created int64
	dir              string
}

// allReplicas returns the data directories of all histories, oldest first.
func (f folder) allReplicas() (all []storedReplica, _ error) {
	histories, err := f.numbered(historyPrefix)
	for _, number := range slices.Insert(histories, 0, 0) {
		replicas, failed := f.history(number).replicas()
		err = errors.Join(err, failed)
		for _, created := range replicas {
			all = append(all, storedReplica{number, created, f.history(number).replicaDir(created)})
		}
	}
	return all, err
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
