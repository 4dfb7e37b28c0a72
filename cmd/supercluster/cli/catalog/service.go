package catalog

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// ServiceCommand returns the `service` command.
func ServiceCommand(a *cli.App) *cobra.Command {
	watched := []pb.Kind{pb.Kind_KIND_SERVICE, pb.Kind_KIND_INSTANCE, pb.Kind_KIND_CHECK, pb.Kind_KIND_CHECK_STATUS, pb.Kind_KIND_SUMMARY}
	watch := a.WatchCommand("watch [SERVICE]", "Watch services, instances, health and summaries for changes",
		"  supercluster service watch web\n  supercluster service watch -A\n  supercluster service watch -o json --from-revision 100", watched,
		func(name, service string) bool { return name == service || strings.HasPrefix(name, service+"/") })
	return cli.Group("service", "Manage services and their instances",
		"  supercluster service register web --address 127.0.0.1 --port 9001 --check http:/healthz\n  supercluster service list",
		registerCommand(a), deregisterCommand(a), maintenanceCommand(a), heartbeatCommand(a), servicePutCommand(a), serviceDeleteCommand(a),
		serviceListCommand(a), serviceGetCommand(a), watch)
}

// registration holds the flags of `service register`.
type registration struct {
	instance pb.Instance
	ports    map[string]int
	checks   []string
	options  checkOptions
	probes   probeFlags
	after    time.Duration // critical for so long, it is removed
	message  *string
	patch    *cli.Patch
}

func registerCommand(a *cli.App) *cobra.Command {
	var r registration
	cmd := &cobra.Command{
		Use: "register SERVICE", Short: "Register an instance of a service, or change a registered one",
		Long: "Register an instance of a service. Its ID identifies it. --tag and --check replace all tags and all checks." + cli.PatchHelp,
		Example: `  supercluster service register web --address 127.0.0.1 --port 9001 --check http:/healthz
  supercluster service register db --id db-1 --address 10.0.0.7 --port 5432 --zone a --tag primary --meta version=17 --check tcp
  supercluster service register api --address 10.0.0.8 --port 8080 --check http://:9090/ready --check-method POST --check-header 'X-Probe: deep'
  supercluster service register rpc --address 10.0.0.9 --port 8443 --check grpc --check-tls --check alias:db/db-1
  supercluster service register web --address 10.0.0.10 --port 9001 --backup --check http:/ --check-expect-status 200-399
  supercluster service register app --address unix:/run/app/http.sock`,
		Args: cli.Args(1, 1),
	}
	f := cmd.Flags()
	f.StringVar(&r.instance.Address, "address", "", "IP address or host name of the instance, or unix:PATH for a socket on the machine of each proxy")
	f.Uint32Var(&r.instance.Port, "port", 0, "port of the instance")
	f.StringToIntVar(&r.ports, "named-port", nil, "additional port as NAME=PORT")
	f.StringVar(&r.instance.Id, "id", "", "instance ID, unique within the service (default <address>-<port>)")
	f.StringVar(&r.instance.Zone, "zone", "", "zone")
	f.Uint32Var(&r.instance.Weight, "weight", 0, "relative traffic weight, 1 to 65535 (default 100)")
	f.BoolVar(&r.instance.Backup, "backup", false, "send traffic to the instance only while no primary instance in its region is healthy")
	f.Uint32Var(&r.instance.BackupOrder, "backup-order", 0, "order among backups, 0 to 15: only the healthy ones with the lowest value receive traffic")
	f.Uint32Var(&r.instance.SidecarPort, "sidecar-port", 0, "port on which the sidecar of the instance accepts calls from the mesh, such as 21000")
	f.BoolVar(&r.instance.Proxyless, "proxyless", false, "the instance is an xDS-enabled gRPC server that terminates mutual TLS itself")
	f.StringArrayVar(&r.instance.Tags, "tag", nil, "tag; can be repeated")
	f.Var(cli.PairsFlag(&r.instance.Metadata), "meta", "metadata as KEY=VALUE; can be repeated")
	f.StringArrayVar(&r.checks, "check", nil, "health check: "+checkForms+"; can be repeated")
	f.DurationVar(&r.options.interval, "check-interval", 0, "interval between probes (default 2s)")
	f.DurationVar(&r.options.timeout, "check-timeout", 0, "timeout of each probe (default 1s)")
	f.Uint32Var(&r.options.rise, "check-rise", 0, "consecutive successes before a check is passing (default 1)")
	f.Uint32Var(&r.options.fall, "check-fall", 0, "consecutive failures before a check is critical (default 3)")
	f.Uint32Var(&r.options.warn, "check-warn", 0, "consecutive failures before a check is warning, fewer than --check-fall (default never)")
	r.probes.add(f)
	f.DurationVar(&r.after, "deregister-after", 0, "deregister the instance after it has been critical for this long (default never)")
	r.message, r.patch = cli.MessageFlag(cmd), instancePatch(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return registerInstance(a, cmd, args[0], &r) }
	return cmd
}

