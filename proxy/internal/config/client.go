// Package config keeps a built-in proxy configured. It receives resources from the servers over delta
// ADS, keeps a copy of them on disk, and sends statistics and load reports.
//
// Updates are make before break. Clusters are acknowledged when they are warm, after which the server
// sends the routes to them. A listener is applied when its routes, hosts and certificates have arrived.
// Losing the servers removes nothing.
//
// A Client is safe for concurrent use. Only the goroutine of Run changes the targets.
package config

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/router"
	"supercluster/proxy/internal/stats"
	"supercluster/proxy/internal/upstream"
	"supercluster/xds/resources"
)

// Source says who a proxy is and where its configuration comes from.
type Source struct {
	Bootstrap resources.EnvoyBootstrapOptions
	// Token is called for each stream. If it is nil, the value or file in Bootstrap.Token is used, if any.
	Token func() (string, error)
	// Dial connects to a server. The default is TCP.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// DataDir is the directory for the copy of the configuration. If it is empty, none is kept.
	DataDir string
	// Version is that of the program.
	Version string
	// ReportInterval is the time between reports of statistics. The default is that of Bootstrap.
	ReportInterval time.Duration
}

// Listeners opens and closes listeners. After an error, Put keeps the previous version.
type Listeners interface {
	Put(name string, l *pb.BuiltinListener) error
	Remove(name string)
}

// Targets are the parts of the proxy that a Client configures and reports on.
type Targets struct {
	Certs     *certs.Store
	Clusters  *upstream.Set
	Routes    *router.Table
	Listeners Listeners
	Stats     *stats.Registry
}

const (
	// A starting proxy uses its copy if no server has responded within promptResponse, or if the
	// configuration is not complete within promptConfiguration.
	promptResponse      = time.Second
	promptConfiguration = 10 * time.Second
	// stableStream is how long a stream must last to reset the backoff.
	stableStream = time.Second
)

// Client is the xDS client of one proxy.
type Client struct {
	source    Source
	node      *corev3.Node
	log       *slog.Logger
	state     *state
	saver     *saver // nil without a data directory
	reports   chan []*dto.MetricFamily
	connected atomic.Bool
	servers   Servers

	// The goroutine of Run owns the remaining fields.
	started  time.Time
	saved    resourceSet       // the copy of the last run, until the proxy is ready
	failures map[string]string // the last logged error of each server
}

// New validates a source and returns its client.
func New(source Source, to Targets, log *slog.Logger) (*Client, error) {
	if len(source.Bootstrap.Servers) == 0 {
		return nil, fault.Field("servers", "at least one server is required")
	}
	if source.Token != nil {
		source.Bootstrap.Token = &resources.Token{}
	}
	node, err := resources.BuiltinNode(source.Bootstrap, source.Version)
	if err != nil {
		return nil, err
	}
	if err := source.dialer().Check(); err != nil {
		return nil, err
	}
	c := &Client{
		source: source, node: node, log: log, state: newState(to, log), reports: make(chan []*dto.MetricFamily, 1),
		failures: map[string]string{},
	}
	if source.DataDir != "" {
		if c.saver, err = newSaver(source.DataDir, source.Bootstrap, log); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// Ready is closed when the first complete configuration has been applied. A listener that was rejected,
// or that has no usable certificate, is not open then.
func (c *Client) Ready() <-chan struct{} { return c.state.ready }

// WithoutCertificate returns the listeners of the first configuration that stayed closed because they had no
// usable certificate. It may be called only after Ready is closed.
func (c *Client) WithoutCertificate() []string { return c.state.unopened }

// Connected reports whether the client has a stream on which a server has responded.
func (c *Client) Connected() bool { return c.connected.Load() }

// Run follows the servers until ctx ends. It may be called once.
func (c *Client) Run(ctx context.Context) {
	var parts sync.WaitGroup
	defer parts.Wait()
	parts.Go(func() { c.collectStats(ctx) })
	if c.saver != nil {
		c.saved = c.saver.load()
		saving, stop := context.WithCancel(context.WithoutCancel(ctx))
		defer stop() // after the last change
		parts.Go(func() { c.saver.run(saving) })
	}
	if len(c.source.Bootstrap.OtherRegions) > 0 {
		c.rotateRegions(ctx)
	} else {
		c.rotate(ctx)
	}
}

// rotate tries the servers in turn. It also moves on after a stream that worked, because that is how a
// server sheds load.
func (c *Client) rotate(ctx context.Context) {
	servers := c.source.Bootstrap.Servers
	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: 4 * time.Second}
	search := leaderSearch{others: len(servers) - 1}
	c.started = time.Now()
	for next, failed := rand.N(len(servers)), 0; ; next++ { //nolint:gosec // it only spreads load
		server, began := servers[next%len(servers)], time.Now()
		err := c.follow(search.mark(ctx), server)
		search.streamEnded(c.Connected(), err)
		c.servers.streamEnded(c.Connected(), err)
		if c.connected.Swap(false) && time.Since(began) >= stableStream {
			backoff.Reset()
			failed = 0
		}
		if ctx.Err() != nil {
			return
		}
		c.logFailure(server, err)
		if failed++; failed >= len(servers) || time.Since(c.started) >= promptResponse {
			c.restoreSaved(ctx)
		}
		pause := backoff.First
		if failed%len(servers) == 0 {
			pause = backoff.Next()
		}
		if !lifecycle.Sleep(ctx, retry.Jitter(pause)) {
			return
		}
	}
}

// restoreSaved applies the copy of the last run, unless the proxy has a configuration.
func (c *Client) restoreSaved(ctx context.Context) {
	if c.saved != nil && ctx.Err() == nil {
		c.log.Warn("no server has delivered a configuration; starting with the saved copy", "dir", c.source.DataDir)
		c.state.restore(ctx, c.saved)
		c.saved = nil
	}
}

// logFailure logs why a stream ended, unless the previous one to that server ended for the same reason.
func (c *Client) logFailure(server string, err error) {
	reason := status.Convert(err).Message()
	c.state.progress.disconnect(server, reason)
	if c.failures[server] != reason {
		c.failures[server] = reason
		c.log.Warn("cannot receive configuration from a server; keeping the current one and retrying", "server", server, "reason", reason)
	}
}
