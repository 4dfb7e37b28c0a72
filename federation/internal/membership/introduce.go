package membership

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
)

// introduceEvery is the pause before a member that is still behind gets the same roster again.
const introduceEvery = time.Second

func findRegion(all []*pb.Region, region string) *pb.Region {
	return find(all, func(doc *pb.Region) bool { return doc.GetId() == region })
}

// roster describes the members of tenants. It marks the removed ones, so that the recipient does not
// accept them from a member that has missed the removal, and omits those that are only unlinked.
func (m *Members) roster(s *setup, tenants []*tenant) *pb.Roster {
	roster := &pb.Roster{}
	for _, t := range tenants {
		share := &pb.SharedTenant{Name: t.name, Uid: t.uid, Members: map[string]string{}}
		for _, region := range sortedKeys(t.share.GetMembers()) {
			switch p, uid := m.Peers.Find(idOf(region)), t.share.GetMembers()[region]; {
			case uid == "" || s.removed[region]:
				share.Members[region] = ""
			case p != nil && s.active(t, region) && len(p.Doc.GetCaCertificates()) > 0:
				if share.Members[region] = uid; findRegion(roster.GetRegions(), region) == nil {
					roster.Regions = append(roster.Regions, introduced(p.Doc))
				}
			}
		}
		s.markBarred(share)
		roster.Tenants = append(roster.Tenants, share)
	}
	return roster
}

// introduced returns the part of a region's document that makes it a peer.
func introduced(doc *pb.Region) *pb.Region {
	return &pb.Region{
		Id: doc.GetId(), Name: doc.GetName(), Addresses: doc.GetAddresses(), ProbeAddresses: doc.GetProbeAddresses(),
		FeedKey: doc.GetFeedKey(), CaCertificates: doc.GetCaCertificates(), TrustDomain: doc.GetTrustDomain(), Group: doc.GetGroup(),
	}
}

// markBarred marks the removed members of all tenants in a roster's list. It leaves room for the
// sender and for a joining region.
func (s *setup) markBarred(share *pb.SharedTenant) {
	for _, t := range s.tenants {
		for _, region := range sortedKeys(t.share.GetMembers()) {
			if s.barred[region] && len(share.GetMembers()) < maxMembers-2 {
				share.Members[region] = ""
			}
		}
	}
}

// rosterFor returns the roster of the tenants that are shared with a region.
func (m *Members) rosterFor(s *setup, region string) *pb.Roster {
	return m.roster(s, slices.DeleteFunc(slices.Clone(s.tenants), func(t *tenant) bool { return !s.active(t, region) }))
}

func (m *Members) send(ctx context.Context, region string, roster *pb.Roster) error {
	payload, err := local.Encode(roster)
	if err == nil {
		_, err = m.Ask(ctx, idOf(region), rpc.Introduce, payload)
	}
	return err
}

// behind reports whether a peer is a member of one of the tenants, and its document lacks another member.
func behind(p *peering.Peer, shares []*pb.SharedTenant) bool {
	id := idText(p.ID)
	for _, ours := range shares {
		if uid := ours.GetMembers()[id]; uid != "" {
			theirs := findShare(p.Doc.GetSharedTenants(), uid)
			for region := range ours.GetMembers() {
				if region != id && !lists(theirs, region) {
					return true
				}
			}
		}
	}
	return false
}

// Lead introduces the members to each other until ctx ends. Only the leader calls it. Each member
// has its own goroutine, so that one that does not respond delays no other.
func (m *Members) Lead(ctx context.Context) error {
	var all sync.WaitGroup
	defer all.Wait()
	started := map[[16]byte]bool{}
	for {
		peers, changed := m.Peers.List()
		for _, p := range peers {
			if !started[p.ID] && behind(p, m.Peers.SharedTenants()) {
				started[p.ID] = true
				all.Go(func() { m.keepIntroduced(ctx, idText(p.ID)) })
			}
		}
		if !lifecycle.Await(ctx, changed) {
			return nil
		}
	}
}

func (m *Members) keepIntroduced(ctx context.Context, region string) {
	defer m.noteResult(region, nil)
	for ctx.Err() == nil {
		_, changed := m.Peers.List()
		var retry <-chan time.Time
		var err error
		if p := m.Peers.Find(idOf(region)); p != nil && behind(p, m.Peers.SharedTenants()) {
			err = m.introduceTo(ctx, p)
			lifecycle.Sleep(ctx, confirmEvery) // limits the rate while system records keep changing
			retry = time.After(introduceEvery)
		}
		m.noteResult(region, err)
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry:
		}
	}
}

