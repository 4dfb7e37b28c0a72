package traffic

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/secrets/tlsfiles"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

const bootstrapHelp = `Generate a bootstrap configuration for Envoy or, with --grpc, for a gRPC client. It lists every server of the region.
With --server eu=A,us=B, the client uses region us while eu is down; see docs/guides/proxy-failover.md.

The client authenticates with a token that has the role proxy, or with a certificate that the server configuration
lists under proxies. --proxy-token-file, --proxy-cert, --proxy-key and --proxy-ca are the paths of the token, the
certificate, its key and the servers' CA on the client's machine. Envoy reads the token file when it starts.
A gRPC client can only send a JWT, not an API token.

Without these flags, the bootstrap uses the credential of this command: it contains the token itself, or the paths in
--cert and --key.

With --service, Envoy is a sidecar with the identity of that service. It accepts mutual TLS for --instance on the
instance's sidecar port, sends the HTTP and gRPC requests that arrive at --listen, and opens a TCP port for each
--upstream. Its credential must be allowed to assume the service; see "token create --service".

A sidecar with --listen receives the services in --uses at once, and any other on the first request for it. Without
--uses it does so in a large namespace, and otherwise receives all services; --services overrides that.

With --transparent, a sidecar also accepts the connections that "proxy redirect" sends to it, so that its application
needs neither --listen nor --upstream. It uses IPv6 if this machine does; see docs/traffic/transparent-proxying.md.

With --grpc, --service and --cert-dir, a gRPC client or xDS-enabled server uses mutual TLS without a sidecar.
"supercluster agent" keeps its certificate in that directory; see docs/guides/proxyless-mesh.md.

With --grpc and --relay, the client connects to "supercluster agent xds" on its machine, and needs no credential. This
command then asks no server. Give it the tenant, the namespace and the --service of the relay.

Static files, error pages from files and Unix sockets work only in the directories that --allow-path names.

With --stats, an edge keeps fewer statistics and uses less CPU; see docs/traffic/proxies.md.

With --mesh-gateway, Envoy passes connections from other regions to the sidecars of this region without decrypting
them. To make other regions use it, register it as an instance of the service supercluster-mesh-gateway.`

func bootstrapCommand(a *cli.App) *cobra.Command {
	var b bootstrapFlags
	cmd := &cobra.Command{
		Use: "bootstrap ID", Short: "Generate a bootstrap configuration for Envoy or, with --grpc, for a gRPC client",
		Long: bootstrapHelp,
		Example: `  supercluster proxy bootstrap edge-1 --listen 127.0.0.1:10000 > envoy.yaml && envoy -c envoy.yaml
  supercluster proxy bootstrap edge-1 --listen 0.0.0.0:10000 --proxy-cert /etc/envoy/edge-1.pem --proxy-key /etc/envoy/edge-1.key > envoy.yaml
  supercluster proxy bootstrap edge-1 --listen 0.0.0.0:10000 --proxy-token-file /etc/envoy/edge-1.token > envoy.yaml
  supercluster proxy bootstrap edge-1 --gateway edge > envoy.yaml && envoy -c envoy.yaml
  supercluster proxy bootstrap edge-1 --gateway edge --allow-path /var/www > envoy.yaml
  supercluster proxy bootstrap edge-1 --gateway edge --stats services > envoy.yaml
  supercluster proxy bootstrap web-1 --service web --instance web-1 --listen 127.0.0.1:10000 --upstream db=5432 > envoy.yaml
  supercluster proxy bootstrap web-1 --service web --listen 127.0.0.1:10000 --uses cart,prices.billing > envoy.yaml
  supercluster proxy bootstrap mgw-1 --mesh-gateway --listen 0.0.0.0:8443 > envoy.yaml
  supercluster proxy bootstrap --grpc my-client > xds.json && GRPC_XDS_BOOTSTRAP=xds.json my-client xds:///web
  supercluster proxy bootstrap --grpc web-1 --service web --cert-dir /run/web/certs > xds.json
  supercluster proxy bootstrap --grpc my-client --connect supercluster.example:8502 > xds.json
  supercluster proxy bootstrap --grpc my-client --relay unix:/run/web/xds.sock > xds.json`,
		Args: cli.Args(1, 1),
	}
	cmd.Flags().BoolVar(&b.grpc, "grpc", false, "generate JSON for a gRPC client (GRPC_XDS_BOOTSTRAP)")
	cmd.Flags().StringVar(&b.certDir, "cert-dir", "", "with --grpc and --service, the directory on the client's machine in which the agent keeps the certificate")
	relay := cmd.Flags().String("relay", "", "with --grpc, the --listen address of \"supercluster agent xds\", to use instead of the servers")
	out := cmd.Flags().String("out", "", "file to write or replace, which only the current user can read, or - for standard output (default -)")
	b.add(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("relay") && !b.grpc {
			return fault.Field("--relay", "requires --grpc").WithHint("Envoy connects to the servers itself")
		}
		if err := b.check(cmd); err != nil {
			return err
		}
		format := "yaml"
		if b.grpc {
			format = "json"
		}
		if cli.FlagIsSet(cmd, "output") && a.Flags.Output != format {
			a.Remark("warning: --output has no effect on `%s`; this bootstrap is always %s", cmd.CommandPath(), strings.ToUpper(format))
		}
		if cmd.Flags().Changed("relay") {
			return b.writeForRelay(cmd, a, args[0], *relay, *out)
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			data, err := b.generate(ctx, a, c, args[0])
			if err != nil {
				return err
			}
			return writeBootstrap(a, *out, data)
		})
	}
	return cmd
}

