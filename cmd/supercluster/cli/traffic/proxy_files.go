package traffic

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/security/redact"
	"supercluster/proxy"
	"supercluster/proxy/standalone"
	"supercluster/registry"
	"supercluster/registry/valid"
	"supercluster/xds/envoyconf"
	"supercluster/xds/resources"
)

// fileDefaults completes the flags of --file.
func (r *proxyRun) fileDefaults(cmd *cobra.Command, hasID bool) error {
	e, given := &r.engine, cmd.Flags().Changed
	if !given("file") {
		return nil
	}
	if !hasID {
		r.id = standalone.DefaultID(e.files)
	}
	// A script that starts a named proxy without a data directory relies on exit code 2. A service must come up.
	e.surviveInvalid = !hasID || e.dataDir != "" || given("acme") ||
		r.app.Getenv("NOTIFY_SOCKET") != "" || r.app.Getenv("STATE_DIRECTORY") != ""
	if !given("data-dir") {
		e.dataDir = standalone.DefaultDataDir(r.app.Getenv, e.files)
	}
	r.filesHaveGateway = !given("listen") && !given("gateway")
	return e.acme.read(cmd, r.app)
}

// embeddedOptions returns the options of a proxy whose server is the embedded region.
func (b *builtinRun) embeddedOptions(in registry.NamespaceKey) resources.EnvoyBootstrapOptions {
	o := resources.EnvoyBootstrapOptions(b.envoy)
	o.ID, o.Servers, o.Region, o.Tenant, o.Namespace = b.id, []string{standalone.Address}, standalone.RegionName, in.Tenant, in.Namespace
	if b.filesHaveGateway && o.Gateway == "" { // the files have not been read yet
		o.Gateway = standalone.SiteGateway
	}
	return o
}

// checkOptions validates the flags by the rules of a bootstrap, without waiting for a server.
func (b *builtinRun) checkOptions() error {
	_, err := resources.EnvoyBootstrap(b.embeddedOptions(registry.NamespaceOf("", "")))
	return err
}

// runFiles implements --file. It takes no setting from the environment or the current context.
func (b *builtinRun) runFiles(cmd *cobra.Command) error {
	in := registry.NamespaceOf(cmd.Flag("tenant").Value.String(), b.app.Flags.Namespace)
	paths, err := envoyconf.ParseAllowedPaths("--allow-path", b.envoy.AllowPaths)
	if err = cmp.Or(err, valid.Label("--tenant", in.Tenant), valid.Label("--namespace", in.Namespace)); err != nil {
		return err
	}
	p := standalone.Proxy{
		ID: b.id, Namespace: in, Gateway: b.envoy.Gateway, LoneGateway: b.filesHaveGateway, Site: b.engine.acme.site,
		Paths: paths, HasSecrets: b.access.Secrets != nil, RuleSets: b.engine.rules.names,
	}
	if p.Site != nil {
		p.Gateway = standalone.SiteGateway
	}
	region, report, err := standalone.New(standalone.Config{
		ReadFile: b.app.ReadFile, Remark: b.app.Remark,
		Paths: b.engine.files, DataDir: b.engine.dataDir, SurviveInvalid: b.engine.surviveInvalid, Proxy: p,
		CheckOnly: b.engine.checkOnly, Reload: b.reloads.files, Reloaded: b.reloaded, Consumers: b.consumers, Log: b.log,
	})
	b.warn(report)
	if b.engine.checkOnly {
		return cmp.Or(err, b.printCheck(report, err))
	}
	if err != nil {
		return err
	}
	b.required, b.envoy.Gateway = report.Listeners, report.Gateway
	b.engine.acme.probePorts(cmd.Context())
	return b.serveRegion(cmd.Context(), region, proxy.Source{Bootstrap: b.embeddedOptions(in), Dial: region.Dial})
}

// serveRegion runs the proxy and its region. The region stops last, so health checks continue during the drain.
func (b *builtinRun) serveRegion(ctx context.Context, region *standalone.Region, source proxy.Source) (err error) {
	regionCtx, stopRegion := context.WithCancel(context.WithoutCancel(ctx))
	ctx, stopProxy := context.WithCancel(ctx)
	defer stopProxy()
	ended := make(chan error, 1)
	go func() {
		err := region.Run(regionCtx)
		if regionCtx.Err() == nil {
			stopProxy()
		}
		ended <- err
	}()
	go func() { // the files and the data directory belong to the new process, and only long connections remain here
		if lifecycle.Await(regionCtx, b.reloads.retired) {
			lifecycle.Sleep(regionCtx, b.config.DrainTimeout)
			stopRegion()
		}
	}()
	select {
	case <-region.Ready():
		b.region = region
		err = b.serve(ctx, source)
	case <-ctx.Done():
	}
	stopRegion()
	return cmp.Or(err, <-ended)
}

// consumers implements standalone.Config.Consumers.
func (b *builtinRun) consumers() []*pb.Consumer {
	if c := b.controls.Load(); c != nil {
		return (*c).Consumers()
	}
	return nil
}

// fallBack implements proxy.Config.FallBack.
func (b *builtinRun) fallBack(ctx context.Context, reason error) bool {
	report, ok := b.region.FallBack(ctx, reason)
	if ok {
		b.required = report.Listeners
	}
	return ok
}

func (b *builtinRun) warn(report standalone.Report) {
	for _, warning := range report.Warnings {
		b.app.Remark("warning: %s", warning)
	}
}

const notReloaded = "not reloaded: the previous configuration is still served"

func (b *builtinRun) reloaded(report standalone.Report, err error) {
	status := "reloaded: " + cli.CountText(report.Documents, "document") + ", " + cli.CountText(report.Changed, "record") + " changed"
	if b.warn(report); err != nil {
		cli.Report(b.app.Err, err)
		status = notReloaded
	}
	b.app.Remark("%s", status)
	if err == nil && len(report.Rejections) > 0 {
		err = errors.New(report.Rejections[0])
	}
	if c := b.controls.Load(); err == nil && c != nil {
		if err = (*c).RetryLogs(); err != nil {
			b.app.Remark("warning: %s", reason(err))
		}
	}
	b.reloads.report(err)
}

// printCheck prints the result of --check. The command also prints the errors on the standard error.
func (b *builtinRun) printCheck(report standalone.Report, err error) error {
	var t cli.Table
	problems := []string{}
	if e, ok := fault.As(err); ok {
		problems = e.Lines(redact.Tokens(errtext.Of(err)))
	} else if err != nil {
		problems = []string{err.Error()}
	} else {
		t.Note("the configuration is valid: %s", cli.CountText(report.Documents, "document"))
	}
	return b.app.PrintPlain(map[string]any{
		"valid": err == nil, "documents": report.Documents, "errors": problems, "warnings": append([]string{}, report.Warnings...),
	}, &t)
}
