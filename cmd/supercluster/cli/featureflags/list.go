package featureflags

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/registry/flagspec"
)

func listCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the flags of a namespace with their default variants and rules",
		Example: "  supercluster flag list\n  supercluster flag list --prefix search. -o json", Args: cli.Args(0, 0),
	}
	prefix := cmd.Flags().String("prefix", "", "list only names with this prefix")
	watch := cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.Show(cmd, *watch, pb.Kind_KIND_FLAG, *prefix, func(ctx context.Context, c *cli.Client) (*pb.ReadHeader, error) {
			req := &pb.ListResourcesRequest{Kind: kind, Tenant: c.Tenant, Namespace: c.Namespace, Prefix: *prefix, Read: c.Read, PageSize: cli.PageSize, WithOverrides: true}
			resources, first, err := cli.ListAll(ctx, c.Resources.ListResources, req, (*pb.ListResourcesResponse).GetResources)
			if err != nil {
				return nil, err
			}
			all := make([]*pb.Flag, len(resources))
			for i, r := range resources {
				all[i] = r.GetFlag()
			}
			return first.GetHeader(), cli.PrintList(a, all, func(t *cli.Table) { listTable(t, all) })
		})
	}
	return cmd
}

func listTable(t *cli.Table, all []*pb.Flag) {
	t.Header = []string{"NAME", "TYPE", "DEFAULT", "VALUE", "RULES", "REVISION", "DESCRIPTION"}
	for _, f := range all {
		t.Add(f.GetName(), flagspec.TypeName(f), f.GetDefaultVariant(), shorten(valueText(f.GetVariants()[f.GetDefaultVariant()])),
			rulesText(f), cli.RevisionText(f), shorten(f.GetDescription()))
	}
}

// rulesText summarizes the rules of a flag, such as "2 rules, split on=10% off=90%".
func rulesText(f *pb.Flag) string {
	var parts, shares []string
	targeted := len(f.GetRules())
	for _, s := range finalSplit(f).GetSplit() {
		shares = append(shares, fmt.Sprintf("%s=%v%%", s.GetVariant(), s.GetPercent()))
	}
	if len(shares) > 0 {
		targeted--
	}
	if f.GetDisabled() {
		parts = append(parts, "disabled")
	}
	if targeted > 0 {
		parts = append(parts, cli.CountText(targeted, "rule"))
	}
	if len(shares) > 0 {
		parts = append(parts, "split "+strings.Join(shares, " "))
	}
	return cli.OrDash(strings.Join(parts, ", "))
}

func shorten(text string) string {
	const width = 48
	if runes := []rune(text); len(runes) > width {
		return string(runes[:width-3]) + "..."
	}
	return text
}
