package register

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/convert"
	"supercluster/api/consul/txn"
	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

type nodeOp struct {
	Verb string
	Node struct {
		wire.Node
		Partition string
	}
}

type serviceOp struct {
	Verb    string
	Node    string
	Service wire.Service
}

type checkOp struct {
	Verb  string
	Check wire.Check
}

// indexes returns the indexes of an instance, with zeros for those that the transaction sets.
func (e *entry) indexes() (indexes wire.Indexes) {
	if e.was != nil {
		indexes.CreateIndex = e.was.CreateRevision
	}
	if !e.changed() && !e.maintenanceChanged() {
		indexes.ModifyIndex = e.was.ModifyRevision
	}
	return indexes
}

// checkChanged reports whether a check or its status differs from the view.
func (e *entry) checkChanged(id string) bool {
	stored, status := e.storedStatus(id), e.status(id)
	if e.was == nil || stored.GetHealth() != status.GetHealth() || stored.GetOutput() != status.GetOutput() {
		return true
	}
	at := indexOf(e.was.Checks, id)
	return at < 0 || !proto.Equal(e.was.Checks[at], e.check(id)) || !registry.SameTags(e.was.Instance, e.in)
}

func (e *entry) maintenanceChanged() bool {
	reason, on := e.inMaintenance()
	storedReason, stored := e.was.Maintenance()
	return on != stored || on && reason != storedReason
}

// getNode returns a node as the transaction has left it so far, or nil. It looks for the ID if there is one.
func (t *transaction) getNode(id, name string) *wire.Node {
	if id != "" {
		if at := slices.IndexFunc(t.servers, func(s *wire.Node) bool { return strings.EqualFold(s.ID, id) }); at >= 0 {
			name = t.servers[at].Node
		} else if e := t.nodeWithID(id); e != nil {
			name = convert.NodeName(e.in)
		}
	}
	var n *wire.Node
	if e := t.node(name); e.in != nil {
		n = convert.NodeOf(e.in)
		n.Indexes = e.indexes()
	} else if unrecorded, ok := t.reader.Node(name); ok && (e.was == nil || unrecorded.Server != nil) {
		n = unrecorded.Node
	}
	if n == nil || id != "" && !strings.EqualFold(n.ID, id) {
		return nil
	}
	return n
}

func (t *transaction) nodeOp(op *nodeOp) error {
	n := &op.Node.Node
	if err := t.begin("Node", op.Verb, op.Node.Partition, ""); err != nil {
		return err
	}
	if op.Verb == verbGet {
		found := t.getNode(n.ID, n.Node)
		if found == nil {
			return rejected("node %q doesn't exist", n.Node)
		}
		if t.visible.ShowsNode(found.Node) {
			t.result(txn.Result{Node: found}, &found.Indexes)
		}
		return nil
	}
	deletes, verb := op.Verb == verbDelete || op.Verb == verbDeleteCAS, access.VerbPut
	if deletes {
		verb = access.VerbDelete
	}
	if err := cmp.Or(validateNode(n), t.allowNode(verb, n.Node)); err != nil {
		return err
	}
	var current *wire.Indexes
	if found := t.getNode("", n.Node); found != nil {
		current = &found.Indexes
	}
	if isStale(op.Verb, n.ModifyIndex, current) {
		return rejected("failed to %s node %q, index is stale", action(op.Verb), n.Node)
	}
	if deletes {
		return cmp.Or(t.deleteNode(n.Node), t.rejectNative(n.Node, ""))
	}
	if err := t.setNode(n); err != nil {
		return err
	}
	written := t.getNode("", n.Node)
	t.result(txn.Result{Node: written}, &written.Indexes)
	return nil
}

func (e *entry) service() *wire.Service {
	s := convert.ServiceOf(e.in)
	s.Indexes = e.indexes()
	return s
}

func (t *transaction) serviceOp(op *serviceOp) error {
	s := &op.Service
	if err := t.begin("Service", op.Verb, s.Partition, s.Namespace); err != nil {
		return err
	}
	s.ID = cmp.Or(s.ID, s.Service)
	e := t.service(op.Node, s.ID)
	if op.Verb == verbGet {
		return t.getService(e, op.Node, s.ID)
	}
	if err := t.allowSpelling(access.VerbPut, consulacl.ServiceNames, s.Service); err != nil {
		return err
	}
	var current *wire.Indexes
	if e != nil {
		current = &e.service().Indexes
	}
	if isStale(op.Verb, s.ModifyIndex, current) {
		return rejected("failed to %s service %q on node %q, index is stale", action(op.Verb), s.ID, op.Node)
	}
	if op.Verb == verbDelete || op.Verb == verbDeleteCAS {
		if e == nil {
			return t.missing(op.Node, s.ID)
		}
		return t.deleteService(e)
	}
	if err := normalizeService(op.Node, s); err != nil {
		return err
	}
	e, err := t.setService(op.Node, s)
	if err == nil {
		written := e.service()
		t.result(txn.Result{Service: written}, &written.Indexes)
	}
	return err
}

