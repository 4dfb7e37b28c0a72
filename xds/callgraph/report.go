package callgraph

import (
	"cmp"
	"math"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/registry/workload"
	"supercluster/xds/envoystats"
	"supercluster/xds/naming"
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
	found := map[edgeKey]finding{}
	for i := range stats {
		f := &stats[i]
		n := f.Counter + f.Gauge + float64(f.Samples)
		if math.IsNaN(n) || n < 1 || n > maxCount || len(f.Name) > maxStatName {
			continue
		}
		if c, ok := sidecar.ParseCount(f.Name); ok {
			received(found, identity, c, f, n, period)
		} else {
			s.sent(found, identity, f, n)
		}
	}
	for _, line := range s.record(identity, found, now) {
		s.cfg.Log.Warn(line.message, line.attributes...)
	}
}

// Skipped records that a report of a tenant's proxy was not processed, so that its graph may lack calls.
func (s *Store) Skipped(tenant string, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tenantOf(tenant).dropped = now
}

// received notes calls to the reporting sidecar.
func received(found map[edgeKey]finding, identity workload.Name, c sidecar.Count, stat *envoystats.Stat, n float64, period time.Duration) {
	if identity.Gateway {
		return
	}
	k := edgeKey{namespace: identity.Namespace, destination: identity.Name, protocol: c.Protocol, encrypted: c.Caller != ""}
	if k.encrypted {
		if !wellFormed(c.Caller) {
			return
		}
		k.caller = strings.Clone(c.Caller)
	}
	f := found[k]
	if c.Outcome != sidecar.Allowed {
		f.rules[sidecar.Denied-c.Outcome] = c.Rule
	}
	open := uint32(max(1, math.Round(n*min(1, float64(sidecar.OpenInterval)/float64(period)))))
	if c.Timed {
		f.responses.count += uint64(n)
		f.responses.addTimes(stat)
	}
	switch {
	case c.Failed:
		f.responses.errors += uint64(n)
	case c.Outcome == sidecar.Denied && c.Open: // it is counted when it ends
		return
	case c.Outcome == sidecar.Denied:
		f.denied += uint64(n)
	case c.Open && c.Outcome == sidecar.Audited:
		f.open, f.openAudited = f.open+open, f.openAudited+open
	case c.Open:
		f.open += open
	case c.Outcome == sidecar.Audited:
		f.allowed, f.audited = f.allowed+uint64(n), f.audited+uint64(n)
	default:
		f.allowed += uint64(n)
	}
	found[k] = f
}

// wellFormed reports whether a text is the ID of a workload. Its parts end up in suggested intentions.
func wellFormed(id string) bool {
	domain, n, ok := workload.ParseID(id)
	for label := range strings.SplitSeq(domain, ".") {
		ok = ok && valid.Label("caller", label) == nil
	}
	for _, label := range [...]string{n.Tenant, n.Namespace, n.Name} {
		ok = ok && valid.Label("caller", label) == nil
	}
	return ok
}

// sent notes calls of the reporting proxy to a service of its tenant that has no sidecar to count them.
func (s *Store) sent(found map[edgeKey]finding, identity workload.Name, stat *envoystats.Stat, n float64) {
	cluster, route, figure, ok := resources.ParseFigure(stat.Name)
	if !ok || route || s.cfg.Bare == nil || figure > resources.AnswerTime && figure != resources.ActiveRequests {
		return
	}
	tenant, cluster := naming.CutTenant(cluster)
	name, namespace, port, ok := resources.ParseService(cluster)
	if !ok || cmp.Or(tenant, identity.Tenant) != identity.Tenant {
		return
	}
	protocol, ok := s.cfg.Bare(registry.ServiceKey{Tenant: identity.Tenant, Namespace: namespace, Name: name}, port)
	if !ok {
		return
	}
	k := edgeKey{namespace: namespace, destination: name, caller: identity.ID(""), protocol: protocol}
	f := found[k]
	switch {
	case figure == resources.ActiveRequests: // includes the connections of a TCP proxy
		f.open += uint32(n)
	case figure == resources.AnswerTime:
		f.responses.addTimes(stat)
	case protocol == pb.Protocol_PROTOCOL_GRPC: // callers report only the HTTP status, which is 200 for a failed call
		f.allowed += uint64(n)
	default:
		f.allowed += uint64(n)
		f.responses.count += uint64(n)
		if figure == resources.Answers5xx {
			f.responses.errors += uint64(n)
		}
	}
	found[k] = f
}

type logLine struct {
	message    string
	attributes []any
}

// record stores the findings of a report, and returns what to log about them.
func (s *Store) record(identity workload.Name, found map[edgeKey]finding, now time.Time) (lines []logLine) {
	reporter := registry.ServiceKey{Tenant: identity.Tenant, Namespace: identity.Namespace, Name: identity.Short()}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sweep(now)
	for k, f := range found {
		s.count(registry.ServiceKey{Tenant: identity.Tenant, Namespace: k.namespace, Name: k.destination}, f.tally, now)
		e := s.edgeOf(reporter, k, now)
		if e == nil {
			continue
		}
		e.add(f.tally, now)
		for i, n := range [...]uint64{f.denied, max(f.audited, uint64(f.openAudited))} {
			if n == 0 || now.Sub(e.logged[i]) < logEvery || !s.lines.AllowN(now, 1) {
				continue
			}
			e.logged[i] = now
			lines = append(lines, logLine{[...]string{"mesh: a sidecar denied calls", "mesh: audit: a deny would block calls"}[i], []any{
				"caller", cmp.Or(k.caller, "(no certificate)"), "tenant", identity.Tenant, "namespace", k.namespace, "destination", k.destination,
				"intention", f.rules[i], "calls", n,
			}})
		}
	}
	return lines
}
