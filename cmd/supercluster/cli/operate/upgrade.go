package operate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
	"supercluster/region/record"
	"supercluster/region/roster"
	"supercluster/upgrade/floor"
)

// UpgradeCommand returns the `upgrade` command.
func UpgradeCommand(a *cli.App) *cobra.Command {
	return cli.Group("upgrade", "Perform a rolling upgrade of a region", "  supercluster upgrade check\n  supercluster upgrade finish",
		upgradeCheckCommand(a), upgradeFinishCommand(a))
}

func upgradeFinishCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "finish", Short: "Raise the feature level manually; the previous version cannot run afterwards", Args: cli.Args(0, 0),
		Example: "  supercluster upgrade finish\n  supercluster upgrade finish --without n2",
	}
	without := cmd.Flags().StringSlice("without", nil, "dead node whose version is ignored, so that it can be replaced")
	return a.CallCommand(cmd, func(ctx context.Context, c *cli.Client, _ []string) error {
		resp, err := pb.NewMemberServiceClient(c.Conn).FinishUpgrade(ctx, &pb.FinishUpgradeRequest{Without: *without})
		if err != nil {
			return err
		}
		return a.Print(resp, func(t *cli.Table) { t.Note("the region is at feature level %d", resp.GetFeatureLevel()) })
	})
}

// upgradeNode is one node in the answer of `upgrade check`.
type upgradeNode struct {
	Name    string      `json:"name"`
	Role    roster.Role `json:"role"`
	Leader  bool        `json:"leader"`
	Version string      `json:"version"`
	// Problem says why the region can not count on it; empty when it can.
	Problem string `json:"problem,omitempty"`
}

// upgradeVerdict is the answer of `upgrade check`.
type upgradeVerdict struct {
	Nodes []upgradeNode `json:"nodes"`
	OK    bool          `json:"ok"`
	// Next is the node that the verdict is about; empty when all have the version.
	Next         string `json:"next"`
	Verdict      string `json:"verdict"`
	FeatureLevel uint32 `json:"feature_level"`
	// Warnings do not change the verdict.
	Warnings []string `json:"warnings,omitempty"`
	// Affected lists the records that changed defaults affect. They do not change the verdict either.
	Affected []affectedRecord `json:"affected,omitempty"`
	// Unchecked says which records could not be read for that list.
	Unchecked []string `json:"unchecked,omitempty"`
	// hint replaces the advice to wait.
	hint string
}

func upgradeCheckCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "check [NODE]", Short: "Show which node to upgrade next and whether it is safe to stop", Args: cli.Args(0, 1),
		Long: `Show which node to upgrade next and whether it is safe to stop. The next node is one that does not run the version of
this binary; the leader comes last. It is safe to stop, and the exit code is 0, if all other nodes are up to date and
form a majority, and no member is joining or leaving. A voter does not wait for standbys and read replicas.
The check fails if the region, or a peer, has not finished its upgrade to the previous release.

Until the upgrade is finished, it also lists the records that a changed default affects, each with the command that
keeps the former behavior or adapts to the new one. It fails if it cannot read them all, unless --force is set.

Each node is queried at its own gRPC address and can run the previous version. See docs/operations/upgrade.md for the
procedure.`,
		Example: "  supercluster upgrade check\n  supercluster upgrade check n2 --wait 2m",
	}
	wait := cmd.Flags().Duration("wait", 0, "maximum time to wait until the node is safe to stop")
	to := cmd.Flags().String("to", "", "target version (defaults to the version of this binary)")
	force := cmd.Flags().Bool("force", false, "succeed even if some records cannot be checked for changed defaults")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 && args[0] == "" {
			return fault.Field("NODE", "is empty").WithHint("specify a node, or omit the argument")
		}
		for until := time.Now().Add(*wait); ; {
			v, err := checkUpgrade(a, cmd, strings.Join(args, ""), cmp.Or(*to, a.Version))
			// A server that starts may reset a connection, which looks like a failed handshake.
			final := v.OK || fault.Is(err, fault.Invalid) || fault.Is(err, fault.NotFound) || fault.Is(err, fault.Denied)
			if !final && time.Now().Before(until) && retry.Sleep(cmd.Context(), memberPause) {
				continue
			}
			if err != nil {
				return err
			}
			if v.isUnfinished() {
				if err := scanDefaults(a, cmd, &v); err != nil {
					return err
				}
			}
			return printVerdict(a, &v, *force)
		}
	}
	return cmd
}

