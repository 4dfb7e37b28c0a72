package cli

import (
	"slices"

	"github.com/spf13/cobra"

	"supercluster/internal/base/fault"
	"supercluster/registry/access"
)

const regionWideFlag = "region-wide"

// RegionWideFlag adds --region-wide, which stands for --tenant '*', to a command and returns the
// command.
func RegionWideFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool(regionWideFlag, false, "use the tokens, roles and bindings of the whole region instead of a tenant; the same as -t '*'")
	return cmd
}

// useRegionWide turns --region-wide into the tenant `*`. kind is the KIND argument of the command,
// if it has one.
func (a *App) useRegionWide(cmd *cobra.Command, kind string) error {
	switch {
	case !FlagIsSet(cmd, regionWideFlag):
		return nil
	case a.Flags.tenant != "" && a.Flags.tenant != access.AllTenants:
		return fault.New(fault.Invalid, "--region-wide and --tenant cannot be used together").WithHint("omit one of the flags")
	case !slices.Contains([]string{"", "role", "binding"}, kind):
		return RejectFlags(cmd, "applies only to tokens, roles and bindings", regionWideFlag)
	}
	a.Flags.tenant = access.AllTenants
	return nil
}