// missing is the result of deleting something that does not exist.
func (t *transaction) missing(node, serviceID string) error {
	some := about(access.VerbDelete, t.nodeKey(node))
	some.Match = access.MatchAny
	if err := t.caller.Decide(some); err != nil || serviceID == "" {
		return err
	}
	return t.rejectNative(node, serviceID)
}

func (t *transaction) getService(e *entry, node, id string) error {
	if e != nil {
		if s := e.service(); t.visible.Shows(e.key) {
			t.result(txn.Result{Service: s}, &s.Indexes)
		}
		return nil
	}
	if n, ok := t.visible.Node(node); ok && n.Record == nil && !t.deleted(node, id) { // native instances, and the service of the servers
		for _, s := range t.visible.NodeServices(n) {
			if s.ID == id {
				t.result(txn.Result{Service: s}, &s.Indexes)
				return nil
			}
		}
	}
	return rejected("service %q on node %q doesn't exist", id, node)
}

// deleted reports whether the transaction has deleted a service.
func (t *transaction) deleted(node, serviceID string) bool {
	id := consulname.Instance(serviceID, consulname.Node(node))
	return slices.ContainsFunc(t.entries, func(e *entry) bool { return e.key.ID == id && e.in == nil && e.was != nil })
}

// getCheck returns a check as the transaction has left it so far with its owner, or nil.
func (t *transaction) getCheck(node, checkID string) (*wire.Check, *entry) {
	e := t.owner(node, checkID)
	if e == nil {
		if server := t.server(node); server != nil && checkID == wire.SerfCheck {
			c := convert.SerfCheck(server.Node)
			c.Indexes = wire.Indexes{CreateIndex: 1, ModifyIndex: 1}
			return c, t.node(node)
		}
		return nil, nil
	}
	if n := t.getNode("", node); n != nil {
		node = n.Node
	}
	id := consulname.Check(checkID)
	native, status, changed := e.check(id), e.status(id), e.checkChanged(id)
	if _, ok := maintenanceOf(checkID); ok {
		reason, _ := e.inMaintenance()
		native, status, changed = &pb.Check{Type: pb.CheckType_CHECK_TYPE_MAINTENANCE}, &pb.CheckStatus{Output: reason}, e.maintenanceChanged()
	}
	c := convert.CheckOf(e.in, native, status, node)
	if len(c.ServiceTags) == 0 {
		c.ServiceTags = nil // unlike Consul's other endpoints, this one returns null
	}
	if e.was != nil {
		for _, stored := range convert.Checks(e.was, node) {
			if stored.CheckID == checkID {
				c.Indexes = stored.Indexes
			}
		}
	}
	if changed {
		c.ModifyIndex = 0
	}
	return c, e
}

// allowNamedOwner applies the rules of a Consul token to the service or node that an operation names as the owner of
// its check. Consul decides on that name alone; here the caller also needs the permission on the actual owner.
func (t *transaction) allowNamedOwner(c *wire.Check) error {
	if c.ServiceID == "" {
		return t.allowSpelling(access.VerbPut, consulacl.NodeNames, c.Node)
	}
	return t.allowSpelling(access.VerbPut, consulacl.ServiceNames, c.ServiceName)
}

func (t *transaction) checkOp(op *checkOp) error {
	c := &op.Check
	if err := t.begin("Check", op.Verb, c.Partition, c.Namespace); err != nil {
		return err
	}
	c.CheckID = cmp.Or(c.CheckID, c.Name)
	found, e := t.getCheck(c.Node, c.CheckID)
	if op.Verb == verbGet {
		if found == nil {
			return rejected("check %q on node %q doesn't exist", c.CheckID, c.Node)
		}
		if t.visible.Shows(e.key, found) && (!e.isNode() || t.visible.ShowsNode(found.Node)) {
			t.result(txn.Result{Check: found}, &found.Indexes)
		}
		return nil
	}
	if err := t.allowNamedOwner(c); err != nil {
		return err
	}
	var current *wire.Indexes
	if found != nil {
		current = &found.Indexes
	}
	if isStale(op.Verb, c.ModifyIndex, current) {
		return rejected("failed to %s check %q on node %q, index is stale", action(op.Verb), c.CheckID, c.Node)
	}
	if found != nil && e.was != nil && (op.Verb == verbCAS || op.Verb == verbDeleteCAS) {
		t.compared = append(t.compared, e.key.Check(consulname.Check(c.CheckID)))
	}
	if op.Verb == verbDelete || op.Verb == verbDeleteCAS {
		if found == nil {
			return t.missing(c.Node, "")
		}
		return t.deleteCheck(c.Node, e, c.CheckID)
	}
	if err := normalizeCheck(c.Node, c); err != nil {
		return err
	}
	if err := t.setCatalogCheck(c.Node, c); err != nil {
		return err
	}
	written, _ := t.getCheck(c.Node, c.CheckID)
	t.result(txn.Result{Check: written}, &written.Indexes)
	return nil
}
