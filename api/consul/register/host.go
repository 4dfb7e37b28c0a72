package register

import (
	"context"
	"net/http"
	"net/netip"
	"slices"

	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// host is this server's node, as an agentapi.Host.
//
// Behind a load balancer, the requests of one client reach different servers. So a server looks for an ID
// on its own node first, and then on the nodes of the other servers.
type host struct{ *Registrar }

// locate returns the first server for which find has a result, starting with this one.
func (h host) locate(d *draft, id string, find func(node, id string) *entry) (*wire.Node, *entry, error) {
	self := d.server(h.cfg.Node)
	if self == nil {
		return nil, nil, errNotMember()
	}
	if e := find(self.Node, id); e != nil {
		return self, e, nil
	}
	for _, other := range d.servers {
		if other == self {
			continue
		}
		if e := find(other.Node, id); e != nil {
			return other, e, nil
		}
	}
	return self, nil, fault.New(fault.NotFound, "no server has the ID %q", id)
}

func errNotMember() error {
	return fault.New(fault.Unavailable, "this server is not a member of a region")
}

// Register adds or replaces a service. It updates the service on another server's node if the ID and the name
// are the same and the service has an address of its own, so that it does not depend on the node.
func (h host) Register(ctx context.Context, r *endpoint.Request, def *wire.ServiceDefinition, replaceChecks bool) error {
	service := convert.Defined(def)
	change := func(d *draft) error {
		node, old, err := h.locate(d, def.ID, d.service)
		if node == nil {
			return err
		}
		if old != nil && (def.Address == "" || old.in.GetConsul().GetNodeAddress() || old.key.Service.Name != consulname.Service(def.Name)) {
			node = d.server(h.cfg.Node)
		}
		if old == nil && def.Address != "" && len(d.servers) > 1 {
			for _, other := range d.servers { // the view may not show such a registration yet
				d.at(d.ns.Service(consulname.Service(def.Name)).Instance(consulname.Instance(def.ID, consulname.Node(other.Node))))
			}
		}
		e, err := d.setService(node.Node, service)
		if err != nil {
			return err
		}
		for _, c := range slices.Clone(e.checks) {
			if replaceChecks && !slices.ContainsFunc(def.Checks, func(n *wire.CheckDefinition) bool { return n.CheckID == c.GetConsul().GetId() }) {
				e.removeCheck(c.GetId())
			}
		}
		if _, on := e.inMaintenance(); on && replaceChecks { // in Consul it is a check like any other
			e.setMaintenance(false, "")
		}
		for _, c := range def.Checks {
			if err := d.setDefinedCheck(node, e, c); err != nil {
				return err
			}
		}
		return nil
	}
	return h.inTurn(ctx, r.Namespace, h.cfg.Node, def.ID, def.Name, func() error { return h.edit(ctx, r, change) })
}

// setDefinedCheck adds or replaces a check that the region runs.
func (d *draft) setDefinedCheck(node *wire.Node, e *entry, def *wire.CheckDefinition) error {
	service := ""
	if !e.isNode() {
		service = convert.ServiceName(e.in)
	}
	c, err := convert.NativeCheck(def, node.Node, service)
	if err != nil {
		return endpoint.Errorf(http.StatusBadRequest, "Invalid check: %v", err)
	}
	if meansOwnHost(c.GetAddress(), node.Address, e.in.GetAddress()) {
		c.Address = ""
	}
	// A TTL check that is registered again keeps its status, even if it has never reported one.
	kept := c.GetType() == pb.CheckType_CHECK_TYPE_TTL && e.check(c.GetId()).GetType() == c.GetType()
	if err := d.setCheck(node.Node, e, c); err != nil {
		return err
	}
	if def.Status != "" && !kept {
		e.setStatus(&pb.CheckStatus{CheckId: c.GetId(), Health: convert.Health(def.Status)}, true)
	}
	return nil
}

// meansOwnHost reports whether the target of a probe stands for the address of its service. A client means its own
// host by a loopback address, and that is not the server's unless the server or the service is on loopback too.
func meansOwnHost(target, server, service string) bool {
	return isLoopback(target) && !isLoopback(server) && !isLoopback(service)
}

func isLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && addr.IsLoopback()
}

// Deregister removes a service.
func (h host) Deregister(ctx context.Context, r *endpoint.Request, serviceID string) error {
	return h.edit(ctx, r, func(d *draft) error {
		_, e, err := h.locate(d, serviceID, d.service)
		if err != nil {
			return err
		}
		return d.deleteService(e)
	})
}

// subject returns the service with an ID and its node, or this server's node if the ID is empty.
func (h host) subject(d *draft, serviceID string) (*wire.Node, *entry, error) {
	if serviceID != "" {
		return h.locate(d, serviceID, d.service)
	}
	return h.locate(d, "", func(node, _ string) *entry { return d.recordedNode(node) })
}

// RegisterCheck adds or replaces a check.
func (h host) RegisterCheck(ctx context.Context, r *endpoint.Request, def *wire.CheckDefinition) error {
	return h.inTurn(ctx, r.Namespace, h.cfg.Node, def.ServiceID, "", func() error {
		return h.edit(ctx, r, func(d *draft) error {
			node, e, err := h.subject(d, def.ServiceID)
			if err != nil {
				return err
			}
			return d.setDefinedCheck(node, e, def)
		})
	})
}

// DeregisterCheck removes a check.
func (h host) DeregisterCheck(ctx context.Context, r *endpoint.Request, checkID string) error {
	return h.edit(ctx, r, func(d *draft) error {
		node, e, err := h.locate(d, checkID, d.owner)
		if err != nil {
			return err
		}
		return d.deleteCheck(node.Node, e, checkID)
	})
}

// UpdateTTL renews a TTL check.
func (h host) UpdateTTL(ctx context.Context, r *endpoint.Request, checkID, status, output string) error {
	if err := admit(r.Caller, r.Namespace); err != nil {
		return err
	}
	e, err := core.Find(ctx, h.cfg.Core.Reads, func(v *registry.View) (*entry, error) {
		d := h.draft(v, r)
		node, e, err := h.locate(d, checkID, d.owner)
		if err == nil && r.HasRules() {
			err = d.allowChecks(node.Node, e)
		}
		return e, err
	})
	if err != nil {
		return err
	}
	c := e.check(consulname.Check(checkID))
	if c.GetType() != pb.CheckType_CHECK_TYPE_TTL {
		if err := r.Caller.Decide(about(access.VerbHeartbeat, e.key)); err != nil {
			return err
		}
		return rejected("CheckID %q does not have associated TTL", checkID)
	}
	return h.cfg.Core.Instances.Report(ctx, r.Caller, e.key, c.GetId(), convert.Health(status), convert.LimitOutput(output, convert.OutputMaxSize(c)))
}

// Maintenance starts or ends maintenance mode. As in Consul, starting it again keeps the first reason.
func (h host) Maintenance(ctx context.Context, r *endpoint.Request, serviceID string, enable bool, reason string) error {
	return h.edit(ctx, r, func(d *draft) error {
		if serviceID == "" && !enable && d.owner(h.cfg.Node, wire.NodeMaintenance) == nil {
			return d.allowNode(access.VerbPut, h.cfg.Node) // without creating a record for the node
		}
		node, e, err := h.subject(d, serviceID)
		if err != nil {
			return err
		}
		if _, on := e.inMaintenance(); on != enable {
			e.setMaintenance(enable, reason)
		}
		return d.allowChecks(node.Node, e)
	})
}
