package memregion

import (
	"context"
	"slices"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
)

// localAge is the age that local reads report, so that tests can tell them from linearizable reads.
const localAge = time.Millisecond

func (r *Region) summary() state.Summary {
	s, err := state.Summarize(r.rows)
	r.check(err)
	return s
}

func (r *Region) freshness(level record.Level) record.Freshness {
	at, err := state.PositionsOf(r.rows)
	r.check(err)
	if level == record.LevelLinearizable {
		return record.Freshness{Positions: at}
	}
	return record.Freshness{Positions: at, AgeNanos: int64(localAge)}
}

// Freshness returns the position and age of a local read.
func (r *Region) Freshness() record.Freshness {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.freshness(record.LevelLocal)
}

// Linearize returns the current position.
func (r *Region) Linearize(context.Context) (record.Positions, error) {
	return r.Freshness().Positions, nil
}

// Pin returns a snapshot of the store.
func (r *Region) Pin() (rows state.Reader, release func(), err error) {
	return r.Rows(), func() {}, nil
}

// Get reads a record at a revision, or the newest version if that is 0.
func (r *Region) Get(_ context.Context, k record.Key, revision uint64, l record.Level) (record.Record, bool, record.Freshness, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec, found, err := state.Get(r.rows, k, revision)
	return rec, found, r.freshness(l), err
}

// Range reads records in key order.
func (r *Region) Range(_ context.Context, rng record.Range, revision uint64, l record.Level) (record.RangeResult, record.Freshness, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	result, err := state.ReadRange(r.rows, rng, revision)
	return result, r.freshness(l), err
}

// History reads the versions of a record, newest first.
func (r *Region) History(_ context.Context, k record.Key, limit int) ([]record.Record, record.Freshness, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	versions, err := state.History(r.rows, k, limit)
	return versions, r.freshness(record.LevelLinearizable), err
}

// Load calls fn with the live records of some kinds in one snapshot, and returns its position.
func (r *Region) Load(_ context.Context, fn func(record.Record) error, kinds ...record.Kind) (record.Positions, error) {
	rows := r.Rows()
	if err := state.Load(rows, kinds, fn); err != nil {
		return record.Positions{}, err
	}
	return state.PositionsOf(rows)
}

// Records returns the live records of some kinds.
func (r *Region) Records(kinds ...record.Kind) []record.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.records(kinds)
}

func (r *Region) records(kinds []record.Kind) (all []record.Record) {
	r.check(state.Load(r.rows, kinds, func(rec record.Record) error {
		rec.Value = slices.Clone(rec.Value)
		all = append(all, rec)
		return nil
	}))
	return all
}
