package mesh

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/valid"
	"supercluster/registry/workload"
	"supercluster/xds/callgraph"
)

const (
	defaultGraphWindow = 5 * time.Minute
	// maxEdges keeps a response below the default message size of gRPC clients.
	maxEdges = 5_000
)

// GraphService implements pb.GraphServiceServer.
type GraphService struct {
	pb.UnimplementedGraphServiceServer
	Core *core.Core
	Parts
	// AskPeers passes the responses of the other nodes to take, and returns the nodes that gave none.
	AskPeers func(ctx context.Context, method uint8, question []byte, take func(answer []byte) error) (missing []string)
}

// GetServiceGraph lists the calls to the services in namespaces whose proxies the caller may list.
func (s *GraphService) GetServiceGraph(ctx context.Context, req *pb.GetServiceGraphRequest) (*pb.GetServiceGraphResponse, error) {
	call, in := core.CallFrom(ctx), registry.NamespaceOf(req.GetTenant(), req.GetNamespace())
	need := listAll(access.KindProxy, in)
	if req.GetAllNamespaces() {
		need.Namespace, need.Match = "", access.MatchAny
	}
	if err := call.Decide(need); err != nil {
		return nil, err
	}
	if req.GetAllNamespaces() && req.GetNamespace() != "" {
		return nil, fault.Field("all_namespaces", "cannot be combined with `namespace`")
	}
	view, service := s.Core.Reads.Begin().View, req.GetService()
	if err := checkGraphScope(view, in, req.GetAllNamespaces(), "service", service); err != nil {
		return nil, err
	}
	scope := in
	if req.GetAllNamespaces() || service != "" { // a service can call other namespaces
		scope.Namespace = ""
	}
	graph, err := s.graph(ctx, view, scope, req.GetWindow(), defaultGraphWindow)
	if err != nil {
		return nil, err
	}
	here := func(namespace string) bool { return req.GetAllNamespaces() || namespace == in.Namespace }
	graph.Edges = slices.DeleteFunc(graph.Edges, func(e *pb.GraphEdge) bool {
		to := e.GetDestination() == service && here(e.GetNamespace())
		from := callerOf(e).Short() == service && e.GetSourceTenant() == in.Tenant && here(e.GetSourceNamespace())
		return service != "" && !to && !from ||
			!call.Principal.Allows(listAll(access.KindProxy, registry.NamespaceKey{Tenant: in.Tenant, Namespace: e.GetNamespace()}))
	})
	if len(graph.GetEdges()) > maxEdges {
		graph.Edges, graph.Truncated = graph.Edges[:maxEdges], true
	}
	return graph, nil
}

// listAll is the permission to list everything of a kind in a namespace.
func listAll(kind access.Thing, in registry.NamespaceKey) access.Request {
	r := core.On(access.VerbList, kind, in.Tenant, in.Namespace, "")
	r.Match = access.MatchPrefix
	return r
}

// checkGraphScope rejects a scope that does not exist, and a malformed name of a service.
func checkGraphScope(view *registry.View, in registry.NamespaceKey, wholeTenant bool, field, service string) (err error) {
	if wholeTenant {
		_, err = view.FindTenant(in.Tenant)
	} else {
		_, err = view.Resolve("", in.Tenant, in.Namespace)
	}
	if err != nil || service == "" {
		return err
	}
	return valid.Label(field, service)
}

// graph merges what all nodes know about the calls to a namespace, or to a tenant if that is empty.
func (s *GraphService) graph(ctx context.Context, view *registry.View, in registry.NamespaceKey, window *durationpb.Duration, byDefault time.Duration) (*pb.GetServiceGraphResponse, error) {
	if window == nil {
		window = durationpb.New(byDefault)
	}
	if d := window.AsDuration(); d <= 0 || d > callgraph.MaxWindow {
		return nil, fault.Field("window", "must be positive and at most 24h")
	}
	if s.Calls == nil {
		return nil, fault.New(fault.Unsupported, "this server does not keep a service graph")
	}
	req := &pb.GetServiceGraphRequest{Tenant: in.Tenant, Namespace: in.Namespace, Window: window}
	question, err := proto.Marshal(req)
	if err != nil {
		return nil, err
	}
	parts := []*pb.GetServiceGraphResponse{s.Calls.Part(req, time.Now())}
	missing := s.AskPeers(ctx, noderpc.ServiceGraph, question, func(answer []byte) error {
		part := &pb.GetServiceGraphResponse{}
		if err := proto.Unmarshal(answer, part); err != nil {
			return err
		}
		parts = append(parts, part)
		return nil
	})
	graph := callgraph.Merge(parts, in.Tenant, view.Region(), s.trusted())
	graph.MissingNodes = missing
	return graph, nil
}

func (s *GraphService) trusted() *workload.Trust {
	if s.CA == nil {
		return nil
	}
	return s.CA.Trust()
}

// callerOf returns the caller of an edge under its local tenant. It is empty if no intention can name it.
func callerOf(e *pb.GraphEdge) workload.Name {
	source, err := workload.ParseSource("source", e.GetSource())
	if err != nil || e.GetSourceTenant() == "" {
		return workload.Name{}
	}
	source.Tenant, source.Namespace = e.GetSourceTenant(), e.GetSourceNamespace()
	return source.Name
}
