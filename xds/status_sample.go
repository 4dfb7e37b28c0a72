package xds

import (
	"cmp"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/xds/figures"
	"supercluster/xds/ir"
)

// A sample has the first maxReasons reasons of rejections of each side, which keeps it within one message between nodes.
const maxReasons = 20

// recovery is how long the last report of a former canary may cover time with the candidate: two reports.
func (c *client) recovery() time.Duration { return 2*c.statsInterval + time.Second }

// Sample returns the Envoys of this server that a running rollout concerns, and the last reports that this server got about the requests to
// its target.
func (s *Server) Sample(k registry.RolloutKey) (*pb.RolloutSample, error) {
	v := s.variants.published()
	if v == nil {
		return nil, errNotReady()
	}
	r, ok := v.Rollout(k.Ref)
	if !ok || r.Key() != k {
		return nil, fault.New(fault.Unavailable, "this server does not have the rollout of %s yet", k.Ref)
	}
	out := &pb.RolloutSample{Reports: s.figures.Reports(scopeOf(v, r.Candidate.Target))}
	row := &pb.TrafficStatus{Kind: k.Kind.Name(), Tenant: k.Tenant, Namespace: k.Namespace, Name: k.Name}
	q, reasons := newTally(v, time.Now(), []*pb.TrafficStatus{row}), map[bool]int{}
	for _, st := range s.snapshot() {
		c := st.session.Load()
		if c.client.role == ir.RoleGRPC || c.client.namespace.Tenant != k.Tenant && !s.serves(c.client, k.Tenant) {
			continue
		}
		if c.client.guest != nil && !c.client.dialect.Builtin {
			continue // it reports to its own region
		}
		row.Clients, row.Applied, row.Rejections = 0, 0, nil
		in := q.count(c)
		if row.GetClients() == 0 {
			continue
		}
		p := &pb.RolloutSample_Proxy{Key: c.client.key, Id: c.client.id, Applied: row.GetApplied() > 0, OnTrial: len(in.keys()) > 0}
		p.Recovering = !p.GetOnTrial() && time.Since(time.Unix(0, c.movedAt.Load())) < c.client.recovery()
		// A canary that has not moved yet rejects the stable version, which the candidate may mend.
		if canary := r.HasCanary(p.GetKey()); len(row.GetRejections()) > 0 && canary == slices.Contains(in.keys(), k) {
			why := row.GetRejections()[0]
			p.Rejection = strings.TrimSpace(why.GetType() + " " + why.GetResource())
			if reasons[canary]++; reasons[canary] <= maxReasons {
				p.Rejection += ": " + strings.Join(strings.Fields(why.GetReason()), " ")
			}
		}
		if c.client.namespace.Tenant != k.Tenant {
			anonymize(p)
		}
		out.Proxies = append(out.Proxies, p)
	}
	return out, nil
}

// anonymize hides the ID and the error of a proxy of another tenant's gateway, because the tenant of
// the rollout can read them in its status. The error can quote the configuration of any tenant.
func anonymize(p *pb.RolloutSample_Proxy) {
	if p.Id = "a proxy of a shared gateway"; p.GetRejection() != "" {
		p.Rejection = "its configuration"
	}
}

// scopeOf selects the requests that a policy for a target applies to.
func scopeOf(v *registry.View, t registry.TargetKey) figures.Scope {
	scope := figures.Scope{Tenant: t.Tenant}
	switch t.Kind {
	case pb.TargetKind_TARGET_KIND_TENANT, pb.TargetKind_TARGET_KIND_NAMESPACE:
		scope.Route = func(namespace, _ string) bool {
			return t.Kind == pb.TargetKind_TARGET_KIND_TENANT || namespace == t.Namespace
		}
		scope.Service = scope.Route
	case pb.TargetKind_TARGET_KIND_SERVICE:
		is := func(namespace, name string) bool { return namespace == t.Namespace && name == t.Name }
		scope.Service, scope.Route = is, func(namespace, name string) bool {
			r, ok := v.Route(t.Tenant, namespace, name)
			return ok && (is(namespace, r.Route.GetService()) || slices.ContainsFunc(r.Route.GetBackends(), func(b *pb.Backend) bool {
				return is(cmp.Or(b.GetNamespace(), namespace), b.GetService())
			}))
		}
	case pb.TargetKind_TARGET_KIND_ROUTE:
		// Envoy keeps no figures for a route that answers by itself.
		if r, ok := v.Route(t.Tenant, t.Namespace, t.Name); !ok || r.Route.GetAnswer() == nil && r.Route.GetFiles() == nil && r.Route.GetRedirect() == nil {
			scope.Route = func(namespace, name string) bool { return namespace == t.Namespace && name == t.Name }
		}
	}
	return scope
}
