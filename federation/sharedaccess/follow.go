package sharedaccess

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/revocations"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// releaseWithin is how long a former home keeps sending its records to peers that have not followed.
const releaseWithin = 30 * time.Second

// maintain follows the adoptions of peers, and keeps those of this region in order. It reports whether
// it waits for something.
func (s *Sender) maintain(ctx context.Context) (waits bool, err error) {
	view := s.cfg.Views.View()
	row, err := s.federation()
	switch {
	case err != nil:
		return true, err
	case row.Fence == record.FenceHealing:
		// Healing can wait for the lost region indefinitely. With this time, a recovered setting replaces the new one.
		_, err = s.followPeers(ctx, view, "", row.FencedAt)
		return true, err
	case !s.settled():
		return true, nil
	}
	waits, err = s.followPeers(ctx, view, "", time.Now().UnixNano())
	for a := range view.Policy().Adoptions(rbac.RegionID) {
		waits, err = waits || a.GetReleasing(), cmp.Or(err, s.update(ctx, view, a))
	}
	return waits, err
}

// followPeers follows the adoptions that it may, and reports whether it has refused one. successor is a
// region that this one has asked to adopt its records, or "".
func (s *Sender) followPeers(ctx context.Context, view *registry.View, successor string, now int64) (refused bool, err error) {
	p := view.Policy()
	for peer, claim := range p.PeerAdoptions() {
		current := p.Adoption(claim.Item.Tenant, claim.Item.Name)
		if peer != claim.Home() || current != nil && !replaces(claim, current) {
			continue
		}
		next := &rbac.Adoption{Item: claim.Item, AccessAdoption: proto.CloneOf(claim.AccessAdoption)}
		next.Ceilings, next.Releasing = nil, false
		former := claim.Origin()
		if current != nil {
			former, next.Revision, next.Releasing = current.Home(), current.Revision, current.GetReleasing()
			next.Ceilings = proto.CloneOf(current.AccessAdoption).GetCeilings()
			next.Accessors = slices.Compact(slices.Sorted(slices.Values(append(next.Accessors, current.GetAccessors()...))))
		} else if isFull(p, claim.Item.Tenant) || namesOther(view, claim.Item.Name, claim.Origin()) {
			continue
		}
		if !s.mayFollow(view, claim, former, successor) {
			refused = true
			continue
		}
		next.Releasing = next.GetReleasing() || former == s.self
		keepCeilings(p, next)
		if err := s.newBatch(next, record.Writer{Time: now, Actor: actor}).finish(ctx); err != nil {
			return refused, err
		}
		tenant, _ := p.TenantName(claim.Item.Tenant)
		s.cfg.Log.Warn("following a takeover of shared access",
			"tenant", tenant, "origin", claim.Item.Name, "home", p.RegionNames([]string{peer})[0])
		return true, errAgain // the view is outdated now
	}
	return refused, nil
}

// replaces orders the adoptions of the same records, so that all regions choose the same of two concurrent ones.
func replaces(claim, current *rbac.Adoption) bool {
	return claim.Origin() == current.Origin() && cmp.Or(
		cmp.Compare(len(claim.GetHomes()), len(current.GetHomes())),
		cmp.Compare(claim.GetTime(), current.GetTime()),
		cmp.Compare(claim.Home(), current.Home()),
	) > 0
}

// namesOther reports whether a label would attribute the records of an origin to another region.
func namesOther(view *registry.View, label, origin string) bool {
	region, known := view.RegionNamed(label)
	return known && region.Region.GetId() != origin
}

// mayFollow reports whether an operator of the tenant has ordered an adoption, or the former home has
// agreed. A third region must also accept the new home, because following would otherwise end the tokens.
func (s *Sender) mayFollow(view *registry.View, claim *rbac.Adoption, former, successor string) bool {
	p, tenant := view.Policy(), claim.Item.Tenant
	home, known := view.RegionNamed(claim.Home())
	if !known || former != s.self && p.Ceiling(tenant, claim.Home()) == nil {
		return false
	}
	return former == s.self && claim.Home() == successor || followedBy(p, former, claim) != nil ||
		s.cfg.Operator(home.ID, claim.GetPrincipal(), tenant)
}

