package xdsrelay

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/xds/resources"
	"supercluster/xds/xdsconn"
)

type (
	request  = discoveryv3.DiscoveryRequest
	response = discoveryv3.DiscoveryResponse
)

const (
	// firstResponse bounds the wait for a server, which may queue a new stream for several seconds.
	firstResponse = 20 * time.Second
	// stableStream is how long a stream must last to count as accepted.
	stableStream = time.Second
	// patientRounds is how often all servers are tried before a client is told why it gets nothing. A server whose state may
	// be outdated accepts a starting client in the second round.
	patientRounds = 2
)

var errSlow = errors.New("the server did not deliver the configuration in time")

// served reports whether a type is one of gRPC clients.
func served(typeURL string) bool {
	t, known := resources.TypeOf(typeURL)
	return known && (t == resources.Listener || t == resources.Route || t == resources.Cluster || t == resources.Endpoint)
}

// session is the stream of a client, which it passes to one server after another.
type session struct {
	*Relay
	local    discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer
	node     *corev3.Node
	requests <-chan *request
	// subscriptions are the client's last requests of each type, without their acknowledgements.
	subscriptions []*request
	// held is nil if there is no other region.
	held *held
	// links counts the streams to servers. It precedes each nonce, since those of different streams can be equal.
	links int
	// configured is set once the client has resources.
	configured bool
	// connected is set while a server has responded on the current link.
	connected atomic.Bool
}

// StreamAggregatedResources serves the resources of one client.
func (r *Relay) StreamAggregatedResources(local discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	ctx, first, requests, err := accept(r, local, func() (*request, error) {
		m, err := local.Recv()
		if err == nil && !served(m.GetTypeUrl()) {
			return nil, r.reject(m.GetNode().GetId(), status.Errorf(codes.PermissionDenied,
				"the relay serves only listeners, routes, clusters and endpoints, not %q", shorten(m.GetTypeUrl())))
		}
		return m, err
	})
	if err != nil {
		return err
	}
	s := &session{Relay: r, local: local, requests: requests}
	if s.node, err = r.nodeOf(first.GetNode()); err != nil {
		return r.reject(first.GetNode().GetId(), err)
	}
	if len(r.cfg.Servers) > 1 {
		names := s.node.GetMetadata().GetFields()[resources.MetadataNames].GetStringValue()
		s.held = &held{form: shorten(names + " " + s.node.GetUserAgentName()), shared: &r.refusals}
	}
	s.subscribe(first)
	return s.run(ctx)
}

// run follows the servers until the client leaves. A client with resources waits through an outage, because its own backoff
// would grow to minutes.
func (s *session) run(ctx context.Context) error {
	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: 2 * time.Second}
	for turn, failed := rand.N(1<<16), 0; ; turn++ { //nolint:gosec // it only spreads load
		err := s.tryServers(ctx, turn)
		failed++
		if err == nil {
			backoff.Reset()
			failed = 0
		}
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case failed < patientRounds:
		case isRefusal(err):
			return s.reject(s.node.GetId(), err)
		case !s.configured:
			return status.Errorf(codes.Unavailable, "no server accepts the relay: %s", status.Convert(err).Message())
		}
		lifecycle.Sleep(ctx, retry.Jitter(backoff.Next()))
	}
}

// isRefusal reports whether a server objects to the client or to what it asks for.
func isRefusal(err error) bool {
	return slices.Contains([]codes.Code{codes.InvalidArgument, codes.PermissionDenied, codes.NotFound}, status.Code(err))
}

