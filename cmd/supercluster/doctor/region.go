package doctor

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
)

// These thresholds are those of docs/alerts.yaml.
const (
	maxCopyAge    = 30 * time.Second
	maxPeerOffset = time.Minute
	maxBackupAge  = 26 * time.Hour
)

// Survey is what a region answered. Where a call failed, its error is set and its answer is nil.
type Survey struct {
	Now time.Time
	// Status is that of the server that was asked first. Err is set when it or the list of members is missing.
	Status *pb.GetStatusResponse
	Err    error
	Nodes  []Node
	// Local is the node on this machine; its Config is nil if none was named.
	Local Local

	Federation    *pb.GetFederationResponse
	FederationErr error
	Schedules     *pb.ListScheduleStatusResponse
	SchedulesErr  error
}

// Region judges a survey.
func Region(s *Survey) []Finding {
	if s.Err != nil {
		return []Finding{{"region", Failed, s.Err.Error(), "the region was not checked; before a node's first start, use --config FILE --offline"}}
	}
	return slices.Concat(
		run("members", s.members), run("ports", s.ports), run("clock", s.clock), run("disk room", s.room), run("file limits", s.files),
		run("certificates", s.certificates), run("secrets", s.secrets), run("administrator", s.administrator),
		run("peers", s.peers), run("backups", s.backups), run("versions", s.versions))
}

func (s *Survey) members(c *check) {
	if s.Status.GetLeader() == "" {
		c.add(Failed, "restore a majority of the voters; see docs/operations/runbook.md", "%s has no leader and cannot accept writes", s.Status.GetNode())
	}
	voters := 0
	for _, n := range s.Nodes {
		switch role := n.Member.GetRole(); role {
		case "", "voter":
			voters++
		case "joining", "leaving":
			c.add(Warning, "wait for the change to finish before you stop a node: `supercluster members --watch`", "%s is %s: %s", n.Name(), role, n.Member.GetProgress())
		}
		if !n.Member.GetAlive() {
			c.add(Failed, "start the node and check its Raft port; if its disk is lost: supercluster members replace "+n.Name()+
				"; if the quorum is lost: supercluster backup create --level local, then restore",
				"%s is not responding at %s", n.Name(), n.Member.GetNode().GetRaftAddress())
		}
	}
	if voters < 3 {
		c.add(Warning, "run three voters: `supercluster members add NAME`", "the region stops if one voter fails (voters: %d)", voters)
	} else if voters%2 == 0 {
		c.add(Warning, "add or remove one voter", "%d voters tolerate no more failures than %d", voters, voters-1)
	}
	c.pass("%d voters are alive, %s is the leader", voters, s.Status.GetLeader())
}

func (s *Survey) certificates(c *check) {
	var ends []time.Time
	for _, n := range s.Nodes {
		for _, cert := range n.Status.GetCertificates() {
			end := cert.GetNotAfter().AsTime()
			ends = append(ends, end)
			if cert.GetProblem() != "" {
				c.add(Failed, "fix the tls.* files before the node restarts", "%s cannot load its new certificate: %s", n.Name(), cert.GetProblem())
			}
			const renew = "renew it; see docs/guides/tls.md"
			if end.Before(s.Now) {
				c.add(Failed, renew, "the %s certificate of %s expired %s", cert.GetUse(), n.Name(), end.Format(time.RFC3339))
			} else if cert.GetEndsSoon() {
				c.add(Warning, renew, "the %s certificate of %s expires %s", cert.GetUse(), n.Name(), end.Format(time.RFC3339))
			}
		}
	}
	if len(ends) == 0 {
		c.pass("none in use: the API is on loopback only")
		return
	}
	c.pass("the earliest expiry is %s", slices.MinFunc(ends, time.Time.Compare).Format(time.DateOnly))
}

