package traffic

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry"
	"supercluster/xds/proxystatus"
	"supercluster/xds/resources"
	"supercluster/xds/xdsconn"
	"supercluster/xds/xdsrelay"
)

// writeForRelay writes the bootstrap of a client of `agent xds`. It asks no server, so it needs no credential.
func (b *bootstrapFlags) writeForRelay(cmd *cobra.Command, a *cli.App, id, relay, out string) error {
	err := cmp.Or(
		cli.RejectFlags(cmd, "cannot be used with --relay, which connects to the servers with its own credential",
			"connect", "proxy-cert", "proxy-key", "proxy-ca", "proxy-token-file"),
		cli.RejectFlags(cmd, "is only valid for Envoy, not with --grpc", "listen", "gateway", "admin", "role", "trusted-hops"),
	)
	if err != nil {
		return err
	}
	address, err := xdsrelay.ParseAddress("--relay", relay)
	if err != nil {
		return err
	}
	if strings.HasSuffix(address.Loopback, ":0") {
		return fault.Field("--relay", "has the port 0").WithHint("specify the address in the log of `supercluster agent xds`")
	}
	s, err := a.Settings()
	if err != nil {
		return err
	}
	for _, name := range []string{"server", "token", "token-file", "ca", "cert", "key"} {
		if cli.FlagIsSet(cmd, name) {
			a.Remark("warning: --%s has no effect with --relay; pass it to `supercluster agent xds`", name)
		}
	}
	tenant, namespace := s.Scope()
	data, err := resources.GRPCBootstrap(resources.GRPCBootstrapOptions{
		ID: id, Relay: address.String(), Zone: b.envoy.Zone, Tenant: tenant, Namespace: namespace,
		Service: b.envoy.Service, Instance: b.envoy.Instance, CertDir: b.certDir,
	})
	if err != nil {
		return err
	}
	return writeBootstrap(a, out, data)
}

// RelayConfig finds the servers, the namespace and the credential of `agent xds`, as `proxy run` does for a proxy. It waits until
// a server responds.
func RelayConfig(ctx context.Context, a *cli.App, service string) (config xdsrelay.Config, err error) {
	r := &proxyRun{app: a, bootstrapFlags: bootstrapFlags{grpc: true, envoy: envoyOptions{Service: service}, relay: &config}}
	r.status.server = proxystatus.New(proxystatus.Probes{}) // it is not served
	_, err = r.awaitBootstrap(ctx)
	return config, err
}

// resolveRelay fills b.relay for the region that r describes. It asks c where the credential belongs.
func (b *bootstrapFlags) resolveRelay(ctx context.Context, a *cli.App, c *cli.Client, r *pb.MakeBootstrapResponse) error {
	s, err := a.Settings()
	if err != nil {
		return err
	}
	dialer := xdsconn.Dialer{UserAgent: "supercluster-agent/" + a.Version}
	if dialer.Token, err = a.TokenSource(); err != nil {
		return err
	}
	if !s.TLS.Empty() {
		dialer.TLS = &resources.TLS{CA: s.TLS.CA, Cert: s.TLS.Cert, Key: s.TLS.Key}
	}
	who := proxyIdentity{tenant: c.Tenant, namespace: c.Namespace}
	if dialer.Token != nil || b.envoy.Service != "" {
		self, err := c.RBAC.WhoAmI(ctx, &pb.WhoAmIRequest{})
		if err != nil {
			return err
		}
		who.tenant = cmp.Or(who.tenant, self.GetTenant())
		tenant, namespace := cli.OnlyScope(self.GetRoles(), who.tenant)
		who.tenant, who.namespace = cmp.Or(who.tenant, tenant), cmp.Or(who.namespace, namespace)
	}
	if _, err := b.checkSidecar(ctx, c, who, r); err != nil { // it warns only about an instance
		return err
	}
	own := listedRegions(s.Named())[0]
	own.response = r
	servers := [][]string{b.knownServers(own)}
	for _, other := range b.envoy.OtherRegions {
		servers = append(servers, other.Servers)
	}
	*b.relay = xdsrelay.Config{
		Dialer: dialer, Region: r.GetRegion(), Servers: servers,
		Namespace: registry.NamespaceOf(who.tenant, who.namespace), Service: b.envoy.Service,
	}
	return nil
}
