package peering

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// NewInvitation returns an invitation with a new secret, without storing it.
func (a *Admission) NewInvitation(lifetime time.Duration) (*pb.Invitation, error) {
	if lifetime == 0 {
		lifetime = defaultLifetime
	}
	if lifetime < 0 || lifetime > maxLifetime {
		return nil, fault.Field("lifetime", "is %s; an invitation is valid for at most %s", lifetime, maxLifetime)
	}
	secret := make([]byte, secretBytes)
	if _, err := rand.Read(secret); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot generate random bytes")
	}
	expires := a.here.Now().Add(lifetime)
	id := a.here.Identity
	return &pb.Invitation{
		RegionId: hex.EncodeToString(id.RegionID[:]), Region: a.peers.ownDocument().GetName(), Addresses: a.peers.cfg.Addresses(),
		Fingerprint: id.Fingerprint, CaCertificates: id.Roots, Secret: secret, Expires: timestamppb.New(expires),
	}, nil
}

// welcomeMember returns the response to a request that concerns shared tenants, or nil.
func (a *Admission) welcomeMember(ctx context.Context, region [16]byte, doc *pb.Region, m *pb.JoinRequest) ([]byte, error) {
	if a.Apply == nil {
		return nil, nil
	}
	if m.GetApplication() != nil { // an ordinary request is how a rebuilt region recovers
		if err := a.rejectIfRebuilt(doc.GetName(), m.GetHead()); err != nil {
			return nil, err
		}
	}
	roster, err := a.Apply(ctx, doc, m)
	if err != nil || roster == nil {
		return nil, err
	}
	own, err := a.peers.signedDocument()
	if err != nil {
		return nil, err
	}
	return local.Encode(&pb.JoinResponse{Region: own, Head: a.importedHead(region), Roster: roster})
}

// SendApplication sends an application to the inviting region, and returns that region's verified
// document and its roster. It changes nothing in this region.
func (a *Admission) SendApplication(ctx context.Context, inv *pb.Invitation, application *pb.MemberApplication) (*pb.Region, *pb.Roster, error) {
	region, err := a.inviter(inv)
	if err != nil {
		return nil, nil, err
	}
	response, err := a.knock(ctx, region, inv, application)
	if err != nil {
		return nil, nil, err
	}
	doc, err := openDocument(response.GetRegion())
	if err != nil {
		return nil, nil, err
	}
	if doc.GetId() != inv.GetRegionId() {
		return nil, nil, fault.New(fault.Denied, "the responding region is %s, not %s", doc.GetId(), inv.GetRegionId())
	}
	return doc, response.GetRoster(), a.rejectIfRebuilt(doc.GetName(), response.GetHead())
}

// rejectIfRebuilt fails if a peer has records that this region has lost. A join would create new
// tenants in the place of those that the region must recover.
func (a *Admission) rejectIfRebuilt(peer string, encoded []byte) error {
	head, malformed := record.DecodeFeedHead(encoded)
	if malformed != nil || head.Region != a.peers.self {
		return nil
	}
	own := a.peers.Name(a.peers.self)
	return a.here.Read(func(r state.Reader) error {
		if relation, err := state.RelateHead(r, &head); err != nil || !relation.Foreign() {
			return err
		}
		return fault.New(fault.Conflict, "region %q has records that region %q has lost", peer, own).
			WithHint("recover them first, with `supercluster region peer invite` in %s and `supercluster region peer accept` in %s", peer, own)
	})
}

// CheckPeer fails if a document is invalid, or if its name or keys conflict with a known region.
func (g *Registry) CheckPeer(doc *pb.Region) error {
	id, ok := ParseID(doc.GetId())
	if !ok || hex.EncodeToString(id[:]) != doc.GetId() {
		return fault.New(fault.Invalid, "the region document has an invalid ID")
	}
	if _, err := registry.RegionValue(doc); err != nil {
		return err
	}
	if err := g.fits(id, doc, false); err != nil || g.Find(id) != nil {
		return err
	}
	if err := g.checkRemovedKeys(id, doc); err != nil {
		return err
	}
	return g.checkName(doc.GetId(), doc.GetName(), false)
}

// checkRemovedKeys fails if a document has the ID of a removed peer, but not its last keys. Links,
// placements and bindings still refer to that ID.
func (g *Registry) checkRemovedKeys(id [16]byte, doc *pb.Region) error {
	return g.here.Read(func(r state.Reader) error {
		alias, row, found, err := state.FindRegion(r, id)
		if err != nil || !found || !row.Removed {
			return err
		}
		value, _, err := r.Get(record.AppendFormerPeerKey(nil, alias))
		if last := new(pb.Region); err != nil || proto.Unmarshal(value, last) == nil && sameKeys(last, doc) {
			return err
		}
		return fault.New(fault.Exists, "region %q has the ID of a removed peer whose feed key or CA was different or is no longer known", doc.GetName()).
			WithHint("peer the regions with `supercluster region peer invite` and `accept`, compare the fingerprints, and join again")
	})
}

// endGrants marks a region as removed in every shared tenant, so that it does not get its earlier
// grants back by becoming a peer again.
func (g *Registry) endGrants(ctx context.Context, region string, w record.Writer) error {
	granted := func(t *pb.SharedTenant) bool { return t.GetMembers()[region] != "" }
	own, _, err := g.StoredSelf()
	if err != nil || !slices.ContainsFunc(own.GetSharedTenants(), granted) {
		return err
	}
	_, err = g.ChangeSelf(ctx, w, func(doc *pb.Region) error {
		for _, t := range doc.GetSharedTenants() {
			if granted(t) {
				t.Members[region] = ""
			}
		}
		return nil
	})
	return err
}

// AddMember adds a region that has passed CheckPeer, unless it is a peer already. If no operator of
// this region took part, rules match it only by its ID. Otherwise, a member could obtain the rights
// of a listed name by introducing a region with that name.
func (g *Registry) AddMember(ctx context.Context, doc *pb.Region, byOperator bool, w record.Writer) (err error) {
	id, _ := ParseID(doc.GetId())
	switch {
	case g.Find(id) != nil && byOperator:
		return g.endRetirement(ctx, id, w)
	case g.Find(id) != nil:
		return nil
	case byOperator:
		err = g.admitPeer(ctx, id, doc, w)
	default:
		err = g.addPeerAs(ctx, id, doc, doc.GetId(), w)
	}
	if err != nil {
		return err
	}
	return g.AwaitRegion(ctx, id, true)
}

// SharedTenants returns the shared tenants from memory. The caller must not modify them.
func (g *Registry) SharedTenants() []*pb.SharedTenant {
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.own.GetSharedTenants()
}