// tryServers follows the first server that accepts the client. If none does, it returns the most telling error of the own region.
func (s *session) tryServers(ctx context.Context, turn int) (failure error) {
	for next, err := range s.cfg.Dialer.Round(ctx, s.cfg.Servers, turn, s.connected.Load) {
		began := time.Now()
		if err == nil {
			err = s.connect(ctx, next.Server, func(ctx context.Context, l *link) error { return s.exchange(ctx, l, next.Server) })
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !isRefusal(err) || !next.Own {
			s.note(next.Server, err)
		}
		if s.connected.Swap(false) && time.Since(began) >= stableStream {
			return nil
		}
		if next.Own && (failure == nil || status.Code(failure) == codes.Unavailable) {
			failure = err
		}
	}
	return failure
}

// exchange passes messages between the client and a server.
func (s *session) exchange(ctx context.Context, l *link, server string) error {
	slow := time.AfterFunc(firstResponse, func() { l.end(errSlow) })
	defer slow.Stop()
	upstream, err := discoveryv3.NewAggregatedDiscoveryServiceClient(l.conn).StreamAggregatedResources(ctx)
	if err != nil {
		return err
	}
	responses := make(chan *response)
	l.run(func() error { return xdsconn.Receive(ctx, upstream.Recv, responses) })
	s.links++
	prefix := strconv.Itoa(s.links) + "/"
	for n, m := range s.subscriptions {
		m = proto.CloneOf(m)
		if n == 0 {
			m.Node = s.currentNode()
		}
		if err := sent(upstream.Send(m)); err != nil {
			return err
		}
	}
	for err == nil {
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case m := <-s.requests:
			next := proto.CloneOf(s.subscribe(m))
			if nonce, current := strings.CutPrefix(m.GetResponseNonce(), prefix); current {
				next.ResponseNonce, next.ErrorDetail = nonce, m.GetErrorDetail()
			}
			err = sent(upstream.Send(next))
		case m := <-responses:
			if !s.connected.Swap(true) {
				slow.Stop()
				s.note(server, nil)
			}
			if served(m.GetTypeUrl()) {
				err = s.deliver(m, upstream, prefix, server)
			}
		}
	}
	return err
}

// deliver passes a response to the client, without what would open a call that it refuses.
func (s *session) deliver(m *response, upstream interface{ Send(*request) error }, prefix, server string) error {
	kept, passes := "", true
	if s.held != nil {
		kept, passes = s.held.pass(m, s.links)
	}
	if kept != "" && s.rejections.Allow() {
		s.cfg.Log.Warn("a client keeps its routes, because it may have changes that have not reached the region of the server; "+
			"`supercluster region adopt` replaces them", "client", shorten(s.node.GetId()), "server", server, "name", shorten(kept))
	}
	if !passes {
		ack := proto.CloneOf(s.subscriptions[s.positionOf(m.GetTypeUrl())])
		ack.ResponseNonce = m.GetNonce()
		return sent(upstream.Send(ack))
	}
	s.configured, m.Nonce = true, prefix+m.GetNonce()
	return s.local.Send(m)
}

func (s *session) positionOf(typeURL string) int {
	return slices.IndexFunc(s.subscriptions, func(o *request) bool { return o.GetTypeUrl() == typeURL })
}

// subscribe records the subscription in a request, and returns it.
func (s *session) subscribe(m *request) *request {
	next := &request{TypeUrl: m.GetTypeUrl(), VersionInfo: m.GetVersionInfo(), ResourceNames: m.GetResourceNames()}
	s.configured = s.configured || m.GetVersionInfo() != ""
	if s.held != nil {
		next.VersionInfo = s.held.subscribe(m)
	}
	if at := s.positionOf(m.GetTypeUrl()); at >= 0 {
		s.subscriptions[at] = next
	} else {
		s.subscriptions = append(s.subscriptions, next)
	}
	return next
}

// currentNode returns the node for the next stream to a server.
func (s *session) currentNode() *corev3.Node {
	node, state := proto.CloneOf(s.node), resources.RelayStarting
	if s.configured {
		state = resources.RelayRunning
	}
	node.Metadata.Fields[resources.MetadataRelay] = structpb.NewStringValue(state)
	if s.held != nil && len(s.held.all[resources.Endpoint]) > 0 {
		node.Metadata.Fields[resources.MetadataEndpoints] = s.held.endpointVersions()
	}
	return node
}
