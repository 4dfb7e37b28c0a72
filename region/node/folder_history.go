package node

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/region/roster"
	"supercluster/upgrade/floor"
)

const (
	// historyName is a file of its own, because earlier versions reject new keys in identity.json.
	historyName = "history.json"
	keptStarts  = 16
)

// storedHistory is the content of history.json.
type storedHistory struct {
	roster.HistoryID
	Stage roster.Stage `json:"stage"`
	// Boot is that of the last start by a version that knows this file.
	Boot   uint64         `json:"boot"`
	Starts []roster.Start `json:"starts"`
	// Ready reports whether the node has been ready in the last of Starts. Until then further starts
	// repeat that one, so a node that is rejected again and again does not push the evidence out.
	Ready bool           `json:"ready,omitempty"`
	Met   []roster.Start `json:"met,omitempty"`
	// Floor is the last value of floor.Level that the region is known to have.
	Floor uint32 `json:"floor,omitempty"`
}

// checkedHistory wraps storedHistory on disk.
type checkedHistory struct {
	History  json.RawMessage `json:"history"`
	Checksum uint32          `json:"crc32c"`
}

func historySum(data []byte) uint32 { return crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)) }

// HistoryFile records which history of its region a data folder belongs to (ADR 0035).
type HistoryFile struct {
	dir      string
	origin   uint64
	replica  uint64
	founders []string

	writing sync.Mutex
	stored  atomic.Pointer[storedHistory]
}

// History returns the history file of the folder.
func (f *Folder) History() *HistoryFile { return f.history }

// newHistoryFile describes the folder. The result has no content before load.
func (f *Folder) newHistoryFile() *HistoryFile {
	return &HistoryFile{dir: f.dir, origin: f.Roster().Origin, replica: f.id.Replica, founders: slices.Sorted(maps.Keys(f.id.Members))}
}

// countStart stores a new start in identity.json and history.json.
func (f *Folder) countStart() error {
	f.history = f.newHistoryFile()
	stored, err := f.history.load(&f.id)
	if err != nil {
		return err
	}
	first := f.id.Boot == 0
	f.id.Boot = max(f.id.Boot, stored.Boot) + 1 // never the same twice, even with an old identity.json
	if first {
		// A folder with files and without identity.json is not a node's.
		if err := f.save(); err != nil {
			return err
		}
	}
	stored.Boot = f.id.Boot
	stored.addStart(f.id.Replica)
	if err := f.history.write(stored); err != nil || first {
		return err
	}
	return f.save()
}

func (s *storedHistory) addStart(replica uint64) {
	next := roster.Start{Replica: replica, Number: 1, Token: rand.Text()}
	if n := len(s.Starts); n > 0 {
		if !s.Ready {
			return
		}
		next.Number = s.Starts[n-1].Number + 1
	}
	s.Starts, s.Ready = append(s.Starts[max(0, len(s.Starts)+1-keptStarts):], next), false
}

// load reads the file. Without one, the stage follows from the identity before this start.
func (h *HistoryFile) load(id *identity) (*storedHistory, error) {
	stored := &storedHistory{Stage: roster.StageNew, Boot: min(id.Boot, restoreBoot)}
	data, err := os.ReadFile(filepath.Join(h.dir, historyName))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if id.Restored == 0 && id.Claim == "" {
			stored.Boot = 0
		}
	case err != nil:
		return nil, folderFault(h.dir, err)
	default:
		var file checkedHistory
		if json.Unmarshal(data, &file) != nil || historySum(file.History) != file.Checksum || json.Unmarshal(file.History, stored) != nil {
			return nil, fault.New(fault.Corrupt, "%s in data directory %s is corrupt", historyName, h.dir).WithHint(replaceHint)
		}
	}
	if stored.Stage == roster.StageNew && stored.Boot < id.Boot && id.RegionID != "" {
		stored.Stage = roster.StageUpgraded // an earlier version has run on the folder
	}
	return stored, nil
}

