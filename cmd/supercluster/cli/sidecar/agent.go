package sidecar

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/spf13/cobra"

	"supercluster/agent"
	"supercluster/agent/data"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
)

// renderer holds the flags of agent.
type renderer struct {
	*session
	templates            []string
	configFile, debounce string
	once, dryRun         bool
	reloadOnStart        bool
	certificate          agent.Certificate
	consul               consulFlags
	// loaded is the result of the first load until the templates take it, because a pipe can be read only once.
	loaded atomic.Pointer[agent.Config]
}

// AgentCommand returns the command that keeps files current.
func AgentCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "agent", Short: "Keep files current from templates, renew workload certificates, or replace the Consul agent of this host",
		Long: `Render files from Go templates over configuration, flags, services and secrets, and keep them current.

A file is replaced atomically, and only if its content has changed. Its reload command then runs with /bin/sh. If a
template fails or no server is reachable, the file stays as it is. SIGHUP rereads the templates and the configuration
file. SIGTERM and SIGINT stop the agent with exit code 0. A reload that has not succeeded runs again at the next start.

The configuration file can also set a mode, a check command and timeouts:

  templates:
    - source: haproxy.cfg.tmpl
      destination: /etc/haproxy/haproxy.cfg
      check: haproxy -c -f "$CANDIDATE"
      reload: systemctl reload haproxy

A template for it:

  {{ range service "web" }}
    server {{ .Name }} {{ .HostPort }} weight {{ .ProxyWeight }}{{ if .Backup }} backup{{ end }}
  {{ end }}
    timeout server {{ keyOrDefault "web/timeout" "30s" }}

A template that uses a secret, as in {{ secret "db/main#password" }}, gives its file the mode 0600. The output of its
commands is discarded, and --dry-run prints placeholders for the values.

With --service and --cert-dir, or a list of certificates in the configuration file, the agent keeps the workload
certificate of a service fresh: cert.pem, key.pem, ca.pem and bundle-map.json. Proxyless gRPC programs read these files.
The credential must be allowed to assume the service.

With --consul, or the section consul in the configuration file, the agent replaces a Consul agent. It serves the Consul
API on 127.0.0.1:8500 and DNS on 127.0.0.1:8600 with this host as the node, loads Consul's service and check definitions,
runs their checks, and answers from a cache while the servers are down. Without that, it opens no port.

See docs/guides/agent.md and docs/guides/consul-agent.md, and docs/reference/templates.md for all functions.`,
		Example: `  supercluster agent --template 'upstream.tmpl:/etc/nginx/conf.d/upstream.conf:nginx -s reload'
  supercluster agent --config agent.yaml --cache-file /var/cache/supercluster-agent.json
  supercluster agent --template app.tmpl:app.conf --dry-run
  supercluster agent --service web --cert-dir /run/web/certs
  supercluster agent --consul --config-dir /etc/consul.d --data-dir /var/lib/supercluster-agent
  supercluster agent --consul --node web-1 --advertise 10.0.0.7 --server n1:8502,n2:8502 --ca ca.pem --token-file agent.token`,
		Args: cli.Args(0, 0),
	}
	r, f := &renderer{session: newSession(a, cmd)}, cmd.Flags()
	f.StringArrayVar(&r.templates, "template", nil, "SOURCE:DESTINATION[:COMMAND] renders a template to a file, and runs the command after each change; repeatable")
	f.StringVar(&r.configFile, "config", "", "YAML or JSON file that lists templates and certificates")
	f.StringVar(&r.certificate.Service, "service", "", "service whose workload certificate the agent keeps in --cert-dir")
	f.StringVar(&r.certificate.Directory, "cert-dir", "", "directory for the certificate, the key and the roots of --service")
	f.StringVar(&r.certificate.Reload.Line, "cert-reload", "", "command to run after the files in --cert-dir have changed; gRPC needs none")
	f.StringVar(&r.debounce, "debounce", "", "MIN[:MAX] renders once nothing has changed for MIN, but at most MAX after a change (default 100ms:1s)")
	f.BoolVar(&r.reloadOnStart, "reload-on-start", false, "run the reload commands once at the start, even if the files are unchanged")
	f.BoolVar(&r.once, "once", false, "update the files, run their commands and exit; the exit code is not 0 if any of that fails")
	f.BoolVar(&r.dryRun, "dry-run", false, "print the output of the templates, with placeholders for secrets, and exit, without replacing files or running commands")
	r.consul.add(cmd)
	cmd.AddCommand(relayCommand(a))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return r.run(cmd) }
	return cmd
}

