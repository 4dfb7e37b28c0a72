package core

import (
	"cmp"
	"context"
	"slices"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// A namespace that becomes federated may have records here whose home is another region from then on. They stay, are what readers see,
// and keep the home's records of the same names in quarantine. A delete is about such a record while there is one, so a delete is tried
// here before it goes to the home: the region refuses it as not-home unless it clears the way. Looking first and deciding then would not
// do: a delete that is sent again, after an answer that was lost, would find the way clear and delete the home's record too, while the
// log knows its request id.

// clearedNothing reports whether a delete that was tried here first is for the home: there is no record of this region that it could be about.
func (f *Forwards) clearedNothing(ctx context.Context, away *Away, err error) bool {
	switch fault.KindOf(err) {
	case fault.NotHome, fault.NotFound:
		return true
	case fault.Conflict: // the revision expected is one of the home, or the caller has not seen the newest record of this region
		own, lookErr := f.leftover(ctx, &away.placed)
		return lookErr == nil && !own
	default:
		return false
	}
}

// leftover reports whether a record of this region has the name.
func (f *Forwards) leftover(ctx context.Context, p *placed) (bool, error) {
	ns := registry.NamespaceOf(*p.tenant, *p.namespace)
	tenant, namespace, _ := f.cfg.Views.View().NamespaceIDs(ns.Tenant, ns.Namespace)
	k := record.Key{Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: p.kind, Scope: record.ScopePlaced, Name: p.name}
	rec, found, _, err := f.cfg.Region.Get(ctx, k, 0, record.LevelLocal)
	return found && rec.Origin == (record.Origin{}), err
}

// CheckVisible rejects a write for another home if a record of this region would hide its result.
func (f *Forwards) CheckVisible(ref registry.Ref, home federation.Home) error {
	homes, ok := f.cfg.Homes.(interface {
		CheckVisible(k record.Key, home string) error
	})
	if !ok {
		return nil
	}
	tenant, namespace, _ := f.cfg.Views.View().NamespaceIDs(ref.Tenant, ref.Namespace)
	return homes.CheckVisible(record.Key{Shard: record.ShardData, Tenant: tenant, Namespace: namespace, Kind: ref.Kind, Name: ref.Name}, home.Name)
}

// checkWrites calls CheckVisible for each record that a request can change.
func (f *Forwards) checkWrites(request any, p *placed, home federation.Home) error {
	if _, control := request.(*pb.ControlRolloutRequest); control || p.write == nil {
		return nil // a rollout must always be stoppable
	}
	var refs []registry.Ref
	for _, x := range p.items {
		refs = append(refs, x.Ref)
	}
	for _, op := range slices.Concat(p.txn.GetThen(), p.txn.GetElse()) {
		if op.GetGet() == nil {
			refs = append(refs, registry.RefTo(p.kind, *p.tenant, *p.namespace, cmp.Or(op.GetPut().GetName(), op.GetDelete().GetName())))
		}
	}
	if p.txn == nil && p.items == nil {
		refs = append(refs, registry.RefTo(p.kind, *p.tenant, *p.namespace, p.name))
	}
	for _, ref := range refs {
		if err := f.CheckVisible(ref, home); err != nil {
			return err
		}
	}
	return nil
}
