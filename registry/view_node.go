package registry

import (
	"encoding/binary"
	"iter"
	"sort"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/tree"
	"supercluster/registry/consulname"
)

// IsNode reports whether the instance is a catalog node.
func (i *InstanceView) IsNode() bool {
	return i.Instance.GetConsulNode() != nil && i.Key.Service.Name == consulname.NodeService
}

// HoldsNodes reports whether the service is the list of catalog nodes, which receives no traffic. It is an ordinary
// service if any region has ordinary instances of it.
func (s *ServiceView) HoldsNodes() bool {
	if s.Key.Name != consulname.NodeService {
		return false
	}
	for rest := s.Instances; len(rest) > 0; { // a region has only nodes or none, so its first instance decides
		first := rest[0]
		if !first.IsNode() {
			return false
		}
		rest = rest[sort.Search(len(rest), func(i int) bool { return rest[i].Key.Scope > first.Key.Scope }):]
	}
	return len(s.Instances) > 0
}

// Maintenance reports whether the instance itself is in maintenance, and why. i may be nil.
func (i *InstanceView) Maintenance() (reason string, ok bool) {
	if i == nil {
		return "", false
	}
	if at, ok := i.findPart(consulname.MaintenanceCheck); ok && isMaintenance(i.parts[at].check) {
		return i.parts[at].status.GetOutput(), true
	}
	return "", false
}

// InMaintenance reports whether the instance or its node is in maintenance.
func (i *InstanceView) InMaintenance() bool {
	_, own := i.Maintenance()
	_, node := i.Node.Maintenance()
	return own || node
}

func isMaintenance(c *pb.Check) bool { return c.GetType() == pb.CheckType_CHECK_TYPE_MAINTENANCE }

// CatalogNode finds the record of a catalog node of the region with an alias. node is a result of consulname.Node.
func (v *View) CatalogNode(ns NamespaceKey, scope uint32, node string) (*InstanceView, bool) {
	if i, ok := v.Instance(ns.Service(consulname.NodeService).InstanceIn(scope, node)); ok && i.IsNode() {
		return i, true
	}
	return nil, false
}

// NodesWithID lists the catalog nodes of the region with an alias that have a UUID, in any letter case.
func (v *View) NodesWithID(ns NamespaceKey, scope uint32, id string) iter.Seq[*InstanceView] {
	return func(yield func(*InstanceView) bool) {
		s, ok := v.contents(ns.Tenant, ns.Namespace)
		if !ok || !indexable(id) {
			return
		}
		s.index.scan(string(byNodeID)+strings.ToLower(id)+"\x00", func(at slot) bool {
			i, ok := s.instance(at)
			return !ok || at.scope != scope || yield(i)
		})
	}
}

// indexable reports whether the UUID of a node can be part of an index key.
func indexable(id string) bool { return id != "" && !strings.ContainsRune(id, 0) }

// NodeInstances lists the instances whose `node` is node, in the region with an alias, by ID. The node needs no record.
func (v *View) NodeInstances(ns NamespaceKey, scope uint32, node string) iter.Seq[*InstanceView] {
	return v.onNode(ns, scope, node, "")
}

// InstanceByID finds an instance in any service by an ID of the form ID@NODE, where NODE is its `node`.
func (v *View) InstanceByID(ns NamespaceKey, scope uint32, id string) (*InstanceView, bool) {
	for i := range v.onNode(ns, scope, id[strings.LastIndexByte(id, '@')+1:], id+"\x00") {
		return i, true
	}
	return nil, false
}

func (v *View) onNode(ns NamespaceKey, scope uint32, node, idPrefix string) iter.Seq[*InstanceView] {
	return func(yield func(*InstanceView) bool) {
		s, ok := v.contents(ns.Tenant, ns.Namespace)
		if !ok {
			return
		}
		s.index.scanNode(scope, node, idPrefix, func(at slot) bool {
			i, ok := s.instance(at)
			return !ok || yield(i)
		})
	}
}

// nodeKey is the prefix of the index keys of a node's instances. The ID, a NUL and the service follow, so that one
// key finds an instance both by its node and by its ID.
func nodeKey(scope uint32, node string) string {
	return string(binary.BigEndian.AppendUint32([]byte{byNode}, scope)) + node + "\x00"
}