// checkEndpoint rejects a port in --address and a missing --port. The server validates the values.
func checkEndpoint(cmd *cobra.Command, address string) error {
	if both, err := netip.ParseAddrPort(address); err == nil {
		return fault.Field("--address", "%q includes a port", address).WithHint("use --address %s --port %d", both.Addr(), both.Port())
	}
	if address != "" && !valid.IsSocket(address) && !cmd.Flags().Changed("port") {
		return fault.Field("--port", "is required").WithHint("specify the port that the instance listens on")
	}
	return nil
}

func registerInstance(a *cli.App, cmd *cobra.Command, service string, r *registration) error {
	if err := cmp.Or(checkEndpoint(cmd, r.instance.GetAddress()), requireCheck(cmd)); err != nil {
		return err
	}
	checks, err := parseChecks(r.instance.GetAddress(), r.checks, r.options)
	if err != nil {
		return err
	}
	if err := cmp.Or(r.options.used(checks), r.probes.apply(a, checks)); err != nil {
		return err
	}
	for name, port := range r.ports {
		if port < 1 || port > 65535 {
			return fault.Field("--named-port", "%s: port %d is not between 1 and 65535", name, port)
		}
		if r.instance.Ports == nil {
			r.instance.Ports = map[string]uint32{}
		}
		r.instance.Ports[name] = uint32(port)
	}
	return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		options, err := c.WriteOptions(ctx, *r.message)
		if err != nil {
			return err
		}
		in := &r.instance
		in.Tenant, in.Namespace, in.Service, in.Checks = c.Tenant, c.Namespace, service, checks
		in.DeregisterAfter = cli.OptionalDuration(r.after)
		if in, err = patchedInstance(ctx, c, r.patch, in); err != nil {
			return err
		}
		if r.after != 0 && len(in.GetChecks()) == 0 {
			a.Remark("warning: --deregister-after has no effect: an instance without --check is never critical")
		}
		answer, err := c.Registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: in, Options: options})
		if cli.IsReusedID(err) {
			answer, err = c.Registry.RegisterInstance(ctx, &pb.RegisterInstanceRequest{Instance: &r.instance, Options: options})
		}
		if err != nil {
			return r.patch.Explain(err)
		}
		warnOfProtocol(ctx, a, c, in)
		return a.Print(answer, func(t *cli.Table) {
			got := answer.GetInstance()
			t.Note("registered %s/%s at %s, revision %d", service, got.GetId(), hostPort(got.GetAddress(), got.GetPort()), answer.GetHeader().GetRevision())
		})
	})
}

func deregisterCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "deregister SERVICE ID", Short: "Deregister an instance, optionally draining it first",
		Example: "  supercluster service deregister web 127.0.0.1-9001 --drain 30s", Args: cli.Args(2, 2),
	}
	drain := cmd.Flags().Duration("drain", 0, "send the instance no new requests for this long before removing it")
	message := cli.MessageFlag(cmd)
	return a.WriteCommand(cmd, message, func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		r, err := c.Registry.DeregisterInstance(ctx, &pb.DeregisterInstanceRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Service: args[0], Id: args[1], Drain: cli.OptionalDuration(*drain), Options: options,
		})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) {
			if *drain > 0 {
				t.Note("%s/%s is draining and will be removed in %v", args[0], args[1], *drain)
				return
			}
			t.Note("deregistered %s/%s", args[0], args[1])
		})
	})
}

func serviceDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete SERVICE", Short: "Delete the definition of a service and keep its instances", Example: "  supercluster service delete api", Args: cli.Args(1, 1),
	}
	expect, message := cli.RevisionFlag(cmd), cli.MessageFlag(cmd)
	return a.WriteCommand(cmd, message, func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		r, err := c.Registry.DeleteService(ctx, &pb.DeleteServiceRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0], ExpectRevision: *expect, Options: options,
		})
		if err != nil {
			return err
		}
		a.Warn("service", args[0], r.GetWarnings())
		return a.Print(r, func(t *cli.Table) { t.Note("definition of service %s deleted", args[0]) })
	})
}

func serviceGetCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "get SERVICE", Short: "Show a service, its instances and the summaries from other regions", Example: "  supercluster service get web -o yaml --watch", Args: cli.Args(1, 1)}
	watch := cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Show(cmd, *watch, pb.Kind_KIND_UNSPECIFIED, args[0], func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			r, err := getService(ctx, c, args[0])
			if err != nil {
				return nil, err
			}
			return r.GetHeader(), printService(a, r)
		})
	}
	return cmd
}

