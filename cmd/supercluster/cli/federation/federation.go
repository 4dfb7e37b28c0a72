package federation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
)

// FederationCommand returns the `federation` command.
func FederationCommand(a *cli.App) *cobra.Command {
	return cli.Group("federation", "Join regions, and inspect and control the replication between them",
		"  supercluster federation status\n  supercluster federation lag --watch\n  supercluster federation verify",
		inviteCommand(a), joinCommand(a),
		federationStatusCommand(a), linksCommand(a), lagCommand(a), channelCommand(a), verifyCommand(a),
		importCommand(a), quarantineCommand(a), supersededCommand(a), retainedCommand(a), replicaCommand(a))
}

func federationStatusCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Short: "Show the federation status of this region and any problems",
		Example: "  supercluster federation status\n  supercluster federation status -o json", Args: cli.Args(0, 0),
	}
	group := cmd.Flags().Bool("group", false, "show the fence and the peers of the group that stores the surviving namespaces")
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		s, err := c.Federation.GetFederation(ctx, &pb.GetFederationRequest{Group: *group})
		if err != nil {
			return err
		}
		return a.Print(s, func(t *cli.Table) { federationTable(t, s) })
	})
}

func federationTable(t *cli.Table, s *pb.GetFederationResponse) {
	r := s.GetRegion()
	t.Add("region", fmt.Sprintf("%s (%s)", r.GetName(), r.GetId()))
	if len(r.GetAliases()) > 0 {
		t.Add("former names", strings.Join(r.GetAliases(), ", "))
	}
	t.Add("CA fingerprint", s.GetFingerprint())
	t.Add("addresses", cli.OrDash(strings.Join(r.GetAddresses(), ", ")))
	t.Add("incarnation", fmt.Sprint(s.GetIncarnation()))
	t.Add("fence", fenceText(s))
	if r := s.GetRecovery(); r != nil {
		t.Add("recovery", fmt.Sprintf("%s recovered, %d not recovered; waiting for: %s", cli.CountText(r.GetRestored(), "record"), r.GetUnrecovered(),
			cmp.Or(strings.Join(r.GetAwaited(), ", "), "no peer")))
	}
	for _, p := range s.GetPeers() {
		t.Add("peer "+p.GetRegion().GetName(), fmt.Sprintf("link %s, age %s", cmp.Or(p.GetLink(), "unknown"), cli.AgeText(p.GetAge())))
	}
	for _, g := range s.GetGrants() {
		t.Add("tenant "+g.GetTenant(), sharedText(g))
	}
	describeGroup(s.GetGroup(), func(heading, text string) { t.Add(heading, text) })
	reachTable(t, s.GetReachability())
	t.Add("not shown", cli.CountText(s.GetQuarantined(), "record")+" in quarantine")
	if h := s.GetHealing(); h != nil {
		t.Add("healed", fmt.Sprintf("%s: %d records restored, %d local records kept; from revision %d, peers had seen revision %d",
			cli.TimeText(h.GetAt()), h.GetRestored(), h.GetKept(), h.GetRevision(), h.GetSeenRevision()))
		for _, u := range h.GetUnreachable() {
			t.Note("not healed: %s", u)
		}
		for _, l := range h.GetLost() {
			t.Note("not healed: %s", l)
		}
	}
	for _, d := range s.GetDisagreements() {
		t.Note("region %s, %s: %s", d.GetRegion(), d.GetAbout(), d.GetProblem())
	}
	problemNotes(t, s.GetProblems())
	if len(s.GetPeers()) == 0 {
		t.Note("This region has no peers. Create an invitation with `supercluster region peer invite`.")
	}
}

func fenceText(s *pb.GetFederationResponse) string {
	switch s.GetFence() {
	case pb.Fence_FENCE_NONE:
		return "none"
	case pb.Fence_FENCE_HEALING:
		return "healing from peers since " + cli.TimeText(s.GetFencedAt()) + ": " + s.GetFenceReason()
	case pb.Fence_FENCE_CLONE:
		return "another copy of this region is running, detected " + cli.TimeText(s.GetFencedAt()) + ": " + s.GetFenceReason() +
			"; stop that copy, then run `supercluster region unfence`"
	default:
		return "unknown"
	}
}

func linksCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "links", Short: "List the links to other regions, with the reason for any that is down", Example: "  supercluster federation links --watch", Args: cli.Args(0, 0)}
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		r, err := c.Federation.ListLinks(ctx, &pb.ListLinksRequest{})
		if err != nil {
			return err
		}
		return cli.PrintList(a, r.GetLinks(), func(t *cli.Table) {
			t.Header = []string{"REGION", "STATE", "SINCE", "ADDRESS", "SERVER", "ROUND-TRIP", "IN", "OUT", "ATTEMPTS", "STALLS"}
			for _, l := range r.GetLinks() {
				t.Add(l.GetRegion(), l.GetState(), cli.TimeText(l.GetSince()), cli.OrDash(l.GetAddress()), cli.OrDash(l.GetServer()), cli.AgeText(l.GetRoundTrip()),
					fmt.Sprint(l.GetBytesIn()), fmt.Sprint(l.GetBytesOut()), fmt.Sprint(l.GetAttempts()), fmt.Sprint(l.GetStalls()))
				if l.GetLastError() != "" && l.GetState() != "up" {
					t.Note("%s: %s", l.GetRegion(), l.GetLastError())
				}
			}
			t.Note("held by node %s", r.GetNode())
		})
	})
}

// channelList shows channels that are wanted, in a form.
func channelList(a *cli.App, cmd *cobra.Command, watch bool, wanted func(*pb.ChannelStatus) bool, show func(*cli.Table, []*pb.ChannelStatus)) error {
	return a.Poll(cmd, watch, func(ctx context.Context, c *cli.Client) error {
		r, err := c.Federation.ListChannels(ctx, &pb.ListChannelsRequest{})
		if err != nil {
			return err
		}
		var all []*pb.ChannelStatus
		for _, s := range r.GetChannels() {
			if wanted(s) {
				all = append(all, s)
			}
		}
		return cli.PrintList(a, all, func(t *cli.Table) { show(t, all) })
	})
}

func lagCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "lag", Short: "Show the replication lag from each region, by class",
		Example: "  supercluster federation lag --watch", Args: cli.Args(0, 0),
	}
	watch := cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		foreign := func(s *pb.ChannelStatus) bool { return !s.GetOwn() }
		return channelList(a, cmd, *watch, foreign, func(t *cli.Table, all []*pb.ChannelStatus) {
			t.Header = []string{"REGION", "CLASS", "CHANNEL", "SEQUENCE", "HEAD", "BEHIND", "AGE", "VIA", "STATE"}
			for _, s := range all {
				behind := s.GetHeadSequence() - min(s.GetSequence(), s.GetHeadSequence())
				t.Add(s.GetRegion(), s.GetChannel().GetClass(), s.GetChannel().GetName(), fmt.Sprint(s.GetSequence()), fmt.Sprint(s.GetHeadSequence()), fmt.Sprint(behind),
					cli.AgeText(s.GetAge()), cli.OrDash(s.GetVia()), channelState(s))
			}
			if len(all) == 0 {
				t.Note("nothing has been received from another region yet; check the links with `supercluster federation links`")
			}
		})
	}
	return cmd
}

func channelState(s *pb.ChannelStatus) string {
	switch {
	case s.GetWithdrawn():
		return "withdrawn"
	case s.GetResyncing():
		return "snapshot"
	case s.GetWalking():
		return "filling"
	case s.GetOwn():
		return "own"
	case s.GetVia() == "":
		return "no link"
	default:
		return "following"
	}
}

// channelCommand lists the channels if it has no subcommand.
func channelCommand(a *cli.App) *cobra.Command {
	cmd := listsChannels(a, cli.Group("channel", "List the channels of this region, and manage those that it exports",
		"  supercluster federation channel list\n  supercluster federation channel put all --class config --select config:shared/",
		listsChannels(a, &cobra.Command{
			Use: "list", Short: "List the channels that this region exports and imports",
			Example: "  supercluster federation channel list -o json", Args: cli.Args(0, 0),
		}), channelPutCommand(a)))
	cmd.Aliases = []string{"channels"}
	return cmd
}

