package membership

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/valid"
)

const (
	// confirmWithin is how long a join waits for members, which may be down.
	confirmWithin = 5 * time.Second
	confirmEvery  = 25 * time.Millisecond
	maxPrefix     = 1024
)

// plan is a checked join.
type plan struct {
	*Members
	s       *setup
	inviter *pb.Region
	roster  *pb.Roster

	regions  []*pb.Region // the members that this region shares with afterwards
	tenants  []*plannedTenant
	warnings []string
}

type plannedTenant struct {
	*tenant
	members map[string]string
	want    map[string]homes
}

// Join makes this region a member. It applies twice: first for the roster, which uses nothing up,
// and then, if this region has no conflict with it, to be admitted.
func (m *Members) Join(ctx context.Context, req *pb.JoinFederationRequest, w record.Writer) (*pb.JoinFederationResponse, error) {
	inv := req.GetInvitation()
	if len(inv.GetShare().GetTenants()) == 0 {
		return nil, fault.New(fault.Invalid, "the invitation shares no tenants").
			WithHint("create one with `supercluster federation invite`, or use this one with `supercluster region peer accept`")
	}
	application := &pb.MemberApplication{Tenants: map[string]string{}}
	if err := m.Here.Read(func(r state.Reader) (err error) {
		application.FeatureLevel, err = state.AppliedLevel(r)
		return err
	}); err != nil {
		return nil, err
	}
	resp, err := m.apply(ctx, inv, application, func(p *plan) error {
		if req.GetDryRun() {
			return nil
		}
		return p.createTenants(ctx, application, w)
	})
	if err != nil || req.GetDryRun() {
		return resp, err
	}
	if resp, err = m.apply(ctx, inv, application, func(p *plan) error { return p.commit(ctx, application, w) }); err != nil {
		return nil, err
	}
	return resp, m.confirm(ctx, resp.GetMembers())
}

// apply sends an application, checks the roster in the response, and calls then.
func (m *Members) apply(ctx context.Context, inv *pb.Invitation, application *pb.MemberApplication, then func(*plan) error) (*pb.JoinFederationResponse, error) {
	inviter, roster, err := m.Admission.SendApplication(ctx, inv, application)
	if err != nil {
		return nil, err
	}
	if !slices.EqualFunc(roster.GetTenants(), inv.GetShare().GetTenants(), func(t *pb.SharedTenant, name string) bool { return t.GetName() == name }) {
		return nil, m.refuse("lists other tenants than the inviting region shares with it")
	}
	p := &plan{Members: m, inviter: inviter, roster: roster, regions: []*pb.Region{inviter}}
	if err := m.change(ctx, func(s *setup) error {
		p.s = s
		for _, theirs := range roster.GetTenants() {
			if err := p.addTenant(theirs); err != nil {
				return err
			}
		}
		return then(p)
	}); err != nil {
		return nil, err
	}
	return p.response(), nil
}

// addTenant plans for the tenant that is already linked to the inviter's, or else has its name.
func (p *plan) addTenant(theirs *pb.SharedTenant) error {
	if err := cmp.Or(valid.Label("tenant", theirs.GetName()), checkShare(theirs)); err != nil {
		return err
	}
	t := &plannedTenant{
		tenant:  cmp.Or(p.s.linkedTo(p.inviter.GetId(), theirs.GetUid()), p.s.named(theirs.GetName()), &tenant{name: theirs.GetName()}),
		members: map[string]string{p.inviter.GetId(): theirs.GetUid()}, want: map[string]homes{},
	}
	if linked := theirs.GetMembers()[p.self]; linked != "" && linked != t.uid {
		return linkConflict(p.inviter.GetName(), theirs.GetName(), p.name(p.self))
	}
	if err := p.checkMember(p.s, t.tenant, p.inviter, theirs.GetUid()); err != nil {
		return err
	}
	for _, region := range sortedKeys(theirs.GetMembers()) {
		if err := p.addMember(t, region, theirs.GetMembers()[region]); err != nil {
			return err
		}
	}
	for _, placement := range p.roster.GetPlacements() {
		if placement.GetTenant() == theirs.GetName() {
			if err := p.addPlacement(t, placement); err != nil {
				return err
			}
		}
	}
	for _, namespace := range sortedKeys(t.federated) {
		if t.want[namespace] == nil {
			p.warnings = append(p.warnings, fmt.Sprintf("namespace %s/%s is federated here, but not in region %s", t.name, namespace, p.inviter.GetName()))
		}
	}
	p.tenants = append(p.tenants, t)
	return cmp.Or(p.checkPlacements(t.tenant, t.want, p.regionName), p.checkSurviving(t))
}

func (p *plan) addMember(t *plannedTenant, region, uid string) error {
	switch {
	case region == p.self || region == p.inviter.GetId():
	case uid == "":
		t.members[region] = ""
	case p.s.left(t.tenant, region):
		t.members[region] = ""
		p.warnings = append(p.warnings, fmt.Sprintf("tenant %q is not shared with member %s, which was removed or unlinked; to undo that, join with an invitation from it", t.name, p.regionName(region)))
	default:
		doc := findRegion(p.roster.GetRegions(), region)
		if err := p.checkMember(p.s, t.tenant, doc, uid); err != nil {
			return err
		}
		if t.members[region] = uid; slices.Contains(p.regions, doc) {
			return nil
		}
		if slices.ContainsFunc(p.regions, func(other *pb.Region) bool { return other.GetName() == doc.GetName() }) {
			return fault.New(fault.Exists, "several members are named %q", doc.GetName()).WithHint("run `supercluster region rename NAME` in one of them")
		}
		p.regions = append(p.regions, doc)
	}
	return nil
}

