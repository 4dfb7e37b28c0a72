// Package commands assembles the command tree, for the binary and for tests. It has no state.
package commands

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

// Servers are the commands that link a server, by their place in the tree. Tests leave them out, to link less.
type Servers struct {
	Run, Registry, Backup []*cobra.Command
}

// Root returns the command tree.
func Root(a *cli.App, servers Servers) *cobra.Command {
	backup := operate.BackupCommand(a)
	backup.AddCommand(servers.Backup...)
	all := cli.Commands{
		Run: append(servers.Run, federation.RegionCommand(a), operate.TLSCommand(a)),
		Registry: append([]*cobra.Command{
			catalog.ServiceCommand(a), catalog.LookupCommand(a), catalog.ExplainCommand(a), catalog.TimelineCommand(a), discovery.Command(a),
			traffic.RouteCommand(a), traffic.ProxyCommand(a), traffic.TrafficCommand(a),
			traffic.RolloutCommand(a), traffic.ConsumerCommand(a), resource.CertificateCommand(a),
			mesh.Command(a), mesh.IntentionCommand(a),
		}, servers.Registry...),
		Resources: append(resource.KindCommands(a, federation.PreviewPlacements), resource.ApplyCommand(a)),
		Config: []*cobra.Command{
			resource.ConfigCommand(a), featureflags.Command(a), secrets.Command(a), resource.SchemaCommand(a), resource.TxnCommand(a),
			webhooks.Command(a), catalog.TenantCommand(a), catalog.NamespaceCommand(a), federation.PlacementCommand(a),
			resource.OverrideCommand(a), sidecar.RunCommand(a), sidecar.AgentCommand(a),
		},
		Keys: []*cobra.Command{keys.Command(a), keys.LeaseCommand(a), keys.LockCommand(a), keys.LocksCommand(a)},
		Access: []*cobra.Command{
			signon.LoginCommand(a), signon.LogoutCommand(a), signon.IssuerCommand(a),
			security.TokenCommand(a), security.WhoAmICommand(a),
			security.RBACCommand(a, operate.RBACInitCommand(a), operate.RBACResetCommand(a)),
		},
		Operate: []*cobra.Command{
			webui.Command(a), operate.StatusCommand(a), operate.MembersCommand(a), operate.UpgradeCommand(a), backup,
			operate.DoctorCommand(a), operate.SupportBundleCommand(a), federation.FederationCommand(a),
			auditing.Command(a), importing.Command(a),
		},
	}
	all.Kinds = resource.CompleteNouns(a, slices.Concat(all.Run, all.Registry, all.Config, all.Keys, all.Access, all.Operate))
	return cli.New(a, all)
}
