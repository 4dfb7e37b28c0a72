package native

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/plan"
	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/naming"
	"supercluster/xds/wording"
)

// maxExplained bounds the endpoints that one answer explains.
const maxExplained = 1000

// Explain shows the plan of Lookup and what led to it.
func (r registryService) Explain(ctx context.Context, req *pb.ExplainRequest) (*pb.ExplainResponse, error) {
	c := core.CallFrom(ctx)
	if err := c.Decide(core.On(access.VerbGet, access.KindService, req.GetTenant(), req.GetNamespace(), req.GetService())); err != nil {
		return nil, err
	}
	if err := c.Decide(core.On(access.VerbList, access.KindRoute, req.GetTenant(), req.GetNamespace(), "")); err != nil {
		return nil, err
	}
	p, err := r.api.core.Reads.Plan(ctx, req)
	if err != nil {
		return nil, err
	}
	e := explainer{Planned: p, instance: req.GetInstance(), output: seesCheckOutput(ctx, req.GetTenant(), req.GetNamespace(), req.GetService())}
	if !e.output {
		hideCheckOutput(&p.Plan)
	}
	return e.answer(), p.Bounded()
}

// explainer writes one plan down with what led to it.
type explainer struct {
	*core.Planned
	instance string
	output   bool // whether the output of checks is shown
	resp     *pb.ExplainResponse
}

func (e *explainer) answer() *pb.ExplainResponse {
	e.resp = &pb.ExplainResponse{
		Header: e.Header, Rule: ruleText(e.Reading, &e.Plan), Protocol: e.Plan.Protocol, LastKnown: e.Plan.LastKnown(), Island: e.Plan.Island,
	}
	for n := range e.Plan.Regions {
		e.resp.Regions = append(e.resp.Regions, e.region(&e.Plan.Regions[n]))
	}
	e.tiers()
	for n := range e.Plan.Draining {
		e.endpoint(&e.Plan.Draining[n], 0, 0, drainsReason)
	}
	for n := range e.Plan.Excluded {
		e.endpoint(&e.Plan.Excluded[n].Endpoint, 0, 0, e.Plan.Excluded[n].Text())
	}
	if d := e.Service.Definition; d != nil {
		e.resp.Definition = &pb.ExplainedRecord{
			Kind: "service", Name: e.Service.Key.Name, Says: definitionSays(e.Service),
			Source: e.Reading.Placed(e.Service.DefinitionOrigin, e.Service.DefinitionMeta.ModifyRevision),
		}
	}
	e.routes()
	return e.resp
}

func definitionSays(s *registry.ServiceView) string {
	d := s.Definition
	protocol, _ := s.Protocol("")
	name := strings.ToLower(strings.TrimPrefix(protocol.String(), "PROTOCOL_"))
	text := "protocol " + name
	if d.GetProtocol() == pb.Protocol_PROTOCOL_UNSPECIFIED {
		text = "protocol not set, defaults to " + name
	}
	if d.GetTls() != nil {
		text += "; " + policy.TLSText(d.GetTls()) + ", which gRPC clients do not support, so they receive no instances"
	}
	if d.GetProxyProtocol() != pb.ProxyProtocol_PROXY_PROTOCOL_UNSPECIFIED {
		text += "; proxies send a PROXY header, which gRPC clients cannot, so they receive no instances"
	}
	if d.GetFailClosed() {
		return text + "; when no instance is healthy, none is used (fail-closed)"
	}
	return text + "; when no instance is healthy, the last known instances are used"
}

// region says where a region stands, and why.
func (e *explainer) region(r *plan.Region) *pb.ExplainedRegion {
	out := &pb.ExplainedRegion{
		Region: r.Reach.Region, State: pb.RegionState_REGION_STATE_UP, Why: "the local region comes first",
		Instances: uint32(r.Instances), Serving: uint32(r.Serving), Share: r.Share, ShareReason: r.Why,
	}
	out.Age = e.Reading.Source(r.Alias, r.Reach.Region, 0, 0).GetAge()
	if r.Alias == record.ScopeRegion {
		return out
	}
	out.State = stateOf[r.Reach.State]
	out.Why = "its cost is unknown, so it is ordered by name after the regions with a known cost"
	if r.Reach.Cost >= 0 {
		out.Cost = durationpb.New(r.Reach.Cost)
		out.Why = "ordered by cost"
	}
	switch {
	case r.Reach.Frozen() && (r.Reach.State != plan.StateAway || e.Plan.Island):
		out.Why = "it is frozen, so it is ordered after all regions with newer health"
	case r.Reach.State == plan.StateAway && e.Plan.Island:
		out.Why += "; it is away, which is ignored while this region cannot reach any other region"
	case r.Reach.State == plan.StateAway:
		out.Why = "it is away, so it is ordered after all regions that are not away"
	case r.Reach.State == plan.StateSuspect:
		out.Why += "; it is suspect, which does not affect the order yet"
	}
	if r.Reach.Why != "" {
		out.Why += " (" + r.Reach.Why + ")"
	}
	if g := plan.MeshGatewaysOf(e.Reading.View, e.Service.Key.In(), r.Alias); g.Registered > 0 && e.Service.Key.Name != plan.MeshGatewayService {
		out.Why += fmt.Sprintf("; proxies reach it only through its mesh gateways (%d of %d available), "+
			"which requires a workload identity and an instance in the mesh", len(g.Serving), g.Registered)
	}
	return out
}

var stateOf = map[plan.State]pb.RegionState{
	plan.StateUp: pb.RegionState_REGION_STATE_UP, plan.StateSuspect: pb.RegionState_REGION_STATE_SUSPECT,
	plan.StateAway: pb.RegionState_REGION_STATE_AWAY,
}

