package callgraph

import (
	"cmp"
	"math"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/workload"
	"supercluster/xds/envoystats"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

const (
	// The server logs each edge at most once in logEvery, and all edges together at this rate.
	logEvery       = time.Minute
	linesPerSecond = 1
	linesAtOnce    = 50

	maxStatName = 1024
	// maxCount is more than a proxy can count between two reports.
	maxCount = 1e9
)

// finding is what one report says about one edge.
type finding struct {
	tally
	// rules name what denied calls, and what audited them.
	rules [2]string
}

// Add takes a report of a proxy, whose counters cover a period. The caller must have verified that the
// proxy may assume the identity.
func (s *Store) Add(identity workload.Name, stats []envoystats.Stat, period time.Duration, now time.Time) {
	r := s.Reporter(identity)
	r.Resolve(stats)
	r.Add(stats, period, now)
}

// Add takes a report with the statistics of the last call of Resolve, whose counters cover a period. It ignores the names.
func (r *Reporter) Add(stats []envoystats.Stat, period time.Duration, now time.Time) {
	r.refresh()
	for _, line := range r.record(stats, period, now) {
		r.store.cfg.Log.Warn(line.message, line.attributes...)
	}
}

// Skipped records that a report of a tenant's proxy was not processed, so that its graph may lack calls.
func (s *Store) Skipped(tenant string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tenantOf(tenant).dropped = now
}

// received notes calls to the reporting sidecar.
func (f *finding) received(at position, n float64, period time.Duration) {
	if at.figure == resources.AnswerTime {
		f.responses.count += uint64(n)
	}
	switch {
	case at.failed:
		f.responses.errors += uint64(n)
	case at.outcome == sidecar.Denied:
		f.denied += uint64(n)
	case at.open:
		open := uint32(max(1, math.Round(n*min(1, float64(sidecar.OpenInterval)/float64(period)))))
		if f.open += open; at.outcome == sidecar.Audited {
			f.openAudited += open
		}
	case at.outcome == sidecar.Audited:
		f.allowed, f.audited = f.allowed+uint64(n), f.audited+uint64(n)
	default:
		f.allowed += uint64(n)
	}
}

// sent notes calls of the reporting proxy to a service that has no sidecar to count them.
func (f *finding) sent(figure resources.Figure, protocol pb.Protocol, n float64) {
	switch {
	case figure == resources.ActiveRequests: // includes the connections of a TCP proxy
		f.open += uint32(n)
	case figure == resources.AnswerTime: // the counters have the same requests
	case protocol == pb.Protocol_PROTOCOL_GRPC: // callers report only the HTTP status, which is 200 for a failed call
		f.allowed += uint64(n)
	default:
		f.allowed += uint64(n)
		f.responses.count += uint64(n)
		if figure == resources.Answers5xx {
			f.responses.errors += uint64(n)
		}
	}
}

// find adds up the statistics of a link, and reports whether they count any call. If so, the link has its total and edge.
func (r *Reporter) find(f *finding, l *link, positions []position, stats []envoystats.Stat, period time.Duration) (found bool) {
	for _, at := range positions {
		stat := &stats[at.stat]
		n := stat.Counter + stat.Gauge + float64(stat.Samples)
		if math.IsNaN(n) || n < 1 || n > maxCount || at.outcome == sidecar.Denied && at.open { // it is counted when it ends
			continue
		}
		if found = true; l.total == nil || l.sweeps != r.store.sweeps {
			r.attach(l)
		}
		if l.outbound {
			f.sent(at.figure, l.protocol, n)
		} else {
			f.received(at, n, period)
		}
		if at.outcome != sidecar.Allowed {
			f.rules[sidecar.Denied-at.outcome] = r.rules[at.stat]
		}
		if l.edge != nil && at.figure == resources.AnswerTime {
			f.responses.addTimes(stat)
		}
	}
	return found
}

// attach looks up where the calls of a link are counted. Only a sweep removes these places, or makes room for others.
func (r *Reporter) attach(l *link) {
	s, k, id := r.store, r.keyOf(l), r.identity
	l.total = s.totalOf(registry.ServiceKey{Tenant: id.Tenant, Namespace: k.namespace, Name: k.destination})
	l.edge, l.sweeps = s.edgeOf(registry.ServiceKey{Tenant: id.Tenant, Namespace: id.Namespace, Name: id.Short()}, k), s.sweeps
}

type logLine struct {
	message    string
	attributes []any
}

// record stores the calls in a report, and returns what to log about them.
func (r *Reporter) record(stats []envoystats.Stat, period time.Duration, now time.Time) (lines []logLine) {
	s := r.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweep(now)
	s.reports++
	dropped, rest := s.dropped, r.positions
	for i := range r.links {
		l := &r.links[i]
		positions := rest[:l.positions]
		if rest = rest[l.positions:]; l.outbound && !l.bare {
			continue
		}
		var f finding
		if !r.find(&f, l, positions, stats, period) {
			continue
		}
		l.total.add(&f.tally, now)
		e := l.edge
		if e == nil {
			s.dropped++
			continue
		}
		if e.report == s.reports { // another port of the same service
			f.open += e.open
		}
		e.report, e.open = s.reports, f.open
		e.add(&f.tally, now)
		lines = r.appendLines(lines, l, &f, now)
	}
	if s.dropped > dropped {
		s.tenantOf(r.identity.Tenant).dropped = now
	}
	return lines
}

func (r *Reporter) appendLines(lines []logLine, l *link, f *finding, now time.Time) []logLine {
	for i, n := range [...]uint64{f.denied, max(f.audited, uint64(f.openAudited))} {
		if n == 0 || now.Sub(time.Unix(0, l.edge.logged[i])) < logEvery || !r.store.lines.AllowN(now, 1) {
			continue
		}
		l.edge.logged[i] = now.UnixNano()
		k := r.keyOf(l)
		lines = append(lines, logLine{[...]string{"mesh: a sidecar denied calls", "mesh: audit: a deny would block calls"}[i], []any{
			"caller", cmp.Or(k.caller, "(no certificate)"), "tenant", r.identity.Tenant, "namespace", k.namespace, "destination", k.destination,
			"intention", f.rules[i], "calls", n,
		}})
	}
	return lines
}
