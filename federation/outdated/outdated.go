// Package outdated tells the servers of a region when their data may be older than that of their clients.
//
// It declares the Gate, which package federation implements, and helps to send consumers meanwhile. It has no state.
package outdated

import (
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/state"
	"supercluster/registry"
)

// Store is a region. GateOf finds its gate.
type Store interface {
	Pin() (rows state.Reader, release func(), err error)
}

// Namespaces is a set of outdated namespaces.
type Namespaces map[registry.NamespaceKey]bool

// All returns the namespaces of a view.
func All(v *registry.View) Namespaces {
	all := Namespaces{}
	for t := range v.Tenants() {
		for ns := range v.Namespaces(t.GetName()) {
			all[registry.NamespaceOf(t.GetName(), ns.GetName())] = true
		}
	}
	return all
}

// Markers returns a consumer without a name for each namespace. At the start of a list, it tells a follower to
// keep the consumers that it has in that namespace.
func (n Namespaces) Markers() (markers []*pb.Consumer) {
	for in := range n {
		markers = append(markers, &pb.Consumer{Tenant: in.Tenant, Namespace: in.Namespace})
	}
	return markers
}

// Changes returns the consumers of the namespaces that differ between two views. A follower skips these namespaces in a
// list, so it needs their changes afterwards. before is nil for its first list.
func (n Namespaces) Changes(before, after *registry.View) registry.Changes {
	changed := map[registry.ConsumerKey]struct{}{}
	compare := func(in registry.NamespaceKey, one, other *registry.View) {
		for c := range one.Consumers(in) {
			key := registry.ConsumerKey{NamespaceKey: in, Name: c.Message.GetName()}
			if o, ok := other.Consumer(key); !ok || !proto.Equal(o.Message, c.Message) {
				changed[key] = struct{}{}
			}
		}
	}
	for in := range n {
		if before != nil {
			compare(in, before, after)
			compare(in, after, before)
		}
	}
	return registry.Changes{Consumers: changed}
}
