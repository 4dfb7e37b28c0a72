package data

import "context"

// A Reader returns the values of keys. It is a Store or a Reading.
type Reader interface {
	Get(ctx context.Context, key Key) (any, error)
}

// A Reading records what one render or one environment is made of, so that the cache file receives
// only values that were usable. It belongs to one goroutine.
type Reading struct {
	store *Store
	seen  map[Key]Snapshot
}

// NewReading returns a reading that has read nothing.
func (s *Store) NewReading() *Reading { return &Reading{s, map[Key]Snapshot{}} }

// Get is like Store.Get, but repeated reads of a key agree.
func (r *Reading) Get(ctx context.Context, key Key) (any, error) {
	snapshot, seen := r.seen[key]
	if !seen {
		var err error
		if snapshot, err = r.store.snapshot(ctx, key); err != nil {
			return nil, err
		}
		r.seen[key] = snapshot
	}
	return snapshot.Value, nil
}

// Cached reports whether the entries that Get returned for a key came from the cache file.
func (r *Reading) Cached(key Key) bool { return r.seen[key].Cached }

// Accept saves the entries that were read in the cache file.
func (r *Reading) Accept() {
	for _, snapshot := range r.seen {
		if snapshot.Accept != nil {
			snapshot.Accept()
		}
	}
}

// EmptyServices returns the services that were read and had no endpoints.
func (r *Reading) EmptyServices() (keys []Key) {
	for key, snapshot := range r.seen {
		if endpoints, ok := snapshot.Value.([]Endpoint); ok && len(endpoints) == 0 {
			key.Kind = Service // a render can also read it as Instances
			keys = append(keys, key)
		}
	}
	return keys
}
