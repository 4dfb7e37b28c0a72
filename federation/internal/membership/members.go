package membership

import (
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/local"
	"supercluster/federation/peering"
	"supercluster/federation/placement"
	"supercluster/federation/rpc"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

// maxMembers limits the other members of a tenant, including former ones.
const maxMembers = 255

// Config holds the dependencies of Members.
type Config struct {
	Here       *local.Region
	Peers      *peering.Registry
	Admission  *peering.Admission
	Placements *placement.Table
	// Ask calls a peer. It works only on the leader.
	Ask func(ctx context.Context, region [16]byte, method rpc.Method, payload []byte) ([]byte, error)
}

// Members manages the shared tenants of this region.
type Members struct {
	Config
	self string
	// changing serializes this node's changes. It is never held during a call to another region.
	changing *semaphore.Weighted

	mu       sync.Mutex
	rejected map[string]error // the conflicts that members have reported, by region ID
}

// New returns the Members of this region.
func New(cfg Config) *Members {
	return &Members{Config: cfg, self: idText(cfg.Here.Identity.RegionID), changing: semaphore.NewWeighted(1), rejected: map[string]error{}}
}

func idText(id [16]byte) string { return hex.EncodeToString(id[:]) }

func idOf(text string) [16]byte {
	id, _ := peering.ParseID(text)
	return id
}

func validID(text string) bool { return idOf(text) != [16]byte{} && idText(idOf(text)) == text }

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func (m *Members) name(region string) string { return m.Peers.Name(idOf(region)) }

// SharedWith reports whether a region has the grant for a tenant of this region.
func (m *Members) SharedWith(region [16]byte, number uint32) (shared bool) {
	for _, share := range m.Peers.SharedTenants() {
		remote := share.GetMembers()[idText(region)]
		if remote == "" || shared {
			continue
		}
		_ = m.Here.Read(func(r state.Reader) error { // an error grants nothing
			t, err := readTenant(r, share.GetName())
			if err != nil || t == nil || t.number != number || t.uid != share.GetUid() {
				return err
			}
			alias, row, found, err := state.FindRegion(r, region)
			if err != nil || !found || row.Removed {
				return err
			}
			links, err := state.Links(r, alias)
			shared = err == nil && slices.ContainsFunc(links, func(l state.TenantLink) bool { return l.Tenant == number && l.Remote == idOf(remote) })
			return err
		})
	}
	return shared
}

// Grants lists the shared tenants with their current members.
func (m *Members) Grants(r state.Reader) (all []*pb.MemberGrant, err error) {
	if len(m.Peers.SharedTenants()) == 0 {
		return nil, nil
	}
	s, err := m.readSetup(r)
	if err != nil {
		return nil, err
	}
	for _, t := range s.tenants {
		if t.share != nil {
			all = append(all, m.grant(s, t))
		}
	}
	return all, nil
}

func (m *Members) grant(s *setup, t *tenant) *pb.MemberGrant {
	g := &pb.MemberGrant{Tenant: t.name}
	for region := range t.share.GetMembers() {
		if s.active(t, region) && !m.Peers.IsGroup(idOf(region)) {
			g.Regions = append(g.Regions, m.name(region))
		}
	}
	slices.Sort(g.Regions)
	return g
}

// change calls fn with the current setup, while no other change runs on this node.
func (m *Members) change(ctx context.Context, fn func(s *setup) error) error {
	if !lifecycle.Await(ctx, m.Peers.Known()) || m.changing.Acquire(ctx, 1) != nil {
		return ctx.Err()
	}
	defer m.changing.Release(1)
	if _, err := m.Here.Store.Linearize(ctx); err != nil {
		return err
	}
	s, err := m.setup()
	switch {
	case err != nil:
		return err
	case s.fenced:
		return fault.New(fault.Unavailable, "region %q is fenced", m.name(m.self)).WithHint("run `supercluster federation status` in that region")
	}
	return fn(s)
}

// link links a tenant to that of a member, and accepts its shared access. All links of joins and
// introductions are made here. It also runs for a link that was made by hand, when its region opts in.
func (m *Members) link(ctx context.Context, region, remote [16]byte, tenant uint32, w record.Writer) error {
	if err := m.Placements.LinkTenant(ctx, region, remote, tenant, w); err != nil {
		return err
	}
	_, err := m.Here.Propose(ctx, rbac.AcceptSharedOp(region, remote, tenant, w))
	return err
}

// enroll shares a tenant, and links and lists members that are peers already. members has the UIDs
// of their tenants. The list is written last, because a listed member is never introduced again.
func (m *Members) enroll(ctx context.Context, s *setup, t *tenant, members map[string]string, w record.Writer) error {
	for _, region := range sortedKeys(members) {
		if members[region] != "" && !s.active(t, region) {
			if err := m.link(ctx, idOf(region), idOf(members[region]), t.number, w); err != nil {
				return err
			}
		}
	}
	_, err := m.Peers.ChangeSelf(ctx, w, func(doc *pb.Region) error {
		share := findShare(doc.GetSharedTenants(), t.uid)
		if share == nil {
			share = &pb.SharedTenant{Name: t.name, Uid: t.uid}
			deleted := func(other *pb.SharedTenant) bool { return other.GetName() == t.name }
			doc.SharedTenants = append(slices.DeleteFunc(doc.SharedTenants, deleted), share)
		}
		if share.Members == nil {
			share.Members = map[string]string{}
		}
		for region, uid := range members {
			if uid != "" || !lists(share, region) {
				share.Members[region] = uid
			}
		}
		t.share = share
		return nil
	})
	return err
}

func findShare(all []*pb.SharedTenant, uid string) *pb.SharedTenant {
	return find(all, func(t *pb.SharedTenant) bool { return t.GetUid() == uid })
}

func lists(share *pb.SharedTenant, region string) bool {
	_, listed := share.GetMembers()[region]
	return listed
}

func find[T any](all []*T, is func(*T) bool) *T {
	if at := slices.IndexFunc(all, is); at >= 0 {
		return all[at]
	}
	return nil
}