func (x index) scanNode(scope uint32, node, idPrefix string, visit func(slot) bool) {
	base := nodeKey(scope, node)
	prefix := base + idPrefix
	tree.Of(x.keys).Ascend(prefix, func(k string, _ struct{}) bool {
		if !strings.HasPrefix(k, prefix) {
			return false
		}
		id, service, _ := strings.Cut(k[len(base):], "\x00")
		return visit(slot{scope, service, id})
	})
}

// InstanceByCheck finds the instance on a node that has a check with an ID of the Consul API. The checks of the node
// itself do not count.
func (v *View) InstanceByCheck(ns NamespaceKey, scope uint32, node, checkID string) (found *InstanceView, ok bool) {
	native := consulname.Check(checkID)
	for _, serviceID := range defaultCheckOwners(checkID) {
		if serviceID == "" {
			continue
		}
		if i, ok := v.InstanceByID(ns, scope, consulname.Instance(serviceID, node)); ok && hasCheck(i.Checks, native) {
			return i, true
		}
	}
	s, ok := v.contents(ns.Tenant, ns.Namespace)
	if !ok {
		return nil, false
	}
	prefix := checkKey(scope, node, native)
	tree.Of(s.index.keys).Ascend(prefix, func(k string, _ struct{}) bool {
		if rest, ok := strings.CutPrefix(k, prefix); ok {
			id, service, _ := strings.Cut(rest, "\x00")
			found, _ = s.instance(slot{scope, service, id})
		}
		return false
	})
	return found, found != nil
}

// defaultCheckOwners returns the service IDs for which a check ID can be a default: `service:ID` or `service:ID:N`.
func defaultCheckOwners(checkID string) (ids [2]string) {
	if rest, ok := strings.CutPrefix(checkID, "service:"); ok {
		ids[0], ids[1] = rest, rest[:max(strings.LastIndexByte(rest, ':'), 0)]
	}
	return ids
}

// checkKey is the prefix of the index keys of a check on a node. The instance's ID, a NUL and the service follow.
func checkKey(scope uint32, node, check string) string {
	return string(binary.BigEndian.AppendUint32([]byte{byCheck}, scope)) + node + "\x00" + check + "\x00"
}

// checks are the keys of the checks whose IDs do not name their instance.
func (x index) checks(i *InstanceView, do func(key string)) {
	owner := i.Instance.GetConsul().GetId()
	if owner == "" {
		return
	}
	for _, c := range i.Checks {
		if ids := defaultCheckOwners(c.GetConsul().GetId()); c.GetConsul() != nil && ids[0] != owner && ids[1] != owner {
			do(checkKey(i.Key.Scope, i.Instance.GetNode(), c.GetId()) + i.Key.ID + "\x00" + i.Key.Service.Name)
		}
	}
}

// nodeChange is a change of a catalog node, one of its checks or a status.
type nodeChange struct {
	at       slot
	revision uint64
}

// nodeOf returns the node of an instance as it is in this step, or nil.
func (p *contentsStep) nodeOf(i *InstanceView) *InstanceView {
	if i.Instance.GetNode() == "" || i.Key.Service.Name == consulname.NodeService {
		return nil
	}
	if n, ok := p.slot(slot{i.Key.Scope, consulname.NodeService, i.Instance.GetNode()}); ok && n.IsNode() {
		return n
	}
	return nil
}

// renamed notes an instance that was replaced by a copy with other names.
func (p *contentsStep) renamed(i *InstanceView) {
	if i.IsNode() {
		p.changedNodes = append(p.changedNodes, nodeChange{at: slotOf(i.Key)})
	}
}

// settleNodes replaces the instances of the nodes that changed in this step, once for each node.
func (s *step) settleNodes(p *contentsStep) {
	if len(p.changedNodes) == 0 {
		return
	}
	revisions := make(map[slot]uint64, len(p.changedNodes))
	for _, c := range p.changedNodes {
		revisions[c.at] = max(revisions[c.at], c.revision)
	}
	for _, c := range p.changedNodes {
		revision, pending := revisions[c.at]
		if !pending {
			continue
		}
		delete(revisions, c.at)
		var hosted []slot // setSlot changes the index
		p.index.scanNode(c.at.scope, c.at.id, "", func(at slot) bool {
			hosted = append(hosted, at)
			return true
		})
		for _, at := range hosted {
			was, _ := p.slot(at)
			now := *was
			now.Node = p.nodeOf(was)
			now.settle()
			s.setSlot(p, at, revision, &now)
		}
	}
}
