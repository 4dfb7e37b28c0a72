package native

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/regioninfo"
	"supercluster/registry/access"
)

// Members changes the membership of the region. Package region implements it.
type Members interface {
	Invite(ctx context.Context, actor, node, replaces string, standby bool) (regioninfo.Invitation, error)
	Promote(ctx context.Context, actor, node string) error
	Remove(ctx context.Context, actor, node string) error
	FinishUpgrade(ctx context.Context, without []string) (uint32, error)
	Progress(ctx context.Context) map[string]string
}

// memberService changes the members of the region.
type memberService struct {
	pb.UnimplementedMemberServiceServer
	api *API
}

// admit gives the name of a caller who may change the members.
func (m memberService) admit(ctx context.Context) (string, error) {
	c := core.CallFrom(ctx)
	if err := c.Decide(access.Request{Verb: access.VerbAdmin, Kind: access.KindCluster, Name: "members"}); err != nil {
		return "", err
	}
	if m.api.cfg.Members == nil {
		return "", fault.New(fault.Unsupported, "this region does not support membership changes")
	}
	return c.Principal.Name, nil
}

func (m memberService) AddMember(ctx context.Context, req *pb.AddMemberRequest) (*pb.AddMemberResponse, error) {
	actor, err := m.admit(ctx)
	if err != nil {
		return nil, err
	}
	invitation, err := m.api.cfg.Members.Invite(ctx, actor, req.GetName(), req.GetReplaces(), req.GetStandby())
	if err != nil {
		return nil, err
	}
	resp := &pb.AddMemberResponse{Token: invitation.Token, ReplacedReplica: invitation.Replaces}
	if invitation.Token != "" {
		resp.Expires = timestamppb.New(invitation.Expires)
	}
	return resp, nil
}

func (m memberService) PromoteMember(ctx context.Context, req *pb.PromoteMemberRequest) (*pb.PromoteMemberResponse, error) {
	actor, err := m.admit(ctx)
	if err != nil {
		return nil, err
	}
	return &pb.PromoteMemberResponse{}, m.api.cfg.Members.Promote(ctx, actor, req.GetName())
}

func (m memberService) RemoveMember(ctx context.Context, req *pb.RemoveMemberRequest) (*pb.RemoveMemberResponse, error) {
	actor, err := m.admit(ctx)
	if err != nil {
		return nil, err
	}
	return &pb.RemoveMemberResponse{}, m.api.cfg.Members.Remove(ctx, actor, req.GetName())
}

func (m memberService) FinishUpgrade(ctx context.Context, req *pb.FinishUpgradeRequest) (*pb.FinishUpgradeResponse, error) {
	if _, err := m.admit(ctx); err != nil {
		return nil, err
	}
	level, err := m.api.cfg.Members.FinishUpgrade(ctx, req.GetWithout())
	return &pb.FinishUpgradeResponse{FeatureLevel: level}, err
}
