package native

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/federation/peering"
	"supercluster/federation/removal"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// RemovePeerEverywhere removes a peer here, and then asks the other peers to. Each of them serves the same
// method as a forwarded call, which it does not pass on.
func (f federationService) RemovePeerEverywhere(
	ctx context.Context, req *pb.RemovePeerEverywhereRequest,
) (*pb.RemovePeerEverywhereResponse, error) {
	admin, complete := f.api.cfg.Federation.(federation.Admin)
	name := req.GetRegion()
	if id, isID := peering.ParseID(name); isID && complete && core.CallFrom(ctx).Forwarded() {
		name = admin.Name(id) // for roles and the audit log
	}
	c, _, err := f.begin(ctx, access.Request{Verb: access.VerbDelete, Kind: access.KindRegion, Name: name})
	if err != nil {
		return nil, err
	}
	if !complete {
		return nil, fault.New(fault.Unsupported, "this server cannot remove a peer in other regions")
	}
	resp := &pb.RemovePeerEverywhereResponse{}
	if !c.Forwarded() {
		if asked, err := f.api.askLeader(ctx, c, req, resp); asked || err != nil {
			return resp, err
		}
	}
	if err := f.api.core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	region, err := admin.RemovalTarget(req.GetRegion())
	if err != nil {
		return nil, err
	}
	own, err := f.removeHere(ctx, admin, region, req.GetDryRun())
	if err != nil {
		return nil, err
	}
	var others []*pb.PeerRemoval
	if !c.Forwarded() {
		others, err = admin.RemoveInPeers(ctx, region, req.GetDryRun(), &pb.ForwardedCall{
			Principal: c.Principal.Name, Role: access.RoleOperator.String(), Groups: rbac.Groups(c.Principal.Identity), RequestId: c.ID(),
		})
	}
	resp.RegionId, resp.Members = idText(region), append([]*pb.PeerRemoval{own}, others...)
	resp.Complete = !slices.ContainsFunc(others, func(m *pb.PeerRemoval) bool { return !removal.Succeeded(m.GetState()) })
	return resp, err
}

func (f federationService) removeHere(ctx context.Context, admin federation.Admin, region [16]byte, dryRun bool) (*pb.PeerRemoval, error) {
	out, peer := &pb.PeerRemoval{Region: f.api.cfg.Views.View().HomeOf(nil), State: removal.Absent}, admin.Find(region)
	if peer == nil {
		return out, nil
	}
	if err := admin.CheckRemovable(peer); err != nil {
		return nil, err
	}
	if len(f.api.cfg.Views.View().Policy().EndsWith(idText(region), time.Now())) > 0 {
		name, self := admin.Name(region), out.GetRegion()
		return nil, fault.New(fault.Conflict, "region %s is still the home of tokens in region %s, and removing it would end them", name, self).
			WithHint("take it over first with `supercluster region adopt %s`, or remove it in %s without --everywhere", name, self)
	}
	p := f.api.newPreview()
	if _, err := p.removal(ctx, &pb.RemovePeerRequest{Region: idText(region)}); err != nil {
		return nil, err
	}
	out.State, out.Warnings = removal.WouldRemove, p.GetWarnings()
	if dryRun {
		return out, nil
	}
	if err := admin.RemovePeer(ctx, idText(region), f.api.core.Writes.Of(ctx, core.CallFrom(ctx).Caller, nil).Writer); err != nil {
		return nil, err
	}
	f.settleRegion(ctx, idText(region), false)
	out.State = removal.Removed
	return out, nil
}

// strandedGuests warns about the proxies of a region that this one serves. They stay, but lose what the removal deletes.
func (p *preview) strandedGuests(ctx context.Context, region [16]byte) {
	const maxNamed = 5
	v := p.api.cfg.Views.View()
	peer, known := v.RegionNamed(idText(region))
	if !known {
		return
	}
	caller, count := &core.CallFrom(ctx).Principal, 0
	var names []string
	for x := range p.api.proxies(listTimeout).From(ctx, "") {
		if from, ok := v.RegionNamed(x.GetGuestFrom()); !ok || from.ID != region { // a proxy may use a former name
			continue
		}
		count++
		if len(names) < maxNamed && caller.Allows(core.On(access.VerbList, access.KindProxy, x.GetTenant(), x.GetNamespace(), x.GetId())) {
			names = append(names, x.GetId())
		}
	}
	if count == 0 {
		return
	}
	if hidden := count - len(names); hidden > 0 {
		names = append(names, fmt.Sprintf("%d not shown", hidden))
	}
	p.Warnings = append(p.Warnings, fmt.Sprintf("proxies of region %s are connected here: %s; the removal ends their workload "+
		"certificates, and their requests to services that must stay in %[1]s; restart them with another region first in --server",
		peer.Name, strings.Join(names, ", ")))
}
