package config

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"supercluster/internal/base/atomicfile"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/xds/resources"
)

const (
	// savePause and failurePause are the shortest times from one write to the next.
	savePause    = 100 * time.Millisecond
	failurePause = 5 * time.Second
	// minAppended is how many bytes may be appended to a small journal before it is rewritten.
	minAppended = 1 << 20
	tempPrefix  = journalName + ".new-"
)

// saver writes the journal in the background. It appends changes, and rewrites the file when that has
// doubled, so the average cost of a change does not depend on the size of the configuration.
//
// A process starts by replacing the journal with its own file, which it keeps locked. A process whose
// file has been replaced stops writing while the other one lives. So two processes never share a file.
type saver struct {
	path    string
	options resources.EnvoyBootstrapOptions
	log     *slog.Logger
	due     chan struct{}

	mu      sync.Mutex
	pending resourceSet

	// The goroutine of run owns the remaining fields.
	all    resourceSet
	file   *os.File
	room   int  // the bytes that may still be appended
	behind bool // the journal lacks changes, and must be rewritten
	// deferred is set while the first write waits for another process to exit.
	deferred bool
}

func newSaver(dir string, options resources.EnvoyBootstrapOptions, log *slog.Logger) (*saver, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fault.Field("data-dir", "cannot be created: %v", err)
	}
	options.Token = nil
	return &saver{path: filepath.Join(dir, journalName), options: options, log: log, due: make(chan struct{}, 1), all: resourceSet{}}, nil
}

// load returns the saved resources, or nil if there are none for this proxy.
func (s *saver) load() resourceSet {
	options, set, err := readJournal(s.path)
	if err == nil && !sameProxy(options, s.options) {
		err = fault.New(fault.Invalid,
			"it was saved with another ID, tenant, namespace, role, gateway, service, instance, address or allowed path")
	}
	if err == nil {
		return set
	}
	if !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("ignoring the saved configuration", "file", s.path, "reason", err)
	}
	return nil
}

func sameProxy(a, b resources.EnvoyBootstrapOptions) bool {
	return a.ID == b.ID && registry.NamespaceOf(a.Tenant, a.Namespace) == registry.NamespaceOf(b.Tenant, b.Namespace) &&
		a.Gateway == b.Gateway && a.Listen == b.Listen && a.TrustedHops == b.TrustedHops && slices.Equal(a.AllowPaths, b.AllowPaths) &&
		cmp.Or(a.Role, "edge") == cmp.Or(b.Role, "edge") && sameSidecar(a, b)
}

// sameSidecar compares the options that determine the identity and the listeners of a sidecar.
func sameSidecar(a, b resources.EnvoyBootstrapOptions) bool {
	return a.Service == b.Service && a.Instance == b.Instance && slices.Equal(a.Upstreams, b.Upstreams) &&
		a.SidecarBind == b.SidecarBind && a.AppAddress == b.AppAddress && a.Transparent == b.Transparent && a.IPv4Only == b.IPv4Only
}

// add queues changes, and takes ownership of the set. It does nothing on a nil saver.
func (s *saver) add(changes resourceSet) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending == nil {
		s.pending = changes
	} else {
		maps.Copy(s.pending, changes)
	}
	lifecycle.Wake(s.due)
}

// run writes changes until ctx ends, and then those that are left.
func (s *saver) run(ctx context.Context) {
	defer s.close()
	for failing, last := false, false; !last; {
		last = !lifecycle.Await(ctx, s.due)
		err, pause := s.flush(), savePause
		if err != nil && !failing {
			s.log.Error("cannot save the configuration; a start without servers would use an outdated copy, or none", "error", err)
		}
		if failing = err != nil; failing {
			pause = failurePause
		}
		lifecycle.Sleep(ctx, pause)
	}
}

func (s *saver) flush() error {
	s.mu.Lock()
	changes := s.pending
	s.pending = nil
	s.mu.Unlock()
	for k, r := range changes {
		if s.all[k] = r; r == nil {
			delete(s.all, k)
		}
	}
	switch {
	case s.file == nil && (changes != nil || s.deferred):
		if s.deferred = s.ofAnotherProxy(); s.deferred {
			lifecycle.Wake(s.due)
			return nil
		}
		return s.rewrite()
	case len(changes) == 0 && !s.behind:
		if own, _ := s.owner(); own || s.file == nil { // a process that failed to take over may have replaced it
			return nil
		}
	}
	own, locked := s.owner()
	if !own && locked {
		s.behind = true
		return nil
	}
	frame, err := appendResources(nil, changes)
	if s.room -= len(frame); err != nil || !own || s.behind || s.room < 0 {
		return s.rewrite()
	}
	err = writeSynced(s.file, frame)
	s.behind = err != nil
	return err
}

// ofAnotherProxy reports whether a running process has the journal, and could not start from that of this one.
// It keeps the journal until it exits, since this process may fail to take over.
func (s *saver) ofAnotherProxy() bool {
	if _, locked := s.owner(); !locked || s.deferred {
		return locked
	}
	options, _, err := readJournal(s.path)
	return err == nil && !sameProxy(options, s.options)
}

// owner reports whether the journal is this saver's file, and whether any saver has it open.
func (s *saver) owner() (own, locked bool) {
	f, err := os.Open(s.path)
	if err != nil {
		return false, false
	}
	defer f.Close()
	current, err := f.Stat()
	written, ownErr := s.file.Stat()
	return err == nil && ownErr == nil && os.SameFile(current, written), errors.Is(lock(f), syscall.EWOULDBLOCK)
}

func lock(f *os.File) error {
	return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) //nolint:gosec // a file descriptor is an int
}

// rewrite replaces the journal with one that has only the current resources.
func (s *saver) rewrite() error {
	s.behind = true
	options, err := json.Marshal(s.options)
	if err != nil {
		return err
	}
	data, err := appendResources(appendFrame([]byte(journalMagic), options), s.all)
	if err != nil {
		return err
	}
	removeLeftovers(filepath.Dir(s.path))
	f, err := os.CreateTemp(filepath.Dir(s.path), tempPrefix) // with mode 0600
	if err != nil {
		return err
	}
	if err = errors.Join(lock(f), writeSynced(f, data)); err == nil {
		err = atomicfile.IgnoreDirSync(atomicfile.Rename(f.Name(), s.path))
	}
	if err != nil {
		return errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	s.close()
	s.file, s.room, s.behind = f, max(len(data), minAppended), false
	return nil
}

func writeSynced(f *os.File, data []byte) error {
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.Sync()
}

// removeLeftovers tries to remove the temporary files of crashed processes.
func removeLeftovers(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasPrefix(e.Name(), tempPrefix) && time.Since(info.ModTime()) > time.Minute {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

func (s *saver) close() {
	if s.file != nil {
		_ = s.file.Close() // every write was synced
	}
}
