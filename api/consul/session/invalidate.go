package session

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/tasks/following"
	"supercluster/region/record"
	"supercluster/region/state"
)

const (
	// actor is the writer of the revisions in which sessions are invalidated.
	actor = "session invalidation"
	// sweepEvery is how often failed invalidations are repeated and the servers are checked.
	sweepEvery = time.Second
	// serverGrace is for how long a server must be missing, because the list of servers lags behind the commits.
	serverGrace = 10 * time.Second
	// endAtOnce bounds the invalidations in flight, so that other writes get their turn.
	endAtOnce      = 256
	proposeTimeout = 5 * time.Second
)

type keySet map[record.Key]struct{}

// monitor is the sessions of the region, by what they require. One goroutine uses it.
type monitor struct {
	*Sessions
	required map[record.Key]requirements
	// dependents has the sessions that require each record, and each server by its name alone.
	dependents map[record.Key]keySet
	servers    map[string]time.Time // when each server with sessions was last a member
	// failed has the sessions that must end. They stay there until they have, even if their checks recover.
	failed keySet
	swept  time.Time
	checks *sessionChecks
	// grouped has the sessions in the group. Those of other regions have an empty origin.
	grouped map[record.Key]*origin
	// retryChecks is when to write the status of session checks again after a failure.
	retryChecks time.Time
}

