package audit

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Limits on the entries of failed calls, which anybody can cause. Authenticated and unauthenticated
// callers have separate totals, so that a flood from the latter cannot hide the former.
const (
	sourceRate, sourceBurst = 1, 1000
	totalRate, totalBurst   = 10, 10_000
	// maxSources bounds the sources that are tracked. Further sources share one bucket.
	maxSources = 1024
	// namedSources is the number of sources that get their own summary.
	namedSources = 10
)

// source is an authenticated caller, or the address of an unauthenticated one.
type source struct {
	actor   string
	address netip.Addr
}

type bucket struct {
	tokens *rate.Limiter
	// summary describes the entries that were dropped since the last summary.
	summary Entry
}

// limiter decides which optional entries are recorded, and counts the others.
type limiter struct {
	mu             sync.Mutex
	known, unknown *rate.Limiter
	sources        map[source]*bucket
	others         *bucket
}

func newBucket() *bucket { return &bucket{tokens: rate.NewLimiter(sourceRate, sourceBurst)} }

func (m *limiter) init() {
	m.known, m.unknown = rate.NewLimiter(totalRate, totalBurst), rate.NewLimiter(totalRate, totalBurst)
	m.sources, m.others = map[source]*bucket{}, newBucket()
}

func (m *limiter) bucketOf(e *Entry) *bucket {
	s := source{actor: e.Actor}
	if e.Actor == "" {
		s.address = e.Client.Addr()
	}
	b := m.sources[s]
	if b == nil && len(m.sources) < maxSources {
		b = newBucket()
		m.sources[s] = b
	}
	return cmp.Or(b, m.others)
}

// add includes entries in a summary, which keeps only what all of them have in common.
func (sum *Entry) add(e *Entry, count uint64) {
	client := netip.AddrPortFrom(e.Client.Addr(), 0)
	if sum.dropped == 0 {
		*sum = Entry{Actor: e.Actor, Client: client, Tenant: e.Tenant, TenantUID: e.TenantUID}
	}
	if sum.Actor != e.Actor {
		sum.Actor = ""
	}
	if sum.Client != client {
		sum.Client = netip.AddrPort{}
	}
	if sum.Tenant != e.Tenant || sum.TenantUID != e.TenantUID {
		sum.Tenant, sum.TenantUID = "", ""
	}
	sum.Denied, sum.dropped = sum.Denied || e.Denied, sum.dropped+count
}

func (l *Log) hasRoom() bool {
	return l.waiting.Load() < l.cfg.Buffer || l.failure.Load() == nil && l.waiting.Load() < 2*l.cfg.Buffer
}

// AllowFailure reports whether to record a call that was denied or rejected before it ran. If not,
// the call is counted in a later summary.
func (l *Log) AllowFailure(e *Entry) bool {
	m, now := &l.limiter, time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	b, total := m.bucketOf(e), m.known
	if e.Actor == "" {
		total = m.unknown
	}
	if l.hasRoom() && b.tokens.AllowN(now, 1) && total.AllowN(now, 1) {
		return true
	}
	b.summary.add(e, 1)
	l.counts.dropped.Add(1)
	return false
}

// AllowRead reports whether there is room to record a read. If not, the read is counted in a later
// summary.
func (l *Log) AllowRead(e *Entry) bool {
	if l.hasRoom() {
		return true
	}
	l.limiter.mu.Lock()
	defer l.limiter.mu.Unlock()
	l.limiter.bucketOf(e).summary.add(e, 1)
	l.counts.dropped.Add(1)
	return false
}

// summaries returns and resets the counts of dropped entries, and forgets sources that are idle.
func (m *limiter) summaries() []Entry {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Entry
	for s, b := range m.sources {
		if b.summary.dropped > 0 {
			all, b.summary = append(all, b.summary), Entry{}
		} else if b.tokens.Tokens() >= sourceBurst {
			delete(m.sources, s)
		}
	}
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(b.dropped, a.dropped) })
	named, rest := min(len(all), namedSources), m.others.summary
	for _, e := range all[named:] {
		rest.add(&e, e.dropped)
	}
	if all, m.others.summary = all[:named], (Entry{}); rest.dropped > 0 {
		all = append(all, rest)
	}
	return all
}

// summarize records how many entries were dropped, and reports whether there were any.
func (l *Log) summarize() bool {
	all := l.limiter.summaries()
	for _, e := range all {
		e.Method, e.Kind, e.Outcome = methodDropped, "audit", "dropped"
		e.Reason = "these calls were not recorded individually, because failures exceeded their rate limit or the buffer was full"
		l.Record(&e)
	}
	return len(all) > 0
}
