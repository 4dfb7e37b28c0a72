package register

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/catalog"
	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// draft is the view of one namespace with the changes of a request. It is used by one goroutine.
type draft struct {
	view    *registry.View
	ns      registry.NamespaceKey
	request *endpoint.Request
	caller  *core.Caller
	servers []*wire.Node
	// reader shows the view without the changes.
	reader catalog.Reader

	// entries are the instances that the request has read or changed. The transaction depends on all of them.
	entries []*entry
	// unsettled names the nodes that were deleted or got another address.
	unsettled []string
	// overflow is set if some services of these nodes did not fit into the transaction.
	overflow bool
	// deleting names a node that stays until the rest of its services are deleted.
	deleting string
}

// entry is a node or a service in a draft.
type entry struct {
	key registry.InstanceKey
	// was is the instance in the view, or nil.
	was *registry.InstanceView
	// in is the instance in the draft, or nil. It has no checks, and is replaced instead of changed.
	in *pb.Instance
	// checks does not include the maintenance check.
	checks      []*pb.Check
	statuses    []registry.StatusEdit
	maintenance *registry.MaintenanceEdit
}

// at returns the entry for an instance, which may not exist.
func (d *draft) at(key registry.InstanceKey) *entry {
	for _, e := range d.entries {
		if e.key == key {
			return e
		}
	}
	e := &entry{key: key}
	// An instance of an ordinary service with the name of the list of nodes is not a node.
	if was, ok := d.view.Instance(key); ok && was.IsNode() == e.isNode() {
		e.was, e.in, e.checks = was, was.Instance, ordinaryChecks(was)
	}
	d.entries = append(d.entries, e)
	return e
}

func ordinaryChecks(in *registry.InstanceView) []*pb.Check {
	return slices.DeleteFunc(slices.Clone(in.Checks), func(c *pb.Check) bool { return c.GetType() == pb.CheckType_CHECK_TYPE_MAINTENANCE })
}

// allow returns an error unless the caller may do something with a service.
func (d *draft) allow(verb access.Verb, key registry.InstanceKey) error {
	err := d.caller.Decide(about(verb, key))
	if err != nil || !d.request.HasRules() {
		return err
	}
	in, exists := d.view.Instance(key)
	if !exists {
		return nil
	}
	return d.allowSpelling(verb, consulacl.ServiceNames, convert.ServiceName(in.Instance))
}

// allowNode is allow for a node. As in Consul, the rules of a token apply to the name as the request spells it.
func (d *draft) allowNode(verb access.Verb, name string) error {
	if err := d.caller.Decide(about(verb, d.nodeKey(name))); err != nil {
		return err
	}
	return d.allowSpelling(verb, consulacl.NodeNames, name)
}

// allowChecks returns an error unless the caller may change the checks of a node, or of a service on it.
func (d *draft) allowChecks(node string, e *entry) error {
	if e.isNode() {
		return d.allowNode(access.VerbPut, node)
	}
	return d.allow(access.VerbPut, e.key)
}

// allowSpelling applies the rules of a Consul token to a name. names is consulacl.ServiceNames or consulacl.NodeNames.
func (d *draft) allowSpelling(verb access.Verb, names, name string) error {
	if !d.request.HasRules() {
		return nil
	}
	return d.request.RequireRule(verb, names+name)
}

// allowService applies the rules of a Consul token to a registration. A proxy receives the connections of its
// destination, so it requires write on that too.
func (d *draft) allowService(s *wire.Service) error {
	err := d.allowSpelling(access.VerbPut, consulacl.ServiceNames, s.Service)
	if err == nil && s.Kind == "connect-proxy" {
		err = d.allowSpelling(access.VerbPut, consulacl.ServiceNames, s.Proxy.DestinationServiceName)
	}
	return err
}

// mayDeleteNode reports whether the caller may delete a node, without recording a decision.
func mayDeleteNode(r *endpoint.Request, name string) bool {
	node := r.Namespace.Service(consulname.NodeService).Instance(consulname.Node(name))
	return r.Caller.Principal.Allows(about(access.VerbDelete, node)) && r.AllowsRule(access.VerbDelete, consulacl.NodeNames+name)
}

func about(verb access.Verb, key registry.InstanceKey) access.Request {
	return core.On(verb, access.KindInstance, key.Service.Tenant, key.Service.Namespace, registry.InstanceName(key.Service.Name, key.ID))
}