func (s *Survey) peers(c *check) {
	const status = "see `supercluster federation status` and docs/operations/runbook-federation.md"
	if s.FederationErr != nil && !fault.Is(s.FederationErr, fault.Unsupported) { // Unsupported: the region has no identity
		c.add(Skipped, status, "%v", s.FederationErr)
	}
	f := s.Federation
	if f.GetFence() > pb.Fence_FENCE_NONE {
		c.add(Failed, status, "the region is fenced and exports nothing: %s", f.GetFenceReason())
	}
	for _, p := range f.GetPeers() {
		name, current := p.GetRegion().GetName(), p.GetAge() != nil && p.GetAge().AsDuration() <= maxCopyAge
		const links = "allow UDP traffic to its federation port; `supercluster federation links` shows the last error"
		if !current {
			c.add(Failed, links, "nothing was received from %s in the last %v", name, maxCopyAge)
		} else if p.GetLink() != "up" {
			c.add(Warning, links, "the link to %s is %s", name, cmp.Or(p.GetLink(), "down"))
		}
	}
	for _, d := range f.GetDisagreements() {
		c.add(Warning, status, "%s disagrees about %s: %s", d.GetRegion(), d.GetAbout(), d.GetProblem())
	}
	if f.GetQuarantined() > 0 {
		c.add(Warning, status, "imported records in quarantine: %d", f.GetQuarantined())
	}
	if len(f.GetPeers()) == 0 {
		c.pass("none")
	}
	c.pass("%d linked and up to date", len(f.GetPeers()))
}

func (s *Survey) backups(c *check) {
	const status = "see `supercluster backup status` and docs/operations/backup.md"
	if s.SchedulesErr != nil && !fault.Is(s.SchedulesErr, fault.Unsupported) { // Unsupported: a version without schedules
		c.add(Skipped, status, "%v", s.SchedulesErr)
	}
	for _, b := range s.Schedules.GetSchedules() {
		switch b.GetState() {
		case "ok":
			c.add(OK, "", "schedule %s covers all writes until %s", b.GetName(), b.GetCoveredUntil().AsTime().Format(time.RFC3339))
		case "failing":
			c.add(Failed, status, "schedule %s is failing: %s", b.GetName(), strings.Join(b.GetProblems(), "; "))
		default:
			c.add(Warning, status, "schedule %s is %s", b.GetName(), b.GetState())
		}
	}
	for _, n := range s.Nodes {
		if last := n.Status.GetBackup().GetLast(); last != nil && s.Now.Sub(last.AsTime()) < maxBackupAge {
			c.pass("no schedule; %s created a manual backup at %s", n.Name(), last.AsTime().Format(time.RFC3339))
		}
	}
	if len(c.found) == 0 {
		c.add(Warning, "apply a backup-schedule; see docs/operations/backup.md", "no schedule, and no running node has created a backup in %.0f hours", maxBackupAge.Hours())
	}
}

func (s *Survey) versions(c *check) {
	const upgrade = "continue with `supercluster upgrade check`; see docs/operations/upgrade.md"
	nodes := map[string][]string{}
	for _, n := range s.Nodes {
		if n.Status != nil {
			nodes[n.Status.GetVersion()] = append(nodes[n.Status.GetVersion()], n.Name())
		}
	}
	var lines []string
	for _, version := range slices.Sorted(maps.Keys(nodes)) {
		lines = append(lines, version+" on "+strings.Join(nodes[version], ", "))
	}
	level := s.Status.GetFeatureLevel()
	if len(nodes) > 1 {
		c.add(Warning, upgrade, "versions differ: %s", strings.Join(lines, "; "))
	} else if level < s.Status.GetVersionLevel() {
		advice := upgrade
		if s.Status.GetManualFinish() {
			advice = "when you no longer need to roll back, run `supercluster upgrade finish`"
		}
		c.add(Warning, advice, "the feature level is %d, and this version supports %d", level, s.Status.GetVersionLevel())
	}
	c.pass("%s; feature level %d", strings.Join(lines, "; "), level)
}
