package membership

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// setup is a snapshot of this region's federation settings. IDs and UIDs are in hexadecimal.
type setup struct {
	fenced  bool
	removed map[string]bool
	// barred has the regions that no introduction makes peers: the removed ones, and the
	// others that are not peers and are marked as removed in any tenant.
	barred   map[string]bool
	tenants  []*tenant
	channels []record.Channel
	// ofGroup is set in a group, which sends each tenant only to its members.
	ofGroup bool
}

// tenant is a tenant of this region. Its number is 0 if a join has yet to create it.
type tenant struct {
	number    uint32
	name, uid string
	share     *pb.SharedTenant  // nil unless it is shared
	links     map[string]string // the UID of the linked tenant, by region
	federated map[string]homes  // by namespace
}

// homes holds the placements of a namespace: the home of each prefix.
type homes map[string]string

// of returns the home of a name, or nothing if the namespace is not federated.
func (h homes) of(name string) string {
	for n := len(name); n >= 0; n-- {
		if home, ok := h[name[:n]]; ok {
			return home
		}
	}
	return ""
}

func tenantOf(rec *record.Record) (*tenant, error) {
	stored := &pb.Tenant{}
	if err := proto.Unmarshal(rec.Value, stored); err != nil {
		return nil, fault.Wrap(fault.Internal, err, "the record of tenant %q is malformed", rec.Key.Name)
	}
	return &tenant{number: uint32(rec.Attributes.Flags), name: strings.Clone(rec.Key.Name), uid: stored.GetUid()}, nil
}

// readTenant returns the number, name and UID of a tenant, or nil.
func readTenant(r state.Reader, name string) (*tenant, error) {
	rec, found, err := state.Get(r, record.Key{Shard: record.ShardSystem, Kind: record.KindTenant, Name: name}, 0)
	if err != nil || !found {
		return nil, err
	}
	return tenantOf(&rec)
}

func (m *Members) setup() (s *setup, err error) {
	err = m.Here.Read(func(r state.Reader) error {
		s, err = m.readSetup(r)
		return err
	})
	return s, err
}

func (m *Members) readSetup(r state.Reader) (*setup, error) {
	row, _, rowErr := state.ReadFederation(r)
	regions, regionsErr := state.Regions(r)
	own, _, ownErr := state.Get(r, registry.RegionRecordKey(m.Here.Identity.RegionID), 0)
	channels, channelsErr := state.Channels(r)
	doc := &pb.Region{}
	if err := errors.Join(rowErr, regionsErr, ownErr, channelsErr, proto.Unmarshal(own.Value, doc)); err != nil {
		return nil, err
	}
	s, byNumber := &setup{channels: channels, fenced: row.Fence != record.FenceNone, removed: map[string]bool{}}, map[uint32]*tenant{}
	s.ofGroup = m.Here.Identity.Group != nil
	if err := state.Load(r, []record.Kind{record.KindTenant}, func(rec record.Record) error {
		t, err := tenantOf(&rec)
		if err == nil {
			t.share, t.links, t.federated = findShare(doc.GetSharedTenants(), t.uid), map[string]string{}, map[string]homes{}
			s.tenants, byNumber[t.number] = append(s.tenants, t), t
		}
		return err
	}); err != nil {
		return nil, err
	}
	for i, region := range regions {
		s.removed[idText(region.ID)] = region.Removed
		links, err := state.Links(r, uint32(i+1))
		if err != nil {
			return nil, err
		}
		for _, l := range links {
			if t := byNumber[l.Tenant]; t != nil {
				t.links[idText(region.ID)] = idText(l.Remote)
			}
		}
	}
	s.findBarred(doc.GetSharedTenants())
	return s, state.EachFederated(r, func(number, _ uint32, ns *record.FederatedNamespace) error {
		if t := byNumber[number]; t != nil {
			h := homes{}
			for _, p := range ns.Placements {
				h[strings.Clone(p.Prefix)] = idText(regions[p.Home-1].ID)
			}
			t.federated[strings.Clone(ns.Namespace)] = h
		}
		return nil
	})
}

func (s *setup) findBarred(shares []*pb.SharedTenant) {
	s.barred = maps.Clone(s.removed)
	for _, share := range shares {
		for region, uid := range share.GetMembers() {
			if uid == "" && !s.isPeer(region) {
				s.barred[region] = true
			}
		}
	}
}

func (s *setup) isPeer(region string) bool {
	removed, known := s.removed[region]
	return known && !removed
}

func (s *setup) named(name string) *tenant {
	return find(s.tenants, func(t *tenant) bool { return t.name == name })
}

// linkedTo returns the tenant that is linked to a tenant of another region, or nil.
func (s *setup) linkedTo(region, uid string) *tenant {
	return find(s.tenants, func(t *tenant) bool { return uid != "" && t.links[region] == uid })
}

// active reports whether a region has the grant for a tenant.
func (s *setup) active(t *tenant, region string) bool {
	uid := t.share.GetMembers()[region]
	return uid != "" && t.links[region] == uid && !s.removed[region]
}

// left reports whether a region was removed, or is listed for a tenant without having its grant.
func (s *setup) left(t *tenant, region string) bool {
	return s.barred[region] || lists(t.share, region) && !s.active(t, region)
}

// checkMember fails if a region cannot be a peer, or its tenant cannot be linked to t.
func (m *Members) checkMember(s *setup, t *tenant, doc *pb.Region, uid string) error {
	if !validID(uid) {
		return fault.New(fault.Invalid, "the tenant of a member has an invalid UID")
	}
	if err := m.Peers.CheckPeer(doc); err != nil {
		return err
	}
	if other := s.linkedTo(doc.GetId(), uid); other != nil && other != t {
		return linkConflict(m.name(m.self), other.name, doc.GetName())
	}
	if linked := t.links[doc.GetId()]; linked != "" && linked != uid {
		return linkConflict(m.name(m.self), t.name, doc.GetName())
	}
	return checkRoom(t, doc.GetId())
}

func checkRoom(t *tenant, region string) error {
	if !lists(t.share, region) && len(t.share.GetMembers()) >= maxMembers {
		return fault.New(fault.TooLarge, "tenant %q has %d other members, which is the limit", t.name, maxMembers)
	}
	return nil
}

func linkConflict(region, tenant, peer string) error {
	return fault.New(fault.Conflict, "in region %q, tenant %q has a link to region %q that conflicts with the shared tenant", region, tenant, peer).
		WithHint("remove the link there with `supercluster tenant link NAME --region %s --as %s --remove`", peer, tenant)
}

// exposed warns of the federated tenants other than the given ones. Channels are not limited to a tenant.
func (s *setup) exposed(shared []*tenant) (warnings []string) {
	for _, t := range s.tenants {
		if len(t.federated) > 0 && !slices.Contains(shared, t) {
			warnings = append(warnings, fmt.Sprintf("tenant %q is also federated, and every peer can read its federated namespaces unless the audiences of the channels exclude it", t.name))
		}
	}
	return warnings
}
