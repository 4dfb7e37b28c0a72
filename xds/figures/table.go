package figures

import (
	"cmp"
	"math"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoystats"
	"supercluster/xds/resources"
)

const (
	classes = 5 // of status codes, from 1xx
	buckets = len(resources.FigureBounds) + 1
	// period is how often a proxy sends its figures, unless it says otherwise by its Interval or by when it took them.
	period    = resources.DefaultStatsInterval
	maxPeriod = time.Minute
)

// subject is what figures are of: a service or a route as Envoy names it.
type subject struct {
	route bool
	name  string
}

// who is the same in the registry. port is that of a service, empty for the default one.
type who struct {
	route                         bool
	tenant, namespace, name, port string
}

// counts are answers by the class of their status, and by the time they took.
type counts struct {
	answers [classes]float64
	times   [buckets]float64
}

func (c *counts) add(o *counts, times float64) {
	for i := range c.answers {
		c.answers[i] += o.answers[i] * times
	}
	for i := range c.times {
		c.times[i] += o.times[i] * times
	}
}

// proxy is one that is connected, with what it reported.
type proxy struct {
	Proxy
	track track
	// index is that of reports with this layout. Only the goroutine of the stream uses them.
	layout envoystats.Layout
	index  index
	// indexed is its share of table.indexed.
	indexed int
	// at is when it took its last figures, in ms of its own clock, and period the time that they cover.
	at      int64
	period  time.Duration
	series  map[*target]*series
	current int // the series of the moment at
	// came is when they arrived. sent are the answers that its clients got, from services or from the proxy itself.
	came time.Time
	sent [classes]float64
}

// named is what metrics say of a service or route: all that proxies reported of it since it was first named.
type named struct {
	counts
	last time.Time
}

// table has the figures of all proxies.
type table struct {
	limits  *Limits
	proxies map[*proxy]struct{}
	series  int
	targets map[targetKey]*target
	indexed int // entries in the indexes of all proxies and their followers
	names   map[who]*named
	renamed uint64 // counts the changes of names
	// idleAt is the earliest time at which one of the names can be idle.
	idleAt  time.Time
	dropped int64 // figures that found no place
	history history
}

func newTable(l *Limits) table {
	return table{limits: l, proxies: map[*proxy]struct{}{}, targets: map[targetKey]*target{}, names: map[who]*named{}, history: history{limit: l.Points}}
}

func (s *Server) join(who Proxy) *proxy {
	who.Interval = cmp.Or(who.Interval, period)
	p := &proxy{Proxy: who, period: who.Interval, series: map[*target]*series{}}
	p.track.key = keyOf(pb.TrafficBy_TRAFFIC_BY_PROXY, who.Tenant, who.Namespace, who.ID)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table.proxies[p] = struct{}{}
	return p
}

// forget removes a proxy that left; nil: it never said who it is.
func (s *Server) forget(p *proxy) {
	if p == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range p.series {
		s.table.remove(p, x)
	}
	s.table.indexed -= p.indexed
	delete(s.table.proxies, p)
}

