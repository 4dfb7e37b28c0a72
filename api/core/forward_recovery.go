package core

import (
	"context"

	"supercluster/registry"
)

// homeGate is a Region that can have lost data, and with it the knowledge that a group is the home of a namespace.
type homeGate interface {
	AwaitHome(ctx context.Context, tenant, namespace uint32, write bool) error
}

// awaitRecovery fails while this region takes itself for the home of a request, but cannot be sure. The gate also stops each write
// when it is proposed, but a read or a failed condition may never get there.
func (f *Forwards) awaitRecovery(ctx context.Context, p *placed) error {
	gate, gated := f.cfg.Region.(homeGate)
	if !gated || p.regional || p.items != nil {
		return nil
	}
	ns := registry.NamespaceOf(*p.tenant, *p.namespace)
	tenant, namespace, known := f.cfg.Views.View().NamespaceIDs(ns.Tenant, ns.Namespace)
	if known && !f.cfg.Homes.Home(tenant, namespace, p.name).Here {
		return nil
	}
	return gate.AwaitHome(ctx, tenant, namespace, p.write != nil)
}
