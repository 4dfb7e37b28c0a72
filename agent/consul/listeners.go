package consul

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"

	"supercluster/agent/consul/resolver"
	"supercluster/agent/consul/upstream"
	"supercluster/internal/fault"
	"supercluster/internal/lifecycle"
)

const (
	maxHTTPConnections = 8192
	maxDNSConnections  = 256
	// maxExchange covers the longest blocking query.
	maxExchange     = 12 * time.Minute
	shutdownTimeout = time.Second
)

// listeners are the sockets of the agent. One that is disabled is nil.
type listeners struct {
	http, dnsTCP net.Listener
	dnsUDP       net.PacketConn
}

func (l *listeners) open(ctx context.Context, s *settings) (err error) {
	const hint = "if Consul or a SuperCluster server runs on this host, stop it or choose another port with %s"
	if s.HTTP != Off {
		if l.http, err = lifecycle.Listen(ctx, s.HTTP); err != nil {
			return fault.New(fault.Unavailable, "cannot listen for HTTP: %v", err).WithHint(hint, "--http")
		}
	}
	if s.DNS == Off {
		return nil
	}
	if l.dnsTCP, err = lifecycle.Listen(ctx, s.DNS); err == nil {
		l.dnsUDP, err = new(net.ListenConfig).ListenPacket(ctx, "udp", l.dnsTCP.Addr().String())
	}
	if err != nil {
		return fault.New(fault.Unavailable, "cannot listen for DNS: %v", err).WithHint(hint, "--dns")
	}
	return nil
}

func (l *listeners) close() {
	for _, socket := range []io.Closer{l.http, l.dnsTCP, l.dnsUDP} {
		if socket != nil {
			_ = socket.Close() // its server may have closed it
		}
	}
}

func addressOf(l net.Listener) string {
	if l == nil {
		return Off
	}
	return l.Addr().String()
}

// HTTPAddress returns the address of the API, or Off.
func (a *Agent) HTTPAddress() string { return addressOf(a.listeners.http) }

// DNSAddress returns the address of the DNS server, or Off.
func (a *Agent) DNSAddress() string { return addressOf(a.listeners.dnsTCP) }

// serve starts the servers in a group. They stop when ctx ends.
func (a *Agent) serve(ctx context.Context, group *errgroup.Group, handler http.Handler) {
	l := a.listeners
	if l.http != nil {
		group.Go(func() error { return serveHTTP(ctx, l.http, handler) })
	}
	if l.dnsTCP == nil {
		return
	}
	r := resolver.New(resolver.Config{
		Servers: a.servers, Cache: a.cache, Recursors: a.recursors, Domains: a.initial.domains,
		Request:        func() upstream.Request { return a.request(a.settings.Load().dnsAuthority) },
		EnableTruncate: func() *bool { return a.settings.Load().files.EnableTruncate },
		Count:          a.options.Metrics.countDNS, Log: a.options.Log,
	})
	group.Go(func() error { return r.Serve(ctx, l.dnsUDP, nil) })
	group.Go(func() error { return r.Serve(ctx, nil, netutil.LimitListener(l.dnsTCP, maxDNSConnections)) })
}

func serveHTTP(ctx context.Context, l net.Listener, handler http.Handler) error {
	server := &http.Server{
		Handler: handler, BaseContext: func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: time.Minute, WriteTimeout: maxExchange, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 64 << 10, ErrorLog: log.New(io.Discard, "", 0),
	}
	done := make(chan error, 1)
	go func() { done <- server.Serve(netutil.LimitListener(l, maxHTTPConnections)) }()
	select {
	case err := <-done:
		return fault.Wrap(fault.Unavailable, errors.Join(err, server.Close()), "the HTTP listener failed")
	case <-ctx.Done():
	}
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if server.Shutdown(limited) != nil {
		_ = server.Close() // ends the remaining connections
	}
	if err := <-done; !errors.Is(err, http.ErrServerClosed) {
		return fault.Wrap(fault.Unavailable, err, "the HTTP listener failed")
	}
	return nil
}
