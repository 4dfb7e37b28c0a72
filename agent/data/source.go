// Package data provides the entries, flags, endpoints and secrets that templates and environments are
// made of.
//
// A Store opens a handle the first time that a key is read, and keeps it until the key is no longer
// used. It returns complete data or an error, never a placeholder. A Store is safe for concurrent
// use, and the values that it returns must not be modified.
package data

import (
	"context"
	"strings"
)

// Kind is the type of data that a Key selects.
type Kind int

const (
	// Entries selects config entries by name. The value is a map[string]any of those that exist.
	Entries Kind = iota
	// Prefix selects config entries by prefix. The value is a map[string]any by full name.
	Prefix
	// Service selects the endpoints of a service. The value is a []Endpoint.
	Service
	// Flag selects a feature flag. The value is an Evaluator.
	Flag
	// Secret selects the current version of a secret. The value is a Fields.
	Secret
	// Instances is like Service, but the endpoints have tags and metadata.
	Instances
	// Services selects the services of the namespace. The value is a []client.ListedService.
	Services
)

// MaxNames is the number of entries that one Key can select.
const MaxNames = 64

// Key identifies data that changes as a unit.
type Key struct {
	Kind Kind
	// Name is a name or a prefix. For Entries, it has one name per line.
	Name string
	// Raw selects the stored text of entries instead of their decoded values.
	Raw bool
	// Port, Tag and Zone are the options of a service lookup.
	Port, Tag, Zone string
}

// Named returns the key of up to MaxNames entries, which are read at one revision.
func Named(raw bool, names ...string) Key {
	return Key{Kind: Entries, Name: strings.Join(names, "\n"), Raw: raw}
}

// Names returns the names of a key of the kind Entries.
func (k Key) Names() []string { return strings.Split(k.Name, "\n") }

// An Evaluator returns the value of a flag for a context, or false if the flag does not exist.
type Evaluator func(attributes map[string]any) (any, bool)

// Handle is an open subscription.
type Handle struct {
	// Get returns the current value. It fails if a part of the value is unusable.
	Get   func() (any, error)
	Close func()
	// Stage, if set, replaces Get for a value that must be accepted before it is cached.
	Stage func() (Snapshot, error)
}

// Snapshot is the value of a key at one time.
type Snapshot struct {
	Value any
	// Cached is set if the value came from the cache file.
	Cached bool
	// Accept, if set, saves the value in the cache file.
	Accept func()
}

// A Source subscribes to a key, and returns when the first value has arrived or its timeout has
// passed. It calls changed after each later change. ctx limits only the first load.
type Source func(ctx context.Context, key Key, changed func()) (Handle, error)
