package servers

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"supercluster/internal/base/atomicfile"
	"supercluster/region/roster"
)

// These files belong to region/node.
const (
	identityFile = "identity.json"
	keptFile     = "kept.json"
)

// mountPoint is where the chart mounts the claim. Tests change it.
var mountPoint = "/var/lib/supercluster"

// volume is the configured path of the data directory. The supervisor keeps its own files beside it.
type volume string

func (v volume) atRoot() bool { return filepath.Clean(string(v)) == mountPoint }

// base is the directory for new data. The root of the claim cannot be renamed, and nothing can be written beside it.
func (v volume) base() string {
	if v.atRoot() {
		return filepath.Join(mountPoint, "data")
	}
	return filepath.Clean(string(v))
}

// dir is the current data directory. Data at the root of the claim stays there.
func (v volume) dir() string {
	if _, err := os.Lstat(filepath.Join(string(v), identityFile)); errors.Is(err, fs.ErrNotExist) {
		return v.base()
	}
	return filepath.Clean(string(v))
}

func (v volume) ticketFile() string   { return v.base() + ".ticket" }
func (v volume) recoveryFile() string { return v.base() + ".scbackup" }
func (v volume) previous() string     { return v.base() + ".previous" }

// identity is a part of the file identity.json. Importing region/node for it would link the storage engines.
type identity struct {
	RegionID string            `json:"region_id"`
	Founders map[string]uint64 `json:"members"`
	Roster   *roster.Roster    `json:"roster"`
	Started  bool              `json:"started"`
	Removed  bool              `json:"removed"`
}

// identity returns nil if the volume belongs to no member yet. Otherwise, the result has a roster.
func (v volume) identity() (*identity, error) {
	data, err := os.ReadFile(filepath.Join(v.dir(), identityFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	id := &identity{}
	if err == nil {
		err = json.Unmarshal(data, id)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read identity.json in %s: %w", v, err)
	}
	if id.Roster == nil {
		id.Roster = &roster.Roster{}
		for _, name := range slices.Sorted(maps.Keys(id.Founders)) {
			id.Roster.Members = append(id.Roster.Members, roster.Member{Name: name, Replica: id.Founders[name], Role: roster.Voter})
			id.Roster.Origin = id.Roster.Members[0].Replica
		}
	}
	return id, nil
}

// history is the same on all members, and changes with a restore.
func (id *identity) history() string { return fmt.Sprintf("%s/%d", id.RegionID, id.Roster.Origin) }

// ticket returns a random name for the volume, which lasts until the volume has data.
func (v volume) ticket() (string, error) {
	data, err := os.ReadFile(v.ticketFile())
	if errors.Is(err, fs.ErrNotExist) {
		data = []byte(rand.Text())
		err = atomicfile.Write(v.ticketFile(), data)
	}
	return string(data), err
}

// markUsed removes what would let the volume create a region again if its data directory disappeared.
func (v volume) markUsed() (err error) {
	for _, file := range []string{v.ticketFile(), v.recoveryFile()} {
		if _, missing := os.Lstat(file); missing == nil {
			err = errors.Join(err, os.Remove(file))
		}
	}
	return err
}

// clearPrevious frees the name of the previous data directory. It deletes only that of a member which its region has removed. One
// of an abandoned history, or with a kept replica of the group, can have the last copy of writes, so it gets another name.
func (v volume) clearPrevious() error {
	if _, err := os.Lstat(v.previous()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	id, err := volume(v.previous()).identity()
	kept, _ := fs.Glob(os.DirFS(v.previous()), "group/*/*/"+keptFile) // the patterns are valid
	restored, _ := fs.Glob(os.DirFS(v.previous()), "group/*/history-*/*/"+keptFile)
	if err == nil && id != nil && id.Removed && len(kept)+len(restored) == 0 {
		return os.RemoveAll(v.previous())
	}
	return atomicfile.Rename(v.previous(), fmt.Sprintf("%s-%d", v.previous(), time.Now().UnixNano()))
}

// setAside empties the volume.
func (v volume) setAside() error {
	if err := v.clearPrevious(); err != nil {
		return err
	}
	if v.dir() == v.base() {
		return atomicfile.Rename(v.base(), v.previous())
	}
	entries, err := os.ReadDir(mountPoint)
	if err != nil {
		return err
	}
	names := []string{identityFile} // first, so that a crash does not leave a member with part of its data
	for _, e := range entries {
		if !slices.Contains([]string{identityFile, "lost+found", filepath.Base(v.recoveryFile())}, e.Name()) {
			names = append(names, e.Name())
		}
	}
	err = os.Mkdir(v.previous(), 0o700)
	for _, name := range names {
		if err == nil {
			err = atomicfile.Rename(filepath.Join(mountPoint, name), filepath.Join(v.previous(), name))
		}
	}
	return err
}
