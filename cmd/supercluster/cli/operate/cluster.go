package operate

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/fault"
	"supercluster/region/roster"
)

// StatusCommand returns the `status` command.
func StatusCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show the status of the server and its region", Example: "  supercluster status\n  supercluster status -o json", Args: cli.Args(0, 0)}
	hash := cmd.Flags().Bool("state-hash", false, "also compute the state and content hashes, which reads the entire state")
	return a.PollCommand(cmd, func(ctx context.Context, c *cli.Client) error {
		s, err := c.Cluster.GetStatus(ctx, &pb.GetStatusRequest{StateHash: *hash})
		if err != nil {
			return err
		}
		return a.Print(s, func(t *cli.Table) { statusTable(t, s) })
	})
}

func statusTable(t *cli.Table, s *pb.GetStatusResponse) {
	alarms := "none"
	if len(s.GetAlarms()) > 0 {
		alarms = strings.Join(s.GetAlarms(), ", ")
	}
	t.Add("region", fmt.Sprintf("%s (%s)", s.GetRegion(), s.GetRegionId()))
	t.Add("node", s.GetNode())
	leader := cmp.Or(s.GetLeader(), "unknown")
	if s.GetLeaderless() != nil {
		leader = "none for " + cli.AgeText(s.GetLeaderless()) + ": the region cannot accept writes"
	}
	t.Add("leader", leader)
	if s.GetStarted() == nil { // the caller lacks `get cluster`
		t.Add("revision", fmt.Sprint(s.GetRevision()))
		t.Add("age", cli.AgeText(s.GetAge()))
		t.Add("version", fmt.Sprintf("%s, feature level %d", s.GetVersion(), s.GetFeatureLevel()))
		return
	}
	t.Add("dead nodes", cmp.Or(strings.Join(s.GetDeadNodes(), ", "), "none"))
	t.Add("term, index", fmt.Sprintf("%d, %d", s.GetTerm(), s.GetAppliedIndex()))
	t.Add("revision", fmt.Sprintf("%d (compacted %d, purged %d)", s.GetRevision(), s.GetCompactedRevision(), s.GetPurgedRevision()))
	if s.GetStateHash() != "" {
		t.Add("state hash", s.GetStateHash())
		t.Add("content hash", s.GetContentHash())
	}
	t.Add("age", cli.AgeText(s.GetAge()))
	t.Add("keys, bytes", fmt.Sprintf("%d, %d", s.GetKeys(), s.GetBytes()))
	t.Add("alarms", alarms)
	t.Add("backup", backupStatusText(s.GetBackup()))
	for _, c := range s.GetCertificates() {
		t.Add("certificate", c.GetUse()+" "+certificateText(c))
		if c.GetProblem() != "" {
			t.Note("The certificate files changed but could not be loaded: %s", c.GetProblem())
		}
	}
	for _, warning := range secretWarnings(s) {
		t.Note("warning: %s", warning)
	}
	t.Add("proxies", fmt.Sprint(s.GetProxies()))
	t.Add("started", cli.TimeText(s.GetStarted()))
	t.Add("version", fmt.Sprintf("%s, feature level %d", s.GetVersion(), s.GetFeatureLevel()))
	if s.GetFeatureLevel() < s.GetVersionLevel() {
		t.Add("next level", fmt.Sprintf("%d, %s", s.GetVersionLevel(), levelText(s)))
	}
	if s.GetDev() {
		t.Note("This is a development server: there is no access control, and its data may be temporary.")
	}
}

// levelText tells what the region waits for before its feature level rises.
func levelText(s *pb.GetStatusResponse) string {
	behind := s.GetNodesBehind()
	if len(behind) == 0 && s.GetManualFinish() {
		return "waiting for `supercluster upgrade finish`"
	}
	if len(behind) == 0 {
		return "about to be activated"
	}
	return "waiting for " + strings.Join(behind, ", ")
}

