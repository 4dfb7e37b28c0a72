package traffic

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"supercluster/agent/envoy"
	"supercluster/agent/launch"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/xds/resources"
)

// proxyRun is one invocation of `proxy run`.
type proxyRun struct {
	bootstrapFlags
	app    *cli.App
	id     string
	config envoy.Config
	engine engineFlags
	status statusFlags

	hasMinDrain bool
}

// defaultMinDrain gives an application that is stopped together with its sidecar time for its last calls.
const defaultMinDrain = 5 * time.Second

const proxyRunHelp = `Run Envoy or the built-in load balancer, and drain it on SIGTERM. The flags include those of "proxy bootstrap".

With --engine builtin, this process is the proxy. It can be an edge, a gateway, a sidecar or a mesh gateway. It keeps
serving while the servers are down, and with --data-dir it can also start without them. A new process with the same ID takes
over its ports. It applies access and waf policies itself. API keys and passwords require a credential with the roles proxy
and authenticator, and logins require --secrets. SIGHUP reloads --secrets and --rules. To choose the engine of a sidecar,
see docs/traffic/sidecars.md.

With --server eu=A,us=B, the proxy uses region us while eu is down; see docs/guides/proxy-failover.md.

With --file, the built-in proxy needs no servers. It serves the documents of "apply" from files and runs their health
checks. It reloads the files when they change or on SIGHUP, and keeps the previous configuration if any document is
invalid or an edit would remove a protection. The ID and --data-dir default to names that derive from the absolute paths
of the files, and --gateway to their only gateway. With --acme, the proxy serves the routes on ports 80 and 443, and
obtains a certificate for each host. That accepts the terms of service of the CA. See docs/getting-started/load-balancer.md.

For Envoy, the command waits for the servers, prints a line when Envoy is ready, and exits with Envoy's exit code.
The bootstrap, the token and the socket of the admin interface are in a directory that only the current user can access.
When a token file changes, the proxy receives the new token.

On SIGTERM or SIGINT, the proxy closes its ports and finishes its requests and TCP connections, for at most --drain-timeout.
A sidecar keeps --listen and --upstream open until it exits, and for at least --min-drain, so that its application can
make its last calls. A second signal stops the proxy at once. SIGUSR1 reopens the access logs.

With --status-listen, the command serves /ready, /live, the --probes of its application, and "proxy drain". It then also
waits for its namespace and permissions, instead of failing.`

