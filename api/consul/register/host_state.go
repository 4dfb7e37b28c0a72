package register

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"supercluster/api/consul/agentapi"
	"supercluster/api/consul/catalog"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// State returns this server's node with its services and checks. Only ServiceState reports changes.
func (h host) State(_ context.Context, r *endpoint.Request) (agentapi.State, <-chan struct{}, error) {
	d := h.draft(h.cfg.Views.View(), r)
	self := d.server(h.cfg.Node)
	if self == nil {
		return agentapi.State{}, nil, errNotMember()
	}
	state, err := d.nodeState(self)
	if err != nil {
		return agentapi.State{}, nil, err
	}
	for in := range d.view.NodeInstances(d.ns, record.ScopeRegion, consulname.Node(self.Node)) {
		d.addService(&state, in)
	}
	return state, nil, nil
}

// ServiceState returns a service with its node and the checks of both.
func (h host) ServiceState(ctx context.Context, r *endpoint.Request, serviceID string) (state agentapi.State, changed <-chan struct{}, err error) {
	read := func(v *registry.View) (agentapi.State, error) {
		d := h.draft(v, r)
		node, e, err := h.locate(d, serviceID, d.service)
		if err != nil {
			return agentapi.State{}, err
		}
		state, err := d.nodeState(node)
		if err == nil && !d.addService(&state, e.was) {
			err = cmp.Or(d.allow(access.VerbGet, e.key), error(fault.New(fault.Denied, "the permissions have changed")))
		}
		return state, err
	}
	if r.HTTP.Method == http.MethodGet {
		state, err = core.Find(ctx, h.cfg.Core.Reads, read)
	} else { // a write has just brought the view up to date
		state, err = read(h.cfg.Views.View())
	}
	if err == nil && r.Query.Has("hash") {
		if changed, err = h.cfg.Catalog.WatchService(ctx, r.Namespace, state.Services[0].Service); err == nil {
			state, err = read(h.cfg.Views.View())
		}
	}
	if fault.Is(err, fault.NotFound) {
		return agentapi.State{}, nil, nil
	}
	return state, changed, err
}

// nodeState returns a server's node with its checks, if the caller may read anything in the namespace.
func (d *draft) nodeState(server *wire.Node) (agentapi.State, error) {
	if err := catalog.Admit(d.caller, d.ns); err != nil {
		return agentapi.State{}, err
	}
	d.reader = d.reader.For(d.caller.Current())
	state := agentapi.State{Node: server, HidesNode: d.request.HasRules() && !d.reader.ShowsNode(server.Node)}
	if in := d.node(server.Node).was; in != nil {
		state.Checks = slices.DeleteFunc(convert.Checks(in, server.Node), func(c *wire.Check) bool { return c.CheckID == wire.SerfCheck })
		d.reader.Shows(in.Key, state.Checks...) // their statuses are part of the health of each service
	}
	return state, nil
}

// addService adds a service and its checks to a result of nodeState, unless the caller may not read it.
func (d *draft) addService(state *agentapi.State, in *registry.InstanceView) bool {
	checks := convert.Checks(in, state.Node.Node)
	if !d.reader.Shows(in.Key, checks...) {
		return false
	}
	state.Services, state.Checks = append(state.Services, convert.Service(in)), append(state.Checks, checks...)
	return true
}
