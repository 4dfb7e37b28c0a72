package local

import (
	"maps"
	"slices"
	"uuid"
)

// maxUndos is how many unconfirmed versions of one registration can be undone one by one.
const maxUndos = 4

// Registration names a check, or a service if CheckID is empty.
type Registration struct{ ServiceID, CheckID string }

// replaced has the definitions that a registration has replaced.
type replaced struct {
	Services map[string]Service `json:",omitempty"`
	Checks   map[string]Check   `json:",omitempty"`
}

// withoutFiles omits the definitions from files, which are never saved.
func (r replaced) withoutFiles() replaced {
	r = replaced{maps.Clone(r.Services), maps.Clone(r.Checks)}
	maps.DeleteFunc(r.Services, func(_ string, v Service) bool { return v.File })
	maps.DeleteFunc(r.Checks, func(_ string, c Check) bool { return c.File })
	return r
}

// Defer records that the servers have yet to judge a registration. If they reject it, Confirm calls undo. After a restart,
// it restores what the first unconfirmed version has replaced. If undo is nil, nothing counts as replaced.
func (s *State) Defer(r Registration, undo func() error) error {
	s.confirming.Lock()
	defer s.confirming.Unlock()
	var gone []Registration
	err := s.update(func(next definitions) error {
		var before replaced
		if undo != nil {
			before = s.lastReplaced[r].withoutFiles()
		}
		maps.DeleteFunc(next.Unconfirmed, func(id string, other Registration) bool {
			if other == r {
				before = next.Replaced[id]
			}
			if !next.has(other) {
				gone = append(gone, other)
			}
			return other == r || !next.has(other)
		})
		id := uuid.NewV4().String()
		next.Unconfirmed[id], next.Replaced[id] = r, before
		return nil
	})
	if err != nil {
		return err
	}
	for _, other := range gone {
		delete(s.undos, other)
	}
	if undo != nil {
		s.undos[r] = append(s.undos[r], undo)
	}
	if len(s.undos[r]) > maxUndos {
		s.undos[r] = slices.Delete(s.undos[r], 0, 2)
		s.undos[r] = slices.Insert(s.undos[r], 0, nil) // the oldest versions are undone together
	}
	return nil
}

func (d definitions) has(r Registration) bool {
	if r.CheckID != "" {
		return d.Checks[r.CheckID].Definition != nil
	}
	return d.Services[r.ServiceID].Service != nil
}

// Confirm settles the deferred registrations of a snapshot that the servers have judged. It returns the rejected ones.
func (s *State) Confirm(judged *Snapshot, rejected func(Registration) bool) (undone []Registration, _ error) {
	s.confirming.Lock()
	defer s.confirming.Unlock()
	var settled []string
	for id, r := range judged.defined.Unconfirmed {
		if _, current := s.Snapshot().defined.Unconfirmed[id]; !current {
			continue
		}
		if judged.defined.has(r) && rejected(r) {
			undone = append(undone, r)
			if err := s.undo(judged, id, r); err != nil {
				return undone, err
			}
			if len(s.undos[r]) > 0 { // the restored version is unconfirmed too
				continue
			}
		}
		delete(s.undos, r)
		settled = append(settled, id)
	}
	if len(settled) == 0 {
		return undone, nil
	}
	return undone, s.update(func(next definitions) error {
		for _, id := range settled {
			delete(next.Unconfirmed, id)
		}
		return nil
	})
}

// undo reverts the latest version of a registration. The caller holds confirming.
func (s *State) undo(judged *Snapshot, id string, r Registration) error {
	if undos := s.undos[r]; len(undos) > 0 {
		last := undos[len(undos)-1]
		if s.undos[r] = undos[:len(undos)-1]; last != nil {
			return last()
		}
	}
	return s.update(func(next definitions) error {
		if c := next.Checks[r.CheckID]; r.CheckID != "" && !c.File && c.Definition == judged.defined.Checks[r.CheckID].Definition {
			restore(next.Checks, next.Replaced[id].Checks, r.CheckID)
		}
		if v := next.Services[r.ServiceID]; r.CheckID == "" && !v.File && v.Service == judged.Services[r.ServiceID].Service {
			next.restoreService(r.ServiceID, next.Replaced[id])
		}
		return nil
	})
}