// certificateText tells when a certificate ends, and whether it is time to renew it.
func certificateText(c *pb.Certificate) string {
	switch {
	case c.GetNotAfter() == nil:
		return "-"
	case c.GetNotAfter().AsTime().Before(time.Now()):
		return "expired " + cli.TimeText(c.GetNotAfter()) + ": renew it"
	case c.GetEndsSoon():
		return "until " + cli.TimeText(c.GetNotAfter()) + ": renew it"
	default:
		return "until " + cli.TimeText(c.GetNotAfter())
	}
}

func backupStatusText(b *pb.BackupStatus) string {
	text := "none on this node since it started"
	if b.GetLast() != nil {
		text = fmt.Sprintf("%s, %s in %s", cli.TimeText(b.GetLast()), sizeText(b.GetSize()), cli.AgeText(b.GetTook()))
	}
	if b.GetFailures() > 0 {
		text += fmt.Sprintf("; %d failed, most recently at %s: %s", b.GetFailures(), cli.TimeText(b.GetFailed()), b.GetFailure())
	}
	return text
}

// MembersCommand returns the `members` command.
func MembersCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "members", Short: "List, add, replace and remove the nodes of the region", Example: "  supercluster members", Args: cli.UnknownCommand}
	list := &cobra.Command{Use: "list", Short: "List the nodes of the region", Example: "  supercluster members list", Args: cli.Args(0, 0)}
	get := &cobra.Command{Use: "get NODE", Short: "Show one node of the region", Example: "  supercluster members get n1 -o json", Args: cli.Args(1, 1)}
	cmd.AddCommand(list, get, memberAddCommand(a), memberReplaceCommand(a), memberPromoteCommand(a), memberRemoveCommand(a))
	for _, show := range []*cobra.Command{cmd, list, get} {
		a.PollCommand(show, func(ctx context.Context, c *cli.Client) error { return showMembers(ctx, a, c, show.Flags().Args()) })
	}
	return cmd
}

// showMembers prints the node that the argument names, or all nodes.
func showMembers(ctx context.Context, a *cli.App, c *cli.Client, args []string) error {
	r, err := c.Cluster.ListMembers(ctx, &pb.ListMembersRequest{})
	if err != nil {
		return err
	}
	if len(args) == 0 {
		return cli.PrintList(a, r.GetMembers(), func(t *cli.Table) { memberTable(t, r.GetMembers()...) })
	}
	for _, m := range r.GetMembers() {
		if m.GetNode().GetName() == args[0] {
			return a.Print(m, func(t *cli.Table) { memberTable(t, m) })
		}
	}
	return fault.New(fault.NotFound, "there is no node %q", args[0]).WithHint("`supercluster members list` shows the nodes")
}

func memberTable(t *cli.Table, members ...*pb.Member) {
	t.Header = []string{"NODE", "STATE", "ROLE", "HEARD", "GRPC", "HTTP", "RAFT", "PROXIES", "LEVEL", "CERTIFICATE"}
	for _, m := range members {
		t.Add(memberRow(m)...)
		if m.GetProgress() != "" {
			t.Note("%s %s", m.GetNode().GetName(), m.GetProgress())
		}
	}
}

func memberRow(m *pb.Member) []string {
	state, role, heard := "dead", "-", cli.AgeText(m.GetLastHeard())
	if m.GetAlive() {
		state, role = "alive", "follower"
	}
	if roleOf(m) != roster.Voter {
		role = m.GetRole()
	}
	if m.GetLeader() {
		role = "leader"
	}
	switch {
	case m.GetSelf():
		heard = "self"
	case !m.GetAlive() && m.GetLastHeard().AsDuration() == 0:
		heard = "never"
	}
	n := m.GetNode()
	level := "-"
	if n.GetFeatureLevel() > 0 {
		level = fmt.Sprint(n.GetFeatureLevel())
	}
	return []string{n.GetName(), state, role, heard, cli.OrDash(n.GetGrpcAddress()), cli.OrDash(n.GetHttpAddress()), cli.OrDash(n.GetRaftAddress()), fmt.Sprint(m.GetProxies()), level, certificateText(m.GetCertificate())}
}
