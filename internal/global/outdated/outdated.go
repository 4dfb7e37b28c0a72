// Package outdated finds the namespaces in which a healing region may have older records than its clients.
//
// These are the federated namespaces. Peers return nothing of the others, so their restored records are final.
package outdated

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry"
)

// Store provides the rows of a region.
type Store interface {
	Pin() (rows state.Reader, release func(), err error)
}

// Namespaces is a set of outdated namespaces.
type Namespaces map[registry.NamespaceKey]bool

// Read returns the outdated namespaces. There are none unless the region is healing. Views lag behind the store, so
// the caller must catch up after this call, before it treats a namespace as current.
func Read(store Store, v *registry.View) (Namespaces, error) {
	rows, release, err := store.Pin()
	if err != nil {
		return nil, err
	}
	defer release()
	if row, _, err := state.ReadFederation(rows); err != nil || row.Fence != record.FenceHealing {
		return nil, err
	}
	all := Namespaces{}
	return all, state.EachFederated(rows, func(tenant, namespace uint32, _ *record.FederatedNamespace) error {
		if in, ok := v.NamespaceNamed(tenant, namespace); ok {
			all[in] = true
		}
		return nil
	})
}

// AwaitHealed waits until the healing or ctx has ended. It returns the error with which to end a client's stream.
func AwaitHealed(ctx context.Context, store Store) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for lifecycle.Await(ctx, tick.C) {
		if healed(store) {
			return fault.New(fault.Unavailable, "the region is no longer healing").WithHint("open the stream again")
		}
	}
	return ctx.Err()
}

func healed(store Store) bool {
	rows, release, err := store.Pin()
	if err != nil {
		return false
	}
	defer release()
	row, _, err := state.ReadFederation(rows)
	return err == nil && row.Fence != record.FenceHealing
}

// Markers returns a consumer without a name for each visible namespace. At the start of a list, it tells a follower to
// keep the consumers that it has in that namespace. Older followers ignore it, because it has no credentials.
func (n Namespaces) Markers(visible func(registry.NamespaceKey) bool) (markers []*pb.Consumer) {
	for in := range n {
		if visible(in) {
			markers = append(markers, &pb.Consumer{Tenant: in.Tenant, Namespace: in.Namespace})
		}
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
