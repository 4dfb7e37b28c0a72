package traffic

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"supercluster/agent/envoy"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/heapgoal"
	"supercluster/internal/base/lifecycle"
	"supercluster/proxy"
	"supercluster/proxy/standalone"
	"supercluster/xds/resources"
)

const (
	// savedAfter is how long a proxy with a saved configuration waits for the servers before it starts without them.
	savedAfter = time.Second
	// slowStart is when a proxy that is not ready is reported.
	slowStart = 10 * time.Second
)

// builtinRun is one invocation of `proxy run` with the built-in engine.
type builtinRun struct {
	*proxyRun
	// region is nil unless the proxy serves files.
	region   *standalone.Region
	log      *slog.Logger
	notifier *lifecycle.Notifier
	signals  *proxySignals
	reloads  *reloads
	access   proxy.Access
	firewall proxy.Firewall
	// shrink releases the memory that only the start has needed.
	shrink func()
	// required is the number of listeners without which the proxy does not start.
	required int
	// starter is the connection to the `proxy reload` that has started this process, or nil.
	starter *lineConn
	// missingPort describes the port that a sidecar waits for.
	missingPort atomic.Pointer[string]
	// controls is set once the proxy has started.
	controls atomic.Pointer[proxy.Controls]
}

func (r *proxyRun) runBuiltin(cmd *cobra.Command) error {
	shrink := func() {}
	if r.envoy.Service != "" {
		shrink = heapgoal.StartForSidecar()
	} else {
		heapgoal.StartForProxy()
	}
	r.builtin = true
	log := slog.New(slog.NewTextHandler(r.app.Err, &slog.HandlerOptions{Level: r.engine.level}))
	b := &builtinRun{proxyRun: r, log: log, notifier: lifecycle.NewNotifier(os.Getenv, log), signals: watchSignals(), shrink: shrink}
	defer b.signals.stop()
	if err := cmp.Or(b.joinUnit(), b.checkOptions(), b.readPolicyFiles()); err != nil {
		return err
	}
	defer b.startReloads(cmd.Context())()
	if len(r.engine.files) > 0 {
		return b.runFiles(cmd)
	}
	b.notifier.Status("starting: waiting for the servers")
	token, err := r.tokenSource()
	if err != nil {
		return err
	}
	r.tokenSecret = "memory" // keeps the token out of the options, which are saved
	if err := b.findServers(cmd.Context(), token != nil); err != nil {
		return err
	}
	return b.serve(cmd.Context(), proxy.Source{Bootstrap: r.resolved, Token: token, DataDir: r.engine.dataDir})
}

// findServers resolves the options of the proxy. It waits for a server unless --data-dir has those of an earlier run.
func (b *builtinRun) findServers(ctx context.Context, hasToken bool) error {
	saved, ok := proxy.Saved(b.engine.dataDir)
	if !ok {
		_, err := b.awaitBootstrap(ctx)
		return err
	}
	b.savedRegions = append([]resources.RegionServers{{Region: saved.Region, Servers: saved.Servers}}, saved.OtherRegions...)
	return b.app.Connect(func(c *cli.Client) error {
		attempt, cancel := context.WithTimeout(ctx, min(savedAfter, b.app.Flags.Timeout))
		defer cancel()
		_, err := b.generate(attempt, b.app, c, b.id)
		if err == nil || ctx.Err() != nil || attempt.Err() == nil && !client.Temporary(err) {
			return err
		}
		b.app.Remark("warning: no server is available; starting from %s", b.engine.dataDir)
		return b.useSaved(c, saved, hasToken)
	})
}

// useSaved takes from the last run only what a server would have supplied. Everything else follows the current flags.
func (b *builtinRun) useSaved(c *cli.Client, saved resources.EnvoyBootstrapOptions, hasToken bool) error {
	s, err := b.app.Settings()
	if err != nil {
		return err
	}
	who := proxyIdentity{tenant: c.Tenant, namespace: c.Namespace}
	if hasToken {
		who.token = &resources.Token{Secret: b.tokenSecret}
	}
	if c.HasToken && b.tokenFile == "" { // the bindings of the token supplied the defaults
		who.tenant, who.namespace = cmp.Or(who.tenant, saved.Tenant), cmp.Or(who.namespace, saved.Namespace)
	}
	// The region may have moved. Only the first configured server is known to belong to it.
	if own := s.Servers[0]; !slices.Contains(saved.Servers, own) {
		saved.Servers = append(saved.Servers, own)
	}
	region := &pb.MakeBootstrapResponse{Servers: saved.Servers, Region: saved.Region, Tls: saved.TLS != nil || !s.TLS.Empty()}
	_, err = renderBootstrap(b.app, b.id, who, &b.bootstrapFlags, region)
	return err
}

