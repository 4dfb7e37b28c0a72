package native

import (
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// Response headers that tell a client where its watch starts.
const (
	HeaderRevision    = "X-Supercluster-Revision"
	HeaderIncarnation = "X-Supercluster-Incarnation"
	HeaderHistory     = "X-Supercluster-History"
	// HeaderAllNamespaces confirms all_namespaces. The clients of release 0.5.0 require it.
	HeaderAllNamespaces = "X-Supercluster-All-Namespaces"
)

// watchService streams changes.
type watchService struct {
	pb.UnimplementedWatchServiceServer
	api *API
}

// watcher is the client at the end of a stream.
type watcher struct {
	grpc.ServerStreamingServer[pb.WatchResponse]
	api           *API
	allNamespaces bool
}

func (w watcher) Stands() error { return w.SendHeader(nil) }

func (w watcher) StandsAfter(revision, incarnation uint64) error {
	return w.SendHeader(w.api.startHeader(revision, incarnation, w.allNamespaces))
}

// startHeader says where a watch begins, and in which history of the region.
func (api *API) startHeader(revision, incarnation uint64, allNamespaces bool) metadata.MD {
	md := metadata.Pairs(HeaderRevision, strconv.FormatUint(revision, 10))
	if allNamespaces {
		md.Set(HeaderAllNamespaces, "true")
	}
	if incarnation != 0 {
		md.Set(HeaderIncarnation, strconv.FormatUint(incarnation, 10))
	}
	if r, ok := api.cfg.Region.(interface{ HistoryID() string }); ok && r.HistoryID() != "" {
		md.Set(HeaderHistory, r.HistoryID())
	}
	return md
}

func (w watchService) Watch(req *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchResponse]) error {
	ctx := stream.Context()
	return w.api.core.Watches.Watch(ctx, core.CallFrom(ctx).Caller, req, watcher{stream, w.api, req.GetAllNamespaces()})
}

// WatchResources is Watch with the kind by its name.
func (r resourceService) WatchResources(req *pb.WatchResourcesRequest, stream grpc.ServerStreamingServer[pb.WatchResourcesResponse]) error {
	kind, err := registry.ResourceKind(req.GetKind())
	if err != nil {
		return err
	}
	ctx := stream.Context()
	return r.api.core.Watches.Watch(ctx, core.CallFrom(ctx).Caller, &pb.WatchRequest{
		Tenant: req.GetTenant(), Namespace: req.GetNamespace(), Kind: registry.KindOf(kind).Watch.Kind, Prefix: req.GetPrefix(),
		FromRevision: req.GetFromRevision(), FromIncarnation: req.GetFromIncarnation(), Progress: req.GetProgress(),
		AllNamespaces: req.GetAllNamespaces(), IgnoreOverrides: !req.GetWithOverrides(),
	}, resourceWatcher{stream, r.api, req.GetAllNamespaces()})
}

// resourceWatcher is the client at the end of such a stream.
type resourceWatcher struct {
	grpc.ServerStreamingServer[pb.WatchResourcesResponse]
	api           *API
	allNamespaces bool
}

func (w resourceWatcher) Stands() error { return w.SendHeader(nil) }

func (w resourceWatcher) StandsAfter(revision, incarnation uint64) error {
	return w.SendHeader(w.api.startHeader(revision, incarnation, w.allNamespaces))
}

func (w resourceWatcher) Send(m *pb.WatchResponse) error {
	return w.ServerStreamingServer.Send(&pb.WatchResourcesResponse{
		Events: m.GetEvents(), Revision: m.GetRevision(), Progress: m.GetProgress(), Time: m.GetTime(),
		Incarnation: m.GetIncarnation(), Sources: m.GetSources(),
	})
}
