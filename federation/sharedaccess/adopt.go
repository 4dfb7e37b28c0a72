package sharedaccess

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

const (
	// maxAdoptions limits the adoptions of one tenant.
	maxAdoptions = 256
	// A transaction is full at batchOps operations or batchBytes.
	batchOps   = 256
	batchBytes = 256 << 10
	// adoptTimeout bounds the adoption of one bundle, which continues if its caller gives up.
	adoptTimeout = time.Minute
	// followWithin is how long a command waits for the other regions to follow.
	followWithin = 5 * time.Second
	poll         = 50 * time.Millisecond
)

// Pending lists the tenants in which this region can adopt something from another one.
func (s *Sender) Pending(ctx context.Context, from [16]byte) (tenants []uint32, err error) {
	h, err := s.holdingsOf(ctx, hex.EncodeToString(from[:]))
	s.noteGroups(ctx, h)
	for _, b := range h.bundles {
		if s.obstacle(h, b) == "" {
			tenants = append(tenants, b.tenant)
		}
	}
	return tenants, err
}

// Adopt makes this region the home of the shared access of a lost one, and describes the result in
// progress. It fails as Busy while the other regions are following.
func (s *Sender) Adopt(ctx context.Context, from [16]byte, principal string, dryRun bool, progress *pb.MoveProgress) error {
	lost := hex.EncodeToString(from[:])
	h, err := s.holdingsOf(ctx, lost)
	s.noteGroups(ctx, h)
	for i := 0; err == nil && i < len(h.bundles); i++ {
		b := h.bundles[i]
		if reason := s.obstacle(h, b); reason != "" || dryRun {
			h.describe(progress, b, reason)
			h.warnOfRevoked(progress, b)
		} else {
			err = s.adopt(ctx, h, b, principal)
		}
	}
	if err != nil {
		return err
	}
	return s.describeAdopted(ctx, lost, s.self, progress)
}

// obstacle returns why this region cannot adopt a bundle, or "".
func (s *Sender) obstacle(h *holdings, b *bundle) string {
	p, here := h.view.Policy(), "region "+h.view.HomeOf(nil)
	tenant, _ := p.TenantName(b.tenant)
	members, survives := s.cfg.Group.AccessOf(tenant)
	switch {
	case survives && slices.Contains(members, h.region.Region.GetId()) && !slices.Contains(members, s.self):
		return here + " is no member of the group that stores them, so its copies may be outdated"
	case b.inGroup:
		return here + " is no member of the group that may have changed them; run the command in a member"
	case p.Ceiling(b.tenant, h.region.Region.GetId()) == nil:
		return fmt.Sprintf("%s does not accept shared access from region %s; see `supercluster tenant link --accept-access`",
			here, h.region.Name)
	case b.label != "" && b.adoption == nil:
		return fmt.Sprintf("%s has not followed their takeover by region %s", here, h.region.Name)
	case b.adoption != nil && len(b.adoption.GetHomes()) == rbac.MaxHomes, b.adoption == nil && isFull(p, b.tenant):
		return "the tenant has reached the limit of takeovers; create them again"
	}
	return ""
}

func isFull(p *rbac.Policy, tenant uint32) bool {
	return len(slices.Collect(p.Adoptions(tenant))) >= maxAdoptions
}

// labelFor returns the label of a bundle after its adoption: the name of its origin, with a number if an
// earlier adoption has that name.
func (h *holdings) labelFor(b *bundle) string {
	if b.label != "" {
		return b.label
	}
	label, id := h.region.Name, h.region.Region.GetId()
	for n := 2; h.view.Policy().Adoption(b.tenant, label) != nil || namesOther(h.view, label, id); n++ {
		label = fmt.Sprintf("%.58s-%d", h.region.Name, n)
	}
	return label
}

// adopt stores and sends the records of a bundle. They have no effect until the adoption follows them,
// so each region changes to the new home in one step, and no stream ends.
func (s *Sender) adopt(ctx context.Context, h *holdings, b *bundle, principal string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), adoptTimeout)
	defer cancel()
	if row, err := s.federation(); err != nil {
		return err
	} else if row.Fence != record.FenceNone || b.adoption != nil && b.adoption.GetReleasing() {
		return fault.New(fault.Busy, "region %s is fenced, or is applying an earlier takeover", h.view.HomeOf(nil))
	}
	next := &rbac.Adoption{
		Item:           rbac.Item{Tenant: b.tenant, Type: rbac.ItemAdoption, Name: h.labelFor(b)},
		AccessAdoption: &pb.AccessAdoption{Homes: []string{h.region.Region.GetId()}, Accessors: b.accessors(), Certificates: b.certificates},
	}
	next.Accessors = slices.Compact(slices.Sorted(slices.Values(append(next.Accessors, b.revoked...))))
	if b.adoption != nil {
		next.AccessAdoption, next.Revision = proto.CloneOf(b.adoption.AccessAdoption), b.adoption.Revision
	}
	next.Homes, next.Time, next.Principal = append(next.Homes, s.self), time.Now().UnixNano(), principal
	keepCeilings(h.view.Policy(), next)
	w := s.newBatch(next, record.Writer{Time: next.GetTime(), Actor: principal, Message: "taken over from region " + h.region.Name})
	err := w.replaceRecords(ctx, h.view.Policy(), b.records)
	if err == nil {
		err = s.awaitReplicas(ctx, next.Item, len(b.records))
	}
	if err == nil {
		err = w.finish(ctx)
	}
	if fault.Is(err, fault.Conflict) {
		return fault.New(fault.Busy, "the home of the shared access has just changed")
	}
	return err
}

