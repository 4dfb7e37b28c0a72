package resource

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// OverrideCommand returns the `override` command.
func OverrideCommand(a *cli.App) *cobra.Command {
	return cli.Group("override", "List and end this region's temporary values of config entries and flags",
		"  supercluster flag set checkout off --override 1h\n  supercluster override list\n  supercluster override delete flag checkout",
		overrideListCommand(a), overrideDeleteCommand(a))
}

// OverrideFlag adds --override to a command. The result returns its duration, or nil without the flag.
func OverrideFlag(cmd *cobra.Command) func() (*durationpb.Duration, error) {
	text := cmd.Flags().String("override", "", "set the value in this region only, for a `duration` from 1s to 7d; works while the home is unreachable")
	return func() (*durationpb.Duration, error) {
		if !cmd.Flags().Changed("override") {
			return nil, nil
		}
		d, err := cli.ParseDays(*text)
		if err != nil {
			return nil, fault.Field("--override", "%q is not a duration such as 30m, 1h or 2d", *text)
		}
		return durationpb.New(d), cli.RejectFlags(cmd, "cannot be combined with --override", "if-revision", "create")
	}
}

// PutOverride sets an override and prints the result, with further warnings.
func PutOverride(ctx context.Context, a *cli.App, c *cli.Client, req *pb.PutOverrideRequest, warnings []string) error {
	resp, err := pb.NewOverrideServiceClient(c.Conn).PutOverride(ctx, req)
	if e, ok := fault.As(err); ok && e.Field == "duration" {
		return fault.Field("--override", "%s", e.Message)
	} else if err != nil {
		return err
	}
	kind, _, name, _ := Unwrap(req.GetResource())
	resp.Warnings = append(resp.Warnings, warnings...)
	a.Warn(kind, name, resp.GetWarnings())
	return a.Print(resp, func(t *cli.Table) {
		t.Note("%s %s: override in region %s until %s", kind, name, resp.GetHeader().GetRegion(), cli.TimeText(resp.GetOverride().GetExpires()))
	})
}

// warnOverridden says that applications do not receive the stored value that a command prints.
func warnOverridden(a *cli.App, all ...*pb.Resource) {
	for _, r := range all {
		if until := r.GetOverriddenUntil(); until != nil {
			kind, _, name, _ := Unwrap(r)
			a.Remark("warning: %s %s: this is the stored value; an override replaces it in this region until %s (see `supercluster override list`)",
				kind, name, cli.TimeText(until))
		}
	}
}

func overrideListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the overrides of this region",
		Example: "  supercluster override list\n  supercluster override list --all-tenants -o json", Args: cli.Args(0, 0),
	}
	namespaces, tenants := cli.AllNamespacesFlag(cmd), cmd.Flags().Bool("all-tenants", false, "include every namespace of every tenant")
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		req := &pb.ListOverridesRequest{Tenant: c.Tenant, Namespace: c.NamespaceUnless(*namespaces), AllNamespaces: *namespaces}
		err := cli.CheckAllNamespaces(cmd, *namespaces)
		if *tenants {
			req, err = &pb.ListOverridesRequest{AllTenants: true}, cli.RejectFlags(cmd, "cannot be combined with --all-tenants", "tenant", "namespace")
		}
		if err != nil {
			return err
		}
		all, _, err := cli.ListAll(ctx, pb.NewOverrideServiceClient(c.Conn).ListOverrides, req, (*pb.ListOverridesResponse).GetOverrides)
		if err != nil {
			return err
		}
		first := 2
		if *tenants {
			first = 0
		} else if *namespaces {
			first = 1
		}
		return cli.PrintList(a, all, func(t *cli.Table) {
			t.Header = []string{"TENANT", "NAMESPACE", "KIND", "NAME", "VALUE", "EXPIRES", "LEFT", "AUTHOR", "MESSAGE"}[first:]
			for _, o := range all {
				left := max(0, time.Until(o.GetExpires().AsTime())).Round(time.Second)
				t.Add([]string{
					o.GetTenant(), o.GetNamespace(), o.GetKind(), o.GetName(), cli.OrDash(o.GetSummary()),
					cli.TimeText(o.GetExpires()), left.String(), cli.OrDash(o.GetAuthor()), o.GetMessage(),
				}[first:]...)
			}
		})
	})
}

func overrideDeleteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "delete KIND NAME", Short: "End an override, so that this region serves the stored value again",
		Long:    "End an override, so that this region serves the stored value again. KIND is config or flag.",
		Example: "  supercluster override delete flag checkout\n  supercluster override delete config shop/limits", Args: cli.Args(2, 2),
	}
	return a.WriteCommand(cmd, cli.MessageFlag(cmd), func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		resp, err := pb.NewOverrideServiceClient(c.Conn).DeleteOverride(ctx, &pb.DeleteOverrideRequest{
			Kind: args[0], Tenant: c.Tenant, Namespace: c.Namespace, Name: args[1], Options: options,
		})
		if err != nil {
			return err
		}
		return a.Print(resp, func(t *cli.Table) {
			t.Note("%s %s: override deleted in region %s", cli.KindName(args[0]), args[1], resp.GetHeader().GetRegion())
		})
	})
}
