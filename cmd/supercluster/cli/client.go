package cli

import (
	"context"
	"crypto/tls"
	mathrand "math/rand/v2"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/internal/tlsfiles"
)

const (
	defaultServer = "127.0.0.1:8502"
	// maxMessage bounds an answer. Pages keep lists far below it; a transaction may read 128 values.
	maxMessage = 160 << 20
	// unreachableRounds is how often all servers are tried when none can be connected to.
	unreachableRounds = 3
	// connectTime is how long a server has to answer a new connection, TLS included, before the next one is asked. With a short
	// --timeout each of several servers has its part of that.
	connectTime = 2 * time.Second
	// A watch asks a silent server whether it lives, and goes on with another one when it does not answer. Servers allow a ping
	// every 5 s.
	pingEvery, pingTime = 10 * time.Second, 5 * time.Second

	// A call that servers refuse for longer than silentTime says why it takes so long.
	silentTime = time.Second

	firstPause   = 50 * time.Millisecond
	longestPause = time.Second
	tlsHint      = "specify the server's CA with --ca, and a client certificate that it accepts with --cert and --key"
)

// client is a connection to a region and the place that its requests are about.
type client struct {
	pool *pool
	// writes is the pool for what may be written in another region.
	writes            telling
	tenant, namespace string

	tenants  pb.TenantServiceClient
	registry pb.RegistryServiceClient
	configs  pb.ConfigServiceClient
	// resources takes every kind.
	resources pb.ResourceServiceClient
	watches   pb.WatchServiceClient
	cluster   pb.ClusterServiceClient
	rollouts  pb.RolloutServiceClient
	proxies   pb.ProxyServiceClient
	firewall  pb.FirewallServiceClient
	// read is what --level, --max-age and --session say; nil: nothing.
	read *pb.ReadOptions
	// request is the id of what the command writes.
	request writeID
	// atOnce writes policies without the rollouts that they ask for.
	atOnce bool

	federation pb.FederationServiceClient
}

// dial makes the client that flags, environment and context describe. Nothing is connected before the first call.
func (a *App) dial() (*client, error) {
	s, err := a.settings()
	if err != nil {
		return nil, err
	}
	read, err := a.readOptions()
	if err != nil {
		return nil, err
	}
	creds := insecure.NewCredentials()
	if !s.tls.Empty() {
		var config *tls.Config
		if config, err = tlsfiles.ClientConfig(s.tls, time.Now()); err != nil {
			return nil, err
		}
		creds = credentials.NewTLS(config)
	}
	p := &pool{stay: a.flags.noForward, say: a.remark, secure: !s.tls.Empty(), certificate: s.tls.Cert != ""}
	for _, server := range s.servers {
		if err := checkServer(server); err != nil {
			p.close()
			return nil, err
		}
		conn, err := grpc.NewClient("passthrough:///"+server, grpc.WithTransportCredentials(creds), grpc.WithDisableServiceConfig(),
			grpc.WithUserAgent("supercluster-cli/"+a.Version), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage)),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: firstPause, Multiplier: 1.5, MaxDelay: longestPause},
				MinConnectTimeout: min(connectTime, a.flags.timeout/time.Duration(len(s.servers)+1)),
			}),
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingEvery, Timeout: pingTime}))
		if err != nil {
			p.close()
			return nil, fault.Wrap(fault.Invalid, err, "cannot use server %q", server)
		}
		p.servers, p.conns = append(p.servers, server), append(p.conns, conn)
	}
	c := &client{pool: p, tenant: s.tenant, namespace: s.namespace, read: read}
	t := telling{pool: p, say: a.remark, request: &c.request}
	c.writes = t
	c.tenants, c.registry, c.configs = pb.NewTenantServiceClient(t), pb.NewRegistryServiceClient(t), pb.NewConfigServiceClient(t)
	c.resources, c.rollouts = pb.NewResourceServiceClient(t), pb.NewRolloutServiceClient(t)
	c.watches, c.cluster, c.proxies = pb.NewWatchServiceClient(p), pb.NewClusterServiceClient(p), pb.NewProxyServiceClient(p)
	c.federation, c.firewall = pb.NewFederationServiceClient(p), pb.NewFirewallServiceClient(p)
	return c, nil
}

// checkServer checks the address of one server.
func checkServer(server string) error {
	if urlScheme.MatchString(server) {
		return fault.New(fault.Invalid, "server %q is not host:port", server).
			WithHint("specify the gRPC address without a scheme, such as %s; --ca enables TLS", defaultServer)
	}
	if _, _, err := net.SplitHostPort(server); err != nil {
		return fault.New(fault.Invalid, "server %q is not host:port", server)
	}
	return nil
}

