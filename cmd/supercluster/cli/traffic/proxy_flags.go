package traffic

import (
	"cmp"
	"net"
	"path/filepath"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/node/config"
	"supercluster/registry"
	"supercluster/xds/envoyconf"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
	"supercluster/xds/xdsrelay"
)

// bootstrapFlags are the flags that `proxy bootstrap` and `proxy run` share.
type bootstrapFlags struct {
	// grpc and certDir are only flags of `proxy bootstrap`.
	grpc               bool
	certDir            string
	envoy              envoyOptions
	connect, tokenFile string
	meshGateway        bool
	// files are the paths on the proxy's machine.
	files resources.TLS
	// tokenSecret is set by `proxy run`: the file through which it passes the token to Envoy.
	tokenSecret string
	// builtin is set by `proxy run` for the built-in engine.
	builtin bool
	// filesHaveGateway is set by `proxy run` if the gateway comes from --file or --acme.
	filesHaveGateway bool
	// patient is set by `proxy run` if it waits for the records that a controller creates.
	patient bool
	// relay is set by `agent xds`, which receives its settings there instead of a bootstrap.
	relay *xdsrelay.Config
	// instance is the registration of --instance, once checkSidecar has found it.
	instance *pb.Instance
	// savedRegions are the servers of the last run of a built-in proxy.
	savedRegions []resources.RegionServers
	// resolved is envoy with the settings from the servers and the credential, once renderBootstrap has run.
	resolved resources.EnvoyBootstrapOptions
}

func (b *bootstrapFlags) add(f *pflag.FlagSet) {
	f.StringVar(&b.envoy.Listen, "listen", "", "host:port that the proxy listens on")
	f.StringVar(&b.envoy.Gateway, "gateway", "", "gateway whose listeners the proxy serves, instead of --listen")
	f.StringVar(&b.envoy.Service, "service", "", "service whose identity the proxy has in the mesh; implies --role sidecar")
	f.StringVar(&b.envoy.Instance, "instance", "", "instance of --service whose calls the sidecar accepts")
	f.BoolVar(&b.envoy.Transparent, "transparent", false, "accept the connections that \"proxy redirect\" sends to the sidecar, on ports 15001 and 15006")
	f.StringArrayVar(&b.envoy.Upstreams, "upstream", nil, "local TCP port for another service, as SERVICE[.NAMESPACE[.PORTNAME]]=[IP:]PORT; can be repeated")
	f.StringSliceVar(&b.envoy.Uses, "uses", nil, "service that a sidecar with --listen receives at once, as SERVICE[.NAMESPACE]; can be repeated or comma-separated")
	f.StringVar(&b.envoy.Services, "services", "", "which services a sidecar with --listen receives: all, on-demand, or auto, which is on-demand with --uses or in a large namespace (default auto)")
	f.StringVar(&b.envoy.SidecarBind, "sidecar-bind", "", "IP address on which the sidecar port is opened, such as 0.0.0.0 behind NAT (default the instance's address)")
	f.StringVar(&b.envoy.AppAddress, "app-address", "", "IP address at which the sidecar reaches its instance, such as 127.0.0.1 (default the instance's address)")
	f.BoolVar(&b.meshGateway, "mesh-gateway", false, "pass the mutual TLS that other regions send to --listen on to the instances of this region")
	f.StringVar(&b.envoy.Role, "role", "edge", "edge (all routes) or sidecar")
	f.StringVar(&b.envoy.Admin, "admin", "", "host:port of Envoy's admin interface (default a free port on 127.0.0.1)")
	f.Uint32Var(&b.envoy.TrustedHops, "trusted-hops", 0, "number of proxies in front of an edge whose x-forwarded-for and x-forwarded-proto are trusted: 1 behind a load balancer that terminates TLS")
	f.StringArrayVar(&b.envoy.AllowPaths, "allow-path", nil, "directory on the proxy's machine from which it may serve files and error pages, and in which it may use Unix sockets; can be repeated")
	f.StringVar(&b.envoy.Stats, "stats", "", "finest level at which an edge counts requests: routes, services or listeners; fewer statistics use less CPU (default routes)")
	f.DurationVar(&b.envoy.StatsInterval, "stats-interval", 0,
		"time between the proxy's reports of statistics, from 5s to 20s (default 5s, or longer for a sidecar in a region with more than 2,500)")
	f.StringVar(&b.envoy.Zone, "zone", "", "zone of the client")
	f.StringVar(&b.files.Cert, "proxy-cert", "", "path of the client's PEM certificate on the client's machine")
	f.StringVar(&b.files.Key, "proxy-key", "", "PEM file of the certificate's private key")
	f.StringVar(&b.files.CA, "proxy-ca", "", "path of the servers' PEM CA on the client's machine (defaults to --ca)")
	f.StringVar(&b.tokenFile, "proxy-token-file", "", "path of the client's token on the client's machine")
	f.StringVar(&b.connect, "connect", "", "host:port to use instead of the server addresses; a DNS name for all servers lets running gRPC clients switch servers")
}