// writeBootstrap prints a bootstrap, or replaces a file with it. It can contain a token.
func writeBootstrap(a *cli.App, path string, data []byte) error {
	if path == "" || path == "-" {
		_, err := a.Out.Write(data)
		return cli.WriteError(err)
	}
	if err := cli.CheckLocalPath("--out", path); err != nil {
		return err
	}
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return fault.Field("--out", "%s is not a regular file", path)
	}
	file, err := cli.NewSecretFile(path + "." + rand.Text())
	if err != nil {
		return err
	}
	defer file.Close()
	return file.WriteAs(path, string(data))
}

// generateFrom is generate for a client of the region that r describes. It checks the credential with c.
func (b *bootstrapFlags) generateFrom(
	ctx context.Context, a *cli.App, c *cli.Client, id string, r *pb.MakeBootstrapResponse,
) ([]byte, error) {
	if b.relay != nil {
		return nil, b.resolveRelay(ctx, a, c, r)
	}
	who, err := b.identity(ctx, a, c, id, r.GetTls())
	if err != nil {
		return nil, err
	}
	if r.GetTls() && !c.HasToken && r.GetRole() == access.RoleAnonymous.String() { // the certificate has only the roles of its bindings
		self, err := c.RBAC.WhoAmI(ctx, &pb.WhoAmIRequest{})
		if err != nil {
			return nil, err
		}
		r.Role = strings.Join(b.otherRoles(self.GetRoles()), ", ")
	}
	if b.tokenSecret != "" && who.token != nil {
		who.remarks = followedRemarks(who.remarks, a.TokenOverride(), who.token.Value)
		who.token = &resources.Token{Secret: b.tokenSecret}
	}
	warnings, err := b.checkSidecar(ctx, c, who, r)
	if err != nil {
		return nil, err
	}
	data, err := renderBootstrap(a, id, who, b, r)
	if err != nil {
		return nil, err
	}
	for _, remark := range who.remarks {
		a.Remark("%s", remark)
	}
	for _, warning := range warnings {
		a.Remark("warning: %s", warning)
	}
	return data, nil
}

func renderBootstrap(a *cli.App, id string, who proxyIdentity, b *bootstrapFlags, r *pb.MakeBootstrapResponse) ([]byte, error) {
	s, err := a.Settings()
	if err != nil {
		return nil, err
	}
	files, remark, err := b.tls(s.TLS, r, who.token != nil)
	if err != nil {
		return nil, err
	}
	if remark != "" {
		fmt.Fprintf(a.Err, "warning: %s\n", remark)
	}
	if b.connect != "" {
		r.Servers = []string{b.connect}
	}
	servers := r.GetServers()
	if !b.grpc || b.connect == "" { // the name of a gRPC client has the addresses of all regions
		for _, other := range b.envoy.OtherRegions {
			servers = slices.Concat(servers, other.Servers)
		}
	}
	if who.token != nil && files == nil && slices.ContainsFunc(servers, func(s string) bool { return !client.IsLoopback(s) }) {
		return nil, fault.New(fault.Invalid, "the servers do not use TLS, so a proxy can send a token only to a loopback address").
			WithHint("enable TLS on the servers, or specify a loopback address with --connect")
	}
	if b.grpc {
		return resources.GRPCBootstrap(resources.GRPCBootstrapOptions{
			ID: id, Servers: servers, Region: r.GetRegion(), Zone: b.envoy.Zone, Tenant: who.tenant, Namespace: who.namespace,
			TLS: files, Token: who.token, Failover: len(b.envoy.OtherRegions) > 0,
			Service: b.envoy.Service, Instance: b.envoy.Instance, CertDir: b.certDir,
		})
	}
	options := resources.EnvoyBootstrapOptions(b.envoy)
	options.ID, options.Servers, options.Region = id, r.GetServers(), r.GetRegion()
	options.Tenant, options.Namespace, options.TLS, options.Token = who.tenant, who.namespace, files, who.token
	if options.Role == string(ir.RoleSidecar) {
		options.StatsInterval = cmp.Or(options.StatsInterval, r.GetSidecarStatsInterval().AsDuration())
	}
	b.resolved = options
	data, err := resources.EnvoyBootstrap(options)
	if err == nil && remark != "" {
		data = append([]byte("# "+remark+"\n"), data...)
	}
	return data, err
}

// tls gives the files that a bootstrap names, nil without TLS, and a remark when the key is one that a proxy should not have.
func (b *bootstrapFlags) tls(own tlsfiles.Files, r *pb.MakeBootstrapResponse, hasToken bool) (files *resources.TLS, remark string, err error) {
	if !r.GetTls() {
		if b.files != (resources.TLS{}) {
			return nil, "", fault.New(fault.Invalid, "the servers do not use TLS").WithHint("omit --proxy-cert, --proxy-key and --proxy-ca")
		}
		return nil, "", nil
	}
	if ca := cmp.Or(b.files.CA, own.CA); hasToken && ca != "" {
		return &resources.TLS{CA: ca, Cert: b.files.Cert, Key: b.files.Key}, "", nil
	}
	files = &resources.TLS{CA: cmp.Or(b.files.CA, own.CA), Cert: cmp.Or(b.files.Cert, own.Cert), Key: cmp.Or(b.files.Key, own.Key)}
	if files.CA == "" || files.Cert == "" || files.Key == "" {
		return nil, "", fault.New(fault.Invalid, "the servers require TLS").
			WithHint("specify the client's files with --proxy-ca, --proxy-cert and --proxy-key, or with --proxy-ca and --proxy-token-file")
	}
	if role := r.GetRole(); b.files.Key == "" && role != "" && role != "proxy" { // servers before this field say nothing
		remark = fmt.Sprintf("this bootstrap uses %q, a key with the role %s: specify the proxy's own files with --proxy-cert and --proxy-key", files.Key, role)
	}
	return files, remark, nil
}
