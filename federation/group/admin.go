package group

import (
	"context"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/tasks/leading"
	"supercluster/region/noderpc"
)

// The calls of noderpc.GroupAdmin.
const (
	callStatus byte = iota
	callUnfence
)

// GroupFederation returns the group's own federation status from its leader, which has the links to its peers.
func (h *Host) GroupFederation(ctx context.Context) (*pb.GetFederationResponse, error) {
	resp := &pb.GetFederationResponse{}
	return resp, h.askLeader(ctx, callStatus, &pb.GetFederationRequest{}, resp)
}

// UnfenceGroup ends the healing of a restored group, and accepts the loss of what its peers have not returned.
func (h *Host) UnfenceGroup(ctx context.Context, principal string) (*pb.UnfenceResponse, error) {
	resp := &pb.UnfenceResponse{}
	return resp, h.askLeader(ctx, callUnfence, wrapperspb.String(principal), resp)
}

func (h *Host) askLeader(ctx context.Context, call byte, req, resp proto.Message) error {
	r, err := h.serving()
	if err != nil {
		return err
	}
	if r.store.Leader() == "" {
		return fault.New(fault.Unavailable, "the group has no leader").WithHint("see `supercluster federation status`")
	}
	leader := leading.Caller{Region: r.store, Method: noderpc.GroupAdmin, Idle: "it cannot respond"}
	return h.withNames(leader.Ask(ctx, stepWithin, call, req, resp))
}

// handleAdmin serves askLeader.
func (r *replica) handleAdmin(ctx context.Context, _ string, payload []byte) ([]byte, error) {
	if len(payload) == 0 || payload[0] > callUnfence {
		return nil, fault.New(fault.Unsupported, "the leader of the group does not know the request")
	}
	admin := r.federation.Admin()
	status, err := admin.Status(ctx)
	if err != nil {
		return nil, err
	}
	status = addressToGroup(status)
	if payload[0] == callStatus {
		return proto.Marshal(status)
	}
	if status.GetFence() == pb.Fence_FENCE_NONE {
		return nil, fault.New(fault.Conflict, "the group is not fenced")
	}
	unfence := func(ctx context.Context, principal *wrapperspb.StringValue) (*pb.UnfenceResponse, error) {
		incarnation, err := admin.Unfence(ctx, writer(principal.GetValue()))
		return &pb.UnfenceResponse{Incarnation: incarnation, Recovery: status.GetRecovery()}, err
	}
	return leading.Answer(ctx, payload[1:], &wrapperspb.StringValue{}, unfence)
}
