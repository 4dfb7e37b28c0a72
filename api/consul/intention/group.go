package intention

import (
	"context"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// In a namespace that survives its region, a change is planned on this region's copy, which has the indexes that clients
// know. It is committed in the group, on the condition that the group has not changed since the copy caught up.

// replica is this server's replica of the group, with a view that the region's copy has reached.
type replica struct {
	core *core.Core
	view *registry.View
}

// catchUp waits for all acknowledged writes of the namespace. It returns the replica if this server has one that stores it.
func (t *Intentions) catchUp(ctx context.Context, ns registry.NamespaceKey) (*replica, error) {
	if err := t.cfg.Core.Reads.CatchUp(ctx); err != nil || t.cfg.Keys == nil {
		return nil, err
	}
	store, _ := t.cfg.Keys.Space(nil, ns.Tenant, ns.Namespace).Store() // without a replica, the change is forwarded
	if store == nil || store == t.cfg.Keys {
		return nil, nil
	}
	group := &replica{core: store.Core()}
	if err := group.core.Reads.CatchUp(ctx); err != nil {
		return nil, err
	}
	group.view = group.core.Reads.Current()
	return group, t.awaitCopy(ctx, group, group.view.At().Data)
}

// awaitCopy waits until this region's copy has reached a revision of the group.
func (t *Intentions) awaitCopy(ctx context.Context, group *replica, revision uint64) error {
	header := &pb.WriteHeader{Revision: revision}
	group.core.Writes.Stamp(header, record.KindIntention)
	_, _, err := t.cfg.Core.Reads.View(ctx, &pb.ReadOptions{Session: header.GetSessionToken()}, record.ClassConfig)
	return err
}
