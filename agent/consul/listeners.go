package consul

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/sync/errgroup"

	"supercluster/agent/consul/resolver"
	"supercluster/agent/consul/upstream"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
)

const (
	maxHTTPConnections = 8192
	maxDNSConnections  = 256
	// maxExchange covers the longest blocking query.
	maxExchange     = 12 * time.Minute
	shutdownTimeout = time.Second
)

// listeners are the sockets of the agent, one for each address. Those that are disabled have none.
type listeners struct {
	http, dnsTCP []net.Listener
	dnsUDP       []net.PacketConn
}

// addressesIn splits the setting of a listener.
func addressesIn(setting string) []string {
	if setting == Off {
		return nil
	}
	return strings.Fields(setting)
}

func (l *listeners) open(ctx context.Context, s *settings) error {
	const hint = "if Consul or a SuperCluster server runs on this host, stop it or choose another port with %s"
	for _, address := range addressesIn(s.HTTP) {
		socket, err := lifecycle.Listen(ctx, address)
		if err != nil {
			return fault.New(fault.Unavailable, "cannot listen for HTTP: %v", err).WithHint(hint, "--http")
		}
		l.http = append(l.http, socket)
	}
	for _, address := range addressesIn(s.DNS) {
		if err := l.openDNS(ctx, address); err != nil {
			return fault.New(fault.Unavailable, "cannot listen for DNS: %v", err).WithHint(hint, "--dns")
		}
	}
	return nil
}

func (l *listeners) openDNS(ctx context.Context, address string) error {
	tcp, err := lifecycle.Listen(ctx, address)
	if err != nil {
		return err
	}
	l.dnsTCP = append(l.dnsTCP, tcp)
	udp, err := new(net.ListenConfig).ListenPacket(ctx, "udp", tcp.Addr().String())
	if err == nil {
		l.dnsUDP = append(l.dnsUDP, udp)
	}
	return err
}

// close ignores errors, because the servers may have closed their sockets.
func (l *listeners) close() {
	for _, socket := range slices.Concat(l.http, l.dnsTCP) {
		_ = socket.Close()
	}
	for _, socket := range l.dnsUDP {
		_ = socket.Close()
	}
}

func addressOf(sockets []net.Listener) string {
	if len(sockets) == 0 {
		return Off
	}
	return sockets[0].Addr().String()
}

// HTTPAddress returns the first address of the API, or Off.
func (a *Agent) HTTPAddress() string { return addressOf(a.listeners.http) }

// DNSAddress returns the first address of the DNS server, or Off.
func (a *Agent) DNSAddress() string { return addressOf(a.listeners.dnsTCP) }

// serve starts the servers in a group. They stop when ctx ends.
func (a *Agent) serve(ctx context.Context, group *errgroup.Group, handler http.Handler) {
	l := a.listeners
	for _, socket := range l.http {
		group.Go(func() error { return serveHTTP(ctx, socket, handler) })
	}
	r := resolver.New(resolver.Config{
		Servers: a.servers, Cache: a.cache, Recursors: a.recursors, Domains: a.initial.domains,
		Request:        func() upstream.Request { return a.request(a.settings.Load().dnsAuthority) },
		EnableTruncate: func() *bool { return a.settings.Load().files.EnableTruncate },
		OnlyPassing:    func() bool { return a.settings.Load().files.OnlyPassing },
		Count:          a.options.Metrics.countDNS, Log: a.options.Log,
	})
	for i, tcp := range l.dnsTCP {
		group.Go(func() error { r.ServeUDP(ctx, l.dnsUDP[i].(*net.UDPConn)); return nil })
		group.Go(func() error { r.ServeTCP(ctx, netutil.LimitListener(tcp, maxDNSConnections)); return nil })
	}
}

func serveHTTP(ctx context.Context, l net.Listener, handler http.Handler) error {
	server := &http.Server{
		Handler: handler, BaseContext: func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: time.Minute, WriteTimeout: maxExchange, IdleTimeout: 2 * time.Minute,
		MaxHeaderBytes: 64 << 10, MaxHeaderValueCount: 64 << 10, ErrorLog: log.New(io.Discard, "", 0),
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