// statusSource names what shows the state of the proxy. One that serves files has no API.
func (b *builtinRun) statusSource() string {
	if b.region != nil {
		return "/status on --admin"
	}
	return "`supercluster proxy status`"
}

// serve runs the proxy until it has drained.
func (b *builtinRun) serve(ctx context.Context, source proxy.Source) error {
	const exitInterrupted = 130
	var reporting sync.WaitGroup
	defer reporting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	slow := time.AfterFunc(slowStart, b.warnNotReady)
	defer slow.Stop()
	source.Version = b.app.Version
	b.restrictIssuers(source.Bootstrap.Tenant, source.Bootstrap.Namespace)
	b.status.server.NotReady("the proxy has no listener yet")
	defer context.AfterFunc(ctx, func() { b.status.server.NotReady("draining") })()
	c := proxy.Config{
		Source: source, Admin: b.envoy.Admin, DrainTimeout: b.config.DrainTimeout, MinDrain: b.config.MinDrain,
		Log: b.log, Force: b.signals.force, Reopen: b.signals.reopen, Access: b.access, Firewall: b.firewall,
		Verify: b.checkListeners, Leave: b.status.server.Leaving(), Retire: b.reloads.retire,
		Started: func(c proxy.Controls) { b.controls.Store(&c) },
		Listening: func(addresses []proxy.Address, admin string) {
			slow.Stop()
			b.printReady(listenersOf(addresses), admin)
			b.shrink()
		},
		Ready: func([]proxy.Address, string) {
			if b.envoy.Service == "" {
				slow.Stop()
			}
			if b.region != nil {
				b.region.Confirm()
			}
			reporting.Go(func() { b.serveUnit(ctx) })
		},
	}
	if b.envoy.Service != "" {
		c.Sidecar = proxy.Sidecar{Missing: b.whyNotReady, OptionalPort: b.patient}
	}
	c.Sidecar.StopsLast, c.Status = b.config.StopsLast, b.status.shared
	if b.starter != nil {
		c.Claim = b.claim
	}
	if b.region != nil {
		c.Files, c.FallBack, c.AddressDir = b.region, b.fallBack, b.engine.dataDir
	}
	err := b.envoy.withFlag(proxy.Run(ctx, c))
	select {
	case <-b.signals.force:
		return cli.ExitCode{Code: exitInterrupted, Err: err}
	default:
		return err
	}
}

func (b *builtinRun) warnNotReady() {
	reason := ""
	if missing := b.missingPort.Load(); missing != nil {
		reason = ": " + *missing
	}
	b.app.Remark("warning: not ready after %v%s; see the log and %s", slowStart, reason, b.statusSource())
}

// whyNotReady implements proxy.Sidecar.Missing.
func (b *builtinRun) whyNotReady(open []proxy.Address, obstacle string) string {
	missing := cmp.Or(obstacle, b.missing(listenersOf(open)))
	if missing != "" {
		b.missingPort.Store(&missing)
		b.status.server.NotReady(missing)
	}
	return missing
}

func listenersOf(addresses []proxy.Address) []envoy.Listener {
	listeners := make([]envoy.Listener, len(addresses))
	for i, a := range addresses {
		listeners[i] = envoy.Listener{Name: a.Name, Address: a.Address}
	}
	return listeners
}

// checkListeners fails if a required listener is not open, and warns if there is none.
func (b *builtinRun) checkListeners(addresses []proxy.Address) error {
	if err := b.engine.acme.checkPorts(addresses); err != nil {
		return err
	}
	open := map[string]bool{}
	for _, a := range addresses {
		open[a.Name] = true
	}
	if len(open) < b.required {
		return fault.New(fault.Conflict, "cannot open %s of gateway %q", cli.CountText(b.required-len(open), "listener"), b.envoy.Gateway).
			WithHint("the log has the reason")
	}
	if len(open) == 0 && b.envoy.Service == "" {
		b.app.Remark("warning: the proxy has no listener yet; check that its gateway exists, and see %s", b.statusSource())
	}
	return nil
}
