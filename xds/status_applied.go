package xds

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/election"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// maxRejections bounds the rejections that are listed for a record.
const maxRejections = 20

// appliedCatchUp bounds the wait of a question for earlier writes. Other nodes wait for the answer for a second.
const appliedCatchUp = 500 * time.Millisecond

// Applied counts for records of one tenant the clients of this server that they concern and those that have them, and lists who rejects
// something of them. It fails if this server does not have the newest writes in time. Neither the publisher nor streams wait for it.
func (s *Server) Applied(ctx context.Context, all []*pb.TrafficStatus) error {
	ctx, cancel := context.WithTimeout(ctx, election.Of(s.cfg.Store).Extend(appliedCatchUp, 0.2))
	defer cancel()
	if !s.catchUp(ctx) || !s.publisher.ready() {
		return errNotReady()
	}
	if len(all) == 0 {
		return nil
	}
	q := newTally(s.variants.published(), time.Now(), all)
	for _, st := range s.snapshot() {
		if c := st.session.Load(); c.client.namespace.Tenant == q.tenant || s.serves(c.client, q.tenant) {
			q.count(c)
		}
	}
	return nil
}

// tally counts the clients of some records.
type tally struct {
	tenant  string
	shapers *ir.Shapers
	needs   *needs
	all     []*pb.TrafficStatus
	rows    map[registry.Ref]int
	// rollouts are those that run, by row. Only their canaries have the newest version.
	rollouts map[int]registry.RolloutKey
	// shaped are the records that shape each resource, audiences those that concern each audience.
	shaped    map[*entry][]int
	audiences map[audienceKey]*concerned
	buffer    []piece
	// turn counts clients. counts and lacks say for which client a record was counted last.
	turn          int
	counts, lacks []int
}

// audienceKey identifies the Envoys that get the same.
type audienceKey struct {
	wildcards [resources.Types]*wildcardSet
	own       ownSets
	hosts     bool // they have routes
	gateway   *gateway
	flags     policyFlags // set only by needs.unmet
}

// concerned are the records that concern a client, by the type of the resources that they shape.
type concerned [resources.Types][]int

func newTally(v *registry.View, now time.Time, all []*pb.TrafficStatus) *tally {
	q := &tally{
		tenant: all[0].GetTenant(), all: all, rows: map[registry.Ref]int{}, shaped: map[*entry][]int{}, audiences: map[audienceKey]*concerned{},
		counts: make([]int, len(all)), lacks: make([]int, len(all)), rollouts: map[int]registry.RolloutKey{},
	}
	for n, x := range all {
		q.rows[registry.RefTo(record.KindNamed(x.GetKind()), x.GetTenant(), x.GetNamespace(), x.GetName())] = n
	}
	var running []*registry.RolloutView
	for _, r := range v.RunningRollouts() {
		if n, asked := q.rows[r.Policy()]; asked {
			q.rollouts[n], running = r.Key(), append(running, r)
		}
	}
	q.needs = newNeeds(v, now)
	q.shapers = ir.NewShapers(v.WithCandidates(running...), q.tenant, now)
	return q
}

// count counts one client, and returns the variant that it was in.
func (q *tally) count(s *session) *variant {
	s.placeMu.RLock()
	defer s.placeMu.RUnlock()
	q.turn++
	c := q.concernedOf(s)
	for _, rows := range c {
		for _, n := range rows {
			if q.counts[n] != q.turn {
				q.counts[n] = q.turn
				q.all[n].Clients++
				if k, runs := q.rollouts[n]; runs && !slices.Contains(s.variant.keys(), k) {
					q.lacks[n] = q.turn
				} else {
					q.all[n].Applied++
				}
			}
		}
	}
	q.buffer = s.list(inventory.lacks, q.buffer[:0])
	for _, p := range q.buffer {
		rows := c[p.typ]
		if p.entry != nil {
			rows = q.rowsOf(s, p)
		}
		for _, n := range rows {
			q.lack(n, s, p)
		}
	}
	for ref, features := range q.needs.unmet(s) {
		if n, asked := q.rows[ref]; asked && (features.Essential() != 0 || len(features.flags) > 0) {
			t := resources.VirtualHost
			if features.Features&(resources.FeatureLogText|resources.FeatureHTTP3Clients) != 0 {
				t = resources.Listener
			}
			// It has no time, because it follows from the configuration and not from a response of the proxy.
			q.lack(n, s, piece{typ: t, why: &rejection{text: features.reason(s.client)}})
		}
	}
	return s.variant
}

// lack notes that a client lacks a piece of a record.
func (q *tally) lack(n int, s *session, p piece) {
	if q.counts[n] == q.turn && q.lacks[n] != q.turn {
		q.lacks[n] = q.turn
		q.all[n].Applied--
	}
	q.reject(n, s, p)
}

// reject notes that a client rejects a resource. It does so for what the routes of a host say, not for the services behind them.
func (q *tally) reject(n int, s *session, p piece) {
	x := q.all[n]
	if p.why == nil || len(x.GetRejections()) == maxRejections || p.typ == resources.VirtualHost && x.GetKind() == record.KindService.Name() {
		return
	}
	r := &pb.TrafficRejection{Proxy: s.client.id, Node: s.node, Type: p.typ.String(), Reason: p.why.text}
	if !p.why.at.IsZero() {
		r.Time = timestamppb.New(p.why.at)
	}
	if p.entry != nil {
		r.Resource = p.entry.name
	}
	if p.held != nil {
		r = p.held.rejectionOn(s.node)
	}
	if !slices.ContainsFunc(x.GetRejections(), func(o *pb.TrafficRejection) bool {
		return o.GetProxy() == r.GetProxy() && o.GetType() == r.GetType() && o.GetResource() == r.GetResource()
	}) {
		x.Rejections = append(x.Rejections, r)
	}
}

// concernedOf returns the records that concern a client. Envoys with the same resources share them.
func (q *tally) concernedOf(s *session) *concerned {
	key := audienceKey{wildcards: s.wildcards, own: s.own, gateway: s.gateway}
	if s.client.role != ir.RoleGRPC {
		s.mu.Lock()
		key.hosts = s.needsHosts()
		s.mu.Unlock()
		if c := q.audiences[key]; c != nil {
			return c
		}
	}
	c, seen := &concerned{}, map[[2]int]bool{}
	q.buffer = s.list(inventory.gets, q.buffer[:0])
	for _, p := range q.buffer {
		for _, n := range q.rowsOf(s, p) {
			if at := [2]int{int(p.typ), n}; !seen[at] {
				seen[at] = true
				c[p.typ] = append(c[p.typ], n)
			}
		}
	}
	if s.client.role != ir.RoleGRPC {
		q.audiences[key] = c
	}
	return c
}

// rowsOf returns the records that shape a resource, of those that are asked for.
func (q *tally) rowsOf(s *session, p piece) []int {
	if rows, known := q.shaped[p.entry]; known {
		return rows
	}
	var rows []int
	p.eachShaper(&s.subscriber, q.shapers, func(ref registry.Ref) {
		if n, asked := q.rows[ref]; asked {
			rows = append(rows, n)
		}
	})
	slices.Sort(rows)
	rows = slices.Compact(rows)
	q.shaped[p.entry] = rows
	return rows
}