// isUnfinished reports whether the changed defaults are still ahead. The level is 0 if no node has responded.
func (v *upgradeVerdict) isUnfinished() bool {
	return v.FeatureLevel >= floor.Level && v.FeatureLevel < record.FeatureLevel
}

func printVerdict(a *cli.App, v *upgradeVerdict, force bool) error {
	hint := cmp.Or(v.hint, "use --wait to retry until the check passes")
	if v.OK && len(v.Unchecked) > 0 && !force {
		v.OK, v.Verdict = false, "not all records could be checked for changed defaults"
		hint = "use credentials that can read all tenants, or pass --force to continue without that check"
	}
	t := cli.Table{Header: []string{"NODE", "ROLE", "VERSION", "STATE"}}
	for _, n := range v.Nodes {
		role := string(n.Role)
		if n.Leader {
			role = "leader"
		}
		t.Add(n.Name, role, cli.OrDash(n.Version), cmp.Or(n.Problem, "up to date"))
	}
	for _, w := range v.Warnings {
		a.Remark("warning: %s", w)
	}
	for _, problem := range v.Unchecked {
		a.Remark("not checked: %s", problem)
	}
	if v.isUnfinished() {
		describeAffected(&t, v)
	}
	if v.OK {
		t.Note("%s", v.Verdict)
	}
	if err := a.PrintPlain(v, &t); err != nil || v.OK {
		return err
	}
	return fault.New(fault.Conflict, "%s", v.Verdict).WithHint("%s", hint)
}

func checkUpgrade(a *cli.App, cmd *cobra.Command, node, version string) (v upgradeVerdict, err error) {
	var members []*pb.Member
	if err := a.Call(cmd, func(ctx context.Context, c *cli.Client) error {
		list, err := c.Cluster.ListMembers(ctx, &pb.ListMembersRequest{})
		members = list.GetMembers()
		return err
	}); err != nil {
		return v, err
	}
	if node != "" && memberNamed(members, node) == nil {
		return v, fault.New(fault.NotFound, "the region has no node %q", node).WithHint("`supercluster members` lists the nodes")
	}
	// A node is up to date when it has applied, a moment later, what any had applied at the first look.
	var newest uint64
	for _, s := range memberStatuses(cmd.Context(), a, members) {
		newest = max(newest, s.GetAppliedIndex())
	}
	retry.Sleep(cmd.Context(), memberPause)
	manual, possible, oldest := false, uint32(0), record.FeatureLevel
	for i, s := range memberStatuses(cmd.Context(), a, members) {
		m := members[i]
		v.Nodes = append(v.Nodes, upgradeNode{m.GetNode().GetName(), roleOf(m), m.GetLeader(), s.GetVersion(), problemOf(m, s, newest)})
		v.Warnings = append(v.Warnings, secretWarnings(s)...)
		v.FeatureLevel, possible, manual = max(v.FeatureLevel, s.GetFeatureLevel()), max(possible, s.GetVersionLevel()), manual || s.GetManualFinish()
		if s != nil {
			oldest = min(oldest, s.GetVersionLevel())
		}
	}
	if tooOld := floor.CheckRegion(v.FeatureLevel, oldest); tooOld != nil && slices.ContainsFunc(v.Nodes, upgradeNode.hasResponded) {
		v.Verdict, v.hint = tooOld.Message, tooOld.Hint
		return v, nil
	}
	v.judge(node, version)
	if v.OK && v.Next == "" && manual && possible > v.FeatureLevel {
		v.Verdict += fmt.Sprintf("; `supercluster upgrade finish` raises it to %d", possible)
	}
	return v, nil
}

