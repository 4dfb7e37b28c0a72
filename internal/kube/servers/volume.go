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

	"supercluster/internal/atomicfile"
	"supercluster/region/roster"
)

// volume is the path of the data directory. The supervisor keeps its own files beside it.
type volume string

func (v volume) ticketFile() string   { return string(v) + ".ticket" }
func (v volume) recoveryFile() string { return string(v) + ".scbackup" }
func (v volume) previous() string     { return string(v) + ".previous" }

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
	data, err := os.ReadFile(filepath.Join(string(v), "identity.json"))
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

// setAside empties the volume. Only the latest data directory is kept.
func (v volume) setAside() error {
	if err := os.RemoveAll(v.previous()); err != nil {
		return err
	}
	return atomicfile.Rename(string(v), v.previous())
}
