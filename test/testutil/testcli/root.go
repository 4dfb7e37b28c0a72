package testcli

import (
	"slices"

	"github.com/spf13/cobra"

	"supercluster/cmd/supercluster/cli"
	"supercluster/cmd/supercluster/cli/auditing"
	"supercluster/cmd/supercluster/cli/catalog"
	"supercluster/cmd/supercluster/cli/discovery"
	"supercluster/cmd/supercluster/cli/featureflags"
	"supercluster/cmd/supercluster/cli/federation"
	"supercluster/cmd/supercluster/cli/importing"
	"supercluster/cmd/supercluster/cli/keys"
	"supercluster/cmd/supercluster/cli/mesh"
	"supercluster/cmd/supercluster/cli/operate"
	"supercluster/cmd/supercluster/cli/resource"
	"supercluster/cmd/supercluster/cli/secrets"
	"supercluster/cmd/supercluster/cli/security"
	"supercluster/cmd/supercluster/cli/sidecar"
	"supercluster/cmd/supercluster/cli/signon"
	"supercluster/cmd/supercluster/cli/traffic"
	"supercluster/cmd/supercluster/cli/webhooks"
	"supercluster/cmd/supercluster/cli/webui"
)

// Root returns the command tree of the binary, without the commands that are internal to it.
// TestCommands_MatchTheTestHelper compares the two trees.
func Root(a *cli.App) *cobra.Command {
	all := cli.Commands{
		Run: []*cobra.Command{
			federation.RegionCommand(a), operate.TLSCommand(a),
		},
		Registry: []*cobra.Command{
			catalog.ServiceCommand(a), catalog.LookupCommand(a), catalog.ExplainCommand(a), catalog.TimelineCommand(a), discovery.Command(a),
			traffic.RouteCommand(a), traffic.ProxyCommand(a), traffic.TrafficCommand(a),
			traffic.RolloutCommand(a), traffic.ConsumerCommand(a), resource.CertificateCommand(a),
			mesh.Command(a), mesh.IntentionCommand(a),
		},
		Resources: append(resource.KindCommands(a, federation.PreviewPlacements), resource.ApplyCommand(a)),
		Config: []*cobra.Command{
			resource.ConfigCommand(a), featureflags.Command(a), secrets.Command(a), resource.SchemaCommand(a), resource.TxnCommand(a), webhooks.Command(a),
			catalog.TenantCommand(a), catalog.NamespaceCommand(a), federation.PlacementCommand(a),
			resource.OverrideCommand(a), sidecar.RunCommand(a), sidecar.AgentCommand(a),
		},
		Keys: []*cobra.Command{keys.Command(a), keys.LeaseCommand(a), keys.LockCommand(a), keys.LocksCommand(a)},
		Access: []*cobra.Command{
			signon.LoginCommand(a), signon.LogoutCommand(a), signon.IssuerCommand(a),
			security.TokenCommand(a), security.WhoAmICommand(a),
			security.RBACCommand(a, operate.RBACInitCommand(a), operate.RBACResetCommand(a)),
		},
		Operate: []*cobra.Command{
			webui.Command(a), operate.StatusCommand(a), operate.MembersCommand(a), operate.UpgradeCommand(a), operate.BackupCommand(a),
			operate.DoctorCommand(a), operate.SupportBundleCommand(a), federation.FederationCommand(a),
			auditing.Command(a), importing.Command(a),
		},
	}
	all.Kinds = resource.CompleteNouns(a, slices.Concat(all.Run, all.Registry, all.Config, all.Keys, all.Access, all.Operate))
	return cli.New(a, all)
}

// Walk calls fn for every command that we made; cobra brings `help` and the children of `completion`.
func Walk(c *cobra.Command, fn func(*cobra.Command)) {
	fn(c)
	for _, child := range c.Commands() {
		if child.Name() != "help" && c.Name() != "completion" {
			Walk(child, fn)
		}
	}
}
