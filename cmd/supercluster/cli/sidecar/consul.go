package sidecar

import (
	"context"
	"log/slog"
	"os"
	"os/signal"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"supercluster/agent"
	"supercluster/agent/consul"
	"supercluster/agent/consul/upstream"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/telemetry"
	"supercluster/node/config"
	"supercluster/secrets/tlsfiles"
)

// consulFlags are the flags with which the agent replaces a Consul agent.
type consulFlags struct {
	agent.Consul
	enabled                           bool
	meta                              []string
	share, leave, scripts, clientAddr bool
}

// configPaths is the value of both --config-dir and --config-file, which apply in the order of the command line.
type configPaths []string

func (p *configPaths) String() string { return strings.Join(*p, ",") }
func (p *configPaths) Type() string   { return "stringArray" }

func (p *configPaths) Set(path string) error {
	*p = append(*p, path)
	return nil
}

func (c *consulFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&c.enabled, "consul", false, "serve the Consul API and DNS for this host; each flag marked (Consul) implies it")
	f.StringVar(&c.Node, "node", "", "(Consul) name of this node, unique in the namespace (default: the host name)")
	f.StringVar(&c.Advertise, "advertise", "", "(Consul) IP address of this node (default: the one that reaches the servers)")
	f.StringArrayVar(&c.meta, "node-meta", nil, "(Consul) KEY:VALUE in the metadata of this node; repeatable")
	f.DurationVar(&c.NodeTTL, "node-ttl", 0, "(Consul) time without a heartbeat after which the node's services are critical (default 15s)")
	f.StringVar(&c.DataDir, "data-dir", "", "(Consul) directory for the node ID and for what the API has registered")
	paths := (*configPaths)(&c.ConfigDirs)
	f.Var(paths, "config-dir", "(Consul) directory with Consul definitions, *.json and *.hcl, or a file; repeatable")
	f.Var(paths, "config-file", "(Consul) Consul definition file in JSON or HCL, or a directory; repeatable")
	f.StringVar(&c.HTTP, "http", "", "(Consul) addresses of the API, separated by spaces, or off (default 127.0.0.1:8500)")
	f.StringVar(&c.DNS, "dns", "", "(Consul) addresses of the DNS server, separated by spaces, or off (default 127.0.0.1:8600)")
	f.BoolVar(&c.clientAddr, "use-client-addr", false, "(Consul) listen on the client_addr and addresses of Consul's files even if they are not on loopback")
	f.StringSliceVar(&c.HTTPServers, "http-server", nil,
		"(Consul) HTTP addresses of the servers, as [REGION=]host:port (default: those that --server lists)")
	f.StringSliceVar(&c.Recursors, "recursor", nil, "(Consul) DNS server for names outside of the domain consul; repeatable")
	f.StringVar(&c.DefaultTokenFile, "default-token-file", "", "(Consul) file with the token for requests and DNS queries that have none")
	f.StringVar(&c.DNSTokenFile, "dns-token-file", "", "(Consul) file with the token for DNS queries (default: the default token)")
	f.BoolVar(&c.share, "share-credentials", false, "(Consul) give requests without a token the agent's own token or certificate")
	f.BoolVar(&c.leave, "leave-on-terminate", true, "(Consul) remove the node from the catalog when the agent stops")
	f.BoolVar(&c.scripts, "enable-local-script-checks", false, "(Consul) run the script checks of definition files; the API can never register one")
	f.IntVar(&c.CacheMiB, "cache-mib", 0, "(Consul) size of the responses that are kept for outages, in MiB (default 64)")
}

// parse completes the settings, and enables the mode if any of them is given.
func (c *consulFlags) parse(cmd *cobra.Command) error {
	f := cmd.Flags()
	if f.Changed("share-credentials") {
		c.ShareCredentials = &c.share
	}
	if f.Changed("enable-local-script-checks") {
		c.LocalScriptChecks = &c.scripts
	}
	if f.Changed("use-client-addr") {
		c.UseClientAddr = &c.clientAddr
	}
	if f.Changed("leave-on-terminate") {
		c.LeaveOnTerminate = &c.leave
	}
	for _, name := range []string{"node", "advertise", "data-dir", "http", "dns", "default-token-file", "dns-token-file", "node-ttl", "cache-mib"} {
		if flag := f.Lookup(name); flag.Changed && flag.Value.String() == flag.DefValue {
			return fault.Field("--"+name, "is empty or zero").WithHint("specify a value, or omit the flag")
		}
	}
	for _, pair := range c.meta {
		at := strings.IndexAny(pair, ":=")
		if at <= 0 {
			return fault.Field("--node-meta", "%q is not KEY:VALUE", pair)
		}
		c.Consul = agent.Consul{NodeMeta: map[string]string{pair[:at]: pair[at+1:]}}.Or(c.Consul)
	}
	given := !reflect.ValueOf(c.Consul).IsZero()
	if given && f.Changed("consul") && !c.enabled {
		return fault.Field("--consul", "is false, but other flags require it")
	}
	c.enabled = c.enabled || given
	return c.expandPaths()
}

