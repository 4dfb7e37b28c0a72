package cli

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/xds/ir"
)

func (a *App) routeCommand() *cobra.Command {
	return group("route", "Manage routes, which map hosts and paths to services",
		"  supercluster route put shop --host shop.example --prefix / --service web\n  supercluster route ls",
		a.routePutCommand(), a.routeListCommand(), a.routeDeleteCommand())
}

func (a *App) routePutCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "put NAME", Short: "Create or replace a route",
		Example: "  supercluster route put shop --host shop.example --prefix / --service web", Args: args(1, 1),
	}
	var route pb.Route
	f := cmd.Flags()
	f.StringSliceVar(&route.Hosts, "host", nil, "host name, *.DOMAIN or *; can be repeated")
	f.StringVar(&route.Prefix, "prefix", "/", "path prefix; the longest match wins")
	f.StringVar(&route.Service, "service", "", "service that receives the requests")
	f.StringVar(&route.Port, "port-name", "", "named port of the service; empty for the default port")
	expect, message := revisionFlag(cmd), messageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			options, err := c.write(ctx, *message)
			if err != nil {
				return err
			}
			route.Tenant, route.Namespace, route.Name = c.tenant, c.namespace, args[0]
			r, err := c.registry.PutRoute(ctx, &pb.PutRouteRequest{Route: &route, ExpectRevision: *expect, Options: options})
			if err != nil {
				return err
			}
			if a.flags.output == outputTable {
				a.warnRoute(args[0], r.GetWarnings())
			}
			return a.print(r, func(t *table) {
				t.note("route %s: %s%s to %s, revision %d", args[0], strings.Join(route.Hosts, ","), route.Prefix, route.Service, r.GetHeader().GetRevision())
			})
		})
	}
	return cmd
}

func (a *App) routeListCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List routes", Example: "  supercluster route ls", Args: args(0, 0)}
	watch := watchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.show(cmd, *watch, pb.Kind_KIND_ROUTE, "", func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
			var revision *pb.ReadHeader
			all, err := pages(func(token string) ([]*pb.Route, string, error) {
				r, err := c.registry.ListRoutes(ctx, &pb.ListRoutesRequest{Read: c.read, Tenant: c.tenant, Namespace: c.namespace, PageSize: pageSize, PageToken: token})
				revision = cmp.Or(revision, r.GetHeader()) // later pages may be newer
				return r.GetRoutes(), r.GetNextPageToken(), err
			})
			if err != nil {
				return nil, err
			}
			return revision, printList(a, all, func(t *table) {
				t.header = []string{"ROUTE", "HOSTS", "PREFIX", "SERVICE", "PORT", "REVISION"}
				for _, r := range all {
					t.add(r.GetName(), strings.Join(r.GetHosts(), ","), ir.Matched(r), goesTo(r), orDash(r.GetPort()), utoa(homeRevision(r)))
				}
			})
		})
	}
	return cmd
}

// goesTo is what a route does with its requests; the port of a single service has a column of its own.
func goesTo(r *pb.Route) string {
	if r.GetService() != "" {
		return r.GetService()
	}
	return ir.GoesTo(r)
}

func (a *App) routeDeleteCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "delete NAME", Short: "Delete a route", Example: "  supercluster route delete shop", Args: args(1, 1)}
	expect, message := revisionFlag(cmd), messageFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.call(cmd, func(ctx context.Context, c *Client) error {
			options, err := c.write(ctx, *message)
			if err != nil {
				return err
			}
			r, err := c.registry.DeleteRoute(ctx, &pb.DeleteRouteRequest{
				Tenant: c.tenant, Namespace: c.namespace, Name: args[0], ExpectRevision: *expect, Options: options,
			})
			if err != nil {
				return err
			}
			a.warnRoute(args[0], r.GetWarnings())
			return a.print(r, func(t *table) { t.note("route %s deleted", args[0]) })
		})
	}
	return cmd
}