// check validates the flags without contacting a server.
func (b *bootstrapFlags) check(cmd *cobra.Command) error {
	if (b.files.Cert == "") != (b.files.Key == "") {
		return fault.New(fault.Invalid, "--proxy-cert and --proxy-key must be used together")
	}
	if err := checkTokenFile(b.tokenFile); cli.FlagIsSet(cmd, "proxy-token-file") && err != nil {
		return err
	}
	if err := b.checkMeshGateway(cmd); err != nil {
		return err
	}
	if err := cmp.Or(b.checkService(cmd), b.checkWorkingSet(cmd), b.checkCertDir(cmd), b.checkAllowedPaths(), b.checkStats(cmd), b.checkStatsInterval(cmd)); err != nil {
		return err
	}
	if !b.grpc && !b.filesHaveGateway && b.envoy.Listen == "" && b.envoy.Gateway == "" && b.envoy.Service == "" {
		hint := "specify the host:port that the proxy listens on, or a gateway with --gateway"
		if cmd.Flags().Lookup("grpc") != nil {
			hint += "; for a gRPC client, which needs neither, use --grpc"
		}
		return fault.Field("--listen", "is required").WithHint("%s", hint)
	}
	if _, _, err := net.SplitHostPort(b.connect); b.connect != "" && err != nil {
		return fault.Field("--connect", "%q is not host:port", b.connect)
	}
	return nil
}

// checkStats validates --stats, once the role is known.
func (b *bootstrapFlags) checkStats(cmd *cobra.Command) error {
	const flag = "--stats"
	switch {
	case !cmd.Flags().Changed("stats"):
		return nil
	case b.grpc:
		return fault.Field(flag, "is only valid for Envoy, not with --grpc")
	}
	_, err := resources.ParseStatsLevel(flag, b.envoy.Stats, ir.Role(cmp.Or(b.envoy.Role, string(ir.RoleEdge))))
	return err
}

func (b *bootstrapFlags) checkStatsInterval(cmd *cobra.Command) error {
	const name = "stats-interval"
	if b.grpc || !cmd.Flags().Changed(name) {
		return cli.RejectFlags(cmd, "is only valid for Envoy, not with --grpc", name)
	}
	return resources.CheckStatsInterval("--"+name, b.envoy.StatsInterval)
}

// checkWorkingSet validates --uses and --services, once the role is known.
func (b *bootstrapFlags) checkWorkingSet(cmd *cobra.Command) error {
	o := &b.envoy
	switch {
	case b.grpc:
		return cli.RejectFlags(cmd, "is only valid for Envoy: a gRPC client receives only the services that it calls", "uses", "services")
	case o.Role != string(ir.RoleSidecar):
		return cli.RejectFlags(cmd, "is only valid for a sidecar, which has --service or --role sidecar", "uses", "services")
	case o.Transparent:
		return cli.RejectFlags(cmd, "cannot be used with --transparent, which finds services by their addresses", "listen", "uses", "services")
	case o.Listen == "":
		return cli.RejectFlags(cmd, "requires --listen: without it, a sidecar receives only the services of --upstream", "uses", "services")
	}
	_, err := resources.ParseUses("--uses", o.Uses, registry.DefaultNamespace)
	return cmp.Or(err, resources.CheckServices("--services", o.Services, len(o.Uses) > 0))
}

// checkAllowedPaths validates --allow-path and makes its directories absolute.
func (b *bootstrapFlags) checkAllowedPaths() (err error) {
	const flag = "--allow-path"
	dirs := b.envoy.AllowPaths
	if b.grpc && len(dirs) > 0 {
		return fault.Field(flag, "is only valid for Envoy, not with --grpc")
	}
	for n := range dirs {
		if dirs[n], err = config.Path(dirs[n]); err != nil {
			return err
		}
		if dirs[n], err = filepath.Abs(dirs[n]); err != nil {
			return fault.Field(flag, "%v", err)
		}
	}
	_, err = envoyconf.ParseAllowedPaths(flag, dirs)
	return err
}

// checkMeshGateway rejects the flags that a mesh gateway has no use for, and sets its role.
func (b *bootstrapFlags) checkMeshGateway(cmd *cobra.Command) error {
	const role = string(ir.RoleMeshGateway)
	switch {
	case !b.meshGateway && b.envoy.Role != role:
		return nil
	case cmd.Flags().Changed("role") && b.envoy.Role != role:
		return fault.Field("--role", "cannot be %q with --mesh-gateway", b.envoy.Role).WithHint("omit --role")
	case b.grpc:
		return fault.Field("--mesh-gateway", "is only valid for Envoy, not with --grpc")
	}
	b.envoy.Role = role
	err := cli.RejectFlags(cmd, "is not valid for a mesh gateway, which has no identity and only forwards connections",
		"gateway", "service", "instance", "upstream", "sidecar-bind", "app-address", "trusted-hops", "allow-path", "transparent")
	if err == nil && b.envoy.Listen == "" {
		return fault.Field("--listen", "is required").WithHint("specify where the mesh gateway accepts connections from other regions, such as 0.0.0.0:8443")
	}
	return err
}

// checkService validates --service and the flags that depend on it, and sets the role that it implies.
func (b *bootstrapFlags) checkService(cmd *cobra.Command) error {
	o := &b.envoy
	if o.Service == "" {
		for _, name := range []string{"instance", "upstream", "sidecar-bind", "app-address", "transparent"} {
			if cmd.Flags().Changed(name) {
				return fault.Field("--"+name, "requires --service").WithHint("specify the service that this sidecar belongs to")
			}
		}
		return nil
	}
	if cmd.Flags().Changed("role") && o.Role != "sidecar" {
		return fault.Field("--role", "cannot be %q with --service, which implies --role sidecar", o.Role).
			WithHint("omit --role; to give an edge an identity, use --gateway instead of --service")
	}
	o.Role = "sidecar"
	err := cli.RejectFlags(cmd, "is only valid for an edge proxy, and --service implies --role sidecar", "gateway", "trusted-hops")
	if b.grpc {
		return cmp.Or(err, cli.RejectFlags(cmd, "is only valid for Envoy, not with --grpc", "upstream", "sidecar-bind", "app-address", "transparent"))
	}
	o.IPv4Only = o.Transparent && !hasIPv6(cmd.Context())
	return cmp.Or(err, o.checkPorts(nil))
}
