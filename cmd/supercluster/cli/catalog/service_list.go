package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

func serviceListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [SERVICE...]", Short: "List services with the health of their instances", Args: cobra.ArbitraryArgs,
		Example: `  supercluster service list --tag v1 --watch
  supercluster service list -A --health critical,warning
  supercluster service list --name cart --count`,
	}
	req := &pb.ListServicesRequest{PageSize: cli.PageSize}
	f := cmd.Flags()
	f.StringVar(&req.Tag, "tag", "", "list only services that have an instance with this tag")
	f.StringVar(&req.NameContains, "name", "", "list only services whose name contains this text")
	health := f.StringSlice("health", nil, "list only services in these states: passing (every instance), critical (every instance), warning (any other mix) or empty (no instances)")
	count := f.Bool("count", false, "print only the number of services, in total and by health")
	all, watch := cli.AllNamespacesFlag(cmd), cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if err := cli.CheckAllNamespaces(cmd, *all); err != nil {
			return err
		}
		if req.Health, err = parseServiceHealth(*health); err != nil {
			return err
		}
		if *count && len(req.GetHealth()) > 0 {
			return fault.Field("--count", "cannot be combined with --health").WithHint("omit --health: the counts cover every state")
		}
		req.Names, req.AllNamespaces = args, *all
		view := func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			req.Read, req.Tenant, req.Namespace = c.Read, c.Tenant, c.NamespaceUnless(*all)
			list := c.Registry.ListServices
			if *count {
				return countServices(ctx, a, list, req)
			}
			return listServices(ctx, a, list, req)
		}
		if *all {
			return a.ShowAllNamespaces(cmd, *watch, view)
		}
		return a.Show(cmd, *watch, pb.Kind_KIND_UNSPECIFIED, "", view)
	}
	return cmd
}

func parseServiceHealth(words []string) (all []pb.ServiceHealth, err error) {
	for _, word := range words {
		h := pb.ServiceHealth_value["SERVICE_HEALTH_"+strings.ToUpper(strings.TrimSpace(word))]
		if h == 0 {
			return nil, fault.Field("--health", "%q is not one of passing, warning, critical, empty", word)
		}
		all = append(all, pb.ServiceHealth(h))
	}
	return all, nil
}

type serviceLister = func(context.Context, *pb.ListServicesRequest, ...grpc.CallOption) (*pb.ListServicesResponse, error)

func countServices(ctx context.Context, a *cli.App, list serviceLister, req *pb.ListServicesRequest) (*pb.ReadHeader, error) {
	req.PageSize = 1
	resp, err := list(ctx, req)
	if err != nil {
		return nil, err
	}
	n := resp.GetCounts()
	return resp.GetHeader(), a.Print(n, func(t *cli.Table) {
		t.Header = []string{"TOTAL", "PASSING", "WARNING", "CRITICAL", "EMPTY"}
		t.Add(fmt.Sprint(n.GetTotal()), fmt.Sprint(n.GetPassing()), fmt.Sprint(n.GetWarning()), fmt.Sprint(n.GetCritical()), fmt.Sprint(n.GetEmpty()))
	})
}

func listServices(ctx context.Context, a *cli.App, list serviceLister, req *pb.ListServicesRequest) (*pb.ReadHeader, error) {
	all, first, err := cli.ListAll(ctx, list, req, (*pb.ListServicesResponse).GetServices)
	if err != nil {
		return nil, err
	}
	onlyTag := req.GetNameContains() == "" && len(req.GetNames()) == 0 && len(req.GetHealth()) == 0
	if len(all) == 0 && req.GetTag() != "" && onlyTag {
		a.Remark("warning: no instance has the tag %q", req.GetTag())
	}
	row := func(namespace string, cells ...string) []string {
		if req.GetAllNamespaces() {
			return slices.Insert(cells, 0, namespace)
		}
		return cells
	}
	return first.GetHeader(), cli.PrintList(a, all, func(t *cli.Table) {
		t.Header = row("NAMESPACE", "SERVICE", "PROTOCOL", "INSTANCES", "PASSING", "WARNING", "CRITICAL", "DRAINING", "REGIONS", "ZONES", "TAGS")
		for _, s := range all {
			t.Add(row(s.GetNamespace(), s.GetName(), cli.ProtocolText(s.GetProtocol()), fmt.Sprint(s.GetInstances()), fmt.Sprint(s.GetPassing()),
				fmt.Sprint(s.GetWarning()), fmt.Sprint(s.GetCritical()), fmt.Sprint(s.GetDraining()), regionsText(s), joined(s.GetZones()), joined(s.GetTags()))...)
		}
	})
}
