package store

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2"
	sm "github.com/lni/dragonboat/v4/statemachine"

	"supercluster/internal/base/fault"
	"supercluster/region/state"
)

// recoverBatch is the size of the batches in which a snapshot is written to Pebble, in bytes.
const recoverBatch = 1 << 20

// PrepareSnapshot implements statemachine.IOnDiskStateMachine. It pins the state for SaveSnapshot.
func (s *Store) PrepareSnapshot() (any, error) {
	v, err := s.acquire()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.pinned[v] = struct{}{}
	s.mu.Unlock()
	return v, nil
}

// SaveSnapshot implements statemachine.IOnDiskStateMachine. It streams the pinned state while Updates continue.
func (s *Store) SaveSnapshot(pinned any, w io.Writer, stop <-chan struct{}) error {
	v, ok := pinned.(*view)
	if !ok {
		return fault.New(fault.Internal, "the state to save has unexpected type %T", pinned)
	}
	s.mu.Lock()
	_, ok = s.pinned[v]
	delete(s.pinned, v)
	s.mu.Unlock()
	if !ok {
		return sm.ErrSnapshotAborted
	}
	defer v.release()
	out := &stoppingWriter{w: w, stop: stop}
	err := v.read(func(r *reader) error { return state.WriteSnapshot(out, r) })
	switch {
	case out.err != nil: // Dragonboat requires its own errors unwrapped
		return out.err
	case errors.Is(err, sm.ErrSnapshotStopped):
		return sm.ErrSnapshotStopped
	default:
		return err
	}
}

// stoppingWriter fails when the replica is being stopped, and keeps its first error unchanged.
type stoppingWriter struct {
	w    io.Writer
	stop <-chan struct{}
	err  error
}

func (w *stoppingWriter) Write(p []byte) (int, error) {
	if w.err == nil && stopped(w.stop) {
		w.err = sm.ErrSnapshotStopped
	}
	if w.err != nil {
		return 0, w.err
	}
	n, err := w.w.Write(p)
	w.err = err
	return n, err
}

// RecoverFromSnapshot implements statemachine.IOnDiskStateMachine. It replaces the state by a streamed one. The new
// database is built beside the old one, which serves reads until CURRENT names the new one. So a recovery can be
// interrupted anywhere and repeated.
func (s *Store) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	if s.live == nil {
		return errClosed
	}
	next := current{number: s.current.number + 1}
	err := s.build(next, r, stop)
	if err == nil {
		err = s.replace(next)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sm.ErrSnapshotStopped):
		return sm.ErrSnapshotStopped
	default:
		return s.fail(err)
	}
}

// build creates a complete and durable database from a snapshot stream.
func (s *Store) build(c current, r io.Reader, stop <-chan struct{}) error {
	path := s.folder.path(c.name())
	if err := s.folder.fs.RemoveAll(path); err != nil {
		return diskFault(err, "cannot remove the leftovers of an interrupted recovery at %s", path)
	}
	if err := s.folder.step("recover create"); err != nil {
		return err
	}
	options := s.pebbleOptions()
	options.DisableWAL = true // an interrupted build is repeated from the beginning
	options.ErrorIfExists = true
	db, err := pebble.Open(path, options)
	if err != nil {
		return diskFault(err, "cannot create database %s", path)
	}
	err = s.load(db, r, stop)
	if err == nil {
		err = s.folder.step("recover flush")
	}
	if err == nil {
		err = diskFault(db.Flush(), "cannot write database %s", path)
	}
	if closeErr := db.Close(); err == nil {
		err = diskFault(closeErr, "cannot close database %s", path)
	}
	if err == nil {
		err = s.folder.step("recover sync")
	}
	if err == nil {
		err = s.folder.syncDir(s.folder.dir)
	}
	return err
}

// load writes the rows of a snapshot stream to a database.
func (s *Store) load(db *pebble.DB, r io.Reader, stop <-chan struct{}) error {
	batch := db.NewBatch()
	defer func() { batch.Close() }()
	commit := func() error {
		if stopped(stop) {
			return sm.ErrSnapshotStopped
		}
		if err := s.folder.step("recover fill"); err != nil {
			return err
		}
		if err := batch.Commit(pebble.NoSync); err != nil {
			return diskFault(err, "cannot write the recovered state")
		}
		batch.Close()
		batch = db.NewBatch()
		return nil
	}
	err := state.ReadSnapshot(r, func(key, value []byte) error {
		if err := batch.Set(key, value, nil); err != nil || batch.Len() < recoverBatch {
			return err
		}
		return commit()
	})
	if err == nil {
		err = commit()
	}
	return err
}

// replace switches to a database that build created. The old one is removed after its last reader is done, or by the
// next Open if the process ends before that.
func (s *Store) replace(c current) error {
	c.created = true
	d, err := s.openDatabase(c)
	if err != nil {
		return err
	}
	old := s.live
	if err := s.swap(c, d); err != nil {
		d.release()
		return err
	}
	old.obsolete.Store(true)
	old.release()
	return nil
}

// swap makes CURRENT name a database, then publishes it.
func (s *Store) swap(c current, d *database) error {
	summary, err := summarize(d)
	if err != nil {
		return err
	}
	if before := s.view.Load(); summary.AppliedIndex < before.Applied && (s.cfg.Restored == 0 || summary.AppliedIndex != s.cfg.Restored) {
		return fault.New(fault.Corrupt, "a snapshot at entry %d cannot replace the state at entry %d", summary.AppliedIndex, before.Applied).
			WithHint(replaceHint)
	}
	if err := s.folder.switchTo(c); err != nil {
		return err
	}
	if err := s.folder.step("recover publish"); err != nil {
		return err
	}
	s.install(c, d, summary)
	return nil
}
