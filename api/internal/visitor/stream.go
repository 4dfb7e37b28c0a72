package visitor

import (
	"slices"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/failover"
)

// Wrap returns a handler whose stream checks the request and sends the verdict. v can be nil.
func (v *Visit) Wrap(handler func(grpc.ServerStream) error) func(grpc.ServerStream) error {
	if v == nil {
		return handler
	}
	return func(s grpc.ServerStream) error { return handler(&stream{ServerStream: s, visit: v}) }
}

type stream struct {
	grpc.ServerStream
	visit     *Visit
	announced sync.Once
}

// announce sets the header as late as possible, because clients take a header for an accepted stream.
func (s *stream) announce() {
	s.announced.Do(func() { _ = s.SetHeader(metadata.Pairs(failover.Header, s.visit.Verdict)) }) // the send reports a failure
}

func (s *stream) SendHeader(md metadata.MD) error {
	s.announce()
	return s.ServerStream.SendHeader(md)
}

func (s *stream) SendMsg(m any) error {
	s.announce()
	regional := func(e *pb.Event) bool { return !exchanged(e.GetKind()) }
	if w, ok := m.(*pb.WatchResponse); ok && s.visit.foreign() && !s.visit.grouped && slices.ContainsFunc(w.GetEvents(), regional) {
		w = proto.CloneOf(w)
		w.Events, m = slices.DeleteFunc(w.Events, regional), w
	}
	return s.ServerStream.SendMsg(m)
}

func (s *stream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return s.visit.CheckRequest(m)
}
