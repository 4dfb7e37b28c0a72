package ir

import (
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/internal/callmatch"
	"supercluster/xds/naming"
)

// Shapers finds the records that shape what clients get: routes, definitions of services, and the policies for them. It
// remembers what it found in its view, so it serves one question and is not safe for concurrent use.
type Shapers struct {
	view   *registry.View
	tenant string
	at     Mesh // for the time
	kinds  []record.Kind
	found  map[registry.TargetKey][]registry.Ref
	called map[registry.NamespaceKey]map[string][]*pb.Route // routes by the names that gRPC clients call
	// borrowing caches registry.BorrowingIn.
	borrowing map[registry.NamespaceKey][]registry.ServiceKey
}

// NewShapers returns the Shapers of a tenant.
func NewShapers(v *registry.View, tenant string, now time.Time) *Shapers {
	return &Shapers{
		view: v, tenant: tenant, at: Mesh{now: now}, kinds: registry.TrafficKinds(),
		found: map[registry.TargetKey][]registry.Ref{}, called: map[registry.NamespaceKey]map[string][]*pb.Route{},
		borrowing: map[registry.NamespaceKey][]registry.ServiceKey{},
	}
}

// Of reports whether they are of a tenant.
func (s *Shapers) Of(tenant string) bool { return registry.NamespaceOf(tenant, "").Tenant == s.tenant }

// Routes visits what shapes the routes of a host, some of it several times. gateway is the one that requests come by, if any.
func (s *Shapers) Routes(routes []Route, visit func(registry.Ref), gateway ...registry.TargetKey) {
	for _, r := range routes {
		if r.Rule == nil {
			s.service(r.Target, nil, visit)
			continue
		}
		if !s.Of(r.Rule.GetTenant()) {
			for _, t := range gateway { // which serves that tenant, too
				s.policies(t, nil, visit)
			}
			continue
		}
		s.rule(r.Rule, visit, gateway)
	}
}

// Caller visits the policies of a sidecar's namespace if they shape a route to a service of another one.
func (s *Shapers) Caller(in registry.NamespaceKey, routes []Route, visit func(registry.Ref)) {
	if slices.ContainsFunc(routes, func(r Route) bool { return r.Foreign }) {
		s.policies(namespaceTarget(in), nil, visit)
	}
}

// Cluster visits what shapes a cluster or its endpoints.
func (s *Shapers) Cluster(name string, visit func(registry.Ref)) {
	s.service(name, []record.Kind{record.KindResilience}, visit)
}

// Listener visits the policies that say what a listener logs and traces. That of an Envoy without a gateway has no name.
func (s *Shapers) Listener(in registry.NamespaceKey, gateway, name string, visit func(registry.Ref)) {
	for _, t := range listenerTargets(in, gateway, name) {
		s.policies(t, []record.Kind{record.KindTelemetry}, visit)
	}
}

// Unmatched visits the policies for the responses that belong to no route.
func (s *Shapers) Unmatched(in registry.NamespaceKey, gateway string, visit func(registry.Ref)) {
	for _, t := range listenerTargets(in, gateway, "") {
		s.policies(t, []record.Kind{record.KindTransform}, visit)
	}
}

// Calls visits what shapes the routes of a gRPC client that names a cluster.
func (s *Shapers) Calls(name string, visit func(registry.Ref)) {
	k, ok := s.serviceOf(name)
	if !ok {
		return
	}
	s.service(name, nil, visit)
	in := k.In()
	if s.called[in] == nil {
		s.called[in] = map[string][]*pb.Route{}
		for rv := range s.view.Routes(in.Tenant, in.Namespace) {
			for _, host := range rv.Route.GetHosts() {
				if _, callable := s.serviceOf(strings.ToLower(host)); callable && callmatch.Used(rv.Route) {
					s.called[in][strings.ToLower(host)] = append(s.called[in][strings.ToLower(host)], rv.Route)
				}
			}
		}
	}
	for _, r := range s.called[in][name] {
		s.rule(r, visit, nil)
	}
}

