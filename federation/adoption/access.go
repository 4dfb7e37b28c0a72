package adoption

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/valid"
)

// Access changes the home of shared tokens, roles and bindings. Package federation/sharedaccess
// implements it. Its methods fail as Busy while they wait for other regions.
type Access interface {
	// Pending lists the tenants in which this region can adopt something from another one.
	Pending(ctx context.Context, from [16]byte) ([]uint32, error)
	// Adopt adopts what it can from a lost region, and describes the result in progress.
	Adopt(ctx context.Context, from [16]byte, principal string, dryRun bool, progress *pb.MoveProgress) error
	// HandOver asks a peer to adopt the access of this region, and describes the result in progress.
	HandOver(
		ctx context.Context, to [16]byte, dryRun bool, ask func([16]byte, *pb.AccessHandover) (string, error), progress *pb.MoveProgress,
	) error
	// AnswerHandover returns why this region cannot take all access of a tenant, or "".
	AnswerHandover(ctx context.Context, from [16]byte, tenant uint32, call *pb.AccessHandover) (string, error)
}

// maxReason limits the response to rpc.AccessHandover.
const maxReason = 1024

// takeAccess adopts the shared access of the lost region. It checks the evidence again, because that
// region need not have been the home of a placement.
func (t *takeover) takeAccess(ctx context.Context) error {
	if t.cfg.Access == nil {
		return nil
	}
	if t.cfg.Peers.Find(t.Region) == nil {
		t.warn("region %s was already removed, so any access that it still shared has ended", t.cfg.Peers.Name(t.Region))
	}
	tenants, err := t.cfg.Access().Pending(ctx, t.Region)
	if err == nil && len(tenants) > 0 {
		err = t.checkLost(ctx)
		if fault.Is(err, fault.Conflict) && len(t.taken) > 0 {
			t.warn("region %s has returned, and keeps the shared access that was not taken over before", t.cfg.Peers.Name(t.Region))
			return nil
		} else if err == nil {
			err = t.checkAccess(ctx, tenants)
		}
	}
	if err != nil {
		return err
	}
	return cmp.Or(t.cfg.Access().Adopt(ctx, t.Region, t.Principal, t.DryRun, t.progress), t.listForeignSecrets())
}

// checkAccess surveys the oldest namespace of each tenant that the lost region federates.
func (t *takeover) checkAccess(ctx context.Context, tenants []uint32) error {
	var all []*survey
	if err := t.eachSpace(func(s *space) error {
		if !slices.Contains(tenants, s.Space.Tenant) || s.governing(s.aliasOf(t.Region[:]), "").by == 0 {
			return nil
		}
		v, err := t.newSurvey(s, "", t.Region, s.id(state.AliasSelf), t.Principal)
		all, tenants = append(all, v), slices.DeleteFunc(tenants, func(id uint32) bool { return id == s.Space.Tenant })
		return cmp.Or(err, t.checkObstacle(s, true))
	}); err != nil {
		return err
	}
	if err := runSurveys(ctx, all); err != nil {
		return err
	}
	for _, v := range all {
		for _, g := range v.regions {
			if g.id != t.Region && g.err == nil && !t.DryRun && v.regions[0].behind(g.MoveReport) {
				return t.errBehind(g.name)
			}
		}
		if err := t.checkWitnesses(v); err != nil {
			return err
		}
	}
	return nil
}

// handOverAccess gives the shared access of this region to the new home, or with plan only asks whether
// it can. Leaving any of it behind requires Force.
func (a *Adopter) handOverAccess(ctx context.Context, o RegionOrder, plan bool, progress *pb.MoveProgress) error {
	if a.cfg.Access == nil {
		return nil
	}
	progress.Access, progress.AccessLeft = nil, nil
	ask := func(peer [16]byte, call *pb.AccessHandover) (string, error) {
		call.Principal = o.Principal
		return a.askAboutAccess(ctx, peer, call)
	}
	if err := a.cfg.Access().HandOver(ctx, o.Region, plan, ask, progress); err != nil {
		return err
	}
	for _, left := range progress.GetAccessLeft() {
		if o.Force || left.GetKind() != record.KindToken.Name() { // without a token, the others grant nothing
			continue
		}
		progress.RequiresForce = true
		if !o.DryRun {
			return fault.New(fault.Conflict, "shared tokens of tenant %s would stop working: %s", left.GetTenant(), left.GetReason()).
				WithHint("fix that, or replace the tokens and use --force; --dry-run names them")
		}
	}
	return nil
}

func (a *Adopter) askAboutAccess(ctx context.Context, peer [16]byte, call *pb.AccessHandover) (reason string, err error) {
	to := "region " + a.cfg.Peers.Name(peer)
	if asked, err := a.askedToRemove(peer); err != nil || asked && a.cfg.Rejects(peer) {
		return to + " has already removed this region", err
	}
	body, err := local.Encode(call)
	if err == nil {
		body, err = a.askWhileRetiring(ctx, peer, rpc.AccessHandover, body)
	}
	return strings.ToValidUTF8(string(body), ""), cmp.Or(err, valid.Line("response", string(body), maxReason))
}

// AnswerAccess answers the call rpc.AccessHandover. linked finds the tenant for one of the peer.
func (a *Adopter) AnswerAccess(
	ctx context.Context, peer [16]byte, payload []byte, linked func(peer, uid [16]byte) (uint32, error),
) ([]byte, error) {
	call := &pb.AccessHandover{}
	if proto.Unmarshal(payload, call) != nil || len(call.GetTenant()) != 16 || valid.Line("", call.GetPrincipal(), 2*maxPrefix) != nil {
		return nil, fault.New(fault.Invalid, "a call about the handover of shared access is malformed")
	}
	tenant, err := linked(peer, [16]byte(call.GetTenant()))
	switch follows := len(call.GetSuccessor()) > 0; {
	case follows && (fault.Is(err, fault.Denied) || a.cfg.Access == nil): // the tokens do not work here now either
		return nil, nil
	case fault.Is(err, fault.Denied) || a.cfg.Access == nil:
		return []byte("region " + a.self() + " has not linked the tenant"), nil
	case err != nil:
		return nil, err
	case !follows && (a.cfg.TenantOperator == nil || !a.cfg.TenantOperator(peer, call.GetPrincipal(), tenant)):
		return []byte("region " + a.self() + " does not accept you as an operator of the tenant"), nil
	}
	reason, err := a.cfg.Access().AnswerHandover(ctx, peer, tenant, call)
	return []byte(reason), err
}