func (p *plan) addPlacement(t *plannedTenant, in *pb.Placement) error {
	namespace, home := in.GetNamespace(), in.GetHome()
	if err := cmp.Or(valid.UnreservedLabel("placement.namespace", namespace), valid.Text("placement.prefix", in.GetPrefix(), maxPrefix)); err != nil {
		return err
	}
	if home != p.self && t.members[home] == "" && (t.links[home] == "" || p.s.removed[home]) {
		return fault.New(fault.Conflict, "the home of prefix %q in namespace %s/%s is region %q, which is not a member", in.GetPrefix(), t.name, namespace, p.regionName(home)).
			WithHint("have that region join first, or give its records another home")
	}
	if t.want[namespace] == nil {
		if in.GetPrefix() != "" {
			return fault.New(fault.Invalid, "the inviting region sent no home for namespace %q", namespace)
		}
		t.want[namespace] = homes{}
	}
	t.want[namespace][in.GetPrefix()] = home
	return nil
}

// regionName also knows the regions that are not peers yet.
func (p *plan) regionName(region string) string {
	if doc := cmp.Or(findRegion(p.regions, region), findRegion(p.roster.GetRegions(), region)); doc != nil {
		return doc.GetName()
	}
	if name := p.name(region); name != region {
		return name
	}
	return cmp.Or(find(p.inviter.GetSetup().GetPeers(), func(peer *pb.PeerSetup) bool { return peer.GetId() == region }).GetName(), region)
}

// createTenants creates the missing tenants, and adds all UIDs to the application. The tenants must
// exist before the members link them, so that a repeated join presents the same UIDs.
func (p *plan) createTenants(ctx context.Context, application *pb.MemberApplication, w record.Writer) error {
	for _, t := range p.tenants {
		if t.number == 0 {
			var uid [16]byte
			_, _ = rand.Read(uid[:]) // never fails
			if _, err := p.Here.Propose(ctx, record.Op{Type: record.OpCreateTenant, Tenancy: &record.Tenancy{Tenant: t.name, UID: uid, Writer: w}}); err != nil {
				return err
			}
			t.uid = idText(uid)
		}
		application.Tenants[t.members[p.inviter.GetId()]] = t.uid
	}
	return nil
}

// commit writes the placements before the links, so that no record is shown under a wrong home.
func (p *plan) commit(ctx context.Context, application *pb.MemberApplication, w record.Writer) error {
	for _, t := range p.tenants {
		if t.number == 0 || application.GetTenants()[t.members[p.inviter.GetId()]] != t.uid {
			return fault.New(fault.Conflict, "tenant %q changed during the join", t.name).WithHint("run the command again")
		}
	}
	for _, doc := range p.regions {
		if err := p.Peers.AddMember(ctx, doc, doc == p.inviter, w); err != nil {
			return err
		}
	}
	for _, t := range p.tenants {
		if err := p.writePlacements(ctx, t.tenant, t.want, w); err != nil {
			return err
		}
		if err := p.enroll(ctx, p.s, t.tenant, t.members, w); err != nil {
			return err
		}
	}
	return nil
}

func (p *plan) response() *pb.JoinFederationResponse {
	resp := &pb.JoinFederationResponse{Fingerprint: p.Here.Identity.Fingerprint}
	for _, doc := range p.regions {
		if doc.GetGroup() != nil {
			continue
		}
		resp.Members = append(resp.Members, &pb.JoinedMember{Region: doc.GetName(), RegionId: doc.GetId(), Fingerprints: p.Here.Identity.Fingerprints(doc.GetCaCertificates())})
	}
	var shared []*tenant
	for _, t := range p.tenants {
		g := p.grant(p.s, t.tenant)
		for region, uid := range t.members {
			if uid != "" && !p.s.active(t.tenant, region) && findRegion(p.regions, region).GetGroup() == nil {
				g.Regions = append(g.Regions, p.regionName(region))
			}
		}
		slices.Sort(g.Regions)
		shared, resp.Grants = append(shared, t.tenant), append(resp.Grants, g)
		resp.Placements = append(resp.Placements, listPlacements(t.name, t.want, p.regionName)...)
	}
	resp.Warnings = slices.Concat(p.warnings, p.s.exposed(shared))
	return resp
}

// confirm waits until the members accept this region's roster, which shows that they are connected
// and have given it the grant.
func (m *Members) confirm(ctx context.Context, members []*pb.JoinedMember) error {
	s, err := m.setup()
	if err != nil {
		return err
	}
	limit := confirmWithin
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var all sync.WaitGroup
	for _, member := range members {
		all.Go(func() {
			roster := m.rosterFor(s, member.GetRegionId())
			for m.send(ctx, member.GetRegionId(), roster) != nil {
				if !lifecycle.Sleep(ctx, confirmEvery) {
					return
				}
			}
			member.Confirmed = true
		})
	}
	all.Wait()
	return nil
}
