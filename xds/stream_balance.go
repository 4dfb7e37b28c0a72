package xds

import (
	"context"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/noderpc"
	"supercluster/xds/balance"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// Nodes are the nodes of the region; package region implements it.
type Nodes interface {
	// Alive lists the nodes that can be reached, including this one.
	Alive() []string
	Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error)
}

const (
	// loadTimeout bounds the wait for the load of another node.
	loadTimeout = 5 * time.Second
	// returnWindow is how long after its move a client is turned away once. Envoy takes its servers in turn for all kinds of
	// calls, so its next choice may be this one again.
	returnWindow = 10 * time.Second
)

var errMoved = fault.New(fault.Unavailable, "this server has more than its share of the streams").WithHint("connect to another server")

// movedClients remembers the clients that were moved within returnWindow and have not come back.
type movedClients struct {
	mu sync.Mutex
	at map[uint64]time.Time // by client.key
}

func (m *movedClients) add(c *client, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at == nil {
		m.at = map[uint64]time.Time{}
	}
	m.at[c.key] = now
}

// returns reports whether this is the first stream of a client since its move.
func (m *movedClients) returns(c *client) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, moved := m.at[c.key]
	delete(m.at, c.key)
	return moved
}

// added returns when a client was last added, or the zero time.
func (m *movedClients) added(c *client) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.at[c.key]
}

func (m *movedClients) expire(now time.Time) { m.forgetBefore(now.Add(-returnWindow)) }

func (m *movedClients) forgetBefore(limit time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.at, func(_ uint64, at time.Time) bool { return at.Before(limit) })
}

// HandleLoad serves noderpc.StreamShare. It fails on a node to which no stream should move.
func (s *Server) HandleLoad(context.Context, string, []byte) ([]byte, error) {
	s.mu.Lock()
	load, closed := balance.Load{Streams: len(s.streams), Limit: s.limits.Streams, Started: s.started.UnixNano()}, s.closed
	s.mu.Unlock()
	load.Loading = s.admission.Waiting() > 0
	if closed || !s.synced() || !s.publisher.ready() || !s.canCommit() || s.cfg.Leaderless != nil && s.cfg.Leaderless() > 0 {
		return nil, errNotReady()
	}
	return json.Marshal(load)
}

// loads returns the loads of the ready nodes. Those that do not respond are left out.
func (s *Server) loads(ctx context.Context) map[string]balance.Load {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	all := map[string]balance.Load{}
	for _, node := range s.cfg.Nodes.Alive() {
		var load balance.Load
		if answer, err := s.cfg.Nodes.Call(ctx, node, noderpc.StreamShare, nil); err == nil && json.Unmarshal(answer, &load) == nil {
			all[node] = load
		}
	}
	return all
}

// rebalance moves streams to other nodes whenever this one has more than its share, until ctx ends.
func (s *Server) rebalance(ctx context.Context) {
	planner := balance.NewPlanner(s.cfg.Node)
	for lifecycle.Sleep(ctx, s.limits.Rebalance); ctx.Err() == nil; lifecycle.Sleep(ctx, s.limits.Rebalance) {
		s.moved.expire(time.Now())
		if s.evacuate(ctx) || s.streamCount() == 0 {
			continue
		}
		before := planner.GaveUp()
		s.moveAway(planner.Next(s.loads(ctx)))
		if planner.GaveUp() && !before {
			s.log.Warn("xds: this node has more than its share of the streams, but moving them does not help; check that the bootstraps of proxies list all nodes")
		}
	}
}

// evacuate sends the proxies to the other nodes if only this one cannot commit, for example because its disk has stalled.
// It reports whether that is the case.
func (s *Server) evacuate(ctx context.Context) bool {
	behind := !s.canCommit() && len(s.loads(ctx)) > 0 && !s.canCommit()
	before := s.leftBehind.Swap(behind)
	if behind {
		for _, st := range s.snapshot() {
			if (st.delta || st.session.Load().client.relayed) && (!before || time.Since(st.connected) >= startGrace) {
				st.end(errNotCurrent)
			}
		}
	}
	return behind
}

// moveAway ends up to n streams, chosen at random.
func (s *Server) moveAway(n int) {
	if n == 0 {
		return
	}
	streams := s.snapshot()
	for _, at := range rand.Perm(len(streams)) {
		st := streams[at]
		if session := st.session.Load(); st.grpc.Context().Err() == nil && s.movable(session) {
			s.moved.add(session.client, time.Now())
			st.end(errMoved)
			if n--; n == 0 {
				return
			}
		}
	}
}

// movable reports whether a client can go to another server without losing anything. gRPC clients would return, since they
// prefer the first of their servers. Guests would try their own region before it has recovered.
func (s *Server) movable(session *session) bool {
	c := session.client
	if c.role == ir.RoleGRPC || !session.delta || c.guest != nil {
		return false
	}
	if c.claim.instance != "" {
		// Only this server still has the listener of a sidecar whose instance is deregistered.
		if _, registered := s.cfg.Views.View().Instance(c.namespace.Service(c.claim.service).Instance(c.claim.instance)); !registered {
			return false
		}
	}
	return session.accepting()
}

// accepting reports whether the client has accepted all that it was sent, apart from endpoints in flight. Only this server
// knows what to send to it otherwise.
func (s *session) accepting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	for t := range s.subscriptions {
		if sub := &s.subscriptions[t]; sub.pending && sub.typ != resources.Endpoint || s.acceptance.openRejection(sub) != nil {
			return false
		}
	}
	return true
}
