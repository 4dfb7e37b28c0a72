package secrets

import (
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// completeName suggests the names of secrets for the first argument.
func completeName(a *cli.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return cli.Candidates(a.AskForCompletion(cmd, func(ctx context.Context, c *cli.Client) (names []string) {
			r, _ := c.Resources.ListResources(ctx, &pb.ListResourcesRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Prefix: typed, PageSize: cli.PageSize})
			for _, resource := range r.GetResources() {
				names = append(names, resource.GetSecret().GetName())
			}
			return names
		}), typed)
	}
}

// completeField suggests the field names of the secret in the first argument.
func completeField(a *cli.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return cli.Candidates(a.AskForCompletion(cmd, func(ctx context.Context, c *cli.Client) []string {
			m, _, _ := readMetadata(ctx, c, args[0])
			return m.GetStatus().GetFields()
		}), typed)
	}
}