func (m *Members) introduceTo(ctx context.Context, p *peering.Peer) error {
	s, err := m.setup()
	if err != nil || s.fenced { // a fenced region may have forgotten a removal
		return err
	}
	if roster := m.rosterFor(s, idText(p.ID)); behind(p, roster.GetTenants()) {
		return m.send(ctx, idText(p.ID), roster)
	}
	return nil
}

// noteResult keeps an error that only an operator can resolve.
func (m *Members) noteResult(region string, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.rejected, region)
	if err != nil && slices.Contains([]fault.Kind{fault.Exists, fault.Conflict, fault.TooLarge, fault.Invalid}, fault.KindOf(err)) {
		m.rejected[region] = err
	}
}

// Problems lists the introductions that this region blocks and, on the leader, those that members reject.
func (m *Members) Problems(r state.Reader) ([]*pb.FederationProblem, error) {
	all, err := m.blockedProblems(r)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, region := range sortedKeys(m.rejected) {
		all = append(all, &pb.FederationProblem{
			Code: "introduction-rejected", Region: m.name(region), Command: "supercluster region peer ls",
			Summary: fmt.Sprintf("region %s rejects another member, so the two do not share their tenants: %v", m.name(region), m.rejected[region]),
		})
	}
	return all, nil
}

func checkShare(share *pb.SharedTenant) error {
	if len(share.GetMembers()) > maxMembers || slices.ContainsFunc(sortedKeys(share.GetMembers()), func(id string) bool { return !validID(id) }) {
		return fault.New(fault.Invalid, "the list of members is malformed")
	}
	return nil
}

// Answer handles rpc.Introduce. One member that cannot be added does not hold back the others.
func (m *Members) Answer(ctx context.Context, from [16]byte, payload []byte) error {
	roster, sender := &pb.Roster{}, idText(from)
	if proto.Unmarshal(payload, roster) != nil {
		return fault.New(fault.Invalid, "the introduction is malformed")
	}
	w := record.Writer{Actor: "federation", Message: "introduced by region " + m.name(sender), Time: m.Here.Now().UnixNano()}
	return m.change(ctx, func(s *setup) error {
		var failed, denied error
		for _, theirs := range roster.GetTenants() {
			t := s.linkedTo(sender, theirs.GetUid())
			if t == nil || !s.active(t, sender) {
				denied = fault.New(fault.Denied, "region %q does not share the tenant with region %q", m.name(m.self), m.name(sender))
				continue
			}
			if err := checkShare(theirs); err != nil {
				return err
			}
			for _, region := range sortedKeys(theirs.GetMembers()) {
				if region != m.self && !lists(t.share, region) {
					failed = cmp.Or(failed, m.accept(ctx, s, t, sender, region, theirs.GetMembers()[region], roster, w))
				}
			}
		}
		return cmp.Or(failed, denied)
	})
}

// accept adds a member that another has introduced.
func (m *Members) accept(ctx context.Context, s *setup, t *tenant, sender, region, uid string, roster *pb.Roster, w record.Writer) error {
	if err := checkRoom(t, region); err != nil {
		return err
	}
	doc := findRegion(roster.GetRegions(), region)
	if uid == "" && doc != nil && !s.barred[region] && !s.isPeer(region) {
		return nil // the sender has readmitted it for another tenant, which an early mark would prevent
	}
	if uid == "" || s.barred[region] {
		return m.enroll(ctx, s, t, map[string]string{region: ""}, w)
	}
	if err := m.checkMember(s, t, doc, uid); err != nil {
		return err
	}
	if !m.hostedByPeers(s, doc) && s.exposedBy(sender, roster.GetTenants(), region) != nil {
		return fault.New(fault.Conflict, "the channels of region %q would send region %q a tenant that is not shared with it", m.name(m.self), doc.GetName())
	}
	if err := m.Peers.AddMember(ctx, doc, false, w); err != nil {
		return err
	}
	if err := m.enroll(ctx, s, t, map[string]string{region: uid}, w); err != nil {
		return err
	}
	t.links[region] = uid
	m.Here.Log.Info("a member was introduced", "region", doc.GetName(), "id", region, "tenant", t.name, "ca", m.Here.Identity.Fingerprints(doc.GetCaCertificates()))
	return nil
}
