package server

import (
	"context"
	"errors"
	"strings"

	"supercluster/api/authn"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

// principal authenticates a new request. A token waits while a region that has returned is asking its peers, because
// another region may have revoked it meanwhile, or this one may have started from data that lacks its revocation.
func (s *Server) principal(ctx context.Context) (access.Principal, error) {
	if !s.isOpen() { // the region reaches its peers and the group only after the calls that finish its upgrade
		return s.cfg.Principal(ctx)
	}
	gate := outdated.GateOf(s.cfg.Region)
	phase, _ := gate.Phase()
	p, err := s.afterGroup(ctx)
	if err != nil || phase != outdated.Checking || p.Credential.Accessor == "" || p.Identity.GetShared() == nil && !gate.Unverified() {
		return p, err
	}
	if outdated.Checked(ctx, gate) == outdated.Checking || s.cfg.Views.Wait(ctx, s.cfg.Region.Freshness().Positions) != nil {
		return access.Principal{}, fault.New(fault.Unavailable, "this region is asking its peers whether the token is still valid").
			WithHint("try again in a few seconds")
	}
	return s.afterGroup(ctx)
}

// afterGroup authenticates a request. A shared token waits while this server catches up with the group, which may have revoked it.
func (s *Server) afterGroup(ctx context.Context) (access.Principal, error) {
	p, err := s.cfg.Principal(ctx)
	if err != nil || s.cfg.SharedAccess == nil || p.Identity.GetShared() == nil {
		return p, err
	}
	switch waited, err := s.cfg.SharedAccess.AwaitGroup(ctx, p.Identity.GetTenant()); {
	case err != nil:
		return access.Principal{}, err
	case waited:
		return s.cfg.Principal(ctx)
	}
	return p, nil
}

// recoveryMethods are those with which an administrator inspects a restored region, reconnects it, reviews its
// tokens, finishes its upgrade and lifts its fence.
var recoveryMethods = map[string]bool{
	"WhoAmI": true, "GetStatus": true, "ListServers": true, "ListMembers": true, "Diagnose": true, "GetFederation": true, "ListPeers": true,
	"AddMember": true, "PromoteMember": true, "RemoveMember": true, "AdvanceRevision": true,
	"CreateInvitation": true, "AcceptInvitation": true, "RemovePeer": true, "PreviewChange": true,
	"InviteMember": true, "JoinFederation": true, "ListLinks": true,
	"ListTokens": true, "RevokeToken": true, "ListAuditEntries": true, "Unfence": true, "FinishUpgrade": true,
}

// principalFor is principal, but accepts a suspended token for recoveryMethods if it may lift the fence.
func (s *Server) principalFor(ctx context.Context, r *row) (access.Principal, error) {
	p, err := s.principal(ctx)
	if err == nil {
		return p, nil
	}
	var suspended *authn.SuspendedError
	if errors.As(err, &suspended) && strings.HasPrefix(r.fullName, "/supercluster.") && recoveryMethods[r.Name] &&
		suspended.Principal.RegionWide(access.VerbAdmin, access.KindRegion) {
		return suspended.Principal, nil
	}
	return p, err
}
