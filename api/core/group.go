package core

import (
	"context"
	"encoding/hex"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/federation/failover"
	"supercluster/federation/progress"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// This file decides which namespaces are stored by a group, whose replicas run in several regions.

// Current returns the view that this node has now.
func (r *Reads) Current() *registry.View { return r.cfg.Views.View() }

// InGroup reports whether the keys of a namespace are not in this region's store: it holds the namespace, the home
// is a group, or they have or may have left the group for another region. It reads the store only after a change of the system shard.
func (r *Reads) InGroup(in registry.NamespaceKey) bool {
	v := r.Current()
	if v.Hold(in) != 0 || v.MovedTo(in) != "" {
		return true
	}
	if r.cfg.Homes == nil || !v.PeersWithGroup() {
		return false
	}
	tenant, namespace, ok := v.NamespaceIDs(in.Tenant, in.Namespace)
	return ok && (isGroup(v, r.cfg.Homes.Home(tenant, namespace, "")) || r.cfg.Group != nil && r.cfg.Group.MayBeOutdated(tenant, namespace))
}

// anyInGroup reports whether InGroup is true for a namespace. A region that has lost its data learns the homes before it has holds.
func (r *Reads) anyInGroup() bool {
	v := r.Current()
	if v.HasHolds() {
		return true
	}
	for tenant := range v.Tenants() {
		for ns := range v.Namespaces(tenant.GetName()) {
			if _, stored := r.GroupOf(tenant.GetId(), ns.GetId()); stored {
				return true
			}
		}
	}
	return false
}

// HomeIsGroup reports whether the store of this node has a group as the home of a namespace.
func (r *Reads) HomeIsGroup(tenant, namespace uint32) (bool, error) {
	v := r.Current()
	if r.cfg.Homes == nil || !v.PeersWithGroup() {
		return false, nil
	}
	home, err := r.cfg.Homes.FreshHome(tenant, namespace, "")
	return err == nil && isGroup(v, home), err
}

// GroupOf returns the group that is the home of a namespace. It reads no store.
func (r *Reads) GroupOf(tenant, namespace uint32) (*pb.Group, bool) {
	v := r.Current()
	if r.cfg.Homes == nil || !v.PeersWithGroup() {
		return nil, false
	}
	group := groupOf(v, r.cfg.Homes.Home(tenant, namespace, ""))
	return group, group != nil
}

// CheckMirror fails if a group stores a namespace, and this region has no copy of the metadata of its secrets. The error makes
// clients try their other servers.
func (c *Core) CheckMirror(in registry.NamespaceKey) error {
	v := c.Reads.Current()
	tenant, namespace, exists := v.NamespaceIDs(in.Tenant, in.Namespace)
	group, stored := c.Reads.GroupOf(tenant, namespace)
	if !exists || !stored {
		return nil
	}
	store, err := c.StoreOf(in)
	if failover.Refused(err) {
		return err
	} else if err == nil { // the replica learns of a change first, and the copy follows it
		if own, _ := store.Reads.Current().RegionAt(record.ScopeRegion); own.Region.GetGroup().GetVersion() > group.GetVersion() {
			group = own.Region.GetGroup()
		}
	}
	here, _ := v.RegionAt(record.ScopeRegion)
	if self := hex.EncodeToString(here.ID[:]); registry.HoldsKeys(group, self) && !slices.Contains(group.GetJoining(), self) {
		return nil
	}
	return failover.Refuse(c.Reads.cfg.RegionName,
		"region %s cannot watch the secrets of namespace %q, because it is the witness or no full member of the group; list a member too",
		c.Reads.cfg.RegionName, in.Namespace)
}

// isGroup reports whether a home is another region, and a group.
func isGroup(v *registry.View, home federation.Home) bool { return groupOf(v, home) != nil }

func groupOf(v *registry.View, home federation.Home) *pb.Group {
	if r, ok := v.Group(home.Region); ok {
		return r.Region.GetGroup()
	}
	return nil
}

// lockedElsewhere reports whether a transaction checks a lock that is not stored in the home of its entries. For its
// members, a group stores both.
func (f *Forwards) lockedElsewhere(p *placed, home federation.Home) bool {
	if !p.fenced() {
		return false
	}
	v := f.cfg.Views.View()
	self, _ := v.RegionAt(record.ScopeRegion)
	return !slices.Contains(groupOf(v, home).GetMembers(), hex.EncodeToString(self.ID[:]))
}

// DecideTxn authorizes a config transaction. A group leaves its locks to the member that has forwarded it, which serves
// the group's keys and has decided on them.
func (c *Caller) DecideTxn(v *registry.View, req *pb.TxnRequest) error {
	all := TxnRequests(req)
	self, _ := v.RegionAt(record.ScopeRegion)
	isMember := func(s *pb.Subject) bool {
		return slices.Contains(self.Region.GetGroup().GetMembers(), s.GetRegion().GetName())
	}
	if c.Forwarded() && slices.ContainsFunc(c.Principal.Identity.GetSubjects(), isMember) {
		all = slices.DeleteFunc(all, func(r access.Request) bool { return r.Kind == access.KindKV })
	}
	return c.DecideAll(all)
}

// showsInstances reports whether a read of placed records also depends on instances, which a group does not have.
func showsInstances(request any) bool {
	switch request.(type) {
	case *pb.GetServiceRequest, *pb.ListServicesRequest, *pb.ExplainRouteRequest:
		return true
	}
	return false
}

// catchUpWithGroup prepares this region to answer a read at level home. It asks the group for its revision, and waits until the
// local copy has reached it.
func (f *Forwards) catchUpWithGroup(ctx context.Context, c *Call, p *placed, group federation.Home) error {
	tracker := f.records.reads.tracker
	if tracker == nil {
		return fault.New(fault.Unsupported, "this server cannot wait for the writes of a group")
	}
	ctx, cancel := WithDefaultDeadline(ctx, f.cfg.Limits.ReadTimeout)
	if cancel != nil {
		defer cancel()
	}
	probe := &pb.ListResourcesRequest{Kind: p.kind.Name(), Tenant: *p.tenant, Namespace: *p.namespace, PageSize: 1}
	resp, err := f.hand(ctx, c, p, group, pb.ResourceService_ListResources_FullMethodName, probe)
	if err != nil {
		return err
	}
	header, subject := resp.(*pb.ListResourcesResponse).GetHeader(), p.subject(f.cfg.Views.View())
	subject.Complete = true
	newest := progress.Write{Region: group.Region, Incarnation: header.GetIncarnation(), Revision: header.GetRevision()}
	return tracker.AwaitWrite(ctx, newest, subject, []record.Class{p.kind.Row().Class})
}
