package figures

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/resources"
)

// Scope selects requests of a tenant.
type Scope struct {
	Tenant string
	// Route selects routes; nil: all requests of the proxies count.
	Route func(namespace, name string) bool
	// Service selects the services of sidecars, which reach most of them without a route; nil: Route holds for sidecars too.
	Service func(namespace, name string) bool
}

// Reports returns the answers within a scope in the last report of each proxy that has requests of the tenant.
func (s *Server) Reports(scope Scope) []*pb.RolloutSample_Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*pb.RolloutSample_Report
	for p := range s.table.proxies {
		if p.at != 0 && p.distinguishes(scope) && (p.Tenant == scope.Tenant || p.Serves != nil && p.Serves(scope.Tenant)) {
			all = append(all, &pb.RolloutSample_Report{
				Key: p.Key, Stamp: p.at, Age: durationpb.New(time.Since(p.came)), Period: durationpb.New(p.period), Answers: p.answersIn(scope),
			})
		}
	}
	return all
}

// distinguishes reports whether the statistics of a proxy tell the requests within a scope from others. If they do not,
// the proxy has no report: its totals could hide the errors of a quiet route, or blame it for those of another.
func (p *proxy) distinguishes(scope Scope) bool {
	return scope.Route == nil || p.Stats == resources.StatsRoutes || p.Stats == resources.StatsServices && scope.Service != nil
}

// answersIn counts the answers of the last report within a scope. Envoy does not count by route what its filters answer, such as 401, 403
// and 429. So all errors that clients got and no service gave count, whatever their route.
func (p *proxy) answersIn(scope Scope) *pb.AnswerCounts {
	sent := byOutcome(p.sent)
	if scope.Route == nil {
		return sent
	}
	byRoute, selects := true, scope.Route
	if (p.Sidecar || p.Stats == resources.StatsServices) && scope.Service != nil {
		byRoute, selects = false, scope.Service
	}
	var inside, outside [classes]float64
	for _, x := range p.series {
		switch c := x.counts(); {
		case x.at != p.at || x.who.route != byRoute:
		case x.who.tenant == scope.Tenant && selects(x.who.namespace, x.who.name):
			addTo(inside[:], c.answers[:])
		default:
			addTo(outside[:], c.answers[:])
		}
	}
	// The figures of services include calls that no client sees, such as copies and those to a firewall: clients got at most what was sent.
	errors := func(sent, inside, outside uint64) uint64 { return max(min(inside, sent), sent-min(outside, sent)) }
	in, out := byOutcome(inside), byOutcome(outside)
	return &pb.AnswerCounts{
		Succeeded: min(in.GetSucceeded(), sent.GetSucceeded()),
		Refused:   errors(sent.GetRefused(), in.GetRefused(), out.GetRefused()),
		Failed:    errors(sent.GetFailed(), in.GetFailed(), out.GetFailed()),
	}
}

func byOutcome(answers [classes]float64) *pb.AnswerCounts {
	return &pb.AnswerCounts{Succeeded: uint64(answers[0] + answers[1] + answers[2]), Refused: uint64(answers[3]), Failed: uint64(answers[4])}
}