// readOptions is what the flags say about reads; nil: nothing.
func (a *App) readOptions() (*pb.ReadOptions, error) {
	f := &a.flags
	if f.level == "" && f.maxAge == 0 && f.session == "" {
		return nil, nil
	}
	o := &pb.ReadOptions{Session: f.session, Forward: !f.noForward}
	if f.maxAge != 0 {
		o.MaxAge = durationpb.New(f.maxAge)
	}
	if f.level != "" {
		v, ok := pb.Consistency_value["CONSISTENCY_"+strings.ToUpper(f.level)]
		if !ok || v == 0 {
			return nil, fault.Field("--level", "%q is not one of local, linearizable, bounded, session, home", f.level)
		}
		o.Consistency = pb.Consistency(v)
	}
	return o, nil
}

// pool is one connection to each server, used in turn. It carries the generated clients, so that every call is
// tried again where that is safe.
type pool struct {
	servers []string
	conns   []*grpc.ClientConn
	at      int
	// secure: with TLS; certificate: with one of our own.
	secure, certificate bool
	// answered: a server did what it was asked, so that a connection that ends later was not refused.
	answered bool
	// stay: no other region is to be asked.
	stay bool
	say  func(format string, args ...any)
}

// next makes the following server the one that is asked.
func (p *pool) next() { p.at = (p.at + 1) % len(p.conns) }

func (p *pool) close() {
	for _, c := range p.conns {
		_ = c.Close()
	}
}

// Invoke makes a unary call. It is sent again, to the next server, when it was not run or when its outcome is not
// known: reads change nothing and every write carries a request id.
func (p *pool) Invoke(ctx context.Context, method string, request, reply any, opts ...grpc.CallOption) error {
	_, write := request.(interface{ GetOptions() *pb.WriteOptions })
	if p.stay {
		ctx = metadata.AppendToOutgoingContext(ctx, "x-forward", "never")
	}
	pause, began, said := firstPause, time.Now(), false
	var unknown error // of the first attempt that may have been applied
	var refused error // what a server said last: of several, those that are not there say less
	for failures := 1; ; failures++ {
		err := p.conns[p.at].Invoke(ctx, method, request, reply, opts...)
		if err == nil {
			p.answered = true
			return nil
		}
		err = p.explain(err, write)
		if unknown == nil && fault.Is(err, fault.OutcomeUnknown) {
			unknown = err
		}
		if e, ok := fault.As(err); ok && fromServer(e) {
			refused = err
		} else if ok && e.Kind == fault.Unavailable && refused != nil {
			err = refused
		}
		if !p.again(ctx, err, failures) {
			return giveUp(err, unknown)
		}
		p.at = (p.at + 1) % len(p.conns)
		if failures%len(p.conns) != 0 {
			continue // the next server may answer at once
		}
		if !sleep(ctx, jitter(pause)) {
			return giveUp(err, unknown)
		}
		if e, ok := fault.As(refused); ok && !said && time.Since(began) > silentTime {
			said = true
			p.say("%s; retrying until --timeout expires", e.Message)
		}
		pause = min(2*pause, longestPause)
	}
}

// giveUp is the error of the last attempt, unless an earlier one may have been applied. Then only what the region says to the request id
// settles it; the other kinds tell about the last attempt alone.
func giveUp(err, unknown error) error {
	if unknown == nil {
		return err
	}
	switch fault.KindOf(err) {
	case fault.Invalid, fault.NotFound, fault.Exists, fault.Conflict, fault.Compacted, fault.FutureRevision, fault.TooLarge, fault.Exhausted,
		fault.IdempotencyExpired, fault.NotHome:
		return err
	default:
		return unknown
	}
}

// NewStream opens a stream on the first server that takes it.
func (p *pool) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	for failures := 1; ; failures++ {
		stream, err := p.conns[p.at].NewStream(ctx, desc, method, opts...)
		if err == nil {
			return stream, nil
		}
		err = p.explain(err, false)
		p.at = (p.at + 1) % len(p.conns)
		if failures >= len(p.conns) || ctx.Err() != nil {
			return nil, err
		}
	}
}

// again reports whether a call may and should be sent again.
func (p *pool) again(ctx context.Context, err error, failures int) bool {
	if ctx.Err() != nil {
		return false
	}
	if e, ok := fault.As(err); ok && !fromServer(e) && e.Kind == fault.Unauthenticated {
		return failures < len(p.conns) // another one may have the certificate that this one lacks
	}
	if !fault.KindOf(err).Retryable() {
		return false
	}
	if e, ok := fault.As(err); ok && !fromServer(e) && fault.Is(err, fault.Unavailable) {
		return failures < unreachableRounds*len(p.conns) // nobody there: do not wait for long
	}
	return true
}

func jitter(d time.Duration) time.Duration { return d/2 + mathrand.N(d) }

// sleep waits; false when ctx ends before: then there is no time for another attempt, and the last error says more than one that
// was cut short.
func sleep(ctx context.Context, d time.Duration) bool {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= d {
		return false
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
