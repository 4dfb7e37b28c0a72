package cli

import (
	"cmp"
	"context"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/internal/base/fault"
)

// forwardHeader tells a server what to do with a call that another region would answer.
const forwardHeader = "x-forward"

// forwardReporter tells the user that a write goes to another region, before it is forwarded. It
// marks the write with forwardHeader: a server that would forward it rejects it and names the home,
// so a local write costs no extra call. It also reports a write whose --request-id was already applied, and the
// first one that has no copy in another region.
type forwardReporter struct {
	*client.Client
	noForward bool
	say       func(format string, args ...any)
	request   *writeID
	warned    *sync.Once
}

// Invoke implements grpc.ClientConnInterface.
func (t forwardReporter) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	err := t.invoke(ctx, method, request, reply, opts...)
	r, ok := reply.(interface{ GetHeader() *pb.WriteHeader })
	if !ok || err != nil {
		return err
	}
	if warning := r.GetHeader().GetWarning(); warning != "" {
		t.warned.Do(func() { t.say("warning: %s", warning) })
	}
	if t.request.given && r.GetHeader().GetDuplicate() {
		t.say("request id %q was already applied at revision %s: nothing was written", t.request.id, WrittenAt(r.GetHeader()))
	}
	return nil
}

func (t forwardReporter) invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	done := doneAway(request)
	if done == "" || t.noForward {
		return t.Client.Invoke(ctx, method, request, reply, opts...)
	}
	err := t.Client.Invoke(metadata.AppendToOutgoingContext(ctx, forwardHeader, "ask"), method, request, reply, opts...)
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.NotHome || e.Field != forwardHeader {
		return err
	}
	t.say("%s: it will be %s there", e.Message, done)
	return t.Client.Invoke(ctx, method, request, reply, opts...)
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

// Survives reports whether a group stores a namespace. After an error, the call that follows reports it.
func (c *Client) Survives(ctx context.Context, namespace string) bool {
	r, _ := c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: "namespace", Tenant: c.Tenant, Name: cmp.Or(namespace, "default"),
		Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL},
	})
	return r.GetResource().GetNamespace().GetSurvive() == pb.Survive_SURVIVE_REGION
}
