// Package proxy is the built-in load balancer. It assembles the packages below it, and serves the admin
// interface.
//
// A proxy that replaces another one lets it go only after all of its own listeners are open. Run leaves no
// goroutine behind, and several proxies can run concurrently in one process.
package proxy

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy/internal/accesslog"
	"supercluster/proxy/internal/certs"
	"supercluster/proxy/internal/config"
	"supercluster/proxy/internal/failures"
	"supercluster/proxy/internal/filter"
	"supercluster/proxy/internal/filter/access"
	"supercluster/proxy/internal/filter/firewall"
	"supercluster/proxy/internal/listener"
	"supercluster/proxy/internal/router"
	"supercluster/proxy/internal/stats"
	"supercluster/proxy/internal/upstream"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

type (
	// Source identifies a proxy and the servers that configure it.
	Source = config.Source
	// Access holds the secrets and issuer settings that access policies use.
	Access = access.Config
	// ForeignIssuers restricts the token issuers that other namespaces can name.
	ForeignIssuers = access.ForeignIssuers
	// Firewall holds the rule sets that WAF policies use.
	Firewall = firewall.Config
	// Address is the name and address of an open listener.
	Address = listener.Address
)

// Saved returns the options of the last run that saved its configuration in dataDir, without the token.
func Saved(dataDir string) (resources.EnvoyBootstrapOptions, bool) { return config.Saved(dataDir) }

// Config configures a proxy.
type Config struct {
	Source
	Access   Access
	Firewall Firewall
	// Files is nil if the configuration comes from servers.
	Files Files
	// Admin is the host and port of the admin interface. If it is empty, there is none.
	Admin string
	// DrainTimeout bounds the wait for connections at the end. For MinDrain of that time, the proxy reports
	// that it is not ready but still accepts connections. A sidecar accepts only those of its application, and does so
	// until it is unused.
	DrainTimeout, MinDrain time.Duration
	Log                    *slog.Logger
	// AddressDir, if set, takes the place of DataDir for the last addresses of host names.
	AddressDir string
	// Verify, if set, can reject the listeners of the first configuration. A previous process then keeps serving.
	Verify func(listeners []Address) error
	// FallBack, if set, receives the reason why the proxy cannot start with its first configuration. It reports whether the
	// proxy has been given another one.
	FallBack func(ctx context.Context, reason error) bool
	// Started, if set, is called before any listener is opened.
	Started func(Controls)
	// Ready, if set, is called once the first configuration is served.
	Ready func(listeners []Address, admin string)
	// Listening, if set, is called once after Ready, when the proxy has a listener or Sidecar.Missing agrees.
	Listening func(addresses []Address, admin string)
	Sidecar   Sidecar
	// Status, if set, passes to the next process together with the ports of the proxy.
	Status *StatusPort
	// Leave is closed to announce a shutdown: HTTP clients are asked to close their connections, but ports stay open.
	Leave <-chan struct{}
	// Force ends a drain at once.
	Force <-chan struct{}
	// Reopen makes the proxy reopen its log files.
	Reopen <-chan struct{}
	// Claim is set for a process that replaces the main process of a systemd unit. It is called when the proxy could serve,
	// and returns once this is the main process. After an error, the previous one keeps serving.
	Claim func(context.Context) error
	// Retire says that a new process is ready, and how long connections may stay with this one. When the context of Run ends,
	// they have at most DrainTimeout left.
	Retire <-chan time.Duration
}

// Controls acts on a running proxy.
type Controls interface {
	// RetryLogs tries again to open the access logs that have failed, and returns the first error that remains.
	RetryLogs() error
	// Unstore takes the sockets that a new process has not asked for out of systemd's store. Only the main process can do that.
	Unstore()
	// Consumers returns those whose credentials the proxy knows. They must not be changed.
	Consumers() []*pb.Consumer
}

type controls struct {
	*listeners
	access *access.Set
}

func (c controls) Consumers() []*pb.Consumer { return c.access.Consumers() }

type engine struct {
	Config
	certs     *certs.Store
	stats     *stats.Registry
	clusters  *upstream.Set
	routes    *router.Table
	logs      *accesslog.Set
	listeners *listeners
	client    *config.Client
	access    *access.Set
	metrics   *prometheus.Registry
	// parts run in the background.
	parts []lifecycle.Part
	ready atomic.Bool
	// retirement is the value of Retire, once it has arrived.
	retirement atomic.Pointer[time.Duration]
}