func proxyRunCommand(a *cli.App) *cobra.Command {
	r := &proxyRun{app: a}
	cmd := &cobra.Command{
		Use: "run [ID] [-- ENVOY-ARGUMENT...]", Short: "Run Envoy or the built-in load balancer, and drain it on SIGTERM",
		Long: proxyRunHelp,
		Example: `  supercluster proxy run -f lb.yaml --acme ops@example.org
  supercluster proxy run -f lb.yaml --listen 127.0.0.1:10000
  supercluster proxy run lb -f /etc/lb/ --gateway edge --check
  supercluster proxy run edge-1 --engine builtin --gateway edge --data-dir /var/lib/edge-1 --admin 127.0.0.1:9901
  supercluster proxy run db-1 --service db --instance db-1
  supercluster proxy run db-1 --service db --instance db-1 --engine builtin
  supercluster proxy run web-1 --service web --instance web-1 --listen 127.0.0.1:10000 --upstream db=5432 --token-file web.token
  supercluster proxy run web-1 --service web --listen 127.0.0.1:10000 --uses cart,prices.billing
  supercluster proxy run web-1 --service web --instance web-1 --transparent --status-listen :15021
  supercluster proxy run edge-1 --gateway edge --admin 127.0.0.1:9901 -- --concurrency 4 --log-level info`,
		Args: func(cmd *cobra.Command, args []string) error {
			if dash := cmd.ArgsLenAtDash(); dash >= 0 {
				args = args[:dash]
			}
			if cmd.Flags().Changed("file") {
				return cli.Args(0, 1)(cmd, args)
			}
			return cli.Args(1, 1)(cmd, args)
		},
	}
	f := cmd.Flags()
	r.add(f)
	r.engine.add(f)
	r.status.add(f)
	f.Lookup("admin").Usage = "host:port of the admin interface (default none for the built-in proxy, and for Envoy a Unix socket that only the current user can access)"
	f.StringVar(&r.config.Program, "envoy", "envoy", "path of Envoy, or its name on the PATH")
	f.DurationVar(&r.config.DrainTimeout, "drain-timeout", 25*time.Second, "how long to wait for requests and connections after a signal; 0 is no wait")
	f.DurationVar(&r.config.MinDrain, "min-drain", 0, "how long to keep running after a signal even if unused (default 5s for a sidecar with --listen, --upstream or --transparent)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		hasID := len(args) > 0 && cmd.ArgsLenAtDash() != 0
		if hasID {
			r.id, args = args[0], args[1:]
		}
		r.config.Arguments = args
		if err := r.engine.check(cmd, r.envoy.Role, r.config.Arguments); err != nil {
			return err
		}
		if err := r.fileDefaults(cmd, hasID); err != nil {
			return err
		}
		if err := r.check(cmd); err != nil {
			return err
		}
		if r.hasMinDrain = f.Changed("min-drain"); r.hasMinDrain && (r.config.MinDrain < 0 || r.config.MinDrain > r.config.DrainTimeout) {
			return fault.Field("--min-drain", "must be between 0s and --drain-timeout, which is %v", r.config.DrainTimeout)
		}
		if o := &r.envoy; o.Role == "sidecar" && !r.hasMinDrain && (o.Listen != "" || len(o.Upstreams) > 0 || o.Transparent) {
			r.config.MinDrain = defaultMinDrain
		}
		r.config.StopsLast = r.envoy.Role == "sidecar" && r.hasMinDrain && r.config.MinDrain == 0
		stop, err := r.serveStatus(cmd)
		if err != nil {
			return err
		}
		defer stop()
		if r.engine.name == engineBuiltin {
			return r.runBuiltin(cmd)
		}
		if err := envoy.CheckArguments(r.config.Arguments); err != nil {
			return err
		}
		err = r.run(cmd.Context())
		if start := (*launch.StartError)(nil); errors.As(err, &start) {
			return cli.ExitCode{Code: start.Code, Err: start.Err}
		}
		return err
	}
	return cmd
}

func (r *proxyRun) run(ctx context.Context) (err error) {
	const exitNotFound = 127
	c := &r.config
	if c.Program, err = envoy.Find(c.Program); err != nil {
		if e, ok := fault.As(err); ok {
			err = e.WithHint("use --engine builtin, which needs no other program; or %s", e.Hint)
		}
		return cli.ExitCode{Code: exitNotFound, Err: err}
	}
	if c.Dir, err = envoy.NewDir(); err != nil {
		return err
	}
	defer func() { _ = c.Dir.Remove() }() // nobody else can read what remains
	if r.tokenSecret = c.Dir.TokenSecret(); r.envoy.Admin == "" {
		r.envoy.AdminSocket = c.Dir.AdminSocket()
	}
	r.envoy.TLSSecrets = resources.TLSSecrets{CA: c.Dir.CASecret(), Certificate: c.Dir.CertificateSecret()}
	token, err := r.tokenSource()
	if err != nil {
		return err
	}
	var slow bool
	if r.envoy.CapBackoff, slow = inspectKernel(os.ReadFile); slow {
		r.app.Remark("warning: on this kernel, a call to a TCP service or a sidecar whose host has vanished can wait for minutes: " +
			"set the sysctl net.ipv4.tcp_retries2 to 6, or use Linux 6.15 or later")
	}
	if c.Bootstrap, err = r.awaitBootstrap(ctx); err != nil {
		return err
	}
	c.Sidecar, c.Mesh, c.Transparent = r.envoy.Role == "sidecar", r.envoy.Service != "", r.envoy.Transparent
	if err := checkFree(ctx, r.envoy.adminPort()); err != nil {
		return cli.ExitCode{Code: 1, Err: err} // the code with which Envoy would exit
	}
	if c.Mesh {
		if err := r.envoy.checkFree(ctx, r.instance); err != nil {
			return err
		}
	}
	stop, err := r.followCredentials(ctx, token)
	if err != nil {
		return err
	}
	defer stop()
	c.Missing, c.Ready, c.Remark = r.missing, r.printReady, r.app.Remark
	c.Leave, c.NotReady = r.status.server.Leaving(), r.status.server.NotReady
	c.OptionalPort = r.envoy.Instance != "" && r.patient && !r.envoy.Transparent
	if r.status.listen != "" {
		c.Hung = r.status.server.SetHung
	}
	code, err := envoy.Run(ctx, c)
	if err == nil && code != 0 {
		return cli.ExitCode{Code: code}
	}
	return err
}

