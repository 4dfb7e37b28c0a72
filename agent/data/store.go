package data

import (
	"context"
	"sync"

	"supercluster/internal/base/lifecycle"
)

// Store shares the handles of a Source between readers.
type Store struct {
	source  Source
	changed chan struct{}

	mu    sync.Mutex
	slots map[Key]*slot
}

// slot is a handle that is open, or the attempt to open it.
type slot struct {
	once   sync.Once
	handle Handle
	err    error
}

// NewStore returns an empty store.
func NewStore(source Source) *Store {
	return &Store{source: source, changed: make(chan struct{}, 1), slots: map[Key]*slot{}}
}

// Changed receives a value after one or more keys have changed.
func (s *Store) Changed() <-chan struct{} { return s.changed }

func (s *Store) notify() { lifecycle.Wake(s.changed) }

// Get returns the current value of a key. If the key cannot be loaded, Get returns the same error
// until the next call of Retain.
func (s *Store) Get(ctx context.Context, key Key) (any, error) {
	snapshot, err := s.snapshot(ctx, key)
	return snapshot.Value, err
}

func (s *Store) snapshot(ctx context.Context, key Key) (Snapshot, error) {
	s.mu.Lock()
	at := s.slots[key]
	if at == nil {
		at = &slot{}
		s.slots[key] = at
	}
	s.mu.Unlock()
	at.once.Do(func() { at.handle, at.err = s.source(ctx, key, s.notify) })
	if at.err != nil {
		return Snapshot{}, at.err
	}
	if at.handle.Stage != nil {
		return at.handle.Stage()
	}
	value, err := at.handle.Get()
	return Snapshot{Value: value}, err
}

// Retain closes the handles of all other keys, and forgets failed loads. It must not run
// concurrently with Get.
func (s *Store) Retain(keys map[Key]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, at := range s.slots {
		if at.err == nil && keys[key] {
			continue
		}
		if at.err == nil {
			at.handle.Close()
		}
		delete(s.slots, key)
	}
}

// Close closes all handles.
func (s *Store) Close() { s.Retain(nil) }