// Run serves until ctx ends or a new process has taken over. It then drains and returns nil.
func Run(ctx context.Context, c Config) error {
	e, err := newEngine(c)
	if err != nil {
		return err
	}
	defer e.listeners.Sockets().Close()
	e.listeners.Sockets().StoreLater = c.Claim != nil
	if c.Started != nil {
		c.Started(controls{e.listeners, e.access})
	}
	admin, err := e.startAdmin()
	if err != nil {
		return err
	}
	defer admin.stop()
	closeStatus, err := c.Status.share(e.listeners.Sockets())
	if err != nil {
		return err
	}
	defer closeStatus()

	// The parts outlive ctx, since draining connections still need endpoints and logs.
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	parts, running := errgroup.WithContext(background)
	configuring, stopConfiguring := context.WithCancel(running)
	defer stopConfiguring()
	parts.Go(func() error { return (&lifecycle.Group{Log: e.Log}).Run(running, e.parts...) })
	parts.Go(func() error {
		e.client.Run(configuring)
		return nil
	})
	parts.Go(func() error {
		if e.awaitSuccessor(running) {
			e.Log.Info("a new process has taken over")
			if !e.routes.Sidecar { // intentions apply to the connections of a sidecar for as long as these last
				stopConfiguring() // the ID and the data directory now belong to that process
			}
			admin.stop()
			closeStatus()
		}
		return nil
	})
	parts.Go(func() error { e.reopenLogs(running); return nil })
	err = e.serve(ctx, running, admin.address())
	e.drain(running, ctx, ctx.Err() != nil && (e.ready.Swap(false) || e.routes.Sidecar && isClosed(e.Leave)))
	stop()
	return cmp.Or(err, parts.Wait())
}

func newEngine(c Config) (*engine, error) {
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	level, err := resources.ParseStatsLevel("--stats", c.Bootstrap.Stats, ir.RoleEdge)
	if err != nil {
		return nil, err
	}
	paths, err := envoyconf.ParseAllowedPaths("--allow-path", c.Bootstrap.AllowPaths)
	if err != nil {
		return nil, err
	}
	c.Bootstrap.RuleSets, c.Bootstrap.HasSecrets = slices.Sorted(maps.Keys(c.Firewall.RuleSets)), c.Access.Secrets != nil
	e := &engine{Config: c, metrics: prometheus.NewRegistry(), certs: certs.NewStore(), stats: stats.New(level)}
	e.certs.Log = c.Log
	e.clusters = upstream.NewSet(e.certs, e.stats, c.Log)
	e.clusters.Failures = failures.New(c.Log)
	e.clusters.Relays = c.Bootstrap.Role == string(ir.RoleMeshGateway)
	e.clusters.Region = c.Bootstrap.Region
	e.clusters.InMesh = e.clusters.Relays || c.Bootstrap.Role == string(ir.RoleSidecar)
	e.clusters.RememberAddresses(cmp.Or(c.AddressDir, c.DataDir))
	e.logs = accesslog.NewSet(e.clusters, c.Log)
	e.parts = []lifecycle.Part{{Name: "certificates", Run: e.certs.Run}, {Name: "clusters", Run: e.clusters.Run}, {Name: "access logs", Run: e.logs.Run}}
	e.parts = append(e.parts, lifecycle.Part{Name: "failures", Run: e.clusters.Failures.Run})
	if c.Files != nil {
		e.clusters.Withheld = e.withheld
	}
	routes := router.New(e.clusters, e.stats)
	e.routes, routes.Sidecar = routes, c.Bootstrap.Role == string(ir.RoleSidecar)
	e.listeners = newListeners(c.Bootstrap.Gateway == "" && c.Bootstrap.Service == "", listener.Config{
		ID: c.Bootstrap.ID, Certs: e.certs, Clusters: e.clusters, Routes: routes, Stats: e.stats, Logs: e.logs,
		AllowPaths: c.Bootstrap.AllowPaths, DataDir: c.DataDir, CallLog: c.Sidecar.CallLog, Log: c.Log,
	})
	e.listeners.fromFiles = c.Files != nil
	e.client, err = config.New(c.Source, config.Targets{Certs: e.certs, Clusters: e.clusters, Routes: routes, Listeners: e.listeners, Stats: e.stats}, c.Log)
	if err != nil {
		return nil, err
	}
	routes.Use(e.policies(filter.Env{
		ID: c.Bootstrap.ID, DataDir: c.DataDir, Clusters: e.clusters, Paths: paths, Log: c.Log, Metrics: e.metrics, Servers: e.client.Servers(),
	}))
	return e, nil
}

