package federation

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"sigs.k8s.io/yaml"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/syntax"
)

func peerCommand(a *cli.App) *cobra.Command {
	return cli.Group("peer", "Manage the peer regions that this region exchanges records with",
		"  supercluster region peer invite --out dc1.invitation\n  supercluster region peer accept dc1.invitation\n"+
			"  supercluster region peer list",
		peerInviteCommand(a), peerAcceptCommand(a), peerListCommand(a), peerRemoveCommand(a))
}

func peerInviteCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "invite", Short: "Create and print a peering invitation for one region",
		Long: `Create a peering invitation for one region and print it as JSON, or as YAML with -o yaml. The next steps are printed
to standard error.

An invitation can be used once before it expires. Anyone who has it can become a peer, so transfer it over a secure
channel. --out writes it to a new file that only its owner can read; a file created by shell redirection may be readable
by other users.

With --replace-keys, the invitation is for a peer that has a new identity with the same ID. When the peer accepts it,
its old keys are no longer trusted. Its records, tenant links and placements are not affected.`,
		Example: "  supercluster region peer invite --out dc1.invitation\n  supercluster region peer invite --lifetime 1h -o yaml | ssh dc2 supercluster region peer accept -", Args: cli.Args(0, 0),
	}
	flags := newInvitationFlags(cmd)
	replace := cmd.Flags().String("replace-keys", "", "name or ID of a peer whose new keys replace its current ones")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return flags.call(a, cmd, func(ctx context.Context, c *cli.Client, write func([]byte) error) error {
			r, err := c.Federation.CreateInvitation(ctx, &pb.CreateInvitationRequest{Lifetime: cli.OptionalDuration(*flags.lifetime), ReplaceKeys: *replace})
			if err != nil {
				return err
			}
			inv := r.GetInvitation()
			data, err := cli.APIJSON(inv)
			if err != nil {
				return err
			}
			if err := write(data); err != nil {
				return err
			}
			fmt.Fprintf(a.Err, `Invitation from region %s, valid for one region until %s. Keep it secret until it is used.
fingerprint: %s
Next, in the other region: supercluster region peer accept FILE
That command prints the fingerprint of region %[1]s; check that it matches the fingerprint above.
`, inv.GetRegion(), cli.TimeText(inv.GetExpires()), inv.GetFingerprint())
			return nil
		})
	}
	return cmd
}

// readInvitation reads an invitation as `invite` printed it. What is wrong with it is not shown: it is a secret.
func readInvitation(a *cli.App, file, command string) (*pb.Invitation, error) {
	data, err := a.ReadFile(file)
	if err != nil {
		return nil, err
	}
	bad := fault.New(fault.Invalid, "%s does not contain an invitation", file).WithHint("create one with `%s` in the other region", command)
	text, err := syntax.Text(data)
	if err == nil && !json.Valid(text) {
		if text, err = syntax.Canonical(text); err == nil {
			text, err = yaml.YAMLToJSON(text)
		}
	}
	if err != nil {
		return nil, bad
	}
	inv := &pb.Invitation{}
	if protojson.Unmarshal(text, inv) != nil || inv.GetRegionId() == "" {
		return nil, bad
	}
	return inv, nil
}

func peerAcceptCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "accept FILE", Short: "Accept an invitation and peer with the region that created it",
		Long: `Accept an invitation and peer with the region that created it. Use - to read the invitation from standard input.
The command prints the CA fingerprint of the inviting region, which must match the fingerprint that
` + "`region peer invite`" + ` printed in that region.

If the regions are already peers, they update each other's addresses. If the inviting region has a new identity with
the same ID, specify it with --replace-keys. If this region was rebuilt empty with a new identity, specify this region,
so that it recovers the records that its old key signed.`,
		Example: "  supercluster region peer accept dc1.invitation\n  ssh dc1 supercluster region peer invite | supercluster region peer accept -", Args: cli.Args(1, 1),
	}
	replace := cmd.Flags().String("replace-keys", "", "name or ID of the region that has new keys: the inviting region or this one")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		inv, err := readInvitation(a, args[0], "supercluster region peer invite")
		if err != nil {
			return err
		}
		return a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
			r, err := c.Federation.AcceptInvitation(ctx, &pb.AcceptInvitationRequest{Invitation: inv, ReplaceKeys: *replace})
			if err != nil {
				return err
			}
			own, err := c.Federation.GetFederation(ctx, &pb.GetFederationRequest{})
			if err != nil {
				own = &pb.GetFederationResponse{Fingerprint: "see `supercluster federation status`"} // the regions are joined
			}
			return a.Print(r, func(t *cli.Table) {
				name := r.GetPeer().GetRegion().GetName()
				t.Add("joined", fmt.Sprintf("%s (%s)", name, r.GetPeer().GetRegion().GetId()))
				t.Add("its fingerprint", strings.Join(r.GetPeer().GetFingerprints(), ", "))
				t.Add("our fingerprint", own.GetFingerprint())
				t.Note("Check that region %s shows the same fingerprints: supercluster region peer ls", name)
				if *replace != "" || len(inv.GetReplacedKey()) > 0 {
					t.Note("The keys are replaced between these two regions. Repeat this with every other peer.")
					return
				}
				t.Note("Next, in both regions, make a tenant of the other region visible: supercluster tenant link NAME --region REGION --as NAME")
				t.Note("Regions that were peers before get their links back by themselves.")
			})
		})
	}
	return cmd
}

func peerListCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List peer regions", Example: "  supercluster region peer list", Args: cli.Args(0, 0)}
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		r, err := c.Federation.ListPeers(ctx, &pb.ListPeersRequest{})
		if err != nil {
			return err
		}
		return cli.PrintList(a, r.GetPeers(), func(t *cli.Table) {
			t.Header = []string{"REGION", "LINK", "AGE", "NOT-SHOWN", "ID", "ADDRESSES", "FINGERPRINT"}
			for _, p := range r.GetPeers() {
				x := p.GetRegion()
				t.Add(x.GetName(), cli.OrDash(p.GetLink()), cli.AgeText(p.GetAge()), fmt.Sprint(p.GetQuarantined()), x.GetId(), strings.Join(x.GetAddresses(), ","),
					strings.Join(p.GetFingerprints(), ","))
			}
			if len(r.GetPeers()) == 0 {
				t.Note("no peers; create an invitation with `supercluster region peer invite`")
			}
		})
	})
}

func regionRenameCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rename NAME", Short: "Rename this region and keep the old name as an alias",
		Example: "  supercluster region rename eu-west", Args: cli.Args(1, 1),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, args []string) error {
		r, err := c.Federation.RenameRegion(ctx, &pb.RenameRegionRequest{Name: args[0]})
		if err != nil {
			return err
		}
		return a.Print(r, func(t *cli.Table) {
			t.Note("the region is now named %s; former names remain aliases: %s", r.GetRegion().GetName(), cli.OrDash(strings.Join(r.GetRegion().GetAliases(), ", ")))
		})
	})
}