func (h *HistoryFile) write(stored *storedHistory) error {
	content, _ := json.Marshal(stored) // only strings and numbers
	data, _ := json.Marshal(checkedHistory{History: content, Checksum: historySum(content)})
	if err := atomicfile.Write(filepath.Join(h.dir, historyName), append(data, '\n')); err != nil {
		return folderFault(h.dir, err)
	}
	h.stored.Store(stored)
	return nil
}

// update writes the file if change reports that it has changed its copy of the content.
func (h *HistoryFile) update(change func(*storedHistory) bool) error {
	h.writing.Lock()
	defer h.writing.Unlock()
	next := *h.stored.Load()
	if !change(&next) {
		return nil
	}
	return h.write(&next)
}

// ReachedFloor records that the region has floor.Level.
func (h *HistoryFile) ReachedFloor() error {
	return h.update(func(s *storedHistory) bool {
		changed := s.Floor != floor.Level
		s.Floor = floor.Level
		return changed
	})
}

// checkFloor calls FolderConfig.BeforeFloor. The members of a restored region skip it at their first start, for which they wait
// for each other.
func (f *Folder) checkFloor(ctx context.Context, cfg FolderConfig) error {
	stored, err := f.newHistoryFile().load(&f.id)
	if err != nil || cfg.BeforeFloor == nil || stored.Floor >= floor.Level || f.id.Restored > 0 && f.id.Boot == restoreBoot {
		return err
	}
	return cfg.BeforeFloor(ctx, f)
}

// Describe returns what the node tells the others. The caller must not change its slices.
func (h *HistoryFile) Describe() roster.History {
	d := roster.History{Stage: roster.StageNew, Origin: h.origin, Founders: h.founders}
	if s := h.stored.Load(); s != nil {
		d.HistoryID, d.Stage, d.Replica, d.Starts, d.Met = s.HistoryID, s.Stage, h.replica, s.Starts, s.Met
		d.CaughtUp = s.Ready
	}
	return d
}

// Bind ties a folder without a history id to the history of the first node that it connects to.
func (h *HistoryFile) Bind(id roster.HistoryID) error {
	return h.update(func(s *storedHistory) bool {
		if s.ID != "" || id.ID == "" {
			return false
		}
		s.HistoryID = id
		return true
	})
}

// CaughtUp records that the node has caught up with its region, and the history id in the state,
// which is empty if there is none yet.
func (h *HistoryFile) CaughtUp(id roster.HistoryID) error {
	var other error
	err := h.update(func(s *storedHistory) bool {
		if s.ID != "" && s.ID != id.ID {
			other = fault.New(fault.Conflict, "data directory %s belongs to history %s, but the reachable members have a different history", h.dir, s.ID).
				WithHint("the region was bootstrapped twice; stop its nodes and see docs/operations/runbook.md, \"Nodes have different histories\"")
			return false
		}
		changed := s.HistoryID != id || !s.Ready
		s.HistoryID, s.Ready = id, true
		if s.Stage == roster.StageNew {
			s.Stage = roster.StageUsed
		}
		return changed
	})
	return errors.Join(other, err)
}

// Meet records the latest start of another member, and forgets replicas that have left. A start
// that has not caught up does not count: the folder may be put back after a failed attempt.
func (h *HistoryFile) Meet(other *roster.History, members *roster.Roster) error {
	if !other.CaughtUp || len(other.Starts) == 0 {
		return nil
	}
	start := other.Starts[len(other.Starts)-1]
	return h.update(func(s *storedHistory) bool {
		if slices.ContainsFunc(s.Met, func(m roster.Start) bool { return m.Replica == start.Replica && m.Number >= start.Number }) {
			return false
		}
		s.Met = append(slices.DeleteFunc(slices.Clone(s.Met), func(m roster.Start) bool {
			return m.Replica == start.Replica || !members.Has(m.Replica)
		}), start)
		return true
	})
}

// WasReady reports whether the node has ever caught up with its region, or was restored. It works on a stopped node's folder.
func (f *Folder) WasReady() bool {
	stored, err := f.newHistoryFile().load(&f.id)
	return f.id.Restored > 0 || err != nil || stored.Stage != roster.StageNew
}
