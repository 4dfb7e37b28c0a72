package limits

import (
	"sync"
	"sync/atomic"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/internal/security/fairtable"
	"supercluster/limits/rule"
)

// Bounds of a node's memory. A key takes some 170 bytes. maxRules and maxKeys are for one tenant; see fairtable.Shares.
const (
	maxRules    = 100_000
	maxRuleKeys = 100_000
	// From maxKeys on, only rules with fewer than minRuleKeys grow: clients that make up keys for one rule take nothing from small ones.
	maxKeys     = 1_000_000
	minRuleKeys = 100
)

// key is the hash of a rule and the values that a request has for it.
type key [16]byte

func keyOf(parts ...[]byte) key {
	all := make([]byte, 0, 256)
	for _, p := range parts {
		all = rule.AppendPart(all, p)
	}
	return rule.Hash(all)
}

// table is the counters of one rule.
type table struct {
	text string
	rule rule.Rule
	// wanted is when it was last looked up, as Service.now.
	wanted atomic.Int64

	mu       sync.Mutex
	counters map[key]*counter
}

// counter is what a node knows of one key.
type counter struct {
	// bucket is the key's bucket at its owner. Elsewhere it is a copy, which has at least as many tokens. epoch is that of the owner
	// that it is from.
	bucket rule.Bucket
	epoch  uint64
	// copied stands for the nodes that were sent the bucket since it last changed here; 0: none.
	copied uint64
	// held are leased tokens; lease is how many were last asked for, at the time asked.
	held, lease uint32
	leasing     bool
	asked       time.Duration
	// After a refusal, requests that cost as much as refused are refused without the owner until the time quiet.
	refused uint32
	quiet   time.Duration

	// open are the connections at this node. The owner has those of all nodes in shares. For a rate, shares are the leases of
	// the proxies that ask this node.
	open   uint32
	shares map[string]share
}

// tableOf returns the table of a rule, which is made if there is none. may decides first, by the rule's tenant.
func (s *Service) tableOf(text string, may func(tenant string) error) (*table, error) {
	s.mu.RLock()
	t := s.tables[text]
	if t != nil {
		t.wanted.Store(int64(s.now()))
	}
	s.mu.RUnlock()
	if t != nil {
		return t, may(t.rule.Tenant)
	}
	r, err := rule.Parse(text)
	if err != nil {
		return nil, err
	}
	if err := may(r.Tenant); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if t = s.tables[text]; t == nil {
		if s.rules.Full(r.Tenant) {
			return nil, fault.New(fault.Busy, "this server has reached its limit of tracked rates for tenant %q", r.Tenant)
		}
		t = &table{text: text, rule: r, counters: map[key]*counter{}}
		s.tables[text] = t
		s.rules.Add(r.Tenant, 1)
	}
	t.wanted.Store(int64(s.now()))
	return t, nil
}

// counterOf returns the counter of a key, which is made if there is none. The caller holds t.mu.
func (s *Service) counterOf(t *table, k key) *counter {
	c := t.counters[k]
	if c != nil {
		return c
	}
	// Keys of connections are bounded by maxStreams.
	if n := len(t.counters); t.rule.IsRate() && (n >= maxRuleKeys || n >= minRuleKeys && s.keys.Full(t.rule.Tenant)) {
		s.evict(t)
	}
	c = &counter{}
	t.counters[k] = c
	s.keys.Add(t.rule.Tenant, 1)
	return c
}

// evict forgets a key with a nearly full bucket.
func (s *Service) evict(t *table) {
	now := s.now()
	delete(t.counters, fairtable.Fullest(t.counters, func(c *counter) float64 { return c.bucket.Level(&t.rule, now) }))
	s.keys.Add(t.rule.Tenant, -1)
	s.metrics.evicted.Add(1)
}
