package server

import (
	"context"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

// openWait is how long a call waits for the rest of a node to start, once the level of its region has risen.
const openWait = 5 * time.Second

// isEarly reports whether an operator needs a method to finish the upgrade of a region that is held at an old level.
func isEarly(method string) bool {
	return method == pb.ClusterService_GetStatus_FullMethodName || method == pb.ClusterService_ListMembers_FullMethodName ||
		method == pb.MemberService_FinishUpgrade_FullMethodName || strings.HasPrefix(method, "/grpc.health.v1.")
}

func (s *Server) isOpen() bool {
	select {
	case <-s.cfg.Open:
		return true
	default:
		return s.cfg.Open == nil
	}
}

// awaitOpen rejects a call that the server does not serve yet.
func (s *Server) awaitOpen(ctx context.Context, r *row) error {
	if s.isOpen() || r.early {
		return nil
	}
	if held := s.cfg.Region.Status().Held; held != nil {
		return held
	}
	ctx, cancel := context.WithTimeout(ctx, openWait)
	defer cancel()
	if !lifecycle.Await(ctx, s.cfg.Open) {
		return fault.New(fault.Unavailable, "this server is starting").WithHint("try again, or use another server")
	}
	return nil
}
