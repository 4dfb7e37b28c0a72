package catalog

import (
	"cmp"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/consulname"
)

// place is a namespace as one region has it.
type place struct {
	ns    registry.NamespaceKey
	scope uint32
}

func local(ns registry.NamespaceKey) place { return place{ns: ns, scope: record.ScopeRegion} }

// topic is a part of the catalog that has its own index.
type topic struct {
	place
	kind topicKind
	// name is the native name of the service or node.
	name string
}

type topicKind uint8

// The kinds that end in Health also change with the status of a check.
const (
	serviceCatalog topicKind = iota
	serviceHealth
	connectCatalog
	connectHealth
	nodeCatalog
	nodeHealth
	allCatalog
	allHealth
	nodeList
	// constant is the kind of responses that are always empty.
	constant
)

// showsServers reports whether the topic changes with the list of servers.
func (t topic) showsServers() bool {
	switch t.kind {
	case serviceCatalog, serviceHealth:
		return t.name == serverService
	case connectCatalog, connectHealth, constant:
		return false
	default:
		return true
	}
}

// changedTopics reports the topics that differ because one service differs between two views. It may
// report a topic more than once.
func changedTopics(before, after *registry.View, key registry.ServiceKey, report func(topic)) {
	eachDifference(instancesOf(before, key), instancesOf(after, key), func(was, now *registry.InstanceView) {
		either := cmp.Or(now, was)
		d := difference{
			place: place{ns: key.In(), scope: either.Key.Scope}, report: report,
			registered: was == nil || now == nil || was.Instance != now.Instance || recordOf(was.Node) != recordOf(now.Node),
		}
		d.both(allCatalog, allHealth, "")
		if key.Name == consulname.NodeService {
			d.node(after, either.Key.ID)
			return
		}
		moved := was == nil || now == nil ||
			was.Instance.GetNode() != now.Instance.GetNode() || was.Instance.GetAddress() != now.Instance.GetAddress()
		if was != nil {
			d.instance(after, was, moved)
		}
		if now != nil && d.registered {
			d.instance(after, now, moved)
		}
	})
}

// difference is the change of one instance.
type difference struct {
	place
	report func(topic)
	// registered is false if only checks changed.
	registered bool
}

func (d difference) both(catalog, health topicKind, name string) {
	d.report(topic{place: d.place, kind: health, name: name})
	if d.registered {
		d.report(topic{place: d.place, kind: catalog, name: name})
	}
}

// node reports the topics that show a node. The view also replaces the instances on it.
func (d difference) node(v *registry.View, id string) {
	d.both(nodeCatalog, nodeHealth, id)
	if d.registered {
		d.report(topic{place: d.place, kind: nodeList})
	}
	if d.scope == record.ScopeRegion && isServer(v, id) {
		d.both(serviceCatalog, serviceHealth, serverService)
	}
}

// instance reports the topics that show an instance. moved is set if it joined or left its node.
func (d difference) instance(v *registry.View, in *registry.InstanceView, moved bool) {
	d.both(serviceCatalog, serviceHealth, in.Key.Service.Name)
	if target, ok := connectTarget(in.Instance); ok {
		d.both(connectCatalog, connectHealth, consulname.Service(target))
	}
	node := nodeKey(in)
	d.both(nodeCatalog, nodeHealth, node)
	// A node without a record exists as long as it has instances.
	if moved && in.Node == nil && (d.scope != record.ScopeRegion || !isServer(v, node)) {
		d.report(topic{place: d.place, kind: nodeList})
	}
}

func recordOf(node *registry.InstanceView) *pb.Instance {
	if node == nil {
		return nil
	}
	return node.Instance
}

func isServer(v *registry.View, id string) bool {
	for _, n := range v.Nodes() {
		if consulname.Node(n.GetName()) == id {
			return true
		}
	}
	return false
}

func instancesOf(v *registry.View, key registry.ServiceKey) []*registry.InstanceView {
	if sv, ok := v.Service(key); ok {
		return sv.Instances
	}
	return nil
}

// eachDifference visits the instances that differ between two sorted lists. was or now is nil for an
// instance that only one list has.
func eachDifference(before, after []*registry.InstanceView, visit func(was, now *registry.InstanceView)) {
	for len(before) > 0 || len(after) > 0 {
		var order int
		switch {
		case len(before) == 0:
			order = 1
		case len(after) == 0:
			order = -1
		case before[0] != after[0]:
			a, b := &before[0].Key, &after[0].Key
			order = cmp.Or(cmp.Compare(a.Scope, b.Scope), strings.Compare(a.ID, b.ID))
		}
		var was, now *registry.InstanceView
		if order <= 0 {
			was, before = before[0], before[1:]
		}
		if order >= 0 {
			now, after = after[0], after[1:]
		}
		if was != now {
			visit(was, now)
		}
	}
}
