package callgraph

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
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

// link is the source of an edge in the reports of a proxy.
type link struct {
	peer *peer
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
// The figure of a timed count is AnswerTime.
type position struct {
	stat         int32
	figure       resources.Figure
	outcome      sidecar.Outcome
	open, failed bool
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

type linkKey struct {
	peer
	protocol pb.Protocol
}

type linkedPosition struct {
	position
	link int32
}

// scratch is the working memory of Resolve.
type scratch struct {
	numbers   map[linkKey]int32
	links     []link
	positions []linkedPosition
}

// maxScratch is the number of positions up to which a scratch is used again.
const maxScratch = 1024

var scratches = sync.Pool{New: func() any { return &scratch{numbers: map[linkKey]int32{}} }}

func (w *scratch) release() {
	if len(w.positions) <= maxScratch {
		clear(w.numbers)
		w.links, w.positions = w.links[:0], w.positions[:0]
		scratches.Put(w)
	}
}

// Resolve parses the names of the statistics that the following calls of Add have. It returns the size of what it keeps.
func (r *Reporter) Resolve(stats []envoystats.Stat) (entries int) {
	w, _ := scratches.Get().(*scratch)
	defer w.release()
	r.rules = nil
	for i := range stats {
		at := position{stat: int32(i)}
		p, protocol := r.parse(stats[i].Name, &at)
		if p == nil {
			delete(r.rules, at.stat)
			continue
		}
		if r.rules[at.stat] != "" {
			entries += envoystats.Entries(stats[i].Name)
		}
		n, known := w.numbers[linkKey{*p, protocol}]
		if !known {
			entries += envoystats.Entries(stats[i].Name)
			n = int32(len(w.links))
			w.numbers[linkKey{*p, protocol}] = n
			w.links = append(w.links, link{peer: p, protocol: protocol, outbound: p.service != "", stripe: r.store.stripeOf(r.serviceOf(p))})
		}
		w.links[n].positions++
		w.positions = append(w.positions, linkedPosition{at, n})
	}
	slices.SortStableFunc(w.positions, func(a, b linkedPosition) int { return cmp.Compare(a.link, b.link) })
	r.links, r.positions = append([]link(nil), w.links...), make([]position, len(w.positions))
	for i, f := range w.positions {
		r.positions[i] = f.position
	}
	return entries + len(r.positions)/envoystats.PositionsPerEntry
}

// parse accepts the names of calls to the proxy, and of its calls to services of its tenant. It returns nil for others.
func (r *Reporter) parse(name string, at *position) (_ *peer, _ pb.Protocol) {
	if len(name) > maxStatName {
		return nil, 0
	}
	if c, ok := sidecar.ParseCount(name); ok {
		if r.identity.Gateway {
			return nil, 0
		}
		at.outcome, at.open, at.failed = c.Outcome, c.Open, c.Failed
		if c.Timed {
			at.figure = resources.AnswerTime
		}
		if c.Rule != "" {
			if r.rules == nil {
				r.rules = map[int32]string{}
			}
			r.rules[at.stat] = c.Rule
		}
		return r.store.peers.get(inbound, c.Caller), c.Protocol
	}
	cluster, route, figure, ok := resources.ParseFigure(name)
	if !ok || route || r.store.cfg.Bare == nil || figure > resources.AnswerTime && figure != resources.ActiveRequests {
		return nil, 0
	}
	at.figure = figure
	tenant, cluster := naming.CutTenant(cluster)
	if cmp.Or(tenant, r.identity.Tenant) != r.identity.Tenant {
		return nil, 0
	}
	return r.store.peers.get(outbound, cluster), 0
}

func (r *Reporter) serviceOf(p *peer) registry.ServiceKey {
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
			p := l.peer
			l.protocol, l.bare = r.store.cfg.Bare(r.serviceOf(p), p.port)
			l.version, l.known, l.total = version, true, nil
		}
	}
}

func (r *Reporter) keyOf(l *link) edgeKey {
	p := l.peer
	if l.outbound {
		return edgeKey{namespace: p.namespace, destination: p.service, caller: r.identity.ID(""), protocol: l.protocol}
	}
	return edgeKey{namespace: r.identity.Namespace, destination: r.identity.Name, caller: p.caller, encrypted: p.caller != "", protocol: l.protocol}
}
