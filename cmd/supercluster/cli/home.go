package cli

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
)

// forwardHeader tells a server what to do with a call that another region would answer.
const forwardHeader = "x-forward"

// telling is a pool that says, before it is done, that a write goes to another region. It asks with the write itself: a server that would
// forward it refuses it and names the home, any other does it. So a write that stays costs no further call. A server that does not know the
// question forwards the write at once; its answer names the region then. It also says when a write was none, because --request-id was applied before.
type telling struct {
	*pool
	say     func(format string, args ...any)
	request *writeID
}

// Invoke implements grpc.ClientConnInterface.
func (t telling) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	err := t.invoke(ctx, method, request, reply, opts...)
	if r, ok := reply.(interface{ GetHeader() *pb.WriteHeader }); ok && err == nil && t.request.given && r.GetHeader().GetDuplicate() {
		t.say("request id %q was already applied at revision %s: nothing was written", t.request.id, writtenAt(r.GetHeader()))
	}
	return err
}

func (t telling) invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	done := doneAway(request)
	if done == "" || t.stay {
		return t.pool.Invoke(ctx, method, request, reply, opts...)
	}
	err := t.pool.Invoke(metadata.AppendToOutgoingContext(ctx, forwardHeader, "ask"), method, request, reply, opts...)
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.NotHome || e.Field != forwardHeader {
		return err
	}
	t.say("%s: it will be %s there", e.Message, done)
	return t.pool.Invoke(ctx, method, request, reply, opts...)
}

// doneAway says what a region does with a write that is handed to it; empty: no region hands it on.
func doneAway(request any) string {
	switch request.(type) {
	case *pb.PutConfigRequest, *pb.PutRouteRequest, *pb.PutServiceRequest, *pb.PutResourceRequest, *pb.ApplyResourcesRequest,
		*pb.RollbackConfigRequest, *pb.RollbackResourceRequest:
		return "written"
	case *pb.DeleteConfigRequest, *pb.DeleteRouteRequest, *pb.DeleteServiceRequest, *pb.DeleteResourceRequest:
		return "deleted"
	case *pb.TxnRequest, *pb.ControlRolloutRequest:
		return "run"
	default:
		return ""
	}
}

// remark prints a line for people beside the output.
func (a *App) remark(format string, args ...any) { fmt.Fprintln(a.Err, lines(format, args...)) }
