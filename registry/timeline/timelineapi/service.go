// Package timelineapi serves TimelineService. The caller's current permissions decide what it sees of the past.
// A Service is safe for concurrent use.
package timelineapi

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/timeline"
)

// Service implements TimelineService.
type Service struct {
	pb.UnimplementedTimelineServiceServer
	Core     *core.Core
	Recorder *timeline.Recorder // may be nil
	// Render returns what Lookup and Explain would show the caller of a plan.
	Render func(context.Context, *core.Planned) (*pb.LookupResponse, *pb.ExplainResponse)
}

// Describe returns the service with its routes and authorization rows.
func (s *Service) Describe() rpc.Service {
	return rpc.Service{
		Desc: &pb.TimelineService_ServiceDesc, Impl: s,
		HTTP: rpc.Gateway(pb.RegisterTimelineServiceHandlerClient, pb.NewTimelineServiceClient),
		Methods: []rpc.Method{
			rpc.Row("GetTimeline", access.VerbGet, access.KindService, core.ClassRead, rpc.Small, slog.LevelDebug),
			rpc.Row("LookupAt", access.VerbDiscover, access.KindService, core.ClassRead, rpc.Small, slog.LevelDebug),
		},
	}
}

func onService(verb access.Verb, k registry.ServiceKey) access.Request {
	return core.On(verb, access.KindService, k.Tenant, k.Namespace, k.Name)
}

// listRoutes is the permission that Explain requires in addition to reading the service.
func listRoutes(k registry.ServiceKey) access.Request {
	return core.On(access.VerbList, access.KindRoute, k.Tenant, k.Namespace, "")
}

// GetTimeline lists the changes of a service.
func (s *Service) GetTimeline(ctx context.Context, req *pb.GetTimelineRequest) (*pb.GetTimelineResponse, error) {
	c, k := core.CallFrom(ctx), registry.ServiceOf(req.GetTenant(), req.GetNamespace(), req.GetService())
	if err := c.Decide(onService(access.VerbGet, k)); err != nil {
		return nil, err
	}
	resp, err := s.Recorder.Events(ctx, req, func(e *pb.TimelineEvent) bool { return redact(c.Principal.Allows, k, e) })
	if err != nil {
		return nil, err
	}
	existed := slices.ContainsFunc(resp.Events, func(e *pb.TimelineEvent) bool {
		return e.Type != timeline.TypePolicy || e.Kind == record.KindService.Name()
	})
	if !existed && !resp.Truncated && len(resp.Gaps) == 0 && req.GetSince()+req.GetUntil() == "" {
		if _, err := core.FindKnown(s.Core.Reads.Begin().View, k.Tenant, k.Namespace, k.Name); err != nil {
			return nil, fault.New(fault.NotFound, "service %q not found, now or in the timeline", k.Name).WithHint("list the services: supercluster service list")
		}
	}
	return resp, nil
}

// redact removes what the caller may not read from an event, and returns false if that is all of it.
func redact(allows func(access.Request) bool, k registry.ServiceKey, e *pb.TimelineEvent) bool {
	if e.Output != "" && !allows(core.InstancesOf(k.Tenant, k.Namespace, k.Name)) {
		e.Output = ""
	}
	switch e.Type {
	case timeline.TypePolicy: // as for the history of the resource
		return allows(core.ListOne(registry.Ref{NamespaceKey: registry.NamespaceOf(k.Tenant, e.Namespace), Kind: record.KindNamed(e.Kind), Name: e.Name}))
	case timeline.TypeRegion:
		return allows(listRoutes(k))
	case timeline.TypeSpill:
		if !allows(listRoutes(k)) {
			e.Description, _, _ = strings.Cut(e.Description, timeline.ReasonSeparator)
		}
	case timeline.TypeDrain:
		if !allows(access.Request{Verb: access.VerbGet, Kind: access.KindFederation}) {
			e.Author = ""
		}
	}
	return true
}

// LookupAt plans a service from its recorded state.
func (s *Service) LookupAt(ctx context.Context, req *pb.LookupAtRequest) (*pb.LookupAtResponse, error) {
	c, k := core.CallFrom(ctx), registry.ServiceOf(req.GetTenant(), req.GetNamespace(), req.GetService())
	required := []access.Request{onService(access.VerbDiscover, k)}
	if req.GetExplain() {
		required = append(required, onService(access.VerbGet, k), listRoutes(k))
	}
	for _, r := range required {
		if err := c.Decide(r); err != nil {
			return nil, err
		}
	}
	m, err := s.Recorder.At(ctx, k, req.GetAt())
	if err != nil {
		return nil, err
	}
	if _, ok := m.View.Service(k); !ok {
		return nil, fault.New(fault.NotFound, "service %q did not exist at %s", k.Name, m.Time.UTC().Format(time.RFC3339)).
			WithHint("list its changes: supercluster timeline %s", k.Name)
	}
	p, err := s.Core.Reads.PlanPast(ctx, m.View, m.Reach, question{req})
	if err != nil {
		return nil, err
	}
	l, explanation := s.Render(ctx, p)
	resp := &pb.LookupAtResponse{
		Time: timestamppb.New(m.Time), Node: m.Node, Endpoints: l.Endpoints, Excluded: l.Excluded,
		Rule: l.Rule, Protocol: l.Protocol, LastKnown: l.LastKnown, Regions: explanation.Regions,
	}
	if req.GetExplain() {
		// The warnings about routes depend on other services, which the recorded view lacks.
		resp.Explanation, explanation.Routes = explanation, nil
	} else if !c.Principal.Allows(onService(access.VerbGet, k)) || !c.Principal.Allows(listRoutes(k)) {
		for i, r := range resp.Regions {
			resp.Regions[i] = &pb.ExplainedRegion{Region: r.Region, Share: r.Share, Instances: r.Instances, Serving: r.Serving}
		}
	}
	return resp, nil
}

// question is a core.Question without read options.
type question struct{ *pb.LookupAtRequest }

func (question) GetRead() *pb.ReadOptions { return nil }
