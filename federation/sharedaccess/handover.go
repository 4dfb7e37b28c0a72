package sharedaccess

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/rbac"
)

// arriveWithin is how long the new home waits for the last changes of a retiring region.
const arriveWithin = 2 * time.Second

// HandOver asks a peer to adopt the shared access of this region, and describes the result in progress.
// ask returns why a peer cannot take or follow everything. HandOver fails as Busy until the regions have followed.
func (s *Sender) HandOver(
	ctx context.Context, to [16]byte, dryRun bool, ask func([16]byte, *pb.AccessHandover) (string, error), progress *pb.MoveProgress,
) error {
	successor := hex.EncodeToString(to[:])
	if s.cfg.Views.View().Policy().HasVersions() {
		bounded, cancel := context.WithTimeout(ctx, arriveWithin)
		_ = (&scanner{Sender: s}).scan(bounded, nil, inScan) // the digest reveals a change of the group that this region lacks
		cancel()
	}
	if !dryRun {
		_, err := s.followPeers(ctx, s.cfg.Views.View(), successor, time.Now().UnixNano())
		if err != nil && !fault.Is(err, fault.Conflict) {
			return err
		}
	}
	h, err := s.holdingsOf(ctx, s.self)
	if err != nil {
		return err
	}
	var waiting error
	for _, b := range h.bundles {
		reason, err := ask(to, &pb.AccessHandover{Tenant: h.tenantUID(b.tenant), DryRun: dryRun, Digest: h.digest(b.tenant)})
		if err != nil {
			return err
		}
		h.describe(progress, b, reason)
		if reason == "" && dryRun {
			if err := h.describeFollowers(progress, b, to, ask); err != nil {
				return err
			}
		}
		if reason == "" && !dryRun && len(b.records) > 0 {
			waiting = fault.New(fault.Busy, "the new home is adopting the shared tokens, roles and bindings")
		}
	}
	return cmp.Or(waiting, s.describeAdopted(ctx, s.self, successor, progress))
}

// describeFollowers lists the records of a bundle as left behind for each further region that has them, and would not follow
// their new home. This must be known before the handover, after which this region withdraws them.
func (h *holdings) describeFollowers(
	progress *pb.MoveProgress, b *bundle, to [16]byte, ask func([16]byte, *pb.AccessHandover) (string, error),
) error {
	for peer := range h.view.Regions() {
		named := slices.DeleteFunc(slices.Clone(b.records), func(r rbac.Replica) bool { return !slices.Contains(r.Regions, peer.Region.GetId()) })
		if len(named) == 0 || peer.IsLocal() || peer.ID == to {
			continue
		}
		reason, err := ask(peer.ID, &pb.AccessHandover{Tenant: h.tenantUID(b.tenant), DryRun: true, Successor: to[:]})
		if err != nil {
			return err
		} else if reason != "" {
			h.describe(progress, &bundle{bundleID: b.bundleID, records: named}, reason)
		}
	}
	if p, successor := h.view.Policy(), hex.EncodeToString(to[:]); len(b.records) > 0 && p.Ceiling(b.tenant, successor) == nil {
		tenant, _ := p.TenantName(b.tenant)
		progress.Warnings = append(progress.Warnings, fmt.Sprintf("the shared tokens of tenant %s will stop working in this region, %s",
			tenant, "which does not accept shared access from their new home; see `supercluster tenant link --accept-access`"))
	}
	return nil
}

// whyNotFollow returns why the shared access of a retiring region would end here if it moved to a successor, or "".
func (s *Sender) whyNotFollow(tenant uint32, retiring, successor string) string {
	view := s.cfg.Views.View()
	p, here := view.Policy(), "region "+view.HomeOf(nil)
	if p.Ceiling(tenant, retiring) != nil && p.Ceiling(tenant, successor) == nil {
		return here + " does not accept shared access from the new home; see `supercluster tenant link --accept-access`"
	}
	return ""
}

func (h *holdings) tenantUID(id uint32) (uid []byte) {
	for t := range h.view.Tenants() {
		if t.GetId() == id {
			uid, _ = hex.DecodeString(t.GetUid()) // the peer rejects a malformed one
		}
	}
	return uid
}

// AnswerHandover adopts the shared access of a tenant from a region that retires. It returns why it
// cannot take all of it, or "".
func (s *Sender) AnswerHandover(ctx context.Context, from [16]byte, tenant uint32, call *pb.AccessHandover) (reason string, err error) {
	retiring, h := hex.EncodeToString(from[:]), &holdings{}
	if len(call.GetSuccessor()) > 0 {
		return s.whyNotFollow(tenant, retiring, hex.EncodeToString(call.GetSuccessor())), nil
	}
	for began := time.Now(); ; {
		if h, err = s.holdingsOf(ctx, retiring); err != nil {
			return "", err
		}
		h.bundles = slices.DeleteFunc(h.bundles, func(b *bundle) bool { return b.tenant != tenant })
		if bytes.Equal(h.digest(tenant), call.GetDigest()) || s.justAdopted(h.view.Policy(), tenant, retiring) {
			break
		}
		if time.Since(began) > arriveWithin || !lifecycle.Sleep(ctx, poll) {
			return fmt.Sprintf("region %s has no current copy of all of them; see `supercluster federation status`", h.view.HomeOf(nil)), nil
		}
	}
	for _, b := range h.bundles {
		if obstacle := s.obstacle(h, b); obstacle != "" || call.GetDryRun() {
			reason = cmp.Or(reason, obstacle)
		} else if err := s.adopt(ctx, h, b, call.GetPrincipal()); err != nil {
			return "", err
		}
	}
	return reason, nil
}

// justAdopted reports whether the digest of a region may still include records that this one has adopted.
func (s *Sender) justAdopted(p *rbac.Policy, tenant uint32, from string) bool {
	for a := range p.Adoptions(tenant) {
		if slices.Equal(a.GetHomes()[len(a.GetHomes())-2:], []string{from, s.self}) && time.Since(a.Written) < releaseWithin {
			return true
		}
	}
	return false
}
