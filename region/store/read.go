package store

import (
	"context"

	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// Published returns the position that readers see; false before Open and after Close.
func (s *Store) Published() (Published, bool) {
	v := s.view.Load()
	if v == nil {
		return Published{}, false
	}
	return v.Published, true
}

// Summary returns the counters and positions of the published state.
func (s *Store) Summary() (state.Summary, error) {
	v, err := s.acquire()
	if err != nil {
		return state.Summary{}, err
	}
	defer v.release()
	return v.readSummary()
}

// Hash returns the hash of the logical state and the log index that it belongs to.
func (s *Store) Hash() (hash [32]byte, applied uint64, err error) {
	v, err := s.acquire()
	if err != nil {
		return hash, 0, err
	}
	defer v.release()
	err = v.read(func(r *reader) error {
		hash, err = state.Hash(r)
		return err
	})
	return hash, v.Applied, err
}

// Wait waits until readers see the log entry with an index.
func (s *Store) Wait(ctx context.Context, index uint64) error {
	for {
		changed := s.applied.wait()
		v := s.view.Load()
		if v == nil {
			return errClosed
		}
		if v.Applied >= index {
			return nil
		}
		if !lifecycle.Await(ctx, changed) {
			return context.Cause(ctx)
		}
	}
}

// Get reads one record at a revision, 0 for the newest, and returns the positions of the read.
func (s *Store) Get(k record.Key, revision uint64) (record.Record, bool, record.Positions, error) {
	if revision == 0 {
		if rec, found, at, ok := s.cached(k); ok {
			return rec, found, at, nil
		}
	}
	v, err := s.acquire()
	if err != nil {
		return record.Record{}, false, record.Positions{}, err
	}
	defer v.release()
	var rec record.Record
	var found bool
	err = v.read(func(r *reader) error {
		rec, found, err = state.Get(&cachingReader{reader: r, cache: s.cache, sequence: v.sequence}, k, revision)
		return err
	})
	return rec, found, v.Positions, err
}

// cached returns the newest version from memory. It needs no snapshot: the row's revision shows whether it belongs to
// the view.
func (s *Store) cached(k record.Key) (rec record.Record, found bool, at record.Positions, ok bool) {
	v := s.view.Load()
	if v == nil {
		return rec, false, at, false
	}
	var buf [192]byte
	h := s.cache.get(record.AppendVersionPrefix(buf[:0], k))
	if h == nil || h.revision > v.Positions.Of(k.Shard) {
		s.cache.misses.Add(1)
		return rec, false, at, false
	}
	rec.Key, rec.ModifyRevision = k, h.revision
	if _, err := record.DecodeVersion(h.value, &rec); err != nil {
		return rec, false, at, false // the read from disk returns the error
	}
	s.cache.hits.Add(1)
	if rec.Deleted {
		return record.Record{}, false, v.Positions, true
	}
	return rec, true, v.Positions, true
}

// cachingReader is a reader that caches the newest versions that it reads.
type cachingReader struct {
	*reader
	cache    *versionCache
	sequence uint64
}

// First implements state.Reader.
func (f *cachingReader) First(from, to []byte) (key, value []byte, found bool, err error) {
	key, value, found, err = f.reader.First(from, to)
	if prefix := versionsOf(from, to); found && prefix != nil && len(from) == len(prefix) {
		f.cache.fill(newLatestRow(key, value), f.sequence)
	}
	return key, value, found, err
}

// Range reads records in key order at a revision, 0 for the newest.
func (s *Store) Range(rng record.Range, revision uint64) (result record.RangeResult, at record.Positions, err error) {
	at, err = s.readView(func(r *reader) error {
		result, err = state.ReadRange(r, rng, revision)
		return err
	})
	return result, at, err
}

// History reads the stored versions of a record, newest first, including tombstones. With limit 0 it reads all.
func (s *Store) History(k record.Key, limit int) (versions []record.Record, at record.Positions, err error) {
	at, err = s.readView(func(r *reader) error {
		versions, err = state.History(r, k, limit)
		return err
	})
	return versions, at, err
}

// Load calls fn with every live record of some kinds, in key order, from one consistent state, and returns its
// positions.
func (s *Store) Load(ctx context.Context, kinds []record.Kind, fn func(record.Record) error) (record.Positions, error) {
	return s.readView(func(r *reader) error {
		return state.Load(r, kinds, func(rec record.Record) error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if s.view.Load() == nil {
				return errClosed // Close waits for readers to finish
			}
			return fn(rec)
		})
	})
}

// readView runs fn on the published state and returns its positions.
func (s *Store) readView(fn func(r *reader) error) (record.Positions, error) {
	v, err := s.acquire()
	if err != nil {
		return record.Positions{}, err
	}
	defer v.release()
	return v.Positions, v.read(fn)
}

// Busy reports whether a flush or compaction is running, which uses disk and processor. Bulk work should pause longer
// then.
func (s *Store) Busy() bool { return s.writing.Load() > 0 }

// Pin returns the published rows, which do not change until release is called.
func (s *Store) Pin() (rows state.Reader, release func(), err error) {
	v, err := s.acquire()
	if err != nil {
		return nil, nil, err
	}
	r := v.reader()
	return r, func() {
		if err := r.close(); err != nil {
			v.database.log.Error("a state reader did not close cleanly", "error", err)
		}
		v.release()
	}, nil
}

// Changed returns a channel that is closed when the next view is published.
func (s *Store) Changed() <-chan struct{} { return s.applied.wait() }

// OverridesChanged returns a data revision after which no published commit has changed an override.
// It lets readers look for overrides in a view that is behind the store.
func (s *Store) OverridesChanged() uint64 { return s.overridden.Load() }

// mayHaveOverrides reports whether a database retains any version of an override, or cannot be read.
func mayHaveOverrides(d *database) bool {
	r := &reader{rows: d}
	found, err := retains(r, record.KindOverride)
	return r.close() != nil || err != nil || found
}

// retains reports whether any version of a kind is stored. It reads at most two rows of each namespace.
func retains(r state.Reader, kind record.Kind) (bool, error) {
	from, to := []byte{record.SpaceVersions}, []byte{record.SpaceVersions + 1}
	for {
		key, _, found, err := r.First(from, to)
		if err != nil || !found {
			return false, err
		}
		switch k, _, err := record.DecodeVersionKey(key); {
		case err != nil:
			return false, err
		case k.Kind == kind:
			return true, nil
		case k.Kind < kind:
			from, _ = record.RangeBounds(record.Range{Shard: k.Shard, Tenant: k.Tenant, Namespace: k.Namespace, Kind: kind})
		default:
			_, from = record.NamespaceBounds(k.Shard, k.Tenant, k.Namespace)
		}
	}
}

func (s *Store) noteOverrides(commits []record.Commit) {
	for i := range commits {
		for j := range commits[i].Events {
			if commits[i].Events[j].Record.Key.Kind == record.KindOverride {
				s.overridden.Store(commits[i].Position.Revision)
			}
		}
	}
}
