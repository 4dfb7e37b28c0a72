package server

import (
	"strings"

	"google.golang.org/grpc"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// WatchResources is Watch with the kind by its name.
func (r resourceService) WatchResources(req *pb.WatchResourcesRequest, stream grpc.ServerStreamingServer[pb.WatchResourcesResponse]) error {
	kind, err := registry.ResourceKind(req.GetKind())
	if err != nil {
		return err
	}
	ctx := stream.Context()
	return r.s.core.Watches.Watch(ctx, core.CallFrom(ctx).Caller, &pb.WatchRequest{
		Tenant: req.GetTenant(), Namespace: req.GetNamespace(), Kind: registry.KindOf(kind).Watch.Kind, Prefix: req.GetPrefix(),
		FromRevision: req.GetFromRevision(), FromIncarnation: req.GetFromIncarnation(), Progress: req.GetProgress(),
	}, resourceWatcher{stream, r.s})
}

// resourceWatcher is the client at the end of such a stream.
type resourceWatcher struct {
	grpc.ServerStreamingServer[pb.WatchResourcesResponse]
	s *Server
}

func (w resourceWatcher) Stands() error { return w.SendHeader(nil) }

func (w resourceWatcher) StandsAfter(revision, incarnation uint64) error {
	return w.SendHeader(w.s.startHeader(revision, incarnation))
}

func (w resourceWatcher) Send(m *pb.WatchResponse) error {
	return w.ServerStreamingServer.Send(&pb.WatchResourcesResponse{
		Events: m.GetEvents(), Revision: m.GetRevision(), Progress: m.GetProgress(), Time: m.GetTime(),
		Incarnation: m.GetIncarnation(), Sources: m.GetSources(),
	})
}

// watchKindPath goes before the name of the kind over HTTP. The lines have the same fields as those of a watch of all kinds.
const watchKindPath = "/api/v1/resource-watch/"

// kindInPath sets the kind that the path of a watch names, if it names one.
func kindInPath(path string, req *pb.WatchRequest) error {
	name, ok := strings.CutPrefix(path, watchKindPath)
	if !ok {
		return nil
	}
	kind, err := registry.ResourceKind(name)
	req.Kind = registry.KindOf(kind).Watch.Kind
	return err
}
