package node

import (
	"context"
	"time"

	"supercluster/federation"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/tasks/leading"
	"supercluster/registry"
)

// newProxyDependencies tells the peers which tenants' proxies they can serve without the default namespace.
func newProxyDependencies(e env, peers *federation.Federation) feature {
	const interval = 250 * time.Millisecond
	if peers == nil {
		return feature{}
	}
	publish := func(ctx context.Context) {
		for failing := false; lifecycle.Sleep(ctx, interval); {
			v := e.live.View()
			if !v.HasOtherRegions() {
				continue
			}
			err := peers.PublishSelfContained(ctx, v)
			if err != nil && !failing && ctx.Err() == nil {
				e.log("federation").Warn("cannot publish the dependencies of proxies; retrying", "error", err)
			}
			failing = err != nil
		}
	}
	return task("proxy dependencies", func(ctx context.Context) error {
		leading.While(ctx, e.region.Leads, publish)
		return nil
	})
}

// newRemovalWatch lets the xDS server pass its proxies on when the peers have removed this region.
func newRemovalWatch(peers *federation.Federation) feature {
	if peers == nil {
		return feature{}
	}
	return task("removal watch", peers.WatchRemoval)
}

// HasCopy implements guests.Copies.
func (l *late) HasCopy(v *registry.View, in registry.NamespaceKey, peer [16]byte) (bool, error) {
	return l.federation.HasCopy(v, in, peer)
}

// SameHomes implements guests.Copies.
func (l *late) SameHomes(v *registry.View, in registry.NamespaceKey, peer [16]byte) (bool, error) {
	return l.federation.SameHomes(v, in, peer)
}

// HasWrites implements guests.Copies.
func (l *late) HasWrites(v *registry.View, in registry.NamespaceKey, by time.Time) (bool, error) {
	return l.federation.HasWrites(v, in, by)
}

// AwaitedHome implements guests.Copies.
func (l *late) AwaitedHome(v *registry.View, in registry.NamespaceKey) (string, error) {
	return l.federation.AwaitedHome(v, in)
}

// Missed implements guests.Copies.
func (l *late) Missed(peer [16]byte) (time.Duration, bool) { return l.federation.Missed(peer) }

// Removed implements guests.Copies.
func (l *late) Removed() bool { return l.federation.Removed() }

// Stuck implements guests.Copies.
func (l *late) Stuck() bool { return l.federation.Stuck() }
