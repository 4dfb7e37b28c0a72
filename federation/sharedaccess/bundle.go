package sharedaccess

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/rbac"
)

// maxNames limits the names in a pb.SharedRecords.
const maxNames = 100

// bundle is what changes its home together: the records that a region has created in a tenant, or those
// of one of its adoptions.
type bundle struct {
	bundleID
	// adoption is nil for a region's own records, and if this region does not follow it as their home.
	adoption *rbac.Adoption
	records  []rbac.Replica
	// certificates are named NAMESPACE/NAME.
	certificates []string
	digest       [sha256.Size]byte
	// revoked has the accessors of the tokens that the group has revoked. Their origin may never learn that from the group.
	revoked []string
	// inGroup is set if a group that this region is not in may have newer versions.
	inGroup bool
}

type bundleID struct {
	tenant uint32
	label  string // empty for a region's own records
}

// holdings is the shared access whose home is one region, according to the replicas in this region.
type holdings struct {
	view    *registry.View
	region  *registry.RegionView // nil for a removed peer
	bundles []*bundle
}

// currentView returns a view that has all acknowledged writes.
func (s *Sender) currentView(ctx context.Context) (*registry.View, error) {
	at, err := s.cfg.Region.Linearize(ctx)
	if err == nil {
		err = s.cfg.Views.Wait(ctx, at)
	}
	return s.cfg.Views.View(), err
}

func (s *Sender) holdingsOf(ctx context.Context, id string) (*holdings, error) {
	view, err := s.currentView(ctx)
	region, known := view.RegionNamed(id)
	if err != nil || !known {
		return &holdings{view: view}, err
	}
	c := &collector{view: view, region: region, id: id, bundles: map[bundleID]*bundle{}, seen: map[rbac.Item]bool{}}
	for a := range view.Policy().Adoptions(rbac.RegionID) {
		if a.Home() == id {
			b := c.bundle(a.Item.Tenant, a.Item.Name)
			b.adoption, b.certificates = a, a.GetCertificates()
		}
	}
	for h := range view.Policy().Versioned() { // the group's versions replace the replicas
		if h.Home == region.Alias {
			key := record.Key{Tenant: h.Item.Tenant, Kind: record.KindAccessReplica, Name: h.Item.String()}
			v := view.Policy().Version(h)
			c.addReplica(&record.Record{Key: key, Value: v.Value})
			c.seen[h.Item] = true
			if v.Revoked != "" && h.Item.Label() == "" {
				b := c.bundle(h.Item.Tenant, "")
				b.revoked = append(b.revoked, v.Revoked)
			}
		}
	}
	_, err = s.cfg.Region.Load(ctx, func(r record.Record) error {
		if r.Key.Kind == record.KindCertificate {
			c.addCertificate(&r)
		} else if r.Key.Scope == region.Alias {
			c.addReplica(&r)
		}
		return nil
	}, record.KindAccessReplica, record.KindCertificate)
	all := slices.SortedFunc(maps.Values(c.bundles), func(a, b *bundle) int {
		return cmp.Or(cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.label, b.label))
	})
	return &holdings{view, region, slices.DeleteFunc(all, c.isRemnant)}, err
}

// collector sorts the records of one region into bundles.
type collector struct {
	view    *registry.View
	region  *registry.RegionView
	id      string
	bundles map[bundleID]*bundle
	seen    map[rbac.Item]bool
}

func (c *collector) bundle(tenant uint32, label string) *bundle {
	id := bundleID{tenant, label}
	if c.bundles[id] == nil {
		c.bundles[id] = &bundle{bundleID: id}
	}
	return c.bundles[id]
}

func (c *collector) addReplica(rec *record.Record) {
	item, ok := rbac.ItemOf(rec.Key)
	if !ok || c.seen[item] {
		return
	}
	r, ok := rbac.DecodeReplica(item, rec.Value)
	if !ok || len(r.Regions) == 0 {
		return
	}
	if t := r.Token; t != nil && item.Label() == "" &&
		(t.GetShared().GetOrigin() != c.id || c.view.Policy().Superseded(item.Tenant, t.GetShared())) {
		return
	}
	b, sum := c.bundle(item.Tenant, item.Label()), sha256.Sum256(append([]byte(rec.Key.Name), rec.Value...))
	b.records, c.seen[item] = append(b.records, r), true
	subtle.XORBytes(b.digest[:], b.digest[:], sum[:])
}

func (c *collector) addCertificate(rec *record.Record) {
	m := &pb.TLSCertificate{}
	if proto.Unmarshal(rec.Value, m) != nil || m.GetOrigin() != c.id && (!c.region.IsLocal() || len(m.GetRegions()) == 0) {
		return
	}
	in, _ := c.view.NamespaceNamed(rec.Key.Tenant, rec.Key.Namespace)
	name := in.Namespace + "/" + rec.Key.Name
	for a := range c.view.Policy().Adoptions(rec.Key.Tenant) {
		if slices.Contains(a.GetHomes(), c.id) && slices.Contains(a.GetCertificates(), name) {
			return
		}
	}
	b := c.bundle(rec.Key.Tenant, "")
	b.certificates = append(b.certificates, name)
}

// isRemnant reports whether a bundle has only what a former home has not withdrawn.
func (c *collector) isRemnant(b *bundle) bool {
	p := c.view.Policy()
	if _, exists := p.TenantName(b.tenant); !exists {
		return true
	}
	if b.label != "" {
		return b.adoption == nil && p.Adoption(b.tenant, b.label) != nil
	}
	if len(b.accessors()) == 0 && p.AdoptedFrom(b.tenant, c.id) {
		b.records, b.digest = nil, [sha256.Size]byte{}
	}
	return len(b.records)+len(b.certificates) == 0
}

func (b *bundle) accessors() (all []string) {
	for _, r := range b.records {
		if r.Token != nil {
			all = append(all, r.Token.Accessor)
		}
	}
	slices.Sort(all)
	return all
}

// digest returns a hash of the records of a tenant that does not depend on their order.
func (h *holdings) digest(tenant uint32) []byte {
	sum := make([]byte, sha256.Size)
	for _, b := range h.bundles {
		if b.tenant == tenant {
			subtle.XORBytes(sum, sum, b.digest[:])
		}
	}
	return sum
}

// describe adds a bundle to a report. With a reason, its records are listed as left behind.
func (h *holdings) describe(progress *pb.MoveProgress, b *bundle, reason string) {
	tenant, _ := h.view.Policy().TenantName(b.tenant)
	add := func(kind string, names []string, reason string) {
		list := &progress.Access
		if reason != "" {
			list = &progress.AccessLeft
		}
		if n := len(names); n > 0 {
			*list = append(*list, &pb.SharedRecords{
				Tenant: tenant, Kind: kind, Count: uint64(n), Names: names[:min(n, maxNames)], Reason: reason,
			})
		}
	}
	label := h.region.Name
	if reason == "" {
		label = h.labelFor(b)
	}
	for _, kind := range []string{rbac.ItemToken, rbac.ItemRole, rbac.ItemBinding} {
		var names []string
		for _, r := range b.records {
			if r.Item.Type == kind {
				names = append(names, rbac.Qualify(r.Item.Name, label))
			}
		}
		add(kind, names, reason)
	}
	add(record.KindCertificate.Name(), b.certificates, cmp.Or(reason, "the copies keep working but are not renewed; "+
		"apply their original documents in the new home, with the other regions in `regions`"))
}
