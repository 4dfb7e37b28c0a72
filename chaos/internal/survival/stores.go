package survival

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/region/record"
)

// The stores, each with its own history. The last one is also the name of its namespace.
const (
	keyStore    = "keys"
	configStore = "config"
	movingStore = "moving"
)

// probeName is a record that no client uses.
const probeName = "probe"

// store is the keys or the config entries of a namespace.
type store struct {
	world *world
	name  string
}

// access is a store as one server offers it.
type access interface {
	drive.Server
	// list reads at a level, or linearizably at the home if it is unspecified.
	list(ctx context.Context, prefix string, level pb.Consistency) (map[string]string, error)
}

// StoreName implements drive.Store.
func (s *store) StoreName() string { return s.name }

func (s *store) at(one *server) access {
	switch s.name {
	case keyStore:
		return keys{one, unused{}}
	case configStore:
		return configs{server: one, namespace: "default"}
	default:
		return configs{server: one, namespace: movingStore}
	}
}

// Serving returns all servers, because a client does not know which of them run.
func (s *store) Serving() (all []drive.Server) {
	for _, one := range s.world.servers {
		all = append(all, s.at(one))
	}
	return all
}

// prefix begins the keys of the clients.
func (s *store) prefix() string { return drive.ConfigKey + s.name + "/" }

// probe writes through a server, and returns the revision.
func (s *store) probe(ctx context.Context, via *server) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	step := history.Step{Do: history.DoPut, Key: drive.ConfigKey + probeName, Value: fmt.Sprint(s.world.run.Log.Now())}
	_, revision, err := s.at(via).Write(ctx, &drive.Write{Call: &history.Call{Steps: []history.Step{step}}})
	return revision, err
}

// mark repeats a probe until it succeeds.
func (s *store) mark(ctx context.Context) (revision uint64, err error) {
	err = await(ctx, resumeWithin, "a write", func(ctx context.Context) (err error) {
		revision, err = s.probe(ctx, s.world.servers[0])
		return err
	})
	return revision, err
}

// Now returns where watches begin.
func (s *store) Now(context.Context) (record.Positions, error) {
	return record.Positions{Data: s.world.origin}, nil
}

// State reads the records of the clients. Its revision is that of a probe, so that watches receive an event with it.
func (s *store) State(ctx context.Context) (*history.State, error) {
	revision, err := s.mark(ctx)
	if err != nil {
		return nil, err
	}
	if s.name == movingStore {
		revision = 0 // it has no watches
	}
	values, err := s.read(ctx, s.world.servers[0], pb.Consistency_CONSISTENCY_UNSPECIFIED)
	state := &history.State{Revision: revision}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		state.Entries = append(state.Entries, history.Entry{Key: key, Value: values[key]})
	}
	return state, err
}

func (s *store) read(ctx context.Context, via *server, level pb.Consistency) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, askFor)
	defer cancel()
	return s.at(via).list(ctx, s.prefix(), level)
}

// Digests compares the local state of every server with a linearizable read.
func (w *world) Digests(ctx context.Context) (differs string) {
	for _, s := range w.stores {
		digest := func(of string, via *server, level pb.Consistency) (string, error) {
			values, err := s.read(ctx, via, level)
			text := fmt.Sprintf("%x of %d", sha256.Sum256(fmt.Append(nil, values)), len(values))
			if err != nil {
				text = err.Error()
			}
			w.run.Log.Add(history.Line{Type: history.Digests, Region: of, Digest: &history.Digest{Source: s.name, Digest: text}})
			return text, err
		}
		want, err := digest(s.name, w.servers[0], pb.Consistency_CONSISTENCY_UNSPECIFIED)
		if err != nil {
			return err.Error()
		}
		for _, one := range w.servers {
			if got, _ := digest(one.Name(), one, pb.Consistency_CONSISTENCY_LOCAL); got != want {
				differs = fmt.Sprintf("%s of %s: %s, want %s", s.name, one.Name(), got, want)
			}
		}
	}
	return differs
}

// onlyClients reduces a message of a watch to the changes that clients have made in a store.
func onlyClients(m history.Watch, store string) history.Watch {
	changes := m.Changes
	m.Changes = nil
	for _, c := range changes {
		if strings.HasPrefix(c.Key, store+"/") {
			m.Changes = append(m.Changes, history.Change{Key: drive.ConfigKey + c.Key, Value: c.Value, Deleted: c.Deleted})
		}
	}
	if m.Event == history.WatchEvent && m.Changes == nil {
		m.Event = history.WatchProgress
	}
	return m
}

// unused has the methods of drive.Server that the plans of this tier never call.
type unused struct{}

func (unused) Lookup(context.Context, string, string) (*drive.Found, error) {
	return nil, fmt.Errorf("the tier has no lookups")
}

func (unused) Newest(context.Context) uint64 { return 0 }