// rule visits a route, and what is for its requests.
func (s *Shapers) rule(r *pb.Route, visit func(registry.Ref), gateway []registry.TargetKey) {
	in := registry.NamespaceOf(s.tenant, r.GetNamespace())
	visit(registry.RefTo(record.KindRoute, in.Tenant, in.Namespace, r.GetName()))
	targets := TargetsOf(in, r, gateway...)
	for _, b := range r.GetBackends() {
		targets = append(targets, targetsOf(in, b.GetNamespace(), b.GetService(), r, nil)...)
	}
	for _, t := range targets {
		if t.Kind == pb.TargetKind_TARGET_KIND_SERVICE {
			s.definition(t.NamespaceKey.Service(t.Name), visit)
		}
		s.policies(t, nil, visit)
	}
	reached := destinations(in, r, nil)
	for _, targets := range reached {
		if at := foreignService(targets); at >= 0 {
			s.policies(namespaceTarget(targets[at].NamespaceKey), []record.Kind{record.KindFault, record.KindResilience, record.KindTransform}, visit)
		}
	}
	for _, to := range policy.MirrorsOf(r) {
		reached = append(reached, targetsOf(in, to.GetNamespace(), to.GetService(), r, nil))
	}
	for _, targets := range reached {
		for _, t := range guardTargets(targets) {
			s.policies(t, guardKinds, visit)
		}
	}
}

// service visits the definition of a service and the policies for it, of some kinds or all.
func (s *Shapers) service(cluster string, kinds []record.Kind, visit func(registry.Ref)) {
	if k, ok := s.serviceOf(cluster); ok {
		s.definition(k, visit)
		for _, t := range append(general(k.In()), k.In().Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name)) {
			s.policies(t, kinds, visit)
		}
	}
}

func (s *Shapers) definition(k registry.ServiceKey, visit func(registry.Ref)) {
	visit(registry.RefTo(record.KindService, k.Tenant, k.Namespace, k.Name))
}

func (s *Shapers) serviceOf(cluster string) (registry.ServiceKey, bool) {
	name, _, _ := strings.Cut(cluster, "@") // of a cluster with the endpoints of one region
	service, namespace, _, ok := naming.ParseName(name)
	return registry.ServiceOf(s.tenant, namespace, service), ok
}

// policies visits the policies that count for a target.
func (s *Shapers) policies(t registry.TargetKey, kinds []record.Kind, visit func(registry.Ref)) {
	refs, known := s.found[t]
	if !known {
		for _, kind := range s.kinds {
			for p := range s.view.PoliciesInForce(kind, t) {
				if !s.at.ended(p) {
					refs = append(refs, registry.RefTo(kind, t.Tenant, t.Namespace, p.Policy.GetName()))
				}
			}
		}
		s.found[t] = refs
	}
	for _, ref := range refs {
		if kinds == nil || slices.Contains(kinds, ref.Kind) {
			visit(ref)
		}
	}
}

// PolicyState says what is wrong with a policy whatever clients say, and names the others for its target; UNSPECIFIED: nothing.
func PolicyState(v *registry.View, now time.Time, p *registry.PolicyView) (state pb.TrafficState, others []string) {
	counts := ""
	for o := range v.TrafficPoliciesFor(p.Kind, p.Target) {
		if counts == "" {
			counts = o.Policy.GetName()
		}
		if o.Policy.GetName() != p.Policy.GetName() {
			others = append(others, o.Policy.GetName())
		}
	}
	if registry.Repeats(p.Kind) {
		counts, others = p.Policy.GetName(), nil
	} else if p.Kind == record.KindMesh { // the stricter settings of all apply
		counts = p.Policy.GetName()
	}
	at, there := Mesh{now: now}, true
	switch in := p.Target.NamespaceKey; p.Target.Kind {
	case pb.TargetKind_TARGET_KIND_SERVICE:
		_, there = v.Service(in.Service(p.Target.Name))
	case pb.TargetKind_TARGET_KIND_ROUTE:
		_, there = v.Route(in.Tenant, in.Namespace, p.Target.Name)
	case pb.TargetKind_TARGET_KIND_GATEWAY, pb.TargetKind_TARGET_KIND_LISTENER:
		name, listener, _ := strings.Cut(p.Target.Name, "/")
		g, ok := v.Gateway(registry.GatewayKey{NamespaceKey: in, Name: name})
		there = ok && (listener == "" || slices.ContainsFunc(g.Message.GetListeners(), func(l *pb.GatewayListener) bool { return l.GetName() == listener }))
	}
	switch {
	case at.ended(p):
		return pb.TrafficState_TRAFFIC_STATE_ENDED, others
	case counts != p.Policy.GetName():
		return pb.TrafficState_TRAFFIC_STATE_CONFLICT, others
	case !there:
		return pb.TrafficState_TRAFFIC_STATE_TARGET_MISSING, others
	default:
		return pb.TrafficState_TRAFFIC_STATE_UNSPECIFIED, others
	}
}
