package xds

import (
	"supercluster/registry/intention"
	"supercluster/xds/sidecar"
)

// countGuarded counts a sidecar or a gRPC server if the records change which calls it accepts.
func (q *preview) countGuarded(c *client) {
	if !c.claim.acceptsCalls() || c.namespace.Tenant != q.tenant {
		return
	}
	k := c.namespace.Service(c.claim.service)
	changes, known := q.guarded[k]
	if !known {
		trust := intention.Assumed(q.view, nil)
		changes = !sidecar.SameGuards(intention.For(q.before, trust, k), intention.For(q.view, trust, k))
		q.guarded[k] = changes
	}
	if changes {
		q.clients[change{role: c.role, in: c.namespace, kind: "intentions of", name: k.Name}]++
	}
}
