package traffic

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/region/record"
	"supercluster/xds/wording"
)

// RouteCommand returns the `route` command.
func RouteCommand(a *cli.App) *cobra.Command {
	return cli.Group("route", "Manage routes, which map hosts and paths to services",
		"  supercluster route put shop --host shop.example --prefix / --service web\n  supercluster route list",
		routePutCommand(a), routeListCommand(a), routeDeleteCommand(a))
}

func routePutCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "put NAME", Short: "Create or change a route",
		Long:    "Create or change a route. --host replaces all hosts." + cli.PatchHelp,
		Example: "  supercluster route put shop --host shop.example --prefix / --service web", Args: cli.Args(1, 1),
	}
	var route pb.Route
	f := cmd.Flags()
	f.StringSliceVar(&route.Hosts, "host", nil, "host name, *.DOMAIN or *; can be repeated")
	f.StringVar(&route.Prefix, "prefix", "/", "path prefix; the longest match wins")
	f.StringVar(&route.Service, "service", "", "service that receives the requests")
	f.StringVar(&route.Port, "port-name", "", "named port of the service; empty for the default port")
	f.BoolVar(&route.ShortNames, "short-names", false, "with --host '*', also serve a sidecar's requests for hosts without a dot")
	expect, message := cli.RevisionFlag(cmd), cli.MessageFlag(cmd)
	patch := cli.NewPatch(cmd, "match, backends or rewrite", map[string]string{
		"host": "hosts", "prefix": "prefix", "service": "service", "port-name": "port", "short-names": "short_names",
	})
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		route.Tenant, route.Namespace, route.Name = c.Tenant, c.Namespace, args[0]
		change := func(stored proto.Message) error {
			if patch.Changed("service") { // it names the whole destination, as when a canary is promoted
				stored.(*pb.Route).Backends = nil
			}
			return patch.Apply(stored, &route)
		}
		put, err := resource.Edit{Kind: record.KindRoute, Given: &route, Change: change, Expect: *expect, Message: *message}.Write(ctx, c)
		if err != nil {
			return patch.Explain(err)
		}
		r := &pb.PutRouteResponse{Header: put.GetHeader(), Route: put.GetResource().GetRoute(), Warnings: put.GetWarnings()}
		if a.Flags.Output == cli.OutputTable {
			a.WarnRoute(args[0], r.GetWarnings())
		}
		return a.Print(r, func(t *cli.Table) {
			m := r.GetRoute()
			t.Note("route %s: %s%s to %s, revision %d",
				args[0], strings.Join(m.GetHosts(), ","), m.GetPrefix(), goesTo(m), r.GetHeader().GetRevision())
		})
	})
}

// goesTo describes what a route does with its requests, without the port of a single service.
func goesTo(r *pb.Route) string {
	if r.GetService() != "" {
		return r.GetService()
	}
	return wording.GoesTo(r)
}

func routeListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List routes", Example: "  supercluster route list", Args: cli.Args(0, 0)}
	watch := cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.Show(cmd, *watch, pb.Kind_KIND_ROUTE, "", func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			all, first, err := cli.ListAll(ctx, c.Registry.ListRoutes, &pb.ListRoutesRequest{Read: c.Read, Tenant: c.Tenant, Namespace: c.Namespace, PageSize: cli.PageSize}, (*pb.ListRoutesResponse).GetRoutes)
			if err != nil {
				return nil, err
			}
			return first.GetHeader(), cli.PrintList(a, all, func(t *cli.Table) {
				t.Header = slices.Concat([]string{"NAME"}, resource.RouteHeaders, []string{"REVISION"})
				for _, r := range all {
					t.Add(slices.Concat([]string{r.GetName()}, resource.RouteCells(r), []string{fmt.Sprint(cli.HomeRevision(r))})...)
				}
			})
		})
	}
	return cmd
}

func routeDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "delete NAME", Short: "Delete a route", Example: "  supercluster route delete shop", Args: cli.Args(1, 1)}
	expect, message := cli.RevisionFlag(cmd), cli.MessageFlag(cmd)
	return a.WriteCommand(cmd, message, func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		r, err := c.Registry.DeleteRoute(ctx, &pb.DeleteRouteRequest{
			Tenant: c.Tenant, Namespace: c.Namespace, Name: args[0], ExpectRevision: *expect, Options: options,
		})
		if err != nil {
			return resource.DeleteLeftBackends(ctx, a, c, args[0], *message, err)
		}
		a.WarnRoute(args[0], r.GetWarnings())
		if err := a.Print(r, func(t *cli.Table) { t.Note("route %s deleted", args[0]) }); err != nil {
			return err
		}
		return resource.DeleteBackends(ctx, a, c, args[0], *message)
	})
}
