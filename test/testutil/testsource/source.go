// Package testsource is an in-memory data.Source for the tests of the agent. It is safe for
// concurrent use.
package testsource

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"supercluster/agent/data"
	"supercluster/internal/base/fault"
)

// Source holds entries, services, flags and secrets.
type Source struct {
	mu       sync.Mutex
	entries  map[string]string
	values   map[data.Key]any
	failures map[string]error
	open     map[data.Key]func()
}

// New returns a source with some entries, and a store that reads it. An entry that is valid JSON
// is structured.
func New(t *testing.T, entries map[string]string) (*Source, *data.Store) {
	s := &Source{entries: map[string]string{}, values: map[data.Key]any{}, failures: map[string]error{}, open: map[data.Key]func(){}}
	for name, text := range entries {
		s.Put(name, text)
	}
	store := data.NewStore(s.subscribe)
	t.Cleanup(store.Close)
	return s, store
}

func (s *Source) change(apply func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	apply()
	for _, changed := range s.open {
		changed()
	}
}

// Put writes an entry.
func (s *Source) Put(name, text string) { s.change(func() { s.entries[name] = text }) }

// Delete removes an entry.
func (s *Source) Delete(name string) { s.change(func() { delete(s.entries, name) }) }

// Set sets the value of a service, a flag or a secret.
func (s *Source) Set(key data.Key, value any) { s.change(func() { s.values[key] = value }) }

// Fail makes new subscriptions to a name fail, until it is called with nil. It announces no change.
func (s *Source) Fail(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failures[name] = err
}

// Open returns the sorted names of the open subscriptions.
func (s *Source) Open() (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.open {
		names = append(names, key.Name)
	}
	slices.Sort(names)
	return names
}

func (s *Source) subscribe(_ context.Context, key data.Key, changed func()) (data.Handle, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.failures[key.Name]; err != nil {
		return data.Handle{}, err
	}
	s.open[key] = changed
	return data.Handle{
		Get: func() (any, error) {
			if value := s.get(key); value != nil {
				return value, nil
			}
			return nil, fault.New(fault.NotFound, "secret %q does not exist", key.Name)
		},
		Close: func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.open, key)
		},
	}, nil
}

// get returns nil for a missing secret.
func (s *Source) get(key data.Key) any {
	s.mu.Lock()
	defer s.mu.Unlock()
	if value, found := s.values[key]; found {
		return value
	}
	switch key.Kind {
	case data.Secret:
		return nil
	case data.Service:
		return []data.Endpoint{}
	case data.Flag:
		return data.Evaluator(func(map[string]any) (any, bool) { return nil, false })
	}
	entries := map[string]any{}
	for name, text := range s.entries {
		if key.Kind == data.Prefix && strings.HasPrefix(name, key.Name) || key.Kind == data.Entries && slices.Contains(key.Names(), name) {
			entries[name] = text
			if value, err := data.Decode([]byte(text)); err == nil && !key.Raw {
				entries[name] = value
			}
		}
	}
	return entries
}