func (r *renderer) run(cmd *cobra.Command) error {
	if err := r.checkCertificate(cmd); err != nil {
		return err
	}
	if r.dryRun {
		if err := cli.RejectFlags(cmd, "does not apply to --dry-run", "reload-on-start"); err != nil {
			return err
		}
	}
	reread := make(chan os.Signal, 1)
	if r.once || r.dryRun {
		if err := cli.RejectFlags(cmd, "does not apply to --once or --dry-run", "debounce"); err != nil {
			return err
		}
	} else {
		signal.Notify(reread, syscall.SIGHUP)
		defer signal.Stop(reread)
	}
	if err := r.prepare(cmd); err != nil {
		return err
	}
	templates, err := r.chooseModes(cmd)
	if err != nil {
		return err
	}
	ctx := cmd.Context()
	if !templates {
		return r.withClient(func(c *cli.Client, _ *data.Store) error { return r.serveConsul(ctx, c, nil) })
	}
	a, err := agent.New(agent.Options{Load: r.loadTemplates, Log: r.log, Environ: r.environ(), Stdout: os.Stdout, Stderr: os.Stderr})
	if err != nil {
		return err
	}
	return r.withClient(func(c *cli.Client, store *data.Store) error {
		a.UseWorkloads(agent.Workloads{Client: pb.NewWorkloadServiceClient(c.Conn), Tenant: c.Tenant, Namespace: c.Namespace, Timeout: r.app.Flags.Timeout})
		switch {
		case r.dryRun:
			return a.DryRun(ctx, store, r.app.Out)
		case r.once:
			return a.Once(ctx, store)
		case r.consul.enabled:
			return r.serveConsul(ctx, c, func(ctx context.Context) { a.Run(ctx, store, reread) })
		}
		r.log.Info("started")
		a.Run(ctx, store, reread)
		r.log.Info("stopped")
		return nil
	})
}

// chooseModes decides whether the agent serves the Consul API, and reports whether it also keeps files current.
func (r *renderer) chooseModes(cmd *cobra.Command) (templates bool, err error) {
	if err := r.consul.parse(cmd); err != nil {
		return false, err
	}
	if r.once || r.dryRun {
		if r.consul.enabled {
			return false, fault.New(fault.Invalid, "the Consul API cannot be served with --once or --dry-run")
		}
		return true, nil
	}
	c, err := r.load()
	if err != nil {
		return false, err
	}
	r.loaded.Store(&c)
	if r.consul.enabled = r.consul.enabled || c.Consul != nil && !cmd.Flags().Changed("consul"); !r.consul.enabled {
		return true, nil
	}
	if len(c.Templates)+len(c.Certificates) > 0 {
		return true, nil
	}
	return false, cli.RejectFlags(cmd, "applies only to templates", "debounce", "cache-file")
}

// checkCertificate validates the flags that describe a certificate.
func (r *renderer) checkCertificate(cmd *cobra.Command) (err error) {
	c, f := &r.certificate, cmd.Flags()
	switch {
	case !f.Changed("service") && !f.Changed("cert-dir") && !f.Changed("cert-reload"):
		return nil
	case c.Service == "" || c.Directory == "":
		return fault.New(fault.Invalid, "a certificate requires both --service and --cert-dir")
	}
	if err := cli.CheckLocalPath("--cert-dir", c.Directory); err != nil {
		return err
	}
	c.Directory, err = config.Path(c.Directory)
	return err
}

func (r *renderer) loadTemplates() (agent.Config, error) {
	if c := r.loaded.Swap(nil); c != nil {
		return *c, nil
	}
	c, err := r.load()
	if c.Consul != nil && !r.consul.enabled {
		r.log.Warn("the section consul has no effect on this run, which serves no Consul API")
	}
	return c, err
}

// load combines the configuration file and the flags.
func (r *renderer) load() (c agent.Config, err error) {
	c.Debounce = agent.DefaultDebounce
	if r.configFile != "" {
		if c, err = readConfig(r.configFile); err != nil {
			return c, err
		}
	}
	for _, text := range r.templates {
		t, err := agent.ParseTemplate(text)
		if err != nil {
			return c, err
		}
		c.Templates = append(c.Templates, t)
	}
	if r.certificate.Service != "" {
		c.Certificates = append(c.Certificates, r.certificate)
	}
	if r.reloadOnStart {
		if !slices.ContainsFunc(c.Templates, func(t agent.Template) bool { return t.Reload.Line != "" }) &&
			!slices.ContainsFunc(c.Certificates, func(c agent.Certificate) bool { return c.Reload.Line != "" }) {
			return c, fault.Field("--reload-on-start", "requires a template with a reload command")
		}
		for i := range c.Templates {
			c.Templates[i].ReloadOnStart = true
		}
		for i := range c.Certificates {
			c.Certificates[i].ReloadOnStart = true
		}
	}
	if r.debounce != "" {
		c.Debounce, err = agent.ParseDebounce(r.debounce)
	}
	return c, err
}

func readConfig(path string) (c agent.Config, err error) {
	if err := cli.CheckLocalPath("--config", path); err != nil {
		return c, err
	}
	if strings.HasSuffix(path, ".hcl") {
		return c, fault.Field("--config", "must be YAML or JSON, not HCL").WithHint("see docs/guides/agent.md")
	}
	if path, err = config.Path(path); err != nil {
		return c, err
	}
	return agent.ReadConfig(path)
}