// inspectKernel reports whether Envoy can cap the backoff of TCP retransmissions, or else whether the
// kernel is known to retransmit for minutes.
func inspectKernel(read func(path string) ([]byte, error)) (canCap, slow bool) {
	const tolerable = 8 // about 100 s
	if _, err := read(resources.BackoffSysctl); err == nil {
		return true, false
	}
	text, _ := read("/proc/sys/net/ipv4/tcp_retries2") // only Linux has it
	retries, err := strconv.Atoi(strings.TrimSpace(string(text)))
	return false, err == nil && retries > tolerable
}

// tokenSource returns the token that Envoy sends, or nil if it has none. The token of
// --proxy-token-file also serves this command, unless that has its own.
func (r *proxyRun) tokenSource() (client.TokenSource, error) {
	own, err := r.app.TokenSource()
	switch {
	case err != nil || r.tokenFile == "" && r.files.Cert != "":
		return nil, err
	case r.tokenFile == "":
		return own, nil
	}
	source := client.TokenFile(r.tokenFile)
	token, err := source()
	if err == nil && own == nil {
		r.app = r.app.WithToken(token)
	}
	return source, err
}

// missing describes a port that the flags ask for and that the proxy has not opened, or returns "".
func (r *proxyRun) missing(listeners []envoy.Listener) string {
	ports, _ := r.envoy.outboundPorts() // the flags were validated
	for _, p := range ports {
		if !slices.ContainsFunc(listeners, func(l envoy.Listener) bool {
			addr, err := netip.ParseAddrPort(l.Address)
			return err == nil && p.overlaps(boundPort{addr: addr})
		}) {
			if strings.HasPrefix(p.owner, "--upstream ") {
				return p.owner + " is not open (a service of another namespace needs an intention that allows this one, or a credential for that namespace)"
			}
			return p.owner + " is not open"
		}
	}
	for _, p := range r.envoy.redirectPorts() {
		if !slices.ContainsFunc(listeners, func(l envoy.Listener) bool { return strings.HasSuffix(l.Address, fmt.Sprint(":", p.addr.Port())) }) {
			return fmt.Sprintf("port %d of --transparent is not open", p.addr.Port())
		}
	}
	if r.envoy.Transparent || r.patient && r.envoy.Instance != "" && r.instance.GetSidecarPort() == 0 {
		return "" // the instance of a Job or a client may never be registered
	}
	if r.envoy.Instance != "" && !slices.ContainsFunc(listeners, func(l envoy.Listener) bool { return strings.HasPrefix(l.Name, "inbound.") }) {
		return fmt.Sprintf("the sidecar port of %s/%s is not open, or the instance is not registered with one", r.envoy.Service, r.envoy.Instance)
	}
	if len(listeners) == 0 {
		return "Envoy has no listener"
	}
	return ""
}

func (r *proxyRun) printReady(listeners []envoy.Listener, admin string) {
	r.status.server.Ready()
	var addresses []string
	for _, l := range listeners {
		addresses = append(addresses, l.Address)
	}
	slices.Sort(addresses)
	var t cli.Table
	where := strings.Join(slices.Compact(addresses), ", ")
	if admin != "" {
		where += ", admin interface at " + admin
	}
	t.Note("proxy %s is ready: listening on %s", r.id, where)
	// The proxy keeps running if nobody reads this; the command reports a write error when it ends.
	_ = r.app.PrintPlain(map[string]any{"id": r.id, "ready": true, "listeners": listeners, "admin": admin}, &t)
}
