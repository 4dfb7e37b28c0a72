package consumerfeed

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/outdated"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/xds/resources"
)

const (
	// perMessage keeps the consumers of a message below 2 MiB.
	perMessage = 500
	// routeDrain is how long a namespace stays in a feed after its last route, which the proxy may not have replaced yet.
	routeDrain = 30 * time.Second
	// Other nodes may know of revoked keys, so a proxy is disconnected after maxLeaderless without a leader. It waits for
	// maxCatchUp when it returns, which keeps it from circling quickly while the whole region has no quorum.
	maxLeaderless = 5 * time.Second
	maxCatchUp    = 30 * time.Second
)

var (
	errEnded = fault.New(fault.Unavailable, "the xDS stream of the proxy has ended")
	// ErrLeaderless makes a proxy look for a server that has a leader. If it finds none, it returns.
	ErrLeaderless = fault.New(fault.Unavailable, resources.BuiltinNoLeader+", and would not learn of revoked API keys").
			WithReason(fault.ProxyNeedsLeader, nil).WithHint("connect to another server")
)

// feed serves the successive calls of one proxy.
type feed struct {
	server  *Server
	proxy   Proxy
	wake    chan struct{}
	pending registry.Changes // guarded by the lock of the server

	// The call that has filled turn owns the remaining fields.
	turn   chan struct{}
	stream grpc.ServerStreamingServer[pb.FollowProxyConsumersResponse]
	// sent is the last view that the proxy has had from this server, whose later lists cannot be older.
	sent *registry.View
	// routed has the requested namespaces, and when each was last seen in a route.
	routed map[registry.NamespaceKey]time.Time
	// caller and covered are those of the last list of this call. Before the first, covered is nil.
	caller  access.Principal
	covered map[registry.NamespaceKey]bool
	// keeps is set if that list told the proxy to keep the consumers that it has.
	keeps bool
}

// attach starts a call. A namespace whose routes are draining stays in the feed.
func (f *feed) attach(stream grpc.ServerStreamingServer[pb.FollowProxyConsumersResponse], namespaces []string) {
	routed := map[registry.NamespaceKey]time.Time{}
	for _, name := range namespaces {
		tenant, namespace, _ := strings.Cut(name, "/")
		in := registry.NamespaceKey{Tenant: tenant, Namespace: namespace}
		routed[in] = f.routed[in]
	}
	f.stream, f.routed, f.covered = stream, routed, nil
}

func (f *feed) run(ctx context.Context, resume bool) error {
	began, tick := time.Now(), time.NewTicker(time.Second)
	defer tick.Stop()
	for resume && f.sent == nil && !f.server.cfg.CatchUp(ctx) {
		if time.Since(began) >= maxCatchUp {
			f.proxy.Disconnect(ErrLeaderless)
		}
		if !lifecycle.Await(ctx, tick.C) {
			return errEnded
		}
	}
	for ctx.Err() == nil {
		if err := f.flush(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
		case <-f.wake:
		case <-tick.C: // the routes may have changed
			if min(time.Since(began), f.server.cfg.Leaderless()) >= maxLeaderless {
				f.proxy.Disconnect(ErrLeaderless)
			}
		}
	}
	return errEnded
}

// flush sends what has changed. The permissions are read after the view, so they are at least as new.
func (f *feed) flush(ctx context.Context) error {
	keeps := f.proxy.KeepsConsumers() || f.keeps && !f.server.cfg.CatchUp(ctx)
	v, changes := f.server.take(f)
	caller := f.server.cfg.Authorize(ctx)
	covered := f.scope(&caller)
	replace := changes.All || f.covered == nil || caller != f.caller || !maps.Equal(covered, f.covered) || f.keeps && !keeps
	before := f.sent
	f.caller, f.covered, f.sent = caller, covered, v
	if !replace {
		return f.send(false, nil, f.changed(v, changes))
	}
	var names []string
	kept := outdated.Namespaces{}
	for in := range f.routed {
		if keeps && Allowed(&caller, in) { // also without a route, which the region may have lost
			kept[in] = true
		}
		if kept[in] || covered[in] {
			names = append(names, in.Tenant+"/"+in.Namespace)
		}
	}
	f.keeps = keeps
	list := kept.Markers()
	for in := range covered {
		for c := range v.Consumers(in) {
			list = append(list, c.Message)
		}
	}
	if err := f.send(true, names, list); err != nil || !keeps {
		return err
	}
	return f.send(false, nil, f.changed(v, kept.Changes(before, v)))
}

func (f *feed) scope(caller *access.Principal) map[registry.NamespaceKey]bool {
	covered, inRoutes, now := map[registry.NamespaceKey]bool{}, f.proxy.Namespaces(), time.Now()
	for in := range f.routed {
		if inRoutes[in] {
			f.routed[in] = now
		}
		if now.Sub(f.routed[in]) < routeDrain && Allowed(caller, in) {
			covered[in] = true
		}
	}
	return covered
}

// changed lists the changed consumers of the covered namespaces. A deleted one has only its names.
func (f *feed) changed(v *registry.View, changes registry.Changes) (list []*pb.Consumer) {
	for k := range changes.Consumers {
		switch c, exists := v.Consumer(k); {
		case !f.covered[k.NamespaceKey]:
		case exists:
			list = append(list, c.Message)
		default:
			list = append(list, &pb.Consumer{Tenant: k.Tenant, Namespace: k.Namespace, Name: k.Name})
		}
	}
	return list
}

func (f *feed) send(replace bool, namespaces []string, list []*pb.Consumer) error {
	list = slices.DeleteFunc(list, func(c *pb.Consumer) bool {
		return c.GetName() != "" && !f.caller.Allows(discover(registry.NamespaceOf(c.GetTenant(), c.GetNamespace()), c.GetName()))
	})
	for replace || len(list) > 0 {
		n := min(len(list), perMessage)
		update := &pb.FollowConsumersResponse{Replace: replace, Consumers: list[:n], More: n < len(list)}
		if err := f.stream.Send(&pb.FollowProxyConsumersResponse{Update: update, Namespaces: namespaces}); err != nil {
			return err
		}
		replace, namespaces, list = false, nil, list[n:]
	}
	return nil
}
