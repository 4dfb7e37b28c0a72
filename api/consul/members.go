package consul

import (
	"context"

	"supercluster/api/consul/catalog"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/internal/base/fault"
)

// agentsOf returns a function that lists the local agents that a caller may see: the recorded nodes
// with a serfHealth check, except the servers.
func agentsOf(cat *catalog.Catalog) func(context.Context, *endpoint.Request) ([]wire.Member, error) {
	return func(ctx context.Context, r *endpoint.Request) (agents []wire.Member, err error) {
		r.Stale = !r.Consistent // operators list the members when there is no leader
		reader, err := cat.Begin(ctx, r)
		if fault.Is(err, fault.Denied) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		for _, n := range reader.For(r.Caller.Current()).Nodes() {
			for _, c := range n.Checks {
				if c.CheckID == wire.SerfCheck && n.Record != nil && n.Server == nil {
					agents = append(agents, wire.NewMember(n.Node.Node, n.Node.ID, n.Node.Address, n.Node.Datacenter, "node", c.Status != wire.Critical))
				}
			}
		}
		return agents, nil
	}
}