func (c *consulFlags) expandPaths() (err error) {
	paths := []*string{&c.DataDir, &c.DefaultTokenFile, &c.DNSTokenFile}
	for i := range c.ConfigDirs {
		paths = append(paths, &c.ConfigDirs[i])
	}
	for _, path := range paths {
		if *path, err = config.Path(*path); err != nil {
			return err
		}
	}
	return nil
}

// loadConsul combines the flags and the section of the configuration file.
func (r *renderer) loadConsul() (agent.Consul, error) {
	c, err := r.load()
	if err != nil || c.Consul == nil {
		return r.consul.Consul, err
	}
	return r.consul.Or(*c.Consul), nil
}

// serveConsul serves the Consul API until ctx ends or the agent leaves. It runs others, which may be nil, for
// the same time.
func (r *renderer) serveConsul(ctx context.Context, c *cli.Client, others func(context.Context)) error {
	reread := make(chan os.Signal, 1)
	signal.Notify(reread, syscall.SIGHUP)
	defer signal.Stop(reread)
	tel, err := telemetry.New(telemetry.Config{Level: r.logLevel, Format: r.logFormat, Output: r.app.Err, NoSpans: true, Version: r.app.Version})
	if err != nil {
		return err
	}
	options, err := r.consulOptions(c, tel)
	if err != nil {
		return err
	}
	a, err := consul.Open(ctx, options)
	if err != nil {
		return err
	}
	defer a.Close()
	ctx, cancel := context.WithCancel(ctx)
	var group errgroup.Group
	group.Go(func() error { return tel.Run(ctx) })
	group.Go(func() error { return tel.ExportMetrics(ctx) })
	if others != nil {
		group.Go(func() error { others(ctx); return nil })
	}
	err = a.Run(ctx, reread, func() {
		group.Go(func() error {
			return lifecycle.NewNotifier(r.app.Getenv, r.log).Run(ctx, func() string { return "serving " + a.HTTPAddress() })
		})
	})
	cancel()
	if waitErr := group.Wait(); err == nil {
		err = waitErr
	}
	return err
}

func (r *renderer) consulOptions(c *cli.Client, tel *telemetry.Telemetry) (o consul.Options, err error) {
	settings, err := r.app.Settings()
	if err != nil {
		return o, err
	}
	servers := upstream.Config{UserAgent: "supercluster-agent/" + r.app.Version, Discover: func(ctx context.Context) ([]string, error) {
		listed, err := c.Cluster.ListServers(ctx, &pb.ListServersRequest{})
		return listed.GetHttpAddresses(), err
	}}
	if region, _, others := failover.ByRegion(settings.Named()); len(others) > 0 {
		servers.Region, servers.DiscoverOthers = region, func(ctx context.Context) []string { return r.httpAddresses(ctx, others) }
	}
	if servers.Token, err = r.app.TokenSource(); err != nil {
		return o, err
	}
	if !settings.TLS.Empty() {
		if servers.TLS, err = tlsfiles.ClientConfig(settings.TLS, time.Now()); err != nil {
			return o, err
		}
	}
	o = consul.Options{
		Load: r.loadConsul, Servers: servers, Routes: settings.Servers, Tenant: c.Tenant, Namespace: c.Namespace,
		Version: r.app.Version, Environ: r.environ(), Log: slog.New(plainErrors{tel.Log().Handler()}), Scrape: tel.Metrics(),
	}
	o.Metrics, err = consul.NewMetrics(tel.Meter("agent"))
	return o, err
}

// httpAddresses asks some servers for the HTTP addresses of their regions.
func (r *renderer) httpAddresses(ctx context.Context, servers []string) []string {
	found := make([][]string, len(servers))
	var calls sync.WaitGroup
	for i, server := range servers {
		calls.Go(func() {
			_ = r.app.AtServers(server).Connect(func(c *cli.Client) error { // the next request that fails over tries again
				c.Remark = func(string, ...any) {}
				listed, err := c.Cluster.ListServers(ctx, &pb.ListServersRequest{})
				found[i] = listed.GetHttpAddresses()
				return err
			})
		})
	}
	calls.Wait()
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(found...))))
}
