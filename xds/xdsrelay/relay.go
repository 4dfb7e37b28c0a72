// Package xdsrelay serves xDS to the gRPC clients of one host or pod, which connect without a credential. It passes
// each of their streams to a server with its own.
//
// The relay writes the node of every stream itself, so a client is a gRPC client of the relay's namespace and service, whatever
// it claims. Only listeners, routes, clusters and endpoints pass. The stream of a client outlasts a change of server. A Relay
// is safe for concurrent use.
package xdsrelay

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	lrsv3 "github.com/envoyproxy/go-control-plane/envoy/service/load_stats/v3"
	"golang.org/x/net/netutil"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"supercluster/registry"
	"supercluster/xds/xdsconn"
)

// The limits of the listener. Those of a request and of its wait equal the servers' defaults.
const (
	maxConnections   = 1024
	maxStreams       = 2 * maxConnections // one for resources and one for load reports
	maxRequest       = 4 << 20
	maxHeaderList    = 64 << 10
	handshakeTimeout = 10 * time.Second
	firstRequest     = 15 * time.Second
	idleTimeout      = time.Minute
)

// Config configures a Relay.
type Config struct {
	Dialer xdsconn.Dialer
	// Region is the name of the relay's own region.
	Region string
	// Servers has the addresses of each region in order of preference, starting with the own one.
	Servers   [][]string
	Namespace registry.NamespaceKey
	// Service is empty unless the clients have a workload identity.
	Service string
	Log     *slog.Logger
}

// Relay passes the streams of local clients to the servers.
type Relay struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	lrsv3.UnimplementedLoadReportingServiceServer

	cfg     Config
	streams chan struct{} // has a token for each stream
	readers sync.WaitGroup
	// rejections bounds the log lines about clients.
	rejections *rate.Limiter
	refusals   sharedRefusals

	mu sync.Mutex
	// logged has the last logged failure of each server, or "" after it has accepted a client.
	logged map[string]string
}

// New returns a relay.
func New(cfg Config) *Relay {
	return &Relay{cfg: cfg, streams: make(chan struct{}, maxStreams), rejections: rate.NewLimiter(1, 20), logged: map[string]string{}}
}

// Serve serves a listener until ctx ends, and closes it.
func (r *Relay) Serve(ctx context.Context, l net.Listener) error {
	g := grpc.NewServer(
		grpc.MaxRecvMsgSize(maxRequest), grpc.MaxHeaderListSize(maxHeaderList), grpc.MaxConcurrentStreams(maxStreams),
		grpc.ConnectionTimeout(handshakeTimeout), grpc.StreamInterceptor(r.limit), grpc.WaitForHandlers(true),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: idleTimeout, Time: 30 * time.Second, Timeout: 10 * time.Second}),
	)
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(g, r)
	lrsv3.RegisterLoadReportingServiceServer(g, r)
	defer r.readers.Wait()
	defer g.Stop()
	defer context.AfterFunc(ctx, g.Stop)()
	if err := g.Serve(netutil.LimitListener(l, maxConnections)); !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

func (r *Relay) limit(srv any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	select {
	case r.streams <- struct{}{}:
		defer func() { <-r.streams }()
	default:
		return r.reject("", status.Errorf(codes.ResourceExhausted, "the relay already serves %d streams, which is the limit", cap(r.streams)))
	}
	if err := handle(srv, stream); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// accept reads the requests of a client in the background, and waits for the first. The context ends with the client's side of
// the stream.
func accept[M any](r *Relay, stream grpc.ServerStream, next func() (M, error)) (_ context.Context, first M, _ <-chan M, _ error) {
	ctx, end := context.WithCancelCause(stream.Context())
	requests := make(chan M)
	r.readers.Go(func() { end(xdsconn.Receive(ctx, next, requests)) })
	select {
	case first = <-requests:
		return ctx, first, requests, nil
	case <-ctx.Done():
		return ctx, first, nil, context.Cause(ctx)
	case <-time.After(firstRequest):
		return ctx, first, nil, status.Errorf(codes.DeadlineExceeded, "no request was received within %s", firstRequest)
	}
}

// connect runs use with a new link, which also ends when the server hangs. It returns the first reason for the end.
func (r *Relay) connect(ctx context.Context, server string, use func(context.Context, *link) error) error {
	conn, err := r.cfg.Dialer.Connect(server)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	ctx, end := context.WithCancelCause(ctx)
	l := &link{conn: conn, end: end}
	l.run(func() error { return xdsconn.AwaitFailure(ctx, conn) })
	end(use(ctx, l))
	l.parts.Wait()
	return context.Cause(ctx)
}

// link is the connection of one stream to a server.
type link struct {
	conn  *grpc.ClientConn
	end   context.CancelCauseFunc
	parts sync.WaitGroup
}

// run runs fn in the background, and ends the link when it returns.
func (l *link) run(fn func() error) { l.parts.Go(func() { l.end(fn()) }) }

// sent returns the error of sending to a server. After io.EOF, the receiving side has the reason.
func sent(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// reject logs why a client is rejected, and returns err.
func (r *Relay) reject(id string, err error) error {
	if r.rejections.Allow() {
		r.cfg.Log.Warn("rejected a client", "client", shorten(id), "reason", status.Convert(err).Message())
	}
	return err
}

// note logs that a server has accepted a client, or else err, unless that is what the log last said about the server.
func (r *Relay) note(server string, err error) {
	reason := status.Convert(err).Message()
	r.mu.Lock()
	last, known := r.logged[server]
	r.logged[server] = reason
	r.mu.Unlock()
	switch {
	case known && last == reason:
	case err == nil:
		r.cfg.Log.Info("receiving configuration", "server", server)
	default:
		r.cfg.Log.Warn("cannot receive configuration from a server; clients keep theirs", "server", server, "reason", reason)
	}
}
