package catalog

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/proxy/standalone"
	"supercluster/registry"
	"supercluster/registry/valid"
)

type explainer interface {
	Explain(context.Context, *pb.ExplainRequest, ...grpc.CallOption) (*pb.ExplainResponse, error)
	ExplainRoute(context.Context, *pb.ExplainRouteRequest, ...grpc.CallOption) (*pb.ExplainRouteResponse, error)
}

// askExplainer calls fn with the servers, or with the files of --file. The client then has only the scope.
func askExplainer(a *cli.App, cmd *cobra.Command, paths []string, fn func(context.Context, *cli.Client, explainer) error) error {
	if !cmd.Flags().Changed("file") {
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error { return fn(ctx, c, c.Registry) })
	}
	in := registry.NamespaceOf(cmd.Flag("tenant").Value.String(), a.Flags.Namespace)
	err := cmp.Or(a.CheckOutput(), cli.RejectServerFlags(cmd),
		valid.Label("--tenant", in.Tenant), valid.Label("--namespace", in.Namespace))
	if err != nil {
		return err
	}
	files, err := standalone.NewExplainer(paths, in, a.ReadFile, a.Remark)
	if err != nil {
		return err
	}
	return fn(cmd.Context(), &cli.Client{Tenant: in.Tenant, Namespace: in.Namespace}, files)
}
