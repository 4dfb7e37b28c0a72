// Package memregion provides an in-memory region for unit tests. It runs the real state machine and builds the real view,
// without Raft or a disk, and must not link either. Use testnode to test against a complete region.
//
// A write is visible to reads and in the view when it returns. A Region starts no goroutines, so it works in virtual time.
// It is safe for concurrent use. A test that needs other behavior embeds a Region and overrides a method.
package memregion

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
	"supercluster/upgrade/floor"
)

// TB is the part of testing.TB that *rapid.T also has.
type TB interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// Config configures a Region. All fields are optional.
type Config struct {
	// Name and ID identify the region. They default to dc1 and {1}.
	Name string
	ID   [16]byte
	// Level is the initial feature level, by default floor.Level. An operation that needs a higher level raises it.
	Level uint32
	// Now is the clock for log entries. It defaults to time.Now.
	Now func() time.Time
	// Blank leaves the store empty: it has no identity, and no default tenant or namespace.
	Blank bool
	// RowsOnly disables the view and the commit stream, which saves time and memory in large simulations.
	RowsOnly bool
}

// Region is the replicated store of a region, with its view.
type Region struct {
	t    TB
	cfg  Config
	view atomic.Pointer[registry.View]

	mu          sync.Mutex
	rows        *state.Memory
	index       uint64
	commits     []record.Commit
	changed     chan struct{}
	followers   map[*registry.Changes]struct{}
	interceptor Interceptor
	leader      string
	elected     chan struct{}
}

// New returns the region dc1, with the default tenant and namespace.
func New(t TB) *Region {
	t.Helper()
	return NewWith(t, Config{})
}

// NewWith returns a region with the given configuration.
func NewWith(t TB, cfg Config) *Region {
	t.Helper()
	cfg.Name, cfg.ID = cmp.Or(cfg.Name, "dc1"), cmp.Or(cfg.ID, [16]byte{1})
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	r := &Region{
		t: t, cfg: cfg, changed: make(chan struct{}), followers: map[*registry.Changes]struct{}{},
		leader: Node, elected: make(chan struct{}),
	}
	r.Restore(state.NewMemory())
	if !cfg.Blank {
		r.Do(record.Op{Type: record.OpIdentity, Identity: &record.Identity{RegionID: cfg.ID, Name: cfg.Name}})
	}
	r.Do(record.Op{Type: record.OpRaise, Raise: &record.Raise{Level: cmp.Or(cfg.Level, floor.Level)}})
	return r
}

// Rows returns a snapshot of the store.
func (r *Region) Rows() *state.Memory {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rows.Snapshot()
}

// Restore replaces the store with a copy of rows, rebuilds the view, and discards the commit stream.
func (r *Region) Restore(rows *state.Memory) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rows, r.commits = rows.Snapshot(), nil
	s := r.summary()
	r.index = max(r.index, s.AppliedIndex)
	if !r.cfg.RowsOnly {
		r.view.Store(registry.Build(r.cfg.Name, s.Positions, slices.Values(r.records(registry.Kinds()))))
	}
	r.notify(registry.Changes{All: true})
}

// EditHead changes the head row of the store, for example to lower the feature level.
func (r *Region) EditHead(edit func(*record.Head)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.editHead(edit)
}

func (r *Region) editHead(edit func(*record.Head)) {
	row, _, err := r.rows.Get(record.HeadKey())
	r.check(err)
	head, err := record.DecodeHead(row)
	r.check(err)
	edit(&head)
	r.check(r.rows.Set(record.HeadKey(), record.AppendHead(nil, &head)))
}

// check reports an error that would stop a real node. Any goroutine can call it.
func (r *Region) check(err error) {
	if err != nil {
		r.t.Errorf("the store of region %s has failed: %v", r.cfg.Name, err)
	}
}
