package callgraph

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"
	"unique"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/registry/workload"
	"supercluster/xds/envoystats"
	"supercluster/xds/naming"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

// Reporter takes the reports of one proxy, and remembers which edge each statistic belongs to. It is not safe for
// concurrent use.
type Reporter struct {
	store    *Store
	identity workload.Name
	links    []link
	// positions has those of the first link, then those of the second, and so on.
	positions []position
	// rules name what denied or audited calls, by the number of the statistic.
	rules map[int32]string
}

// peer is a caller of the proxy, or a port of a service that the proxy calls.
type peer struct{ caller, namespace, service, port string }

// link is the source of an edge in the reports of a proxy.
type link struct {
	peer unique.Handle[peer]
	// edge, which is nil at a limit, and total are valid while sweeps equals that of the store.
	edge   *edge
	total  *total
	sweeps uint32

	positions int32
	protocol  pb.Protocol
	// An outbound link counts only if its service is bare. That is known while version equals the one of its stripe.
	version               uint32
	stripe                uint16
	outbound, known, bare bool
}

// position says what a statistic counts: a figure on an outbound link, and otherwise the fields of a sidecar.Count.
type position struct {
	stat                int32
	figure              resources.Figure
	outcome             sidecar.Outcome
	open, timed, failed bool
}

// Reporter returns a Reporter for a proxy. The caller must have verified that the proxy may assume the identity, and
// must call Changed when the results of Config.Bare may differ.
func (s *Store) Reporter(identity workload.Name) *Reporter {
	return &Reporter{store: s, identity: identity}
}

// Changed makes reporters call Config.Bare again for the services that have changed.
func (s *Store) Changed(c registry.Changes) {
	if c.All || c.Tenancy {
		for i := range s.versions {
			s.versions[i].Add(1)
		}
	}
	for k := range c.Services {
		s.versions[s.stripeOf(k)].Add(1)
	}
}

func (s *Store) stripeOf(k registry.ServiceKey) uint16 {
	return uint16(maphash.Comparable(s.seed, k) % stripes)
}

// Resolve parses the names of the statistics that the following calls of Add have. It returns the size of what it keeps.
func (r *Reporter) Resolve(stats []envoystats.Stat) (entries int) {
	type key struct {
		peer
		protocol pb.Protocol
	}
	type found struct {
		position
		link int
	}
	all, numbers := make([]found, 0, len(stats)), map[key]int{}
	r.links, r.rules = nil, nil
	for i := range stats {
		at := position{stat: int32(i)}
		p, protocol, ok := r.parse(stats[i].Name, &at)
		if !ok {
			delete(r.rules, at.stat)
			continue
		}
		if r.rules[at.stat] != "" {
			entries += envoystats.Entries(stats[i].Name)
		}
		n, known := numbers[key{p, protocol}]
		if !known {
			entries += envoystats.Entries(stats[i].Name)
			n = len(r.links)
			numbers[key{p, protocol}] = n
			r.links = append(r.links, link{peer: unique.Make(p), protocol: protocol, outbound: p.service != "", stripe: r.store.stripeOf(r.serviceOf(p))})
		}
		r.links[n].positions++
		all = append(all, found{at, n})
	}
	slices.SortStableFunc(all, func(a, b found) int { return cmp.Compare(a.link, b.link) })
	r.links, r.positions = slices.Clone(r.links), make([]position, len(all)) // without spare capacity
	for i, f := range all {
		r.positions[i] = f.position
	}
	return entries + len(r.positions)/envoystats.PositionsPerEntry
}

// parse accepts the names of calls to the proxy, and of its calls to services of its tenant.
func (r *Reporter) parse(name string, at *position) (p peer, _ pb.Protocol, ok bool) {
	if len(name) > maxStatName {
		return p, 0, false
	}
	if c, ok := sidecar.ParseCount(name); ok {
		at.outcome, at.open, at.timed, at.failed = c.Outcome, c.Open, c.Timed, c.Failed
		if c.Rule != "" {
			if r.rules == nil {
				r.rules = map[int32]string{}
			}
			r.rules[at.stat] = c.Rule
		}
		return peer{caller: c.Caller}, c.Protocol, !r.identity.Gateway && (c.Caller == "" || wellFormed(c.Caller))
	}
	cluster, route, figure, ok := resources.ParseFigure(name)
	if !ok || route || r.store.cfg.Bare == nil || figure > resources.AnswerTime && figure != resources.ActiveRequests {
		return p, 0, false
	}
	at.figure = figure
	tenant, cluster := naming.CutTenant(cluster)
	p.service, p.namespace, p.port, ok = resources.ParseService(cluster)
	return p, 0, ok && p.service != "" && cmp.Or(tenant, r.identity.Tenant) == r.identity.Tenant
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

func (r *Reporter) serviceOf(p peer) registry.ServiceKey {
	return registry.ServiceKey{Tenant: r.identity.Tenant, Namespace: p.namespace, Name: p.service}
}

// refresh finds out which of the services that the proxy calls have no sidecar to count the calls.
func (r *Reporter) refresh() {
	for i := range r.links {
		l := &r.links[i]
		if !l.outbound {
			continue
		}
		if version := r.store.versions[l.stripe].Load(); !l.known || version != l.version {
			p := l.peer.Value()
			l.protocol, l.bare = r.store.cfg.Bare(r.serviceOf(p), p.port)
			l.version, l.known, l.total = version, true, nil
		}
	}
}

func (r *Reporter) keyOf(l *link) edgeKey {
	p := l.peer.Value()
	if l.outbound {
		return edgeKey{namespace: p.namespace, destination: p.service, caller: r.identity.ID(""), protocol: l.protocol}
	}
	return edgeKey{namespace: r.identity.Namespace, destination: r.identity.Name, caller: p.caller, encrypted: p.caller != "", protocol: l.protocol}
}
