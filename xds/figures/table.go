package figures

import (
	"cmp"
	"math"
	"time"
	"unique"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/envoystats"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
)

const (
	classes = 5 // of status codes, from 1xx
	buckets = len(resources.FigureBounds) + 1
	// period is how often a proxy sends its figures, unless it says otherwise by when it took them.
	period    = 5 * time.Second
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

// whoIs finds whom a proxy means; false: a service that no region has, or one of a tenant that the proxy has nothing to do with.
func (p *proxy) whoIs(s subject) (w who, ok bool) {
	if s.route {
		in, route := ir.ParseFigure(s.name)
		w, ok = who{route: true, tenant: in.Tenant, namespace: cmp.Or(in.Namespace, p.Namespace), name: route}, true
	} else {
		var service string
		w.tenant, service = naming.CutTenant(s.name)
		w.name, w.namespace, w.port, ok = resources.ParseService(service)
	}
	if w.tenant == "" {
		w.tenant = p.Tenant
	}
	return w, ok && (w.tenant == p.Tenant || p.Serves != nil && p.Serves(w.tenant))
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

// series are the last figures of a service or route on one proxy.
type series struct {
	counts
	who                          who
	key                          historyKey
	active, connections, ejected float64
	at                           int64
}

// proxy is one that is connected, with what it reported.
type proxy struct {
	Proxy
	key historyKey
	// at is when it took its last figures, in ms of its own clock, and period the time that they cover.
	at     int64
	period time.Duration
	series map[subject]*series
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
	names   map[who]*named
	// idleAt is the earliest time at which one of the names can be idle.
	idleAt  time.Time
	dropped int64 // figures that found no place
	history history
}

func newTable(l *Limits) table {
	return table{limits: l, proxies: map[*proxy]struct{}{}, names: map[who]*named{}, history: history{limit: l.Points}}
}

func (s *Server) join(who Proxy) *proxy {
	p := &proxy{Proxy: who, period: period, series: map[subject]*series{}}
	p.key = keyOf(pb.TrafficBy_TRAFFIC_BY_PROXY, who.Tenant, who.Namespace, who.ID)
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
	s.table.series -= len(p.series)
	delete(s.table.proxies, p)
}

// add takes one message of a proxy. Several may belong to the same moment.
func (s *Server) add(p *proxy, stats []envoystats.Stat) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	var own counts // of all services
	for i := range stats {
		stat := &stats[i]
		if class, ok := resources.ParseSent(stat.Name); ok {
			s.table.advance(p, stat.At, now)
			p.sent[class-resources.Answers1xx] += amount(stat.Counter)
			continue
		}
		of, route, figure, ok := resources.ParseFigure(stat.Name)
		if !ok {
			continue
		}
		s.table.advance(p, stat.At, now)
		x := s.table.seriesOf(p, subject{route, of})
		if x == nil {
			s.table.dropped++
			continue
		}
		var c counts
		if x.take(figure, stat, &c); c == (counts{}) {
			continue
		}
		x.add(&c, 1)
		s.table.count(x.who, &c, now)
		s.table.history.add(x.key, &c, now, p.period)
		if !route {
			own.add(&c, 1)
		}
	}
	s.table.history.add(p.key, &own, now, p.period)
}

// advance begins the figures of another moment: what was not in the last ones is gone.
func (t *table) advance(p *proxy, at int64, now time.Time) {
	if at == p.at {
		return
	}
	for of, x := range p.series {
		if x.at != p.at {
			delete(p.series, of)
			t.series--
		}
	}
	if took := time.Duration(at-p.at) * time.Millisecond; p.at != 0 && took > 0 && took <= maxPeriod {
		p.period = max(took, time.Second)
	}
	p.at, p.came, p.sent = at, now, [classes]float64{}
}

// seriesOf gives the figures of a service or route for the proxy's present moment; nil: there are too many, or it is neither.
func (t *table) seriesOf(p *proxy, of subject) *series {
	x := p.series[of]
	switch {
	case x == nil:
		if len(p.series) >= t.limits.PerProxy || t.series >= t.limits.All {
			return nil
		}
		// Thousands of proxies report the same names, each in a message of its own.
		of.name = unique.Make(of.name).Value()
		w, ok := p.whoIs(of)
		if !ok {
			return nil
		}
		x = &series{who: w, key: w.key(), at: p.at}
		p.series[of] = x
		t.series++
	case x.at != p.at:
		*x = series{who: x.who, key: x.key, at: p.at}
	}
	return x
}

// take reads a figure: gauges into the series, what is counted into c.
func (x *series) take(f resources.Figure, m *envoystats.Stat, c *counts) {
	switch f {
	case resources.AnswerTime:
		c.spread(m)
	case resources.ActiveRequests:
		x.active = amount(m.Gauge)
	case resources.ActiveConnections:
		x.connections = amount(m.Gauge)
	case resources.Ejected:
		x.ejected = amount(m.Gauge)
	default:
		c.answers[f-resources.Answers1xx] = amount(m.Counter)
	}
}

// amount keeps what no proxy can have counted out of the sums.
func amount(v float64) float64 {
	const most = 1e12
	if math.IsNaN(v) || v < 0 || v > most {
		return 0
	}
	return v
}

// spread takes a histogram, whose buckets count all below their bounds. Bounds that differ from ours fall into the next bucket.
func (c *counts) spread(h *envoystats.Stat) {
	var below float64
	at := 0
	for _, b := range h.Buckets {
		for at < len(resources.FigureBounds) && resources.FigureBounds[at] < b.Bound {
			at++
		}
		n := amount(float64(b.Count))
		c.times[at] += max(0, n-below)
		below = max(n, below)
	}
	c.times[buckets-1] += max(0, amount(float64(h.Samples))-below)
}

// count adds to what metrics say.
func (t *table) count(w who, c *counts, now time.Time) {
	x := t.names[w]
	if x == nil {
		if len(t.names) >= t.limits.Named && !t.tidy(now) {
			t.dropped++
			return
		}
		x = &named{}
		t.names[w] = x
	}
	x.last = now
	x.add(c, 1)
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
