package native

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// federationService shows and changes what this region exchanges with others. What it only shows comes from this node,
// except what the links know: that is asked of the node that leads, which holds them.
type federationService struct {
	pb.UnimplementedFederationServiceServer
	api *API
}

// maxVerify bounds how long a verification may wait for channels to come to where their source is.
const maxVerify = 10 * time.Minute

// begin authorizes a call about a resource and gives the exchange with other regions. A region without an identity has
// none.
func (f federationService) begin(ctx context.Context, r access.Request) (*core.Call, Federation, error) {
	c := core.CallFrom(ctx)
	if err := c.Decide(r); err != nil {
		return c, nil, err
	}
	if f.api.cfg.Federation == nil {
		return c, nil, fault.New(fault.Unsupported, "region %q has no identity, so it cannot federate with other regions", f.api.cfg.RegionName).
			WithHint("create an identity with `supercluster region init` and set identity.dir in the configuration; see docs/guides/federation.md")
	}
	return c, f.api.cfg.Federation, nil
}

func (f federationService) GetFederation(ctx context.Context, req *pb.GetFederationRequest) (*pb.GetFederationResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbGet, Kind: access.KindFederation})
	if err != nil {
		return nil, err
	}
	if req.GetGroup() {
		group, err := f.api.group()
		if err != nil {
			return nil, err
		}
		return group.GroupFederation(ctx)
	}
	resp := &pb.GetFederationResponse{}
	if f.api.askLeaderIfThere(ctx, c, req, resp) {
		return resp, nil
	}
	return fed.Status(ctx)
}

func (f federationService) ListPeers(ctx context.Context, req *pb.ListPeersRequest) (*pb.ListPeersResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbList, Kind: access.KindRegion})
	if err != nil {
		return nil, err
	}
	resp := &pb.ListPeersResponse{}
	if f.api.askLeaderIfThere(ctx, c, req, resp) {
		return resp, nil
	}
	resp.Peers, err = fed.Peers()
	resp.Peers = slices.DeleteFunc(resp.Peers, func(p *pb.Peer) bool { return p.GetRegion().GetGroup() != nil })
	return resp, err
}

func (f federationService) ListChannels(ctx context.Context, req *pb.ListChannelsRequest) (*pb.ListChannelsResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbList, Kind: access.KindFederation, Name: "channels"})
	if err != nil {
		return nil, err
	}
	resp := &pb.ListChannelsResponse{}
	if f.api.askLeaderIfThere(ctx, c, req, resp) {
		return resp, nil
	}
	resp.Channels, err = fed.ChannelList()
	return resp, err
}

func (f federationService) ListLinks(ctx context.Context, req *pb.ListLinksRequest) (*pb.ListLinksResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbList, Kind: access.KindFederation, Name: "links"})
	if err != nil {
		return nil, err
	}
	resp := &pb.ListLinksResponse{}
	if asked, err := f.api.askLeader(ctx, c, req, resp); asked || err != nil {
		return resp, err
	}
	return fed.Links(), nil
}

func (f federationService) Verify(ctx context.Context, req *pb.VerifyRequest) (*pb.VerifyResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbGet, Kind: access.KindFederation, Name: "verify"})
	if err != nil {
		return nil, err
	}
	timeout := req.GetTimeout().AsDuration()
	if timeout < 0 || timeout > maxVerify {
		return nil, fault.Field("timeout", "%s is not between 0 and %s", timeout, maxVerify)
	}
	if timeout > 0 {
		var cancel context.CancelFunc
		// The answer says which channels were late; a deadline would say only that some were.
		if ctx, cancel = core.WithDefaultDeadline(ctx, timeout+AskTimeout); cancel != nil {
			defer cancel()
		}
	}
	resp := &pb.VerifyResponse{}
	if asked, err := f.api.askLeader(ctx, c, req, resp); asked || err != nil {
		return resp, err
	}
	return fed.Verify(ctx, timeout)
}

func (f federationService) ListQuarantine(ctx context.Context, req *pb.ListQuarantineRequest) (*pb.ListQuarantineResponse, error) {
	_, fed, err := f.begin(ctx, access.Request{Verb: access.VerbList, Kind: access.KindFederation, Name: "quarantine"})
	if err != nil {
		return nil, err
	}
	return fed.Quarantine(int(req.GetLimit()))
}