// getService reads a service with all pages of its instances. The header is that of the first page,
// so that a watch from there misses nothing.
func getService(ctx context.Context, c *cli.Client, name string) (*pb.GetServiceResponse, error) {
	instances, whole, err := cli.ListAll(ctx, c.Registry.GetService, &pb.GetServiceRequest{
		Read: c.Read, Tenant: c.Tenant, Namespace: c.Namespace, Name: name, PageSize: 5000,
	}, (*pb.GetServiceResponse).GetInstances)
	if err != nil {
		return nil, err
	}
	whole.Instances, whole.NextPageToken = instances, ""
	return whole, nil
}

func serviceTable(t *cli.Table, r *pb.GetServiceResponse) {
	t.Header = []string{"INSTANCE", "ADDRESS", "REGION", "ZONE", "WEIGHT", "HEALTH", "TAGS", "METADATA", "CHECKS"}
	var sidecars []uint32
	for _, in := range r.GetInstances() {
		sidecars = append(sidecars, in.GetSidecarPort())
		t.Add(in.GetId(), hostPort(in.GetAddress(), in.GetPort()), in.GetRegion(), cli.OrDash(in.GetZone()), fmt.Sprint(in.GetWeight()), instanceHealth(in),
			cli.OrDash(strings.Join(in.GetTags(), ",")), cli.OrDash(cli.MapText(in.GetMetadata())), cli.OrDash(checksText(in)))
	}
	s := r.GetService()
	t.Note("")
	addSidecarColumn(t, sidecars)
	addOriginColumn(t, r.GetInstances())
	if r.GetDefined() {
		t.Note("service %s, protocol %s, defined at revision %d", s.GetName(), cli.ProtocolText(s.GetProtocol()), cli.HomeRevision(s))
	} else {
		t.Note("service %s, protocol %s (not defined: using defaults)", s.GetName(), cli.ProtocolText(s.GetProtocol()))
	}
	if s.GetPrivateConnections() {
		t.Note("private connections: clients never share a connection to an instance")
	}
	if s.GetFailClosed() {
		t.Note("fail-closed: clients receive no endpoints when no instance is healthy")
	}
	if s.GetTls() != nil {
		t.Note("%s", policy.TLSText(s.GetTls()))
	}
	if version := s.GetProxyProtocol(); version != pb.ProxyProtocol_PROXY_PROTOCOL_UNSPECIFIED {
		t.Note("proxies send a PROXY protocol header of version %d", version.Number())
	}
	for _, p := range s.GetPorts() {
		t.Note("port %s %d, protocol %s", p.GetName(), p.GetPort(), cli.ProtocolText(p.GetProtocol()))
	}
}

// joined shows a list in one cell.
func joined(list []string) string { return cli.OrDash(strings.Join(list, ",")) }

func instanceHealth(in *pb.Instance) string {
	if _, on := maintenanceOf(in); on {
		return "maintenance"
	}
	if in.GetDraining() {
		return "draining"
	}
	if in.GetBackup() {
		return fmt.Sprintf("%s (backup %d)", cli.HealthText(in.GetHealth()), in.GetBackupOrder())
	}
	return cli.HealthText(in.GetHealth())
}

// checksText shows each check with its health, and why it is not passing.
func checksText(in *pb.Instance) string {
	var all []string
	for _, c := range in.GetChecks() {
		text := c.GetId()
		i := slices.IndexFunc(in.GetCheckStatus(), func(s *pb.CheckStatus) bool { return s.GetCheckId() == c.GetId() })
		if i >= 0 {
			s := in.GetCheckStatus()[i]
			text += " " + cli.HealthText(s.GetHealth())
			if s.GetHealth() != pb.Health_HEALTH_PASSING && s.GetOutput() != "" {
				text += " (" + strings.Join(strings.Fields(s.GetOutput()), " ") + ")"
			}
		}
		if c.GetType() == pb.CheckType_CHECK_TYPE_MAINTENANCE {
			text = strings.Replace(text, c.GetId()+" critical", "maintenance", 1)
		}
		all = append(all, text)
	}
	own := slices.ContainsFunc(in.GetCheckStatus(), func(s *pb.CheckStatus) bool { return s.GetHealth() >= in.GetHealth() })
	if !own && in.GetNode() != "" && in.GetHealth() > pb.Health_HEALTH_PASSING {
		all = append(all, "node "+in.GetNode()+" "+cli.HealthText(in.GetHealth()))
	}
	return strings.Join(all, "; ")
}

func hostPort(address string, port uint32) string {
	if port == 0 {
		return address
	}
	if strings.Contains(address, ":") {
		return fmt.Sprintf("[%s]:%d", address, port)
	}
	return fmt.Sprintf("%s:%d", address, port)
}
