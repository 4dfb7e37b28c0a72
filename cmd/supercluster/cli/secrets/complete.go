package secrets

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// completionTimeout limits how long the shell waits for suggestions.
const completionTimeout = 2 * time.Second

// completeName suggests the names of secrets for the first argument.
func completeName(a *cli.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return suggest(a, cmd, func(ctx context.Context, c *cli.Client) (names []string) {
			r, _ := c.Resources.ListResources(ctx, &pb.ListResourcesRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Prefix: typed, PageSize: cli.PageSize})
			for _, resource := range r.GetResources() {
				names = append(names, resource.GetSecret().GetName())
			}
			return names
		})
	}
}

// completeField suggests the field names of the secret in the first argument.
func completeField(a *cli.App) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return suggest(a, cmd, func(ctx context.Context, c *cli.Client) []string {
			m, _, _ := readMetadata(ctx, c, args[0])
			return m.GetStatus().GetFields()
		})
	}
}

// suggest asks the server for suggestions. There are none if that fails.
func suggest(a *cli.App, cmd *cobra.Command, ask func(context.Context, *cli.Client) []string) (words []cobra.Completion, _ cobra.ShellCompDirective) {
	a.Flags.Timeout = min(a.Flags.Timeout, completionTimeout)
	_ = a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		words = ask(ctx, c)
		return nil
	})
	return slices.DeleteFunc(words, func(w string) bool { return fault.Visible(w) != w }), cobra.ShellCompDirectiveNoFileComp
}
