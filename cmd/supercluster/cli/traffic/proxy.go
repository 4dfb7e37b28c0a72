package traffic

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/registry/workload"
	"supercluster/xds/resources"
)

// ProxyCommand returns the `proxy` command.
func ProxyCommand(a *cli.App) *cobra.Command {
	return cli.Group("proxy", "Run, bootstrap and inspect proxies and gRPC clients that use xDS",
		"  supercluster proxy bootstrap edge-1 --listen 127.0.0.1:10000 > envoy.yaml && envoy -c envoy.yaml\n  supercluster proxy status",
		bootstrapCommand(a), proxyRunCommand(a), proxyRedirectCommand(a), proxyDrainCommand(a), proxyInstallCommand(a),
		proxyReloadCommand(a), proxyListCommand(a), proxyStatusCommand(a))
}

func proxyListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the clients connected to any node",
		Example: "  supercluster proxy list", Args: cli.Args(0, 0),
	}
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		all, err := c.ListProxies(ctx)
		if err != nil {
			return err
		}
		return cli.PrintList(a, all, func(t *cli.Table) {
			t.Header = []string{"PROXY", "CLIENT", "ROLE", "PROTOCOL", "NODE", "ADDRESS", "CONNECTED", "STATE"}
			inMesh := slices.ContainsFunc(all, func(p *pb.Proxy) bool { return p.GetIdentity() != "" })
			if inMesh {
				t.Header = append(t.Header, "IDENTITY")
			}
			for _, p := range all {
				row := []string{p.GetId(), p.GetClient(), p.GetRole(), p.GetProtocol(), p.GetNode(), p.GetAddress(), cli.TimeText(p.GetConnected()), proxyState(p)}
				if inMesh {
					row = append(row, shortIdentity(p.GetIdentity()))
				}
				t.Add(row...)
			}
		})
	})
}

// shortIdentity writes a SPIFFE ID like the source of an intention.
func shortIdentity(id string) string {
	if _, n, ok := workload.ParseID(id); ok {
		return n.Tenant + "/" + n.Namespace + "/" + n.Short()
	}
	return cli.OrDash(id)
}

// identityText says what a proxy is in the mesh.
func identityText(p *pb.Proxy) string {
	text := p.GetId() + " has the identity " + p.GetIdentity()
	if p.GetInstance() != "" {
		text += " and serves instance " + p.GetInstance()
	}
	if p.GetTransparent() {
		text += "; it is transparent"
	}
	if p.GetCertificateExpires() != nil {
		text += "; its certificate expires at " + cli.TimeText(p.GetCertificateExpires())
	}
	return text
}

// workingSetText says which services a sidecar receives.
func workingSetText(p *pb.Proxy) string {
	w := p.GetWorkingSet()
	if w.GetMode() == resources.ServicesAll {
		return fmt.Sprintf("%s receives all services (hosts: %d, clusters: %d)", p.GetId(), w.GetHosts(), w.GetClusters())
	}
	return fmt.Sprintf("%s loads services on demand (hosts: %d of %d, clusters: %d, declared services: %d)",
		p.GetId(), w.GetHosts(), w.GetAvailableHosts(), w.GetClusters(), len(w.GetUses()))
}

// proxyState is the worst state of the types of a proxy.
func proxyState(p *pb.Proxy) string {
	state := "ACK"
	for _, t := range p.GetTypes() {
		switch typeState(t) {
		case "NACK":
			return "NACK"
		case "pending":
			state = "pending"
		}
	}
	return state
}

func typeState(t *pb.ProxyType) string {
	switch {
	case t.GetNack() != "":
		return "NACK"
	case t.GetPending():
		return "pending"
	case t.GetVersionAcked() == "":
		return "-"
	default:
		return "ACK"
	}
}

func proxyStatusCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "status [ID]", Short: "Show the versions sent to, acknowledged by and rejected by each client, by resource type",
		Long: `Show the versions sent to, acknowledged by and rejected by each client, by resource type.

On a terminal, the list starts with a summary and the clients that have problems, and ends after 20 clients.
A pipe, a file and -o json get all of them.`,
		Example: "  supercluster proxy status\n  supercluster proxy status edge-1 -o json", Args: cli.Args(0, 1),
	}
	watch := cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.Poll(cmd, *watch, func(ctx context.Context, c *cli.Client) error {
			all, err := listOrGet(ctx, c, args)
			if err != nil {
				return err
			}
			show := proxyTable
			if len(args) == 0 && a.OutputIsTerminal() {
				show = proxyOverview
			}
			return cli.PrintList(a, all, func(t *cli.Table) { show(t, all) })
		})
	}
	return cmd
}

func listOrGet(ctx context.Context, c *cli.Client, args []string) ([]*pb.Proxy, error) {
	if len(args) == 0 {
		return c.ListProxies(ctx)
	}
	r, err := c.Proxies.GetProxy(ctx, &pb.GetProxyRequest{Id: args[0]})
	return r.GetProxies(), err
}

func proxyTable(t *cli.Table, all []*pb.Proxy) {
	t.Header = []string{"PROXY", "NODE", "TYPE", "NAMES", "STATE", "SENT", "ACKED", "AGE", "NACKS"}
	said := map[string]bool{} // what is held back is so for many proxies
	for _, p := range all {
		for _, x := range p.GetTypes() {
			names := fmt.Sprint(x.GetSubscribed())
			if x.GetWildcard() {
				names = "*"
			}
			t.Add(p.GetId(), p.GetNode(), x.GetType(), names, typeState(x), cli.OrDash(x.GetVersionSent()), cli.OrDash(x.GetVersionAcked()),
				cli.AgeText(x.GetAckedAge()), fmt.Sprint(x.GetNacks()))
			if x.GetNack() != "" {
				t.Note("%s rejected %s at %s: %s", p.GetId(), x.GetType(), cli.TimeText(x.GetNackTime()), strings.Join(strings.Fields(x.GetNack()), " "))
			}
			for _, h := range x.GetHeldBack() {
				if text := heldBackText(h); !said[text] {
					said[text] = true
					t.Note("%s", text)
				}
			}
		}
		if p.GetGuestFrom() != "" {
			t.Note("%s is a guest from region %s, and returns when that region has recovered", p.GetId(), p.GetGuestFrom())
		}
		if p.GetIdentity() != "" {
			t.Note("%s", identityText(p))
		}
		if p.GetWorkingSet() != nil {
			t.Note("%s", workingSetText(p))
		}
		for _, warning := range p.GetWarnings() {
			t.Note("%s: %s", proxyText(p), warning)
		}
	}
	if len(all) == 0 {
		t.Note("no clients are connected")
	}
}

// proxyText names a proxy, with its version if that is known.
func proxyText(p *pb.Proxy) string {
	if p.GetVersion() == "" {
		return p.GetId()
	}
	if p.GetClient() == resources.BuiltinClient {
		return fmt.Sprintf("%s (built-in proxy %s)", p.GetId(), p.GetVersion())
	}
	return fmt.Sprintf("%s (Envoy %s)", p.GetId(), p.GetVersion())
}

// heldBackText says which version of a resource clients do not get, and why.
func heldBackText(h *pb.TrafficRejection) string {
	from := ""
	if h.GetRecord() != "" {
		from = ", probably because of " + h.GetRecord()
	}
	return fmt.Sprintf("%s %s is held back on %s: %s rejected the latest version%s, so clients receive the previous version", h.GetType(), h.GetResource(), h.GetNode(), h.GetProxy(), from)
}