func (f federationService) PutChannel(ctx context.Context, req *pb.PutChannelRequest) (*pb.PutChannelResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbPut, Kind: access.KindFederation, Name: req.GetChannel().GetName()})
	if err != nil {
		return nil, err
	}
	p := f.api.newPreview()
	if err := p.channel(ctx, req.GetChannel()); err != nil {
		return nil, err
	}
	channel, err := fed.SetChannel(ctx, req.GetChannel(), f.api.core.Writes.Of(ctx, c.Caller, nil).Writer)
	if err != nil {
		return nil, err
	}
	return &pb.PutChannelResponse{Channel: channel, Warnings: append(f.api.channelWarnings(), p.risks...)}, nil
}

func (f federationService) PutImport(ctx context.Context, req *pb.PutImportRequest) (*pb.PutImportResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbPut, Kind: access.KindFederation, Name: req.GetRegion()})
	if err != nil {
		return nil, err
	}
	p := f.api.newPreview()
	if err := p.selection(ctx, req); err != nil {
		return nil, err
	}
	if err := fed.Import(ctx, req.GetRegion(), req.GetSelector(), f.api.core.Writes.Of(ctx, c.Caller, nil).Writer); err != nil {
		return nil, err
	}
	warnings := append(importWarnings(req.GetRegion(), req.GetSelector()), meshImportWarnings(f.api.cfg.Views.View(), req.GetRegion(), req.GetSelector())...)
	return &pb.PutImportResponse{Warnings: append(warnings, p.risks...)}, nil
}

func (f federationService) CreateInvitation(ctx context.Context, req *pb.CreateInvitationRequest) (*pb.CreateInvitationResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbCreate, Kind: access.KindRegion})
	if err != nil {
		return nil, err
	}
	keys, region, err := f.replacing(ctx, req.GetReplaceKeys())
	if err != nil {
		return nil, err
	}
	resp := &pb.CreateInvitationResponse{}
	if asked, err := f.api.askLeader(ctx, c, req, resp); asked || err != nil {
		return resp, err
	}
	w := f.api.core.Writes.Of(ctx, c.Caller, nil).Writer
	if keys != nil {
		resp.Invitation, err = keys.InviteNewKeys(ctx, region, req.GetLifetime().AsDuration(), w)
	} else {
		resp.Invitation, err = fed.Invite(ctx, req.GetLifetime().AsDuration(), w)
	}
	return resp, err
}

// keyReplacer is implemented by a Federation that can replace the keys of a region.
type keyReplacer interface {
	InviteNewKeys(ctx context.Context, region [16]byte, lifetime time.Duration, w record.Writer) (*pb.Invitation, error)
	AcceptNewKeys(ctx context.Context, region [16]byte, inv *pb.Invitation, w record.Writer) (*pb.Peer, error)
}

// replacing authorizes and resolves the field replace_keys. It returns nil if the field is empty.
func (f federationService) replacing(ctx context.Context, name string) (keys keyReplacer, region [16]byte, err error) {
	if name == "" {
		return nil, region, nil
	}
	_, fed, err := f.begin(ctx, access.Request{Verb: access.VerbDelete, Kind: access.KindRegion, Name: name})
	if err != nil {
		return nil, region, err
	}
	keys, ok := fed.(keyReplacer)
	if !ok {
		return nil, region, fault.New(fault.Unsupported, "this server cannot replace the keys of a region")
	}
	region, err = f.regionNamed(ctx, "replace_keys", name)
	return keys, region, err
}

func (f federationService) AcceptInvitation(ctx context.Context, req *pb.AcceptInvitationRequest) (*pb.AcceptInvitationResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbCreate, Kind: access.KindRegion, Name: req.GetInvitation().GetRegion()})
	if err != nil {
		return nil, err
	}
	keys, region, err := f.replacing(ctx, req.GetReplaceKeys())
	if err != nil {
		return nil, err
	}
	resp := &pb.AcceptInvitationResponse{}
	asked, err := f.api.askLeader(ctx, c, req, resp)
	if err == nil && !asked && keys != nil {
		resp.Peer, err = keys.AcceptNewKeys(ctx, region, req.GetInvitation(), f.api.core.Writes.Of(ctx, c.Caller, nil).Writer)
	} else if err == nil && !asked {
		resp.Peer, err = fed.Accept(ctx, req.GetInvitation(), f.api.core.Writes.Of(ctx, c.Caller, nil).Writer)
	}
	if err != nil {
		return nil, err
	}
	f.settleRegion(ctx, resp.GetPeer().GetRegion().GetId(), true)
	return resp, nil
}

