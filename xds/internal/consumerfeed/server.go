// Package consumerfeed streams consumers to built-in proxies.
//
// A proxy receives a consumer only if it has asked for the namespace, one of its routes accepts the consumers of that
// namespace, and its credential may discover the consumer. Each xDS stream has at most one feed, which ends with it, so
// the limits and quotas of those streams also bound the feeds. A Server is safe for concurrent use.
package consumerfeed

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry"
	"supercluster/registry/access"
)

const (
	maxNamespaces = 10_000
	// maxPending bounds the changes that wait for a slow proxy. After more, it receives a new list.
	maxPending = 10_000
	// maxHandover is how long a call waits for the previous one, which the proxy cancels when it needs more namespaces.
	maxHandover = time.Second
)

// ErrOtherCredential ends an xDS stream whose proxy has replaced its token, so that it reconnects with the new one.
var ErrOtherCredential = fault.New(fault.Unavailable, "the proxy has changed its credential").WithHint("open the stream again")

// Proxy is the xDS stream of a proxy. Values for the same stream are equal.
type Proxy interface {
	// Context ends with the stream.
	Context() context.Context
	// Namespaces returns those whose consumers the routes of the proxy accept.
	Namespaces() map[registry.NamespaceKey]bool
	// KeepsConsumers reports whether the proxy may have newer consumers than the region.
	KeepsConsumers() bool
	// Disconnect ends the stream, after which the proxy tries another server.
	Disconnect(reason error)
}

// Config configures a Server. All fields are required.
type Config struct {
	// Find returns the caller's proxy with an ID, or nil.
	Find func(ctx context.Context, id string) Proxy
	// Authorize returns the caller with its current permissions.
	Authorize func(context.Context) access.Principal
	// CatchUp waits briefly until Step has seen all earlier writes, and reports whether it has.
	CatchUp    func(context.Context) bool
	Leaderless func() time.Duration
}

// Server implements ProxyConsumerService.
type Server struct {
	pb.UnimplementedProxyConsumerServiceServer
	cfg Config

	mu    sync.Mutex
	view  *registry.View
	feeds map[Proxy]*feed
}

// New returns a Server. Step must be called before Find returns a proxy.
func New(cfg Config) *Server { return &Server{cfg: cfg, feeds: map[Proxy]*feed{}} }

// Register adds the service to a gRPC server.
func (s *Server) Register(r grpc.ServiceRegistrar) { pb.RegisterProxyConsumerServiceServer(r, s) }

// Allowed reports whether a caller may receive any consumer of a namespace.
func Allowed(p *access.Principal, in registry.NamespaceKey) bool {
	r := discover(in, "")
	r.Match = access.MatchAny
	return p.Allows(r)
}

func discover(in registry.NamespaceKey, name string) access.Request {
	return access.Request{Verb: access.VerbDiscover, Kind: access.KindConsumer, Tenant: in.Tenant, Namespace: in.Namespace, Name: name}
}

// Step passes on the changes of a new view. It does not wait for proxies.
func (s *Server) Step(v *registry.View, c registry.Changes) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view = v; !c.All && !c.Policy && len(c.Consumers) == 0 {
		return
	}
	for _, f := range s.feeds {
		if f.pending.Merge(registry.Changes{All: c.All, Consumers: c.Consumers}); len(f.pending.Consumers) > maxPending {
			f.pending = registry.Changes{All: true}
		}
		lifecycle.Wake(f.wake)
	}
}

// FollowProxyConsumers serves one proxy.
func (s *Server) FollowProxyConsumers(req *pb.FollowProxyConsumersRequest, stream grpc.ServerStreamingServer[pb.FollowProxyConsumersResponse]) error {
	if n := len(req.GetNamespaces()); n > maxNamespaces {
		return fault.Field("namespaces", "has %d entries; the limit is %d", n, maxNamespaces)
	}
	proxy := s.cfg.Find(stream.Context(), req.GetProxy())
	if proxy == nil {
		return fault.New(fault.NotFound, "the caller has no built-in proxy with this ID on this connection").WithHint("open its xDS stream first")
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	defer context.AfterFunc(proxy.Context(), cancel)()
	f := s.feedOf(proxy)
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-time.After(maxHandover):
		return fault.New(fault.Busy, "the proxy is already following consumers").WithHint("end the other stream")
	case <-ctx.Done():
		return errEnded
	}
	f.attach(stream, req.GetNamespaces())
	return f.run(ctx, req.GetResume())
}

// feedOf returns the feed of a proxy, which lasts as long as its xDS stream.
func (s *Server) feedOf(proxy Proxy) *feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.feeds[proxy] == nil {
		s.feeds[proxy] = &feed{server: s, proxy: proxy, wake: make(chan struct{}, 1), turn: make(chan struct{}, 1)}
		context.AfterFunc(proxy.Context(), func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.feeds, proxy)
		})
	}
	return s.feeds[proxy]
}

// take returns the newest view, and the changes that a feed has not seen.
func (s *Server) take(f *feed) (*registry.View, registry.Changes) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changes := f.pending
	f.pending = registry.Changes{}
	return s.view, changes
}
