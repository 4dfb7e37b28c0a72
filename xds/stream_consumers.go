package xds

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	grpcmetadata "google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"supercluster/registry"
	"supercluster/xds/internal/consumerfeed"
	"supercluster/xds/resources"
	"supercluster/xds/sidecar"
)

type namespaceSet = map[registry.NamespaceKey]bool

func (s *Server) newConsumerFeed() *consumerfeed.Server {
	leaderless := s.cfg.Leaderless
	if leaderless == nil {
		leaderless = func() time.Duration { return 0 }
	}
	return consumerfeed.New(consumerfeed.Config{
		Find: s.findConsumerClient, Authorize: s.cfg.Authorize, Leaderless: leaderless,
		CatchUp: func(ctx context.Context) bool {
			ctx, cancel := context.WithTimeout(ctx, s.limits.CatchUp)
			defer cancel()
			return s.catchUp(ctx) && ctx.Err() == nil && leaderless() == 0 // Recent also returns without a quorum
		},
	})
}

// checkLeader rejects a proxy that is looking for a server with a leader, if this one has none.
func (st *stream) checkLeader() error {
	required := len(grpcmetadata.ValueFromIncomingContext(st.grpc.Context(), resources.BuiltinRequireLeader)) > 0
	if leaderless := st.server.cfg.Leaderless; required && leaderless != nil && leaderless() > 0 {
		return consumerfeed.ErrLeaderless
	}
	return nil
}

// findConsumerClient returns the built-in proxy with an ID whose stream has the connection and the caller of ctx, or nil.
func (s *Server) findConsumerClient(ctx context.Context, id string) consumerfeed.Proxy {
	from, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	address, caller := from.Addr.String(), s.cfg.Authorize(ctx)
	for _, st := range s.snapshot() {
		switch c := st.session.Load().client; {
		case c.id != id || !c.dialect.Builtin || st.address != address || !caller.Allows(c.discover(c.namespace.Namespace)):
		case st.principal.Name == caller.Name:
			return consumerClient{st}
		default:
			st.end(consumerfeed.ErrOtherCredential)
		}
	}
	return nil
}

// consumerClient is the stream of a built-in proxy, as the consumer feed sees it.
type consumerClient struct{ *stream }

func (c consumerClient) Context() context.Context { return c.grpc.Context() }

func (c consumerClient) Disconnect(reason error) { c.end(reason) }

func (c consumerClient) KeepsConsumers() bool {
	phase, _ := c.server.gate().Phase()
	client := c.session.Load().client
	ahead := client.guest != nil && client.guest.missedRoutes && c.mayBeAhead(client)
	return c.returned.Load() && (phase.Doubtful() || ahead) || client.onlyRenews
}

func (c consumerClient) Namespaces() namespaceSet {
	s := c.session.Load()
	s.cache.mu.RLock()
	defer s.cache.mu.RUnlock()
	if s.gateway != nil && !s.gateway.admits(s.client) {
		return nil
	}
	all := s.base(resources.VirtualHost).consumerNamespaces()
	if own := s.own[resources.Listener]; own != nil {
		all = maps.Clone(all)
		for _, e := range own.members {
			if sidecar.IsInbound(e.name) {
				sidecar.ConsumerNamespaces(e.served().message, func(in registry.NamespaceKey) { all[in] = true })
			}
		}
	}
	return all
}

// warnings names the namespaces whose consumers the proxy needs but may not receive.
func (c consumerClient) warnings() []string {
	const maxNamed = 5
	if !c.session.Load().client.dialect.Builtin {
		return nil
	}
	var denied []string
	p := c.server.cfg.Authorize(c.Context())
	for _, in := range slices.SortedFunc(maps.Keys(c.Namespaces()), registry.NamespaceKey.Compare) {
		if !consumerfeed.Allowed(&p, in) {
			denied = append(denied, in.Tenant+"/"+in.Namespace)
		}
	}
	if len(denied) == 0 {
		return nil
	}
	advice := roleAdvice(p.Identity, denied)
	if more := len(denied) - maxNamed; more > 0 {
		denied = append(denied[:maxNamed], fmt.Sprintf("and %d more", more))
	}
	return []string{fmt.Sprintf("routes that require an API key or a password return 503: "+advice, p.Name, strings.Join(denied, ", "))}
}

// consumerNamespaces returns the namespaces whose consumers the virtual hosts of a set accept. The caller holds the lock
// of the cache, and must not change the result.
func (s *wildcardSet) consumerNamespaces() namespaceSet {
	if found := s.consumers.Load(); found != nil {
		return *found
	}
	all := namespaceSet{}
	for _, e := range s.members {
		for _, version := range []*encoded{e.res, e.held} {
			if version != nil && version.host != nil {
				version.host.host.ConsumerNamespaces(func(in registry.NamespaceKey) { all[in] = true })
			}
		}
	}
	s.consumers.Store(&all)
	return all
}