func (s *Sender) federation() (record.Federation, error) {
	rows, release, err := s.cfg.Region.Pin()
	if err != nil {
		return record.Federation{}, err
	}
	defer release()
	row, _, err := state.ReadFederation(rows)
	return row, err
}

// awaitReplicas waits until the leader has sent the records of an adoption.
func (s *Sender) awaitReplicas(ctx context.Context, adoption rbac.Item, want int) error {
	for {
		sent := map[rbac.Item]bool{}
		_, err := s.cfg.Region.Load(ctx, func(r record.Record) error {
			if item, _ := rbac.ItemOf(r.Key); item.Tenant == adoption.Tenant && item.Label() == adoption.Name {
				sent[item] = true
			}
			return nil
		}, record.KindReplicaDigest)
		if err != nil || len(sent) == want {
			return err
		}
		if !lifecycle.Sleep(ctx, poll) {
			return fault.New(fault.Unavailable, "the adopted tokens, roles and bindings cannot be sent to the other regions").
				WithHint("fix the problem that `supercluster federation status` shows, and repeat the command")
		}
	}
}

// describeAdopted reports what one region has adopted from another, and the regions that do not follow.
// In a retirement, those would lose the records.
func (s *Sender) describeAdopted(ctx context.Context, from, to string, progress *pb.MoveProgress) error {
	h, err := s.holdingsOf(ctx, to)
	for _, b := range h.bundles {
		a := b.adoption
		if a == nil || a.GetHomes()[len(a.GetHomes())-2] != from {
			continue
		}
		h.describe(progress, b, "")
		h.warnOfRevoked(progress, b)
		tenant, _ := h.view.Policy().TenantName(b.tenant)
		for peer := range h.view.Regions() {
			id := peer.Region.GetId()
			named := slices.ContainsFunc(b.records, func(r rbac.Replica) bool { return slices.Contains(r.Regions, id) })
			if !named || slices.Contains(a.GetHomes(), id) {
				continue
			}
			stays := fmt.Sprintf("region %s has not followed, so changes to the shared access of tenant %s do not apply there; "+
				"it must be reachable, and accept region %s with its shared access", peer.Name, tenant, h.region.Name)
			switch theirs := followedBy(h.view.Policy(), id, a); {
			case theirs == nil && time.Since(a.Written) < followWithin:
				return fault.New(fault.Busy, "region %s has not followed the new home of the shared access yet", peer.Name)
			case theirs == nil && from == s.self:
				h.describe(progress, &bundle{bundleID: b.bundleID, records: b.records}, stays)
			case theirs == nil:
				progress.Warnings = append(progress.Warnings, stays)
			case exceeds(theirs.GetCeilings()[from], theirs.GetCeilings()[to]):
				progress.Warnings = append(progress.Warnings, fmt.Sprintf("in region %s, the lower ceiling of the link to region %s "+
					"now also limits the adopted tokens of tenant %s", peer.Name, h.region.Name, tenant))
			}
		}
	}
	return err
}

func exceeds(a, b *pb.LinkAccess) bool {
	return a.GetAccept() &&
		access.Ceiling(a.GetCeilingVerbs(), a.GetCeilingKinds()).Exceeds(access.Ceiling(b.GetCeilingVerbs(), b.GetCeilingKinds()))
}

func (h *holdings) warnOfRevoked(progress *pb.MoveProgress, b *bundle) {
	p := h.view.Policy()
	if slices.ContainsFunc(b.records, func(r rbac.Replica) bool { return r.Token != nil && p.Revoked(r.Token) }) {
		tenant, _ := p.TenantName(b.tenant)
		progress.Warnings = append(progress.Warnings, fmt.Sprintf("some tokens of tenant %s stay revoked in this region only; "+
			"repeat `supercluster token revoke` in their new home to revoke them everywhere", tenant))
	}
}
