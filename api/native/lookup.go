package native

import (
	"context"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/registry/access"
	"supercluster/registry/plan"
	"supercluster/registry/timeline/timelineapi"
)

// Lookup shows the plan that xDS and DNS follow too.
func (r registryService) Lookup(ctx context.Context, req *pb.LookupRequest) (*pb.LookupResponse, error) {
	if err := core.CallFrom(ctx).Decide(core.On(access.VerbDiscover, access.KindService, req.GetTenant(), req.GetNamespace(), req.GetService())); err != nil {
		return nil, err
	}
	_, resp, err := r.api.Lookup(ctx, req)
	return resp, err
}

// Lookup answers a lookup that is already authorized, and returns the plan behind the response.
func (a *API) Lookup(ctx context.Context, req *pb.LookupRequest) (*core.Planned, *pb.LookupResponse, error) {
	p, err := a.core.Reads.Plan(ctx, req)
	if err != nil {
		return nil, nil, err
	}
	if !seesCheckOutput(ctx, req.GetTenant(), req.GetNamespace(), req.GetService()) {
		hideCheckOutput(&p.Plan)
	}
	return p, planAnswer(p.Reading, p.Plan, p.Header), p.Bounded()
}

func (a *API) timelineService() rpc.Service {
	return (&timelineapi.Service{Core: a.core, Recorder: a.cfg.Timeline, Render: renderPlan}).Describe()
}

// renderPlan returns a plan as both Lookup and Explain show it to the caller.
func renderPlan(ctx context.Context, p *core.Planned) (*pb.LookupResponse, *pb.ExplainResponse) {
	k := p.Service.Key
	e := explainer{Planned: p, output: seesCheckOutput(ctx, k.Tenant, k.Namespace, k.Name)}
	if !e.output {
		hideCheckOutput(&p.Plan)
	}
	return planAnswer(p.Reading, p.Plan, p.Header), e.answer()
}

func hideCheckOutput(p *plan.Plan) {
	for i := range p.Excluded {
		p.Excluded[i].Output = ""
	}
}

func endpointAnswer(v *core.Reading, e *plan.Endpoint, priority uint32) *pb.Endpoint {
	return &pb.Endpoint{
		Instance: e.Instance, Address: e.Address(), Port: uint32(e.Addr.Port()), Weight: e.Weight,
		Health: e.Health, Draining: e.Draining, Region: e.Region, Zone: e.Zone, Priority: priority, SidecarPort: uint32(e.SidecarPort),
		Source: v.Source(e.Scope, e.Region, e.Revision, e.Incarnation),
	}
}

// ruleText returns the rule of a plan, and how proxies deviate from it for a strict service.
func ruleText(v *core.Reading, p *plan.Plan) string {
	if s, ok := v.View.Service(p.Query.Service); ok && v.Strict(s) {
		return p.Rule + "; the service requires mutual TLS, so only proxies with a workload identity call it, and they skip instances outside the mesh"
	}
	return p.Rule
}

// drainsReason is why a draining instance is left out.
const drainsReason = "draining: it finishes requests in flight and receives no new requests"

func planAnswer(v *core.Reading, p plan.Plan, header *pb.ReadHeader) *pb.LookupResponse {
	resp := &pb.LookupResponse{Header: header, Rule: ruleText(v, &p), Protocol: p.Protocol, LastKnown: p.LastKnown()}
	for _, tier := range p.Tiers {
		for _, locality := range tier.Localities {
			for i := range locality.Endpoints {
				resp.Endpoints = append(resp.Endpoints, endpointAnswer(v, &locality.Endpoints[i], tier.Priority))
			}
		}
	}
	for i := range p.Draining {
		resp.Excluded = append(resp.Excluded, &pb.ExcludedEndpoint{
			Endpoint: endpointAnswer(v, &p.Draining[i], 0), Reason: drainsReason,
		})
	}
	for i := range p.Excluded {
		resp.Excluded = append(resp.Excluded, &pb.ExcludedEndpoint{
			Endpoint: endpointAnswer(v, &p.Excluded[i].Endpoint, 0), Reason: p.Excluded[i].Text(),
		})
	}
	return resp
}
