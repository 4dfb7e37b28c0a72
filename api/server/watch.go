package server

import (
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
)

// watchService streams changes.
type watchService struct {
	pb.UnimplementedWatchServiceServer
	s *Server
}

// watcher is the client at the end of a stream.
type watcher struct {
	grpc.ServerStreamingServer[pb.WatchResponse]
	s *Server
}

func (w watcher) Stands() error { return w.SendHeader(nil) }

func (w watcher) StandsAfter(revision, incarnation uint64) error {
	return w.SendHeader(w.s.startHeader(revision, incarnation))
}

// startHeader says where a watch begins, and in which history of the region.
func (s *Server) startHeader(revision, incarnation uint64) metadata.MD {
	md := metadata.Pairs(headerRevision, strconv.FormatUint(revision, 10))
	if incarnation != 0 {
		md.Set(headerIncarnation, strconv.FormatUint(incarnation, 10))
	}
	if r, ok := s.cfg.Region.(interface{ HistoryID() string }); ok && r.HistoryID() != "" {
		md.Set(headerHistory, r.HistoryID())
	}
	return md
}

func (w watchService) Watch(req *pb.WatchRequest, stream grpc.ServerStreamingServer[pb.WatchResponse]) error {
	ctx := stream.Context()
	return w.s.core.Watches.Watch(ctx, core.CallFrom(ctx).Caller, req, watcher{stream, w.s})
}
