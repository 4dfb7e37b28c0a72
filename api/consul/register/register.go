// Package register writes Consul's nodes, services and checks to the registry. It serves
// /v1/catalog/register and /v1/catalog/deregister, the catalog operations of transactions, and a
// server's own node under /v1/agent/.
//
// Each request changes a draft of the instances that it concerns. The difference between the draft and
// the view becomes one conditional transaction, which is built again after a conflict.
//
// Invariants:
//
//	I1 a request that changes nothing writes nothing, but still requires the permission
//	I2 a request visits all services of a node only to delete the node or to change its address
//
// All exported methods are safe for concurrent use.
package register

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"supercluster/api/consul/agentapi"
	"supercluster/api/consul/catalog"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
)

// Config holds the dependencies of a Registrar.
type Config struct {
	Core    *core.Core
	Views   core.Views
	Catalog *catalog.Catalog
	// Datacenter is the name of this region, and Node the name of this server.
	Datacenter string
	Node       string
	// Servers returns the servers of this region.
	Servers func() []wire.Server
}

// Registrar writes to the catalog.
type Registrar struct {
	cfg   Config
	turns turns
}

// New returns a Registrar.
func New(cfg Config) *Registrar { return &Registrar{cfg: cfg} }

// Endpoints returns the catalog's write endpoints and the agent endpoints of this server.
func (g *Registrar) Endpoints() []endpoint.Endpoint {
	return append(append(g.catalogEndpoints(), g.forceLeaveEndpoint()), agentapi.Endpoints(host{g})...)
}

// admit rejects a caller who may change no instance in a namespace, before an error can show what exists there.
func admit(c *core.Caller, ns registry.NamespaceKey) error {
	some := access.Request{Kind: access.KindInstance, Tenant: ns.Tenant, Namespace: ns.Namespace, Match: access.MatchAny}
	for _, some.Verb = range [...]access.Verb{access.VerbHeartbeat, access.VerbDelete, access.VerbPut} {
		if c.Principal.Allows(some) {
			return nil
		}
	}
	return c.Decide(some)
}

// edit applies change to a draft of the current view, and writes the result.
func (g *Registrar) edit(ctx context.Context, r *endpoint.Request, change func(*draft) error) error {
	if err := admit(r.Caller, r.Namespace); err != nil {
		return err
	}
	var d *draft
	_, err := g.cfg.Core.Instances.Edit(ctx, r.Caller, func(v *registry.View) (registry.Edit, error) {
		d = g.draft(v, r)
		if err := change(d); err != nil {
			return registry.Edit{}, err
		}
		return d.edit(), nil
	})
	if err != nil {
		return err
	}
	return g.settle(ctx, r, d)
}

// settle makes the services follow each node that a written draft has deleted or moved. Services remain if
// they did not fit into the transaction, or if they were registered after its view was taken.
func (g *Registrar) settle(ctx context.Context, r *endpoint.Request, written *draft) error {
	for node, more := written.deleting, written.deleting != ""; more; {
		_, err := g.cfg.Core.Instances.Edit(ctx, r.Caller, func(v *registry.View) (registry.Edit, error) {
			d := g.draft(v, r)
			err := d.deleteNode(node)
			more = d.overflow
			return d.edit(), err
		})
		if err != nil {
			return err
		}
	}
	for _, node := range written.unsettled {
		for more := true; more; {
			_, err := g.cfg.Core.Instances.Edit(ctx, r.Caller, func(v *registry.View) (registry.Edit, error) {
				d := g.draft(v, r)
				err := d.followNode(node)
				more = d.overflow
				return d.edit(), err
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (g *Registrar) draft(v *registry.View, r *endpoint.Request) *draft {
	ns := registry.NamespaceOf(r.Namespace.Tenant, r.Namespace.Namespace)
	d := &draft{view: v, ns: ns, request: r, caller: r.Caller}
	if reader, err := g.cfg.Catalog.Read(v, ns, ""); err == nil { // a view always has its own region
		d.reader, d.servers = reader, reader.ServerNodes()
	}
	return d
}

// server returns the node of the server with a name, or nil.
func (d *draft) server(name string) *wire.Node {
	if at := slices.IndexFunc(d.servers, func(n *wire.Node) bool { return strings.EqualFold(n.Node, name) }); at >= 0 {
		return d.servers[at]
	}
	return nil
}

// rejected returns an error of the catalog. Consul responds to all of them with status 500.
func rejected(format string, args ...any) error {
	return endpoint.Errorf(http.StatusInternalServerError, format, args...)
}

// stale marks an error that a newer view may not give, so that Instances.Edit tries again with a current one.
type stale struct{ error }

// Unwrap returns the kind that causes the retry, and the error for the client.
func (s stale) Unwrap() []error { return []error{fault.New(fault.NotFound, "%v", s.error), s.error} }
