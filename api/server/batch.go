package server

import (
	"context"

	"google.golang.org/protobuf/proto"

	"supercluster/api/internal/batches"
	"supercluster/api/rpc"
)

// batchService returns BatchService. Each of its writes passes through the chain like a single gRPC call.
func batchService(s *Server) rpc.Service {
	call := func(ctx context.Context, method string, request []byte) ([]byte, error) {
		resp, err := s.serveUnary(ctx, s.unaries[method], func(e *envelope) error {
			e.size, e.err = len(request), proto.Unmarshal(request, e.msg.(proto.Message))
			return nil
		}, nil)
		if err != nil {
			return nil, err
		}
		return proto.Marshal(resp.(proto.Message))
	}
	return (&batches.Service{Call: call, Stopping: s.stopping, SendTimeout: s.cfg.Limits.SendTimeout}).Describe()
}