// reportListening calls Config.Listening. If there is no listener yet, it returns a channel that says when to try again.
func (e *engine) reportListening(ctx context.Context, admin string) <-chan time.Time {
	const interval = 100 * time.Millisecond
	if e.Listening == nil || ctx.Err() != nil {
		return nil
	}
	addresses := e.listeners.Addresses()
	if e.missing(addresses) != "" {
		return time.After(interval)
	}
	e.Listening(addresses, admin)
	return nil
}

// serve returns when it is time to drain.
func (e *engine) serve(ctx, running context.Context, admin string) error {
	configured := e.client.Ready()
	var recheck <-chan time.Time
	var leave <-chan struct{}
	for {
		select {
		case <-configured:
			configured, leave = nil, e.Leave
			if err := e.admit(ctx); err != nil {
				return err
			}
			e.access.Settled(ctx)
			if ctx.Err() != nil || running.Err() != nil { // a process that stops must not dismiss its predecessor
				return nil
			}
			if e.Claim != nil {
				if err := e.Claim(ctx); err != nil {
					return err
				}
			}
			e.ready.Store(true)
			e.listeners.Sockets().Ready()
			if e.Ready != nil {
				e.Ready(e.listeners.Addresses(), admin)
			}
			recheck = e.reportListening(ctx, admin)
		case <-leave:
			leave = nil
			e.ready.Store(false)
			e.listeners.DisableKeepAlive()
		case <-recheck:
			recheck = e.reportListening(ctx, admin)
		case err := <-e.listeners.fatal:
			e.ready.Store(false)
			return err
		case <-running.Done():
			e.ready.Store(false)
			return nil
		case <-e.listeners.Sockets().Replaced():
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// admit returns an error if the proxy cannot start. Every check belongs here, before a previous process is dismissed.
func (e *engine) admit(ctx context.Context) error {
	check := func(withoutCertificate []string) error {
		err := cmp.Or(e.listeners.check(withoutCertificate, e.Claim != nil), e.checkSidecarPorts(), e.checkSuccessor())
		if err != nil || e.Verify == nil {
			return err
		}
		return e.Verify(e.listeners.Addresses())
	}
	err := check(e.client.WithoutCertificate())
	if err == nil || e.listeners.single || e.FallBack == nil || !e.FallBack(ctx, err) {
		return err
	}
	return check(nil) // Verify notices a listener that still waits for a certificate
}

// awaitSuccessor returns true once a new process has taken over, or false if ctx ends.
func (e *engine) awaitSuccessor(ctx context.Context) bool {
	select {
	case limit := <-e.Retire:
		e.retirement.Store(&limit)
		e.listeners.Sockets().Replace()
	case <-e.listeners.Sockets().Replaced():
	case <-ctx.Done():
		return false
	}
	return true
}

// reopenLogs also runs during a drain, which can outlast a rotation.
func (e *engine) reopenLogs(ctx context.Context) {
	retry, reopen := time.Tick(time.Second), e.Reopen
	for {
		select {
		case <-retry:
		case _, open := <-reopen:
			e.logs.Reopen()
			if !open {
				reopen = nil
			}
		case <-ctx.Done():
			return
		}
		_ = e.listeners.RetryLogs() // the error was logged when it first occurred
	}
}

// drain ends the listeners. With announce, they first stay open for MinDrain. The end of stopping cuts a retirement short.
func (e *engine) drain(ctx, stopping context.Context, announce bool) {
	limit := cmp.Or(e.retirement.Load(), &e.DrainTimeout)
	ctx, cancel := context.WithTimeout(ctx, *limit)
	defer cancel()
	defer context.AfterFunc(stopping, func() { lifecycle.Sleep(ctx, e.DrainTimeout); cancel() })()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if announce && e.routes.Sidecar {
			e.outlastApplication(ctx, cancel)
		} else if announce {
			select {
			case <-time.After(e.MinDrain):
			case <-e.listeners.Sockets().Replaced():
			case <-ctx.Done():
			}
		}
		if e.routes.Sidecar {
			e.listeners.Drain(ctx)
		}
		if cut := e.listeners.Shutdown(ctx); cut > 0 {
			e.Log.Warn("closed the connections that remained at the end of the drain", "connections", cut)
		}
	}()
	select {
	case <-e.Force:
		cancel()
		<-done
	case <-done:
	}
}
