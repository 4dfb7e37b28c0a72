package upstream

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"supercluster/proxy/internal/message"
)

// priorities is the number of priorities that an assignment can have.
const priorities = 129

// Choice is what a request contributes to the choice of its endpoint.
type Choice struct {
	// Hash is the xxhash64 of the request's key, if Hashed is set.
	Hash   uint64
	Hashed bool
	// Tried are the endpoints of the earlier attempts, in order.
	Tried []*Endpoint
	// Reselect is how often Pick chooses again to avoid them, at least once. After that it returns one of them.
	Reselect int
	// TriesPerPriority is the number of attempts after which the tried priorities are skipped; 0 for never. As in
	// Envoy, it does not apply to consistent hashing.
	TriesPerPriority int
	// Client is the connection whose original destination some clusters lead to. It may be nil.
	Client *message.Conn
	// Login, if set, gets the first attempt for as long as it receives traffic.
	Login *Endpoint
	// Session is set for a TCP session, and Optional for an attempt that must not wait in the queue.
	Session, Optional bool

	found *Endpoint // by Scout
}

// balancer chooses among the endpoints of a cluster as they were at one moment.
type balancer struct {
	levels []level // by priority
	hashes bool
	// original is as in config.
	original bool
	// sessions finds the endpoints by SessionID. It is built on first use, and nil without consistent hashing.
	sessions func() map[uint64]*Endpoint
}

// level is the endpoints of one priority.
type level struct {
	size         int64
	health, load int64 // percent
	panics       bool  // it uses all endpoints, whatever their health

	table  func() hashTable // with consistent hashing; built on first use
	groups []*group         // otherwise: one, or one for each locality
	shares []float64
	turns  schedule // of the groups

	members []candidate
	stalls  bool // some of them are stalled
}

// Pick returns the endpoint for an attempt, or nil if none is healthy. choice may be nil.
func (c *Cluster) Pick(choice *Choice) *Endpoint {
	b := c.currentBalancer()
	if choice == nil {
		choice = &Choice{}
	}
	if b.original {
		return c.originalEndpoint(choice.Client)
	}
	if choice.Login != nil && len(choice.Tried) == 0 && b.serves(choice.Login) {
		return choice.Login
	}
	if choice.found != nil && choice.found.Usable() {
		return choice.found
	}
	hash := choice.Hash
	if b.hashes && !choice.Hashed {
		hash = rand.Uint64()
	}
	for attempt := 0; ; attempt++ {
		var e *Endpoint
		if b.hashes {
			e = b.levelAt(hash).table().pick(hash, uint64(attempt))
		} else {
			l := b.levelFor(choice)
			if e = l.pick(); l.stalls && e != nil {
				e = l.around(e, choice.Tried)
			}
		}
		if e == nil || attempt >= max(choice.Reselect, 1) || !slices.Contains(choice.Tried, e) {
			return e
		}
	}
}

func (c *Cluster) currentBalancer() *balancer {
	if b := c.balancer.Load(); b != nil {
		return b
	}
	return c.rebuild()
}

// rebuild runs on demand, so that a cluster without requests needs no tables, and a burst of changes builds one.
func (c *Cluster) rebuild() *balancer {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.balancer.Load(); b != nil {
		return b
	}
	cfg, factor := c.config.Load(), c.current.overprovisioning
	tiers := make([][]*Endpoint, 1)
	for _, e := range c.endpoints {
		p := int(e.member.locality.priority)
		for len(tiers) <= p {
			tiers = append(tiers, nil)
		}
		tiers[p] = append(tiers[p], e)
	}
	b := &balancer{levels: make([]level, len(tiers)), hashes: cfg.hashes(), original: cfg.original}
	for p, tier := range tiers {
		healthy, counted := census(tier)
		l := &b.levels[p]
		l.size, l.health = int64(len(tier)), min(100, factor*healthy/counted)
		l.panics = float64(100*healthy) < cfg.panicPercent*float64(counted)
	}
	b.distribute()
	if b.hashes {
		b.sessions = lazySessions(slices.Clone(c.endpoints))
	}
	for p, tier := range tiers {
		l := &b.levels[p]
		tier = reachable(cfg, tier, l.panics)
		l.members = eligible(cfg, tier, l.panics)
		l.stalls = cfg.avoidsStalls() && slices.ContainsFunc(tier, (*Endpoint).stalled)
		if b.hashes {
			l.table = lazyTable(cfg, tier, l.panics)
		} else {
			l.fill(cfg, tier, factor)
		}
	}
	c.balancer.Store(b)
	return b
}