func (f federationService) RemovePeer(ctx context.Context, req *pb.RemovePeerRequest) (*pb.RemovePeerResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbDelete, Kind: access.KindRegion, Name: req.GetRegion()})
	if err != nil {
		return nil, err
	}
	p := f.api.newPreview()
	region, err := p.removal(ctx, req)
	if err != nil {
		return nil, err
	}
	if err := fed.RemovePeer(ctx, idText(region), f.api.core.Writes.Of(ctx, c.Caller, nil).Writer); err != nil {
		return nil, err
	}
	f.settleRegion(ctx, idText(region), false)
	resp := &pb.RemovePeerResponse{Warnings: p.GetWarnings()}
	if admin, ok := p.admin(); ok {
		resp.Remaining = admin.PeersOf(region)
	}
	return resp, nil
}

func (f federationService) RenameRegion(ctx context.Context, req *pb.RenameRegionRequest) (*pb.RenameRegionResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbAdmin, Kind: access.KindRegion, Name: req.GetName()})
	if err != nil {
		return nil, err
	}
	r, err := fed.Rename(ctx, req.GetName(), f.api.core.Writes.Of(ctx, c.Caller, nil).Writer)
	if err != nil {
		return nil, err
	}
	return &pb.RenameRegionResponse{Region: r}, nil
}

func (f federationService) SetRegionCost(ctx context.Context, req *pb.SetRegionCostRequest) (*pb.SetRegionCostResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbAdmin, Kind: access.KindRegion, Name: req.GetRegion()})
	if err != nil {
		return nil, err
	}
	var cost *time.Duration
	if req.GetCost() != nil {
		d := req.GetCost().AsDuration()
		cost = &d
	}
	costs, err := fed.SetCost(ctx, req.GetRegion(), cost, f.api.core.Writes.Of(ctx, c.Caller, nil).Writer)
	if err != nil {
		return nil, err
	}
	return &pb.SetRegionCostResponse{Costs: costs}, nil
}

func (f federationService) Unfence(ctx context.Context, req *pb.UnfenceRequest) (*pb.UnfenceResponse, error) {
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbAdmin, Kind: access.KindRegion, Name: "unfence"})
	if err != nil {
		return nil, err
	}
	if req.GetGroup() {
		group, err := f.api.group()
		if err != nil {
			return nil, err
		}
		return group.UnfenceGroup(ctx, c.Principal.Name)
	}
	status, err := fed.Status(ctx)
	if err != nil {
		return nil, err
	}
	if resp := new(pb.UnfenceResponse); status.GetRecovery() != nil { // with a full disk, only the leader has the progress
		if asked, err := f.api.askLeader(ctx, c, req, resp); asked || err != nil {
			return resp, err
		}
	}
	incarnation, err := fed.Unfence(ctx, f.api.core.Writes.Of(ctx, c.Caller, nil).Writer)
	if err != nil {
		return nil, err
	}
	return &pb.UnfenceResponse{Incarnation: incarnation, Recovery: status.GetRecovery()}, nil
}

// joiner is implemented by a Federation that can share tenants with members.
type joiner interface {
	InviteMember(ctx context.Context, req *pb.InviteMemberRequest, w record.Writer) (*pb.InviteMemberResponse, error)
	JoinFederation(ctx context.Context, req *pb.JoinFederationRequest, w record.Writer) (*pb.JoinFederationResponse, error)
}

// beginSharing requires the permissions for the manual steps that a join replaces. They cover all
// names, because later members are admitted without another call.
func (f federationService) beginSharing(ctx context.Context) (*core.Call, joiner, error) {
	if err := core.CallFrom(ctx).DecideAll([]access.Request{
		{Verb: access.VerbAdmin, Kind: access.KindTenant, Match: access.MatchPrefix},
		{Verb: access.VerbPut, Kind: access.KindPlacement, Match: access.MatchPrefix},
		{Verb: access.VerbPut, Kind: record.KindBinding, Match: access.MatchPrefix},
	}); err != nil {
		return nil, nil, err
	}
	if err := rbac.CheckLinkAccess(&core.CallFrom(ctx).Principal, access.AllTenants, &pb.LinkAccess{Accept: true}); err != nil {
		return nil, nil, err
	}
	c, fed, err := f.begin(ctx, access.Request{Verb: access.VerbCreate, Kind: access.KindRegion, Match: access.MatchPrefix})
	members, ok := fed.(joiner)
	if err == nil && !ok {
		err = fault.New(fault.Unsupported, "this server cannot share tenants")
	}
	return c, members, err
}