func listsChannels(a *cli.App, cmd *cobra.Command) *cobra.Command {
	watch := cli.WatchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		every := func(*pb.ChannelStatus) bool { return true }
		return channelList(a, cmd, *watch, every, func(t *cli.Table, all []*pb.ChannelStatus) {
			t.Header = []string{"REGION", "ID", "CHANNEL", "CLASS", "FORM", "SEQUENCE", "RECORDS", "NOT-SHOWN", "STATE", "SELECTS", "FOR"}
			for _, s := range all {
				c := s.GetChannel()
				t.Add(s.GetRegion(), fmt.Sprint(c.GetId()), c.GetName(), c.GetClass(), c.GetProjection(), fmt.Sprint(s.GetSequence()), fmt.Sprint(s.GetRecords()),
					fmt.Sprint(s.GetQuarantined()), channelState(s), selectorText(c.GetSelector()), cmp.Or(strings.Join(c.GetAudience(), ","), "every peer"))
			}
			if len(all) == 0 {
				t.Note("no channels; the default channels are created when the region gets its first peer")
			}
		})
	}
	return cmd
}

func verifyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "verify", Short: "Compare every imported channel with its source, and fail unless all match",
		Long: `Compare every imported channel with its source. Three digests must match: the digest that the source signed for a
position, the digest stored in this region, and the digest of the local records. The command waits for a lagging channel
until shortly before --timeout expires.

The exit code is 0 if every imported channel matches its source, and 5 if a channel differs or its source does not
respond.`,
		Example: "  supercluster federation verify\n  supercluster federation verify --timeout 2m", Args: cli.Args(0, 0),
	}
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		// Some of the time is kept for the answer, which says what was late.
		wait := a.Flags.Timeout - a.Flags.Timeout/5
		r, err := c.Federation.Verify(ctx, &pb.VerifyRequest{Timeout: durationpb.New(wait)})
		if err != nil {
			return err
		}
		if err := a.Print(r, func(t *cli.Table) { verifyTable(t, r) }); err != nil {
			return err
		}
		return unequal(r)
	})
}

func verifyTable(t *cli.Table, r *pb.VerifyResponse) {
	t.Header = []string{"REGION", "CLASS", "CHANNEL", "RESULT", "SEQUENCE", "RECORDS", "DIGEST", "PROBLEM"}
	for _, x := range r.GetResults() {
		result, channel := "equal", "-"
		if !x.GetEqual() {
			result = "differs"
		}
		if x.GetChannel() != 0 {
			channel = fmt.Sprint(x.GetChannel())
		}
		digest := x.GetDigest()
		t.Add(x.GetRegion(), cli.OrDash(x.GetClass()), channel, result, fmt.Sprint(x.GetSequence()), fmt.Sprint(x.GetRecords()), cli.OrDash(digest[:min(16, len(digest))]), cli.OrDash(x.GetProblem()))
	}
	if len(r.GetResults()) == 0 {
		t.Note("this region has no peers, so there is nothing to compare")
	}
}

// unequal is the error of a verification that found something.
func unequal(r *pb.VerifyResponse) error {
	bad := 0
	for _, x := range r.GetResults() {
		if !x.GetEqual() {
			bad++
		}
	}
	if bad == 0 && r.GetEqual() {
		return nil
	}
	return fault.New(fault.Conflict, "%d of %d results do not match their source", bad, len(r.GetResults())).
		WithHint("check `supercluster federation lag`, and run the command again when nothing is behind")
}

func quarantineCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "quarantine", Short: "List imported records that are stored but hidden, with the reason",
		Example: "  supercluster federation quarantine --limit 20", Args: cli.Args(0, 0),
	}
	limit := cmd.Flags().Int32("limit", 100, "maximum number of records to list, up to 1000")
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		r, err := c.Federation.ListQuarantine(ctx, &pb.ListQuarantineRequest{Limit: *limit})
		if err != nil {
			return err
		}
		return cli.PrintList(a, r.GetRecords(), func(t *cli.Table) {
			t.Header = []string{"REGION", "CHANNEL", "NAMESPACE", "KIND", "NAME", "REASON", "SEQUENCE"}
			for _, q := range r.GetRecords() {
				t.Add(q.GetRegion(), fmt.Sprint(q.GetChannel()), q.GetNamespace(), q.GetKind(), q.GetName(), q.GetReason(), fmt.Sprint(q.GetSequence()))
			}
			t.Note("%d in total", r.GetTotal())
			if slices.ContainsFunc(r.GetRecords(), func(q *pb.QuarantinedRecord) bool { return q.GetReason() == "collision" }) {
				t.Note("collision: a local record has the same name. `config|route|service delete NAME --no-forward` deletes the local record and makes the imported record visible.")
			}
		})
	})
}
