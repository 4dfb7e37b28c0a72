package standalone

import (
	"bytes"
	"context"
	"slices"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
)

type records map[record.Key]record.Record

// store holds the records of the files and the results of health checks.
type store struct {
	// latest has every commit, and is for the health checks. served is for the proxy, and lags behind during a hold.
	latest, served *views
	// complete, if set, adds to a record of the files what the region has stored for it.
	complete func(*configuration, record.Record) record.Record

	mu       sync.Mutex
	records  records
	held     bool
	unserved registry.Changes
}

func newStore() *store { return &store{latest: newViews(), served: newViews(), records: records{}} }

// hold keeps commits from the proxy until it is called with false.
func (s *store) hold(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = on
	s.commit(nil)
}

// replace makes the store equal to a configuration, except that it does not delete the records that keep selects. It
// returns how many records it changed, and how many it kept.
func (s *store) replace(next *configuration, keep func(record.Key) bool) (changed, kept int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var events []record.Event
	for key := range s.records {
		if next.partial {
			break
		}
		switch {
		case key.Kind == record.KindACMEChallenge, next.continues(s.latest.View(), key):
		case keep(key):
			kept++
		default:
			delete(s.records, key)
			events = append(events, record.Event{Type: record.EventDelete, Record: record.Record{Key: key}})
		}
	}
	for _, r := range next.ordered {
		if s.complete != nil {
			r = s.complete(next, r)
		}
		if old, ok := s.records[r.Key]; !ok || !bytes.Equal(old.Value, r.Value) {
			events = append(events, s.put(r))
		}
	}
	s.commit(events)
	return len(events), kept
}

// differences returns the keys of the records that replace would write or could delete.
func (s *store) differences(next *configuration) map[record.Key]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := map[record.Key]bool{}
	for key := range s.records {
		if !next.partial && key.Kind != record.KindACMEChallenge && key.Kind != record.KindCheckStatus && !next.keys[key] {
			keys[key] = true
		}
	}
	for _, r := range next.ordered {
		if old, ok := s.records[r.Key]; !ok || !bytes.Equal(old.Value, r.Value) {
			keys[r.Key] = true
		}
	}
	return keys
}

// continues reports whether a record of the previous view is still valid. A check that probes something else is a new
// check, and has no status.
func (c *configuration) continues(previous *registry.View, key record.Key) bool {
	if key.Kind != record.KindCheck && key.Kind != record.KindCheckStatus {
		return c.keys[key]
	}
	in, _ := previous.NamespaceNamed(key.Tenant, key.Namespace)
	service, id, check, _ := registry.SplitCheckName(key.Name)
	was, existed := previous.Instance(in.Service(service).Instance(id))
	now, exists := c.view.Instance(in.Service(service).Instance(id))
	if !existed || !exists {
		return false
	}
	named := func(c *pb.Check) bool { return c.GetId() == check }
	i, j := slices.IndexFunc(was.Checks, named), slices.IndexFunc(now.Checks, named)
	return i >= 0 && j >= 0 && registry.SameQuestion(was.Instance, now.Instance, was.Checks[i], now.Checks[j])
}

// writeHealth applies a transaction of registry.CheckStatusOp.
func (s *store) writeHealth(_ context.Context, op record.Op) (record.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if op.Txn == nil || slices.ContainsFunc(op.Txn.Then, func(o record.TxnOp) bool { return o.Type != record.TxnPut || o.Key.Kind != record.KindCheckStatus }) {
		return record.Result{}, fault.New(fault.Unsupported, "only the files can change the configuration")
	}
	for _, c := range op.Txn.Compare {
		if c.Target != record.CompareCreateRevision || s.records[c.Key].CreateRevision != c.Number {
			return record.Result{Status: record.StatusOK, Txn: &record.TxnResult{}}, nil
		}
	}
	var events []record.Event
	for _, o := range op.Txn.Then {
		events = append(events, s.put(record.Record{Key: o.Key, Value: o.Value}))
	}
	s.commit(events)
	return record.Result{Status: record.StatusOK, Revision: s.latest.View().At().Data, Txn: &record.TxnResult{Succeeded: true}}, nil
}

// put stores a record at the revision of the next commit.
func (s *store) put(r record.Record) record.Event {
	revision := s.latest.View().At().Data + 1
	r.CreateRevision, r.ModifyRevision, r.Version = revision, revision, 1
	if old, ok := s.records[r.Key]; ok {
		r.CreateRevision, r.Version = old.CreateRevision, old.Version+1
	}
	s.records[r.Key] = r
	return record.Event{Type: record.EventPut, Record: r}
}

func (s *store) commit(events []record.Event) {
	v := s.latest.View()
	if len(events) > 0 {
		var changes registry.Changes
		v, changes = v.Next([]record.Commit{{Position: record.Position{Shard: record.ShardData, Revision: v.At().Data + 1}, Events: events}})
		s.latest.publish(v, changes)
		s.unserved.Merge(changes)
	}
	if !s.held {
		s.served.publish(v, s.unserved)
		s.unserved = registry.Changes{}
	}
}

// views passes views to one follower.
type views struct {
	wake chan struct{}

	mu      sync.Mutex
	view    *registry.View
	pending registry.Changes
}

func newViews() *views {
	return &views{wake: make(chan struct{}, 1), view: registry.Empty(RegionName), pending: registry.Changes{All: true}}
}

func (f *views) publish(v *registry.View, c registry.Changes) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.view = v
	f.pending.Merge(c)
	lifecycle.Wake(f.wake)
}

// View returns the newest view.
func (f *views) View() *registry.View {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.view
}

// Follow calls fn with the newest view and the changes since its last call, until ctx ends.
func (f *views) Follow(ctx context.Context, fn func(*registry.View, registry.Changes) error) error {
	for lifecycle.Await(ctx, f.wake) {
		f.mu.Lock()
		v, c := f.view, f.pending
		f.pending = registry.Changes{}
		f.mu.Unlock()
		if err := fn(v, c); err != nil {
			return err
		}
	}
	return nil
}
