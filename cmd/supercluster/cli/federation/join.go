package federation

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

func inviteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "invite --share TENANT[,TENANT...]", Short: "Invite a region to share tenants with this region and the other members",
		Long: `Create an invitation for one region and print it as JSON, or as YAML with -o yaml. What the members are granted is
printed to standard error. Any member can invite.

The first invitation for a tenant federates its namespaces, with this region as their home. A tenant that was linked and
federated by hand keeps its placements.

Anyone who has the invitation can join, so transfer it over a confidential channel.`,
		Example: "  supercluster federation invite --share shop --out dc2.invitation\n" +
			"  supercluster federation invite --share shop,billing | ssh dc3 supercluster federation join -",
		Args: cli.Args(0, 0),
	}
	share := cmd.Flags().StringSlice("share", nil, "comma-separated tenants to share, at most 64 (required)")
	flags := newInvitationFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if len(*share) == 0 {
			return fault.Field("--share", "is required").WithHint("list the tenants to share, for example --share default")
		}
		return flags.call(a, cmd, func(ctx context.Context, c *cli.Client, write func([]byte) error) error {
			r, err := c.Federation.InviteMember(ctx, &pb.InviteMemberRequest{Tenants: *share, Lifetime: cli.OptionalDuration(*flags.lifetime)})
			if err != nil {
				return err
			}
			data, err := cli.APIJSON(r.GetInvitation())
			if err == nil {
				err = write(data)
			}
			if err == nil {
				describeInvitation(a, r)
			}
			return err
		})
	}
	return cmd
}

func describeInvitation(a *cli.App, r *pb.InviteMemberResponse) {
	inv := r.GetInvitation()
	fmt.Fprintf(a.Err, "Invitation from region %s, valid for one region until %s. Keep it secret until it is used.\nfingerprint: %s\n",
		inv.GetRegion(), cli.TimeText(inv.GetExpires()), inv.GetFingerprint())
	for _, g := range r.GetGrants() {
		fmt.Fprintf(a.Err, "tenant %s: %s\n", g.GetTenant(), sharedText(g))
	}
	for _, p := range r.GetPlacements() {
		fmt.Fprintf(a.Err, "namespace %s/%s is now federated with its home in %s\n", p.GetTenant(), p.GetNamespace(), p.GetHome())
	}
	fmt.Fprintln(a.Err, strings.Join(grantLines(r.GetGrants(), r.GetWarnings()), "\n"))
	fmt.Fprintln(a.Err, "Next, in the new region: supercluster federation join FILE")
}

func sharedText(g *pb.MemberGrant) string {
	return "shared with " + cmp.Or(strings.Join(g.GetRegions(), ", "), "no other region")
}

// grantLines states what a region consents to by inviting or joining.
func grantLines(grants []*pb.MemberGrant, warnings []string) []string {
	var tenants []string
	for _, g := range grants {
		tenants = append(tenants, g.GetTenant())
	}
	lines := []string{
		"Grant: every member gets these rights in the federated namespaces of these tenants: " + strings.Join(tenants, ", "),
		"  Every caller that a member authorizes, not only its operators, may read instances, and read, write and delete",
		"    config entries, flags, schemas, service definitions, routes, gateways, consumers and policies.",
		"  A member's operators may also move, adopt and drain these namespaces.",
		"  They may remove a member that this region no longer hears.",
		"    With Consul's ?dc=, they may read and write keys, sessions and registrations there, within the ceiling of shared tokens.",
		"  This region copies the namespaces and placements that a member adds. Its local namespaces stay local.",
		"  Tokens and certificates that a member shares work in all namespaces of these tenants, also for keys and registrations.",
		"    `supercluster tenant link` lowers that ceiling.",
		"  The grant covers nothing else: no other tenants, reading of secret values, workload identities, access control or settings.",
		"  As a peer, a member also receives what this region's channels offer: by default, the federated namespaces of all tenants.",
		"  Any member can invite more regions. They become peers of this region and get the same grant,",
		"    unless this region's channels would send them a tenant that is not shared with them.",
	}
	for _, w := range warnings {
		lines = append(lines, "warning: "+w)
	}
	return lines
}

func joinCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "join FILE", Short: "Join a federation: peer with every member, link the tenants and copy the placements",
		Long: `Join with an invitation from ` + "`federation invite`" + `. Use - to read it from standard input. Missing tenants and namespaces
are created. A member that is down is introduced when it returns.

Joining lets every caller that a member authorizes read and write the federated namespaces of the shared tenants, and lets
the members' operators move, adopt and drain them. It is also the consent to be introduced to later members.
Regions that were peered by hand opt in with the same command.

If the command is interrupted, run it again with the same file.`,
		Example: "  supercluster federation join dc2.invitation --dry-run\n  supercluster federation join dc2.invitation", Args: cli.Args(1, 1),
	}
	dryRun := cmd.Flags().Bool("dry-run", false, "check the join and show the members, placements and grant, without using the invitation")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		inv, err := readInvitation(a, args[0], "supercluster federation invite")
		if err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			r, err := c.Federation.JoinFederation(ctx, &pb.JoinFederationRequest{Invitation: inv, DryRun: *dryRun})
			if err != nil {
				return err
			}
			return a.Print(r, func(t *cli.Table) { joinTable(t, r, *dryRun) })
		})
	}
	return cmd
}

func joinTable(t *cli.Table, r *pb.JoinFederationResponse, dryRun bool) {
	for _, m := range r.GetMembers() {
		state := "joined"
		if dryRun {
			state = "would join"
		} else if !m.GetConfirmed() {
			state = "pending"
			t.Note("Region %s has not confirmed yet. The members introduce this region when they reach it, unless it has removed this region or rejects it; see `supercluster federation status` there.", m.GetRegion())
		}
		t.Add(state, fmt.Sprintf("%s, fingerprint %s", m.GetRegion(), strings.Join(m.GetFingerprints(), ", ")))
	}
	t.Add("our fingerprint", r.GetFingerprint())
	for _, g := range r.GetGrants() {
		t.Add("tenant "+g.GetTenant(), sharedText(g))
	}
	for _, p := range r.GetPlacements() {
		t.Add("placement", fmt.Sprintf("%s/%s/%s, home %s", p.GetTenant(), p.GetNamespace(), p.GetPrefix(), p.GetHome()))
	}
	t.Notes = append(t.Notes, grantLines(r.GetGrants(), r.GetWarnings())...)
	if dryRun {
		t.Note("Dry run: nothing was changed.")
	} else {
		t.Note("Next, check that the records have arrived: supercluster federation verify")
	}
}
