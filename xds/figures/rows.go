package figures

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/resources"
)

func of(t *pb.Traffic) who {
	return who{tenant: t.GetTenant(), namespace: t.GetNamespace(), name: t.GetName(), port: t.GetPort()}
}

// Traffic returns what the proxies of this node handle a second: by service, route or proxy. Rows of several nodes belong to Merge, which
// also gives them what follows from the sums.
func (s *Server) Traffic(by pb.TrafficBy) []*pb.Traffic {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows := map[who]*pb.Traffic{}
	for p := range s.table.proxies {
		mine, self := map[who]bool{}, who{tenant: p.Tenant, namespace: p.Namespace, name: p.ID}
		if by == pb.TrafficBy_TRAFFIC_BY_PROXY {
			rowOf(rows, mine, self, by)
		}
		for _, x := range p.series {
			if x.at != p.at || x.who.route != (by == pb.TrafficBy_TRAFFIC_BY_ROUTE) {
				continue // gone since, or the other kind; a proxy's own row has what goes to services, by a route or not
			}
			w := x.who
			if by == pb.TrafficBy_TRAFFIC_BY_PROXY {
				w = self
			}
			row := rowOf(rows, mine, w, by)
			second, all := counts{}, x.counts()
			second.add(&all, 1/p.period.Seconds())
			addTo(row.Answers, second.answers[:])
			addTo(row.Times, second.times[:])
			if !x.who.route {
				*row.ActiveRequests += uint64(x.active)
				*row.Connections += uint64(x.connections)
			}
			if by == pb.TrafficBy_TRAFFIC_BY_SERVICE {
				*row.EjectedBackends = max(row.GetEjectedBackends(), x.ejected)
			}
		}
	}
	all := make([]*pb.Traffic, 0, len(rows))
	for w, row := range rows {
		if by == pb.TrafficBy_TRAFFIC_BY_SERVICE && s.cfg.Healthy != nil {
			row.HealthyBackends = proto.Uint32(uint32(s.cfg.Healthy(w.tenant, w.namespace, w.name)))
		}
		all = append(all, row)
	}
	return all
}

// rowOf finds or makes a row, and counts a proxy in it once.
func rowOf(rows map[who]*pb.Traffic, mine map[who]bool, w who, by pb.TrafficBy) *pb.Traffic {
	row := rows[w]
	if row == nil {
		row = &pb.Traffic{
			Tenant: w.tenant, Namespace: w.namespace, Name: w.name, Port: w.port,
			Answers: make([]float64, classes), Times: make([]float64, buckets),
		}
		if by != pb.TrafficBy_TRAFFIC_BY_ROUTE {
			row.ActiveRequests, row.Connections = proto.Uint64(0), proto.Uint64(0)
		}
		if by == pb.TrafficBy_TRAFFIC_BY_SERVICE {
			row.EjectedBackends = proto.Uint32(0)
		}
		rows[w] = row
	}
	if !mine[w] {
		mine[w] = true
		row.Proxies++
	}
	return row
}

func addTo(sum, more []float64) {
	for i := range min(len(sum), len(more)) {
		sum[i] += more[i]
	}
}

// Merge adds up the rows of several nodes, and gives each its rate, errors and latencies. The busiest come first.
func Merge(all []*pb.Traffic) []*pb.Traffic {
	rows := map[who]*pb.Traffic{}
	var merged []*pb.Traffic
	for _, t := range all {
		row := rows[of(t)]
		if row == nil {
			rows[of(t)] = t
			merged = append(merged, t)
			continue
		}
		row.Proxies += t.GetProxies()
		addTo(row.Answers, t.GetAnswers())
		addTo(row.Times, t.GetTimes())
		row.ActiveRequests = sum(row.ActiveRequests, t.ActiveRequests)
		row.Connections = sum(row.Connections, t.Connections)
		if t.EjectedBackends != nil {
			row.EjectedBackends = proto.Uint32(max(row.GetEjectedBackends(), t.GetEjectedBackends()))
		}
	}
	for _, row := range merged {
		conclude(row)
	}
	slices.SortFunc(merged, func(a, b *pb.Traffic) int {
		return cmp.Or(cmp.Compare(b.GetRequestsPerSecond(), a.GetRequestsPerSecond()), of(a).compare(of(b)))
	})
	return merged
}

func sum(a, b *uint64) *uint64 {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return proto.Uint64(*a + *b)
}

// conclude fills in what follows from the sums.
func conclude(row *pb.Traffic) {
	row.RequestsPerSecond = 0
	for _, n := range row.GetAnswers() {
		row.RequestsPerSecond += n
	}
	if len(row.GetAnswers()) == classes && row.GetRequestsPerSecond() > 0 {
		row.ErrorPercent = 100 * row.GetAnswers()[classes-1] / row.GetRequestsPerSecond()
	}
	row.P50, row.P99 = quantile(row.GetTimes(), 0.5), quantile(row.GetTimes(), 0.99)
}

// quantile estimates the time within which a share of the answers came, evenly spread within a bucket; nil without an answer.
func quantile(times []float64, share float64) *durationpb.Duration {
	var all float64
	for _, n := range times {
		all += n
	}
	if all == 0 || len(times) != buckets {
		return nil
	}
	bounds, below, left := resources.FigureBounds, 0.0, share*all
	ms := bounds[len(bounds)-1] // longer than that nobody knows
	for i, bound := range bounds {
		if n := times[i]; n > 0 && left <= n {
			ms = below + (bound-below)*left/n
			break
		}
		left -= times[i]
		below = bound
	}
	return durationpb.New(time.Duration(ms * float64(time.Millisecond)))
}
