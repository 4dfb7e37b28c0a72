package catalog

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

const unrestrictedGrantsFlag = "unrestricted-vault-grants"

func addUnrestrictedGrantsFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool(unrestrictedGrantsFlag, false,
		"let whoever writes Vault policies, roles or tokens grant capabilities that they lack; requires an administrator of the tenant")
}

func namespaceSetCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Change the settings of a namespace", Args: cli.Args(1, 1),
		Example: "  supercluster namespace set default -t shop --unrestricted-vault-grants\n" +
			"  supercluster namespace set default -t shop --unrestricted-vault-grants=false",
	}
	description, unrestricted := cmd.Flags().String("description", "", "free-form description"), addUnrestrictedGrantsFlag(cmd)
	return a.WriteCommand(cmd, cli.MessageFlag(cmd), func(ctx context.Context, c *cli.Client, args []string, options *pb.WriteOptions) error {
		if !cmd.Flags().Changed("description") && !cmd.Flags().Changed(unrestrictedGrantsFlag) {
			return fault.New(fault.Invalid, "there is nothing to set").WithHint("use --description or --%s", unrestrictedGrantsFlag)
		}
		tenant := cmp.Or(c.Tenant, "default")
		stored, err := c.Resources.GetResource(ctx, &pb.GetResourceRequest{Kind: record.KindNamespace.Name(), Tenant: tenant, Name: args[0]})
		if err != nil {
			return err
		}
		next := stored.GetResource().GetNamespace()
		revision := next.GetMeta().GetModifyRevision()
		next.Tenant, next.Id, next.Meta = tenant, 0, nil
		if cmd.Flags().Changed("description") {
			next.Description = *description
		}
		if cmd.Flags().Changed(unrestrictedGrantsFlag) {
			next.UnrestrictedVaultGrants = *unrestricted
		}
		r, err := c.Resources.PutResource(ctx, &pb.PutResourceRequest{
			Resource: registry.ResourceOf(record.KindNamespace, next), ExpectRevision: revision, Options: options,
		})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) { t.Note("namespace %s changed in tenant %s", args[0], tenant) })
	})
}
