package limits

import (
	"context"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// members returns the nodes that keys are spread over, this one included.
func (s *Service) members() ([]string, error) {
	others, majority := s.cfg.Nodes.Connected()
	if !majority {
		return nil, fault.New(fault.Unavailable, "this server cannot reach a majority of its region, so it cannot count requests").WithHint("retry on another server")
	}
	return append(slices.Clip(others), s.cfg.Node), nil
}

// ownersOf returns the owner of a key and its successor, which is empty with one node. A node that leaves moves only its own keys.
func ownersOf(k key, nodes []string) (owner, next string) {
	var first, second uint64
	var room [96]byte
	for _, node := range nodes {
		switch score := xxhash.Sum64(append(append(room[:0], k[:]...), node...)); {
		case score >= first:
			owner, next, first, second = node, owner, score, first
		case score >= second:
			next, second = node, score
		}
	}
	return owner, next
}

// submit sends a question about a key to a node, which may be this one. The caller holds t.mu, so that questions about a key stay in order.
// done is called once, with t.mu held; nil drops the answer.
func (s *Service) submit(node string, t *table, k key, a *pb.CounterAsk, done func(reply)) {
	if done == nil {
		done = func(reply) {}
	}
	if node == s.cfg.Node {
		done(reply{CounterGrant: s.grant(node, t, k, a), epoch: s.epoch})
		return
	}
	a.Rule, a.Key = t.text, k[:]
	if err := s.outbox.add(node, pending{a, t, done}); err != nil {
		done(reply{err: err})
	}
}

// Handle answers a node that takes this one for the owner of some keys.
func (s *Service) Handle(_ context.Context, from string, payload []byte) ([]byte, error) {
	var in pb.CounterAsks
	if err := proto.Unmarshal(payload, &in); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot decode a limit request")
	}
	all, heirs := make([]charge, len(in.GetAsks())), []charge(nil)
	for n, a := range in.GetAsks() {
		if len(a.GetKey()) != len(key{}) {
			return nil, fault.New(fault.Invalid, "invalid limit key of %d bytes", len(a.GetKey()))
		}
		t, err := s.tableOf(a.GetRule(), func(string) error { return nil }) // the node that the proxy asked has decided
		if err != nil {
			return nil, err
		}
		if all[n] = (charge{t, key(a.GetKey()), a.GetNeed()}); a.GetNeed() > 0 && t.rule.IsRate() {
			heirs = append(heirs, all[n])
		}
	}
	s.inherit(heirs)
	out := &pb.CounterGrants{Epoch: s.epoch}
	for n, x := range all {
		x.mu.Lock()
		out.Grants = append(out.Grants, s.grant(from, x.table, x.key, in.GetAsks()[n]))
		x.mu.Unlock()
	}
	return proto.Marshal(out)
}

// inheritWithin is the time after its start in which a node may be asked about keys that no sweep has copied to it.
const inheritWithin = 30 * time.Second

// inherit gets the buckets that a new owner has none of from the nodes that owned them meanwhile. It passes by the outbox, where two such
// owners would wait for each other.
func (s *Service) inherit(all []charge) {
	if s.now() > inheritWithin {
		return
	}
	nodes, _ := s.members()
	from, asks := map[string][]charge{}, map[string][]*pb.CounterAsk{}
	for _, x := range all {
		x.mu.Lock()
		if owner, next := ownersOf(x.key, nodes); owner == s.cfg.Node && next != "" && s.counterOf(x.table, x.key).epoch != s.epoch {
			from[next], asks[next] = append(from[next], x), append(asks[next], &pb.CounterAsk{Rule: x.text, Key: x.key[:]})
		}
		x.mu.Unlock()
	}
	for node, keys := range from {
		answer, _ := s.outbox.call(node, asks[node]) // without one the buckets begin full
		for n, g := range answer.GetGrants() {
			keys[n].mu.Lock()
			s.grant(node, keys[n].table, keys[n].key, &pb.CounterAsk{Level: g.GetLevel(), Epoch: answer.GetEpoch()})
			keys[n].mu.Unlock()
		}
	}
}

// grant decides as the owner of a key. The caller holds t.mu.
func (s *Service) grant(from string, t *table, k key, a *pb.CounterAsk) *pb.CounterGrant {
	c, r, now := s.counterOf(t, k), &t.rule, s.now()
	if !r.IsRate() {
		return &pb.CounterGrant{Granted: c.report(from, a, r.Burst, now)}
	}
	if a.GetEpoch() != 0 && a.GetEpoch() != s.epoch && a.GetLevel() < c.bucket.Level(r, now) {
		c.bucket.Set(r, now, a.GetLevel()) // another owner gave out these tokens
		c.epoch, c.copied = a.GetEpoch(), 0
	}
	g := &pb.CounterGrant{}
	if a.GetNeed()+a.GetReturned() > 0 {
		c.bucket.Set(r, now, c.bucket.Level(r, now)+float64(a.GetReturned()))
		g.Granted, g.Leased = c.bucket.Overdraw(r, now, a.GetNeed(), a.GetLease(), a.GetOverdraft())
		c.epoch, c.copied = s.epoch, 0
	}
	g.Level = c.bucket.Level(r, now)
	return g
}