// followedBy returns the setting with which a peer follows an adoption, or nil.
func followedBy(p *rbac.Policy, region string, a *rbac.Adoption) *rbac.Adoption {
	for peer, theirs := range p.PeerAdoptions() {
		if peer == region && theirs.Item == a.Item && theirs.GetTime() == a.GetTime() && slices.Equal(theirs.GetHomes(), a.GetHomes()) {
			return theirs
		}
	}
	return nil
}

// keepCeilings copies the settings of the links to all homes, which are deleted with their peers.
func keepCeilings(p *rbac.Policy, a *rbac.Adoption) {
	all := map[string]*pb.LinkAccess{}
	for _, home := range a.GetHomes() {
		if setting := cmp.Or(p.LinkAccess(a.Item.Tenant, home), a.GetCeilings()[home]); setting != nil {
			all[home] = setting
		}
	}
	a.Ceilings = all
}

// update applies the consequences of an adoption that this region follows.
func (s *Sender) update(ctx context.Context, view *registry.View, a *rbac.Adoption) (err error) {
	next := &rbac.Adoption{Item: a.Item, Revision: a.Revision, AccessAdoption: proto.CloneOf(a.AccessAdoption)}
	keepCeilings(view.Policy(), next)
	b := s.newBatch(next, record.Writer{Time: time.Now().UnixNano(), Actor: actor, Message: "taken over by another region"})
	if a.Home() == s.self {
		err = b.applyRevocations(ctx, view)
	} else if a.GetReleasing() && (time.Since(a.Written).Abs() > releaseWithin || allFollow(view, a)) {
		next.Releasing, err = false, b.replaceRecords(ctx, view.Policy(), nil)
		if err == nil && a.Origin() == s.self {
			err = cmp.Or(s.noteDeletions(ctx, b), b.removeOriginals(ctx, view.Policy()))
		}
	}
	if err != nil || proto.Equal(next.AccessAdoption, a.AccessAdoption) {
		return err
	}
	return b.finish(ctx)
}

func allFollow(view *registry.View, a *rbac.Adoption) bool {
	for peer := range view.Regions() {
		if !peer.IsLocal() && followedBy(view.Policy(), peer.Region.GetId(), a) == nil {
			return false
		}
	}
	return true
}

// applyRevocations deletes the adopted tokens and bindings that another region revoked while it regarded itself as
// their home, for example during a partition.
func (b *batch) applyRevocations(ctx context.Context, view *registry.View) error {
	var revoked revocations.List
	for peer := range view.Regions() {
		if view.Policy().Ceiling(b.adoption.Item.Tenant, peer.Region.GetId()) != nil {
			revoked.Merge(peer.Region.GetSetup())
		}
	}
	for item, t := range view.Policy().Adopted(b.adoption.Item.Tenant) {
		var err error
		ended := t != nil && revoked.Has(t.StoredToken)
		if item.Type == rbac.ItemBinding {
			ended, err = b.deletedInOrigin(&revoked, item)
		}
		if err == nil && ended && item.Label() == b.adoption.Item.Name {
			err = b.remove(ctx, item)
		}
		if err != nil {
			return err
		}
	}
	return b.flush(ctx)
}

// removeOriginals deletes the tokens of this region that were adopted, and the shared bindings and roles
// that no remaining subject uses.
func (b *batch) removeOriginals(ctx context.Context, p *rbac.Policy) error {
	tenant, used := b.adoption.Item.Tenant, map[rbac.Item]bool{}
	remains := func(s *pb.Subject) bool {
		t, ok := p.TokenNamed(tenant, s.GetToken())
		return ok && !p.Superseded(tenant, t.GetShared())
	}
	for binding := range p.Bindings(tenant) {
		if len(binding.GetRegions()) == 0 || slices.ContainsFunc(binding.GetSubjects(), remains) {
			used[rbac.Item{Tenant: tenant, Type: rbac.ItemBinding, Name: binding.GetName()}] = true
			for _, role := range binding.GetRoles() {
				used[rbac.Item{Tenant: tenant, Type: rbac.ItemRole, Name: role}] = true
			}
		}
	}
	for _, item := range p.SharedItems(time.Time{}) {
		var err error
		switch t, _ := p.TokenNamed(tenant, item.Name); {
		case item.Tenant != tenant || used[item]:
		case item.Type != rbac.ItemToken:
			err = b.remove(ctx, item)
		case p.Superseded(tenant, t.GetShared()):
			rbac.RemoveToken(b.txn, t)
			err = b.flushIfFull(ctx)
		}
		if err != nil {
			return err
		}
	}
	return b.flush(ctx)
}
