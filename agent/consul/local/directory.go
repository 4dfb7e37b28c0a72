package local

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"supercluster/agent/consul/checks"
	"supercluster/api/consul/agentapi"
	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
)

const (
	definitionsFile = "registrations.json"
	resultsFile     = "check-results.json"
)

// Directory is a data directory that this process has locked. A nil Directory is empty and saves nothing.
type Directory struct{ handle *os.File }

// OpenDirectory creates and locks a data directory.
func OpenDirectory(path string) (*Directory, error) {
	err := os.MkdirAll(path, 0o700)
	var handle *os.File
	if err == nil {
		handle, err = os.Open(path)
	}
	if err != nil {
		return nil, fault.New(fault.Invalid, "cannot open the data directory: %v", err)
	}
	if err := syscall.Flock(int(handle.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		_ = handle.Close()
		return nil, fault.New(fault.Conflict, "another agent is using the data directory %s", path)
	}
	return &Directory{handle}, nil
}

// Close unlocks the directory.
func (d *Directory) Close() {
	if d != nil {
		// Closing is not enough: a child process shares the lock between its fork and its exec.
		_ = syscall.Flock(int(d.handle.Fd()), syscall.LOCK_UN)
		_ = d.handle.Close()
	}
}

// Identity returns a text that differs between all directories that are open on a host, including copies.
func (d *Directory) Identity() string {
	var stat syscall.Stat_t
	if d == nil || syscall.Fstat(int(d.handle.Fd()), &stat) != nil {
		return ""
	}
	return fmt.Sprintf("%x:%x", stat.Dev, stat.Ino)
}

// Path returns the path of a file.
func (d *Directory) Path(name string) string { return filepath.Join(d.handle.Name(), name) }

// Read returns the content of a file, or nil if it does not exist.
func (d *Directory) Read(name string) ([]byte, error) {
	if d == nil {
		return nil, nil
	}
	content, err := os.ReadFile(d.Path(name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.Invalid, "cannot read the data directory: %v", err)
	}
	return content, nil
}

// Write replaces a file atomically and durably. Only the owner can read it.
func (d *Directory) Write(name string, content []byte) error {
	if d == nil {
		return nil
	}
	if err := atomicfile.Write(d.Path(name), content); err != nil {
		return fault.New(fault.Unavailable, "cannot write to the data directory: %v", err)
	}
	return nil
}

// encode returns the definitions that are not from files.
func encode(d definitions) ([]byte, error) {
	d = d.clone()
	maps.DeleteFunc(d.Services, func(_ string, v Service) bool { return v.File })
	maps.DeleteFunc(d.Checks, func(_ string, c Check) bool { return c.File })
	return json.Marshal(d)
}

// save writes the definitions, unless they are unchanged. The caller holds writing.
func (s *State) save(next definitions) error {
	content, err := encode(next)
	switch {
	case err != nil:
		return fault.Wrap(fault.Internal, err, "cannot encode the registrations")
	case len(content) > maxSaved:
		return fault.New(fault.Exhausted, "the registrations of an agent can take at most %s", fault.Size(maxSaved))
	case string(content) == s.saved:
		return nil
	}
	if err := s.cfg.Directory.Write(definitionsFile, content); err != nil {
		return err
	}
	s.saved = string(content)
	return nil
}

func (s *State) restore() error {
	content, err := s.cfg.Directory.Read(definitionsFile)
	if err != nil {
		return err
	}
	if content != nil && (json.Unmarshal(content, &s.defined) != nil || !s.defined.valid()) { // the error may quote a token
		return fault.New(fault.Invalid, "%s is damaged", s.cfg.Directory.Path(definitionsFile)).
			WithHint("delete it, and register the services again")
	}
	for id, v := range s.defined.Services {
		if err := v.Service.Proxy.Normalize(); err != nil { // an old file can have it
			s.cfg.Log.Warn("removed an invalid part of a saved service", "service", id, "error", err)
		}
	}
	var results map[string]result
	if content, err = s.cfg.Directory.Read(resultsFile); err != nil || content != nil && json.Unmarshal(content, &results) != nil {
		s.cfg.Log.Warn("cannot read the last results of the checks; they start with their initial status")
	}
	for id, r := range results {
		if agentapi.IsStatus(r.Status) {
			s.runs[id] = &run{result: r}
		}
	}
	return nil
}

func (d definitions) valid() bool {
	for _, r := range d.Replaced {
		if !r.valid() {
			return false
		}
	}
	return replaced{d.Services, d.Checks}.valid() &&
		d.Services != nil && d.Checks != nil && d.Ended != nil && d.Unconfirmed != nil && d.Replaced != nil && d.AttachedTo != nil
}

func (r replaced) valid() bool {
	for id, v := range r.Services {
		if v.Service == nil || v.Service.ID != id {
			return false
		}
	}
	for id, c := range r.Checks {
		if c.Definition == nil || c.Definition.ID != id || len(checks.Command(c.Definition)) > 0 {
			return false
		}
	}
	return true
}

// Leave discards the saved results of all but TTL checks. Run must have returned.
func (s *State) Leave() { s.saveResults(true, 0) }

// saveResults saves the results of the checks, so that a restart does not make services critical.
// Those of checks without a TTL are valid for at most grace: a host that was away must check again.
func (s *State) saveResults(always bool, grace time.Duration) {
	results, limit := map[string]result{}, time.Now().Add(grace)
	s.mu.Lock()
	if always || s.unsaved {
		for id, r := range s.runs {
			if r.check.Definition.TTL > 0 || grace > 0 && r.Expires.Before(limit) {
				results[id] = r.result
			} else if grace > 0 {
				results[id] = result{r.Status, r.Output, limit}
			}
		}
	}
	s.unsaved = false
	s.mu.Unlock()
	if len(results) == 0 && !always {
		return
	}
	content, err := json.Marshal(results)
	if err == nil {
		err = s.cfg.Directory.Write(resultsFile, content)
	}
	if err != nil {
		s.cfg.Log.Warn("cannot save the results of the checks", "error", err)
	}
}