// tiers writes the tiers and their endpoints.
func (e *explainer) tiers() {
	for _, tier := range e.Plan.Tiers {
		total := tier.Weight()
		var out *pb.ExplainedTier
		for _, l := range tier.Localities {
			if out == nil || out.GetRegion() != l.Region {
				out = &pb.ExplainedTier{Priority: tier.Priority, Region: l.Region}
				e.resp.Tiers = append(e.resp.Tiers, out)
			}
			out.Localities = append(out.Localities, &pb.ExplainedLocality{
				Zone: l.Zone, Weight: uint64(l.Weight), Endpoints: uint32(len(l.Endpoints)), Share: float64(l.Weight) / float64(total),
			})
			for n := range l.Endpoints {
				e.endpoint(&l.Endpoints[n], tier.Priority, float64(l.Endpoints[n].Weight)/float64(total), "")
			}
		}
	}
}

// endpoint writes an endpoint and the records that it is made of.
func (e *explainer) endpoint(ep *plan.Endpoint, priority uint32, share float64, excluded string) {
	if e.instance != "" && ep.Instance != e.instance {
		return
	}
	if len(e.resp.Endpoints) == maxExplained {
		e.resp.EndpointsLeftOut++
		return
	}
	e.resp.Endpoints = append(e.resp.Endpoints, &pb.ExplainedEndpoint{
		Endpoint: endpointAnswer(e.Reading, ep, priority), Share: share, Excluded: excluded, Records: e.records(ep),
	})
}

func (e *explainer) records(ep *plan.Endpoint) []*pb.ExplainedRecord {
	in, ok := e.Service.InstanceIn(ep.Scope, ep.Instance)
	if !ok {
		return nil
	}
	var out []*pb.ExplainedRecord
	for _, w := range in.Written() {
		out = append(out, &pb.ExplainedRecord{
			Kind: w.Kind.Name(), Name: w.Name, Says: e.recordSays(in, w),
			Source: e.Reading.Source(ep.Scope, ep.Region, w.Revision, w.Incarnation),
		})
	}
	return out
}

// recordSays is what a record of an instance says, for people.
func (e *explainer) recordSays(in *registry.InstanceView, w registry.Written) string {
	if w.Kind == record.KindInstance {
		text := fmt.Sprintf("%s port %d, weight %d", in.Instance.GetAddress(), in.Instance.GetPort(), in.Instance.GetWeight())
		if in.Socket() != "" {
			text = fmt.Sprintf("%s, weight %d", in.Instance.GetAddress(), in.Instance.GetWeight())
		}
		if in.Instance.GetBackup() {
			text += fmt.Sprintf(", a backup of order %d", in.Instance.GetBackupOrder())
		}
		if in.Host() != "" {
			text += ", a host name that Envoy resolves and gRPC xDS clients skip"
		}
		if node := in.Instance.GetNode(); node != "" {
			text += ", on node " + node
		}
		if port := in.Instance.GetSidecarPort(); port != 0 {
			text += fmt.Sprintf(", proxies use sidecar port %d", port)
		}
		if in.Instance.GetProxyless() {
			text += ", proxyless with mutual TLS"
		}
		if in.Instance.GetDraining() {
			text += ", draining"
		}
		return text
	}
	for n, check := range in.Checks {
		switch status := in.Status[n]; {
		case check.GetId() != w.Check:
		case w.Kind == record.KindCheck:
			return strings.ToLower(strings.TrimPrefix(check.GetType().String(), "CHECK_TYPE_")) + " " + check.GetPath()
		case status != nil:
			text := strings.ToLower(strings.TrimPrefix(status.GetHealth().String(), "HEALTH_"))
			if e.output {
				text += colon(status.GetOutput())
			}
			return text
		}
	}
	return "the status of a check that does not exist"
}

func colon(s string) string {
	if s == "" {
		return ""
	}
	return ": " + s
}

// routes writes the routes that lead to the service.
func (e *explainer) routes() {
	key := e.Service.Key
	ns := registry.NamespaceOf(key.Tenant, key.Namespace)
	var here []*pb.Route
	for r := range routesOf(e.Reading.View, ns) {
		if r.GetService() == key.Name || slices.ContainsFunc(r.GetBackends(), func(b *pb.Backend) bool {
			return b.GetService() == key.Name && registry.NamespaceOf(key.Tenant, cmp.Or(b.GetNamespace(), r.GetNamespace())) == ns
		}) {
			here = append(here, r)
		}
	}
	overlaps := ir.OverlapsOf(here, routesOf(e.Reading.View, ns))
	for _, r := range here {
		rv, _ := e.Reading.Route(key.Tenant, key.Namespace, r.GetName())
		var hidden []string
		for _, host := range r.GetHosts() {
			if by := overlaps.HiddenBy(r, host); by != "" {
				hidden = append(hidden, host+": "+by)
			}
		}
		e.resp.Routes = append(e.resp.Routes, &pb.ExplainedRoute{
			Name: r.GetName(), Hosts: r.GetHosts(), Prefix: r.GetPrefix() + r.GetMatch().GetStartsWith(), Port: r.GetPort(),
			Cluster: envoyconf.EnvoyName(naming.Name(key.Name, key.Namespace, r.GetPort())), Hidden: hidden,
			Matches: wording.Matches(r), Warnings: overlaps.Warnings(r, targetsIn(e.Reading.View, ns)),
			Record: &pb.ExplainedRecord{
				Kind: "route", Name: r.GetName(), Source: e.Reading.Placed(rv.Origin, rv.ModifyRevision),
				Says: strings.Join(r.GetHosts(), ",") + r.GetPrefix() + r.GetMatch().GetStartsWith() + " to " + wording.GoesTo(r),
			},
		})
	}
}