// Run ends the sessions whose node or checks are removed or turn critical, until ctx ends. Every server runs it, so
// that a change of leader hides no failure. The first to propose the end of a session wins.
func (s *Sessions) Run(ctx context.Context) error {
	m := &monitor{Sessions: s, failed: keySet{}}
	for s.cfg.Region != nil {
		from, err := m.load()
		if err == nil {
			err = s.cfg.Region.Follow(following.Lazy(ctx), from, sweepEvery, func(commits []record.Commit, at record.Positions) error {
				if err := m.step(ctx, commits); err != nil {
					return err
				}
				return m.updateChecks(ctx, at.Data)
			})
		}
		if err != nil && ctx.Err() == nil && !fault.Is(err, fault.Unavailable) && !fault.Is(err, fault.Compacted) {
			s.cfg.Log.Warn("cannot follow the checks of sessions; retrying", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(sweepEvery / 4):
		}
	}
	<-ctx.Done()
	return nil
}

// load reads all sessions and session checks, and returns the positions of that state.
func (m *monitor) load() (record.Positions, error) {
	rows, release, err := m.cfg.Region.Pin()
	if err != nil {
		return record.Positions{}, err
	}
	defer release()
	m.required, m.dependents, m.servers = map[record.Key]requirements{}, map[record.Key]keySet{}, map[string]time.Time{}
	m.checks, m.grouped = newSessionChecks(), map[record.Key]*origin{}
	if err := state.Load(rows, []record.Kind{record.KindCheck}, func(r record.Record) error { m.checks.observe(&r, false); return nil }); err != nil {
		return record.Positions{}, err
	}
	if err := state.Load(rows, []record.Kind{record.KindSession}, func(r record.Record) error { return m.add(rows, &r) }); err != nil {
		return record.Positions{}, err
	}
	return state.PositionsOf(rows)
}

// keys returns the keys in dependents under which a session is listed.
func (r *requirements) keys(session record.Key) (keys []record.Key) {
	add := func(kind record.Kind, name string) {
		k := session
		k.Kind, k.Name = kind, name
		keys = append(keys, k)
	}
	if r.Server != "" {
		keys = append(keys, record.Key{Name: r.Server})
	} else {
		add(record.KindInstance, r.Node)
	}
	for _, name := range r.Checks {
		add(record.KindCheck, name)
		add(record.KindCheckStatus, name)
	}
	return keys
}

// add starts to monitor a session. What it requires may have failed since its creation was checked.
func (m *monitor) add(rows state.Reader, rec *record.Record) error {
	s, err := decode(rec)
	if err != nil {
		return err
	}
	m.checks.addSession(rec.Key, s)
	return m.require(rows, rec, s)
}

// require lists a session under what it requires, and fails it if that has failed.
func (m *monitor) require(rows state.Reader, rec *record.Record, s *stored) error {
	m.required[rec.Key] = s.Requires
	for _, k := range s.Requires.keys(rec.Key) {
		if m.dependents[k] == nil {
			m.dependents[k] = keySet{}
		}
		if m.dependents[k][rec.Key] = struct{}{}; k.Kind == 0 {
			m.servers[k.Name] = time.Now()
			continue
		}
		required, found, err := state.Get(rows, k, 0)
		if err != nil {
			return err
		}
		if !found || failing(&required) && !m.checks.predates(&required, rec.Key, rec.CreateRevision) {
			m.failed[rec.Key] = struct{}{}
		}
	}
	return nil
}

func (m *monitor) remove(session record.Key) {
	m.forget(session)
	delete(m.failed, session)
}

func (m *monitor) forget(session record.Key) {
	requires := m.required[session]
	for _, k := range requires.keys(session) {
		if delete(m.dependents[k], session); len(m.dependents[k]) == 0 {
			delete(m.dependents, k)
		}
	}
	delete(m.required, session)
}

// failing reports whether a record is the status of a critical check.
func failing(r *record.Record) bool {
	if r.Key.Kind != record.KindCheckStatus {
		return false
	}
	status := &pb.CheckStatus{}
	return proto.Unmarshal(r.Value, status) != nil || critical(status)
}

func (m *monitor) fail(required record.Key) {
	for session := range m.dependents[required] {
		m.failed[session] = struct{}{}
	}
}

func (m *monitor) step(ctx context.Context, commits []record.Commit) error {
	before, now := len(m.failed), time.Now()
	sweeps := now.Sub(m.swept) >= sweepEvery
	if sweeps || m.endangersGroup(commits) {
		m.followGroup(ctx)
	}
	for i := range commits {
		for j := range commits[i].Events {
			if err := m.apply(&commits[i].Events[j], commits[i].Position.Revision); err != nil {
				return err
			}
		}
	}
	if sweeps {
		m.swept = now
		m.checkServers(now)
	} else if len(m.failed) == before {
		return nil
	}
	m.endFailed(ctx)
	return nil
}

func (m *monitor) apply(e *record.Event, revision uint64) error {
	m.checks.observe(&e.Record, e.Type == record.EventDelete)
	switch k := e.Record.Key; {
	case k.Kind == record.KindSession && e.Type == record.EventDelete:
		m.remove(k)
		m.checks.removeSession(k, revision)
	case k.Kind == record.KindSession:
		rows, release, err := m.cfg.Region.Pin()
		if err != nil {
			return err
		}
		defer release()
		return m.add(rows, &e.Record)
	case k.Kind != record.KindKV && len(m.dependents[k]) > 0 && (e.Type == record.EventDelete || failing(&e.Record)):
		for session := range m.dependents[k] {
			if from := m.grouped[session]; from != nil && revision <= from.Revision {
				continue
			}
			if e.Type == record.EventDelete || !m.checks.predates(&e.Record, session, 0) {
				m.failed[session] = struct{}{}
			}
		}
	}
	return nil
}

// checkServers fails the sessions on servers that have been removed from the region.
func (m *monitor) checkServers(now time.Time) {
	if len(m.servers) == 0 {
		return
	}
	members := m.cfg.Servers()
	for name, seen := range m.servers {
		switch k := (record.Key{Name: name}); {
		case len(m.dependents[k]) == 0:
			delete(m.servers, name)
		case len(members) == 0 || slices.ContainsFunc(members, func(s wire.Server) bool { return s.Name == name }):
			m.servers[name] = now
		case now.Sub(seen) > serverGrace:
			m.fail(k)
		}
	}
}

// endFailed ends the failed sessions, until a proposal fails.
func (m *monitor) endFailed(ctx context.Context) {
	for batch := range slices.Chunk(slices.Collect(maps.Keys(m.failed)), endAtOnce) {
		var proposals sync.WaitGroup
		ended := make([]bool, len(batch))
		for i, session := range batch {
			proposals.Go(func() { ended[i] = m.end(ctx, session) })
		}
		proposals.Wait()
		for i, session := range batch {
			if ended[i] {
				delete(m.failed, session)
			}
		}
		if slices.Contains(ended, false) {
			return
		}
	}
}

// end reports whether a session is gone.
func (s *Sessions) end(ctx context.Context, session record.Key) bool {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	store, lease, err := s.leaseOf(session)
	if err != nil {
		return false
	}
	_, err = store.Propose(ctx, record.Op{Type: record.OpRevoke, Revoke: &record.Revoke{Lease: lease, Writer: record.Writer{Actor: actor}}})
	if err == nil {
		s.invalidated.Add(ctx, 1)
		s.cfg.Log.Info("invalidated a session because its node or a check failed or was removed", "session", session.Name)
	}
	return err == nil || fault.Is(err, fault.NotFound)
}