// memberStatuses requests the status from each member directly. The entry of a member that does
// not respond is nil.
func memberStatuses(ctx context.Context, a *cli.App, members []*pb.Member) []*pb.GetStatusResponse {
	ctx, cancel := context.WithTimeout(ctx, min(a.Flags.Timeout, 2*cli.ConnectTimeout))
	defer cancel()
	all := make([]*pb.GetStatusResponse, len(members))
	var asked sync.WaitGroup
	for i, m := range members {
		if n := m.GetNode(); m.GetAlive() && n.GetGrpcAddress() != "" {
			asked.Go(func() {
				_ = a.AtServers(n.GetGrpcAddress()).Connect(func(c *cli.Client) error {
					s, err := c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{})
					if s.GetNode() == n.GetName() {
						all[i] = s
					}
					return err
				})
			})
		}
	}
	asked.Wait()
	return all
}

func problemOf(m *pb.Member, s *pb.GetStatusResponse, newest uint64) string {
	switch role := roleOf(m); {
	case role == roster.Joining || role == roster.Leaving:
		return "is " + string(role)
	case !m.GetAlive():
		return "is dead"
	case s == nil:
		return "is not responding at " + cmp.Or(m.GetNode().GetGrpcAddress(), "any known address")
	case s.GetLeader() == "":
		return "has no leader"
	case s.GetAppliedIndex() < newest:
		return fmt.Sprintf("is %d entries behind", newest-s.GetAppliedIndex())
	}
	return ""
}

func (n upgradeNode) hasResponded() bool { return n.Version != "" }

// isSpare reports whether the majority does not depend on a node.
func (n upgradeNode) isSpare() bool { return n.Role == roster.Replica || n.Role == roster.Standby }

// nextNode returns a node that runs another version, or nothing. The leader comes last, except that standbys and
// replicas wait while one of them has a problem.
func (v *upgradeVerdict) nextNode(version string) string {
	sparesWait := slices.ContainsFunc(v.Nodes, func(n upgradeNode) bool { return n.isSpare() && n.Problem != "" })
	for _, leader := range []bool{false, true} {
		for _, n := range v.Nodes {
			if n.Leader == leader && n.Problem == "" && n.Version != version && (!sparesWait || !n.isSpare()) {
				return n.Name
			}
		}
	}
	return ""
}

// judgePeers stops an upgrade that would end the link to a peer. The level of a link is 0 until it has been up.
func (v *upgradeVerdict) judgePeers(links []*pb.Link) {
	for _, l := range links {
		if e, tooOld := fault.As(floor.CheckPeer(l.GetFeatureLevel())); tooOld && l.GetFeatureLevel() > 0 {
			v.OK, v.Next, v.Verdict, v.hint = false, "", fmt.Sprintf("peer %s: %s", l.GetRegion(), e.Message), e.Hint
		}
	}
}

// judge decides whether a node may stop; without a name, the next one that runs another version.
func (v *upgradeVerdict) judge(node, version string) {
	v.Next = cmp.Or(node, v.nextNode(version))
	votes := slices.ContainsFunc(v.Nodes, func(n upgradeNode) bool { return n.Name == v.Next && n.Role == roster.Voter })
	var problems []string
	voters := 0
	for _, n := range v.Nodes {
		if n.Role == roster.Voter {
			voters++
		}
		switch {
		case n.Problem == "":
		case votes && n.isSpare():
			v.Warnings = append(v.Warnings, fmt.Sprintf("the %s %s %s; it has no vote, so voters can be stopped without it", n.Role, n.Name, n.Problem))
		case n.Name != v.Next || n.Role == roster.Joining || n.Role == roster.Leaving:
			problems = append(problems, n.Name+" "+n.Problem)
		}
	}
	switch {
	case len(problems) > 0:
		v.Verdict = "no node can be stopped now: " + strings.Join(problems, ", ")
	case v.Next == "":
		v.OK, v.Verdict = true, fmt.Sprintf("all nodes run %s, and the region is at feature level %d", version, v.FeatureLevel)
	case votes && voters < 3:
		v.Verdict = fmt.Sprintf("the region cannot accept writes while %s is stopped: that requires 3 voters, and it has %d", v.Next, voters)
	default:
		v.OK, v.Verdict = true, v.Next+" can be stopped now"
	}
}