// census returns the share of healthy endpoints as a fraction. Draining endpoints do not count.
func census(all []*Endpoint) (healthy, counted int64) {
	for _, e := range all {
		if e.healthy.Load() {
			healthy++
		}
		if !e.member.draining {
			counted++
		}
	}
	return healthy, max(counted, 1)
}

// distribute gives each level as much load as its health allows, in order. Levels panic only if they cannot take
// all the load together. If all of them panic, they share it by size.
func (b *balancer) distribute() {
	var available, size int64
	for p := range b.levels {
		available, size = min(100, available+b.levels[p].health), size+b.levels[p].size
	}
	allPanic := true
	for p := range b.levels {
		l := &b.levels[p]
		l.panics = l.panics && available < 100
		allPanic = allPanic && l.panics
	}
	var first *level
	rest := int64(100)
	for p := range b.levels {
		l := &b.levels[p]
		part, whole := l.health, available
		if allPanic {
			part, whole = l.size, size
		}
		if part > 0 {
			first = cmp.Or(first, l)
			l.load = min(rest, 100*part/whole)
			rest -= l.load
		}
	}
	cmp.Or(first, &b.levels[0]).load += rest
}

func (b *balancer) levelAt(hash uint64) *level {
	p := 0
	for point := int64(hash % 100); point >= b.levels[p].load; p++ {
		point -= b.levels[p].load
	}
	return &b.levels[p]
}

func (b *balancer) levelFor(choice *Choice) *level {
	if every := choice.TriesPerPriority; every > 0 && len(choice.Tried) >= every {
		if l := b.untried(choice.Tried, every); l != nil {
			return l
		}
	}
	if b.levels[0].load == 100 {
		return &b.levels[0]
	}
	return b.levelAt(rand.Uint64())
}

// untried chooses a level that the completed rounds of attempts have not used. When no healthy level is left, the
// request starts over, and the result for that round is nil.
func (b *balancer) untried(tried []*Endpoint, every int) *level {
	var skipped [priorities]bool
	var available int64
	for ; len(tried) >= every; tried = tried[every:] {
		for _, e := range tried[:every] {
			skipped[e.priority.Load()] = true
		}
		available = 0
		for p := range b.levels {
			if !skipped[p] {
				available += b.levels[p].health
			}
		}
		if available == 0 {
			clear(skipped[:])
		}
	}
	if available == 0 {
		return nil
	}
	for p, point := 0, rand.Int64N(min(available, 100)); ; p++ {
		if !skipped[p] {
			if point -= b.levels[p].health; point < 0 {
				return &b.levels[p]
			}
		}
	}
}

func (l *level) fill(cfg *config, tier []*Endpoint, overprovisioning int64) {
	if !cfg.byLocality || l.panics {
		if all := candidates(tier, l.panics); len(all) > 0 {
			l.groups = []*group{newGroup(cfg, all)}
		}
		return
	}
	for _, part := range byLocality(tier) {
		healthy, counted := census(part)
		if share := part[0].member.locality.weight * min(1, float64(overprovisioning*healthy)/float64(100*counted)); share > 0 {
			l.groups, l.shares = append(l.groups, newGroup(cfg, candidates(part, false))), append(l.shares, share)
		}
	}
	l.turns.start(len(l.groups), l.share)
}

func (l *level) share(n int) float64 { return l.shares[n] }

func (l *level) pick() *Endpoint {
	switch len(l.groups) {
	case 0:
		return nil
	case 1:
		return l.groups[0].pick()
	}
	return l.groups[l.turns.next(l.share)].pick()
}

// byLocality splits endpoints by locality, sorted by its name. Those of one locality are adjacent.
func byLocality(all []*Endpoint) (parts [][]*Endpoint) {
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].member.locality == all[0].member.locality {
			n++
		}
		parts, all = append(parts, all[:n]), all[n:]
	}
	slices.SortStableFunc(parts, func(x, y []*Endpoint) int {
		a, b := x[0].member.locality, y[0].member.locality
		return cmp.Or(cmp.Compare(a.region, b.region), cmp.Compare(a.zone, b.zone), cmp.Compare(a.subZone, b.subZone))
	})
	return parts
}

// candidate is an endpoint with copies of what Cluster.mu guards.
type candidate struct {
	endpoint *Endpoint
	weight   float64
	upSince  time.Duration
}

func candidates(all []*Endpoint, panics bool) []candidate {
	out := make([]candidate, 0, len(all))
	for _, e := range all {
		if panics || e.healthy.Load() {
			out = append(out, candidate{e, e.member.weight, e.upSince})
		}
	}
	return out
}