// remove deletes the instance with its checks.
func (e *entry) remove() {
	e.in, e.checks, e.statuses, e.maintenance = nil, nil, nil, nil
	if _, on := e.was.Maintenance(); on { // in case the transaction registers it again
		e.setMaintenance(false, "")
	}
}

func (e *entry) isNode() bool { return e.key.Service.Name == consulname.NodeService }

// check returns the check with a native ID, or nil.
func (e *entry) check(id string) *pb.Check {
	if at := indexOf(e.checks, id); at >= 0 {
		return e.checks[at]
	}
	return nil
}

func indexOf(checks []*pb.Check, id string) int {
	return slices.IndexFunc(checks, func(c *pb.Check) bool { return c.GetId() == id })
}

func (e *entry) removeCheck(id string) {
	e.checks = slices.DeleteFunc(e.checks, func(c *pb.Check) bool { return c.GetId() == id })
	e.statuses = slices.DeleteFunc(e.statuses, func(s registry.StatusEdit) bool { return s.Status.GetCheckId() == id })
}

// setStatus sets the status of a check. An initial status does not replace one that the check keeps.
func (e *entry) setStatus(status *pb.CheckStatus, initial bool) {
	if initial && slices.ContainsFunc(e.statuses, func(s registry.StatusEdit) bool { return s.Status.GetCheckId() == status.GetCheckId() }) {
		return
	}
	e.statuses = slices.DeleteFunc(e.statuses, func(s registry.StatusEdit) bool { return s.Status.GetCheckId() == status.GetCheckId() })
	e.statuses = append(e.statuses, registry.StatusEdit{Key: e.key, Status: status, Initial: initial})
}

// status returns the status of a check in the draft, or nil.
func (e *entry) status(id string) *pb.CheckStatus {
	for _, s := range e.statuses {
		if s.Status.GetCheckId() == id {
			return s.Status
		}
	}
	return e.storedStatus(id)
}

func (e *entry) storedStatus(id string) *pb.CheckStatus {
	if e.was != nil {
		if at := indexOf(e.was.Checks, id); at >= 0 {
			return e.was.Status[at]
		}
	}
	return nil
}

func (e *entry) setMaintenance(enable bool, reason string) {
	e.maintenance = &registry.MaintenanceEdit{Key: e.key, Enable: enable, Reason: reason}
}

// inMaintenance reports whether the instance is in maintenance in the draft, and why.
func (e *entry) inMaintenance() (reason string, ok bool) {
	if e.maintenance != nil {
		return e.maintenance.Reason, e.maintenance.Enable
	}
	return e.was.Maintenance()
}

// checksChanged reports whether the checks differ from those in the view.
func (e *entry) checksChanged() bool {
	if e.was == nil {
		return true
	}
	stored := ordinaryChecks(e.was)
	return len(stored) != len(e.checks) || slices.ContainsFunc(stored, func(c *pb.Check) bool { return !proto.Equal(c, e.check(c.GetId())) })
}

// changed reports whether the instance has to be registered.
func (e *entry) changed() bool {
	if e.was == nil {
		return true
	}
	return e.in != e.was.Instance && !proto.Equal(e.in, e.was.Instance) || e.checksChanged()
}

// edit returns the difference between the draft and its view.
func (d *draft) edit() (edit registry.Edit) {
	for _, e := range d.entries {
		if e.in == nil && e.was != nil {
			edit.Deregister = append(edit.Deregister, e.key)
			continue
		}
		register := e.in != nil && e.changed()
		if register {
			edit.Register = append(edit.Register, e.registration())
		} else {
			edit.Unchanged = append(edit.Unchanged, e.key)
		}
		edit.Status = append(edit.Status, e.statuses...)
		if e.in != nil && e.maintenance != nil {
			edit.Maintenance = append(edit.Maintenance, *e.maintenance)
		}
	}
	return edit
}

// registration returns the instance with its checks. It ends the changes to the draft.
func (e *entry) registration() *pb.Instance {
	in := e.in
	if e.was != nil && in == e.was.Instance {
		in = proto.CloneOf(in)
	}
	in.Checks = e.checks
	if !e.isNode() && e.checksChanged() {
		in.DeregisterAfter = convert.DeregisterAfter(e.checks)
	}
	return in
}