func (f federationService) InviteMember(ctx context.Context, req *pb.InviteMemberRequest) (*pb.InviteMemberResponse, error) {
	c, members, err := f.beginSharing(ctx)
	if err != nil {
		return nil, err
	}
	return members.InviteMember(ctx, req, f.api.core.Writes.Of(ctx, c.Caller, nil).Writer)
}

func (f federationService) JoinFederation(ctx context.Context, req *pb.JoinFederationRequest) (*pb.JoinFederationResponse, error) {
	c, members, err := f.beginSharing(ctx)
	if err != nil {
		return nil, err
	}
	resp := &pb.JoinFederationResponse{}
	asked, err := f.api.askLeader(ctx, c, req, resp)
	if err == nil && !asked {
		resp, err = members.JoinFederation(ctx, req, f.api.core.Writes.Of(ctx, c.Caller, nil).Writer)
	}
	if err != nil {
		return nil, err
	}
	return resp, f.api.core.Reads.CatchUp(ctx)
}

var federationEntry = serviceEntry{
	desc: &pb.FederationService_ServiceDesc,
	impl: func(api *API) any { return federationService{api: api} },
	http: rpc.Gateway(pb.RegisterFederationServiceHandlerClient, pb.NewFederationServiceClient),
	// Changes are logged with their principal. Requests are never logged, because an invitation is a secret.
	methods: []rpc.Method{
		rpc.Row("GetFederation", access.VerbGet, access.KindFederation, core.ClassRead, rpc.Small, slog.LevelDebug).WithRelay(),
		rpc.Row("ListLinks", access.VerbList, access.KindFederation, core.ClassRead, rpc.Small, slog.LevelDebug).WithRelay(),
		rpc.Row("ListChannels", access.VerbList, access.KindFederation, core.ClassRead, rpc.Small, slog.LevelDebug).WithRelay(),
		rpc.Row("PutChannel", access.VerbPut, access.KindFederation, core.ClassWrite, rpc.Medium, slog.LevelInfo),
		rpc.Row("Verify", access.VerbGet, access.KindFederation, core.ClassRead, rpc.Small, slog.LevelDebug).WithRelay(),
		rpc.Row("PutImport", access.VerbPut, access.KindFederation, core.ClassWrite, rpc.Medium, slog.LevelInfo),
		rpc.Row("ListQuarantine", access.VerbList, access.KindFederation, core.ClassRead, rpc.Small, slog.LevelDebug),
		rpc.Row("CreateInvitation", access.VerbCreate, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo).WithRelay(),
		rpc.Row("InviteMember", access.VerbCreate, access.KindRegion, core.ClassWrite, rpc.Medium, slog.LevelInfo),
		rpc.Row("JoinFederation", access.VerbCreate, access.KindRegion, core.ClassWrite, rpc.Medium, slog.LevelInfo).WithRelay(),
		rpc.Row("AcceptInvitation", access.VerbCreate, access.KindRegion, core.ClassWrite, rpc.Medium, slog.LevelInfo).WithRelay(),
		rpc.Row("ListPeers", access.VerbList, access.KindRegion, core.ClassRead, rpc.Small, slog.LevelDebug).WithRelay(),
		rpc.Row("RemovePeer", access.VerbDelete, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo),
		rpc.Row("RemovePeerEverywhere", access.VerbDelete, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo).WithRelay(),
		rpc.Row("SetRegionCost", access.VerbAdmin, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo),
		rpc.Row("RenameRegion", access.VerbAdmin, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo),
		rpc.Row("Unfence", access.VerbAdmin, access.KindRegion, core.ClassWrite, rpc.Small, slog.LevelInfo).WithRelay(),
		rpc.Row("LinkTenant", access.VerbAdmin, access.KindTenant, core.ClassWrite, rpc.Small, slog.LevelInfo).WithRelay(),
		rpc.Row("PutPlacement", access.VerbPut, access.KindPlacement, core.ClassWrite, rpc.Small, slog.LevelInfo),
		rpc.Row("DeletePlacement", access.VerbDelete, access.KindPlacement, core.ClassWrite, rpc.Small, slog.LevelInfo),
		rpc.Row("ListPlacements", access.VerbList, access.KindPlacement, core.ClassRead, rpc.Small, slog.LevelDebug),
	},
}
