package federation

import (
	"context"
	"encoding/hex"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/internal/global/guests"
	"supercluster/region/record"
	"supercluster/registry"
)

// HasCopy reports whether this region has all of a peer's configuration and instances in a namespace. f can be nil.
func (f *Federation) HasCopy(v *registry.View, in registry.NamespaceKey, peer [16]byte) (bool, error) {
	tenant, namespace, ok := v.NamespaceIDs(in.Tenant, in.Namespace)
	if f == nil || !ok {
		return false, nil
	}
	self, _ := v.RegionAt(record.ScopeRegion)
	member := slices.ContainsFunc(self.Region.GetSharedTenants(), func(t *pb.SharedTenant) bool {
		return t.GetName() == in.Tenant && t.GetMembers()[hex.EncodeToString(peer[:])] != ""
	})
	return f.adopter.ServesProxies(adoption.Space{Tenant: tenant, Namespace: namespace}, in.Tenant, peer, member)
}

// SameHomes reports whether a peer has followed all moves and takeovers of a namespace. f can be nil.
func (f *Federation) SameHomes(v *registry.View, in registry.NamespaceKey, peer [16]byte) (bool, error) {
	tenant, namespace, ok := v.NamespaceIDs(in.Tenant, in.Namespace)
	if f == nil || !ok {
		return false, nil
	}
	return f.adopter.SameHomes(adoption.Space{Tenant: tenant, Namespace: namespace}, peer)
}

// HasWrites reports whether this region has all that the homes of a namespace had written by some time. f can be nil.
func (f *Federation) HasWrites(v *registry.View, in registry.NamespaceKey, by time.Time) (bool, error) {
	tenant, namespace, ok := v.NamespaceIDs(in.Tenant, in.Namespace)
	if f == nil || !ok {
		return true, nil
	}
	ageOf := f.Ages()
	homes, err := f.adopter.RemoteHomes(adoption.Space{Tenant: tenant, Namespace: namespace})
	return !slices.ContainsFunc(homes, func(home [16]byte) bool {
		age, known := ageOf(home)
		return !known || age >= time.Since(by)
	}), err
}

// PublishSelfContained updates self_contained_tenants in this region's document, unless the region is healing.
func (f *Federation) PublishSelfContained(ctx context.Context, v *registry.View) error {
	self, _ := v.RegionAt(record.ScopeRegion)
	tenants := guests.SelfContained(v, f.peers.Federated)
	if slices.Equal(tenants, self.Region.GetSelfContainedTenants()) || f.rejectWhileHealing() != nil {
		return nil
	}
	_, err := f.peers.ChangeSelf(ctx, record.Writer{Actor: "federation"}, func(doc *pb.Region) error {
		doc.SelfContainedTenants = tenants
		return nil
	})
	return err
}