// add takes one message of a proxy. Several may belong to the same moment.
func (s *Server) add(p *proxy, stats []envoystats.Stat, now time.Time) {
	at, ok := p.index.moment(stats)
	if !ok {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &s.table
	t.advance(p, at, now)
	for _, f := range p.index.sent {
		p.sent[f.figure-resources.Answers1xx] += amount(stats[f.stat].Counter)
	}
	t.renew(p)
	var own counts // of all services
	shares, rest := t.history.divide(now, p.period), p.index.positions
	t.history.prefetch(p.index.sources, shares)
	for _, source := range p.index.sources {
		x, positions := source.series, rest[:source.positions]
		if rest = rest[source.positions:]; x == nil {
			t.dropped += int64(len(positions))
			continue
		}
		var c counts
		var figures int64
		for _, f := range positions {
			if x.take(f.figure, &stats[f.stat], &c) {
				figures++
			}
		}
		if figures == 0 {
			continue
		}
		x.add(&c)
		if !t.count(x.target, &c, now) {
			t.dropped += figures
		}
		t.history.add(&x.track, &c, shares)
		if !x.who.route {
			own.add(&c, 1)
		}
	}
	if own != (counts{}) {
		t.history.add(&p.track, &own, shares)
	}
}

// renew gives the sources of a report their series for the proxy's present moment.
func (t *table) renew(p *proxy) {
	for i := range p.index.sources {
		source := &p.index.sources[i]
		if source.series == nil {
			if source.series = t.seriesOf(p, subject{source.route, source.name}); source.series != nil {
				source.name = ""
			}
		}
		if x := source.series; x != nil && x.at != p.at {
			*x = series{target: x.target, at: p.at}
			p.current++
		}
	}
}

// advance begins the figures of another moment: what was not in the last ones is gone.
func (t *table) advance(p *proxy, at int64, now time.Time) {
	if at == p.at {
		return
	}
	if p.current != len(p.series) {
		for _, x := range p.series {
			if x.at != p.at {
				t.remove(p, x)
			}
		}
	}
	p.current = 0
	if took := time.Duration(at-p.at) * time.Millisecond; p.at != 0 && took > 0 && took <= maxPeriod {
		p.period = max(took, time.Second)
	}
	p.at, p.came, p.sent = at, now, [classes]float64{}
}

// take reads a figure: gauges into the series, what is counted into c. It reports whether it added to c.
func (x *series) take(f resources.Figure, m *envoystats.Stat, c *counts) bool {
	switch f {
	case resources.AnswerTime:
		return c.spread(m)
	case resources.ActiveRequests:
		x.active = amount(m.Gauge)
	case resources.ActiveConnections:
		x.connections = amount(m.Gauge)
	case resources.Ejected:
		x.ejected = uint32(amount(m.Gauge))
	default:
		n := amount(m.Counter)
		c.answers[f-resources.Answers1xx] += n
		return n > 0
	}
	return false
}

// most is more than any proxy can have counted.
const most = 1e12

// amount keeps what no proxy can have counted out of the sums.
func amount(v float64) float64 {
	if math.IsNaN(v) || v < 0 || v > most {
		return 0
	}
	return v
}

// spread takes a histogram, whose buckets count all below their bounds. Bounds that differ from ours fall into the next bucket.
// It reports whether the histogram has samples.
func (c *counts) spread(h *envoystats.Stat) bool {
	var below uint64
	at := 0
	for _, b := range h.Buckets {
		if b.Count <= below || b.Count > most {
			continue
		}
		for at < len(resources.FigureBounds) && resources.FigureBounds[at] < b.Bound {
			at++
		}
		c.times[at] += float64(b.Count - below)
		below = b.Count
	}
	if h.Samples > below && h.Samples <= most {
		c.times[buckets-1] += float64(h.Samples - below)
		return true
	}
	return below > 0
}

// count adds to what metrics say. It returns false if they have no place for the name.
func (t *table) count(x *target, c *counts, now time.Time) bool {
	if x.renamed != t.renamed {
		x.named, x.renamed = t.names[x.who], t.renamed
	}
	if x.named == nil {
		if len(t.names) >= t.limits.Named && !t.tidy(now) {
			return false
		}
		x.named = &named{}
		t.names[x.who] = x.named
		t.renamed++
	}
	x.named.last = now
	x.named.add(c, 1)
	return true
}

// tidy removes the names that got no requests for long; false: there is none. In a large mesh most figures find no
// place, so it searches only when it can succeed.
func (t *table) tidy(now time.Time) bool {
	if !now.After(t.idleAt) {
		return false
	}
	before, oldest := len(t.names), now
	for n, x := range t.names {
		if now.Sub(x.last) > t.limits.Idle {
			delete(t.names, n)
		} else if x.last.Before(oldest) {
			oldest = x.last
		}
	}
	t.idleAt = oldest.Add(t.limits.Idle)
	return len(t.names) < before
}
