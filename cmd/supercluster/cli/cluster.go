package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/roster"
)

func (a *App) statusCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "status", Short: "Show the status of the server and its region", Example: "  supercluster status\n  supercluster status -o json", Args: args(0, 0)}
	watch := watchFlag(cmd)
	hash := cmd.Flags().Bool("state-hash", false, "also compute the state and content hashes, which reads the entire state")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.poll(cmd, *watch, func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
			s, err := c.cluster.GetStatus(ctx, &pb.GetStatusRequest{StateHash: *hash})
			if err != nil {
				return nil, err
			}
			return nil, a.print(s, func(t *table) { statusTable(t, s) })
		})
	}
	return cmd
}

func statusTable(t *table, s *pb.GetStatusResponse) {
	alarms := "none"
	if len(s.GetAlarms()) > 0 {
		alarms = strings.Join(s.GetAlarms(), ", ")
	}
	t.add("region", fmt.Sprintf("%s (%s)", s.GetRegion(), s.GetRegionId()))
	t.add("node", s.GetNode())
	leader := first(s.GetLeader(), "unknown")
	if s.GetLeaderless() != nil {
		leader = "none for " + ageText(s.GetLeaderless()) + ": the region cannot accept writes"
	}
	t.add("leader", leader)
	t.add("dead nodes", first(strings.Join(s.GetDeadNodes(), ", "), "none"))
	t.add("term, index", fmt.Sprintf("%d, %d", s.GetTerm(), s.GetAppliedIndex()))
	t.add("revision", fmt.Sprintf("%d (compacted %d, purged %d)", s.GetRevision(), s.GetCompactedRevision(), s.GetPurgedRevision()))
	if s.GetStateHash() != "" {
		t.add("state hash", s.GetStateHash())
		t.add("content hash", s.GetContentHash())
	}
	t.add("age", ageText(s.GetAge()))
	t.add("keys, bytes", fmt.Sprintf("%d, %d", s.GetKeys(), s.GetBytes()))
	t.add("alarms", alarms)
	t.add("backup", backupStatusText(s.GetBackup()))
	for _, c := range s.GetCertificates() {
		t.add("certificate", c.GetUse()+" "+certificateText(c))
		if c.GetProblem() != "" {
			t.note("The certificate files changed but could not be loaded: %s", c.GetProblem())
		}
	}
	for _, warning := range secretWarnings(s) {
		t.note("warning: %s", warning)
	}
	t.add("proxies", utoa(s.GetProxies()))
	t.add("started", timeText(s.GetStarted()))
	t.add("version", fmt.Sprintf("%s, feature level %d", s.GetVersion(), s.GetFeatureLevel()))
	if s.GetFeatureLevel() < s.GetVersionLevel() {
		t.add("next level", fmt.Sprintf("%d, %s", s.GetVersionLevel(), levelText(s)))
	}
	if s.GetDev() {
		t.note("This is a development server: there is no access control, and its data may be temporary.")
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
		return "expired " + timeText(c.GetNotAfter()) + ": renew it"
	case c.GetEndsSoon():
		return "until " + timeText(c.GetNotAfter()) + ": renew it"
	default:
		return "until " + timeText(c.GetNotAfter())
	}
}

func backupStatusText(b *pb.BackupStatus) string {
	text := "none on this node since it started"
	if b.GetLast() != nil {
		text = fmt.Sprintf("%s, %s in %s", timeText(b.GetLast()), sizeText(b.GetSize()), ageText(b.GetTook()))
	}
	if b.GetFailures() > 0 {
		text += fmt.Sprintf("; %d failed, most recently at %s: %s", b.GetFailures(), timeText(b.GetFailed()), b.GetFailure())
	}
	return text
}

func (a *App) membersCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "members", Short: "List, add, replace and remove the nodes of the region", Example: "  supercluster members", Args: unknownCommand}
	cmd.AddCommand(a.memberAddCommand(), a.memberReplaceCommand(), a.memberPromoteCommand(), a.memberRemoveCommand())
	watch := watchFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return a.poll(cmd, *watch, func(ctx context.Context, c *Client) (*pb.ReadHeader, error) {
			r, err := c.cluster.ListMembers(ctx, &pb.ListMembersRequest{})
			if err != nil {
				return nil, err
			}
			return nil, printList(a, r.GetMembers(), func(t *table) {
				t.header = []string{"NODE", "STATE", "ROLE", "HEARD", "GRPC", "HTTP", "RAFT", "PROXIES", "LEVEL", "CERTIFICATE"}
				for _, m := range r.GetMembers() {
					t.add(memberRow(m)...)
					if m.GetProgress() != "" {
						t.note("%s %s", m.GetNode().GetName(), m.GetProgress())
					}
				}
			})
		})
	}
	return cmd
}

func memberRow(m *pb.Member) []string {
	state, role, heard := "dead", "-", ageText(m.GetLastHeard())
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
		level = utoa(n.GetFeatureLevel())
	}
	return []string{n.GetName(), state, role, heard, orDash(n.GetGrpcAddress()), orDash(n.GetHttpAddress()), orDash(n.GetRaftAddress()), utoa(m.GetProxies()), level, certificateText(m.GetCertificate())}
}
