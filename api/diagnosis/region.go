package diagnosis

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
)

// These thresholds are those of docs/alerts.yaml.
const (
	maxCopyAge    = 30 * time.Second
	maxPeerOffset = time.Minute
	maxBackupAge  = 26 * time.Hour
)

// Region judges a survey.
func Region(s *Survey) []Finding {
	if s.Err != nil {
		return []Finding{{"region", Failed, s.Err.Error(), "the region was not checked; before a node's first start, use --config FILE --offline"}}
	}
	return slices.Concat(
		Run("members", s.members), Run("ports", s.ports), Run("clock", s.clock), Run("disk room", s.room), Run("file limits", s.files),
		Run("certificates", s.certificates), Run("secrets", s.secrets), Run("administrator", s.administrator),
		Run("peers", s.peers), Run("backups", s.backups), Run("versions", s.versions), Run("discovery", s.discovery),
		Run("overrides", s.overrides), Run("elections", s.elections), Run("group", s.group))
}

func (s *Survey) members(c *Check) {
	if s.Status.GetLeader() == "" {
		c.Add(Failed, "restore a majority of the voters; see docs/operations/runbook.md", "%s has no leader and cannot accept writes", s.Status.GetNode())
	}
	voters := 0
	for _, n := range s.Nodes {
		switch role := n.Member.GetRole(); role {
		case "", "voter":
			voters++
		case "joining", "leaving":
			c.Add(Warning, "wait for the change to finish before you stop a node: `supercluster members --watch`", "%s is %s: %s", n.Name(), role, n.Member.GetProgress())
		}
		if !n.Member.GetAlive() {
			ifLost := "replace " + n.Name() + "; if the quorum is lost: supercluster backup create --level local, then restore"
			if n.Member.GetRole() == "replica" {
				ifLost = "remove " + n.Name() + ", then add it again"
			}
			c.Add(Failed, "start the node and check its Raft port; if its disk is lost: supercluster members "+ifLost,
				"%s is not responding at %s", n.Name(), n.Member.GetNode().GetRaftAddress())
		}
	}
	if voters < 3 {
		c.Add(s.productionRisk(), "run three voters: `supercluster members add NAME`", "the region stops if one voter fails (voters: %d)", voters)
	} else if voters%2 == 0 {
		c.Add(Warning, "add or remove one voter", "%d voters tolerate no more failures than %d", voters, voters-1)
	}
	c.Pass("%d voters are alive, %s is the leader", voters, s.Status.GetLeader())
}

func (s *Survey) certificates(c *Check) {
	s.skipSilent(c)
	s.workloadCA(c)
	s.gatewayCertificates(c)
	var ends []time.Time
	for _, n := range s.Nodes {
		for _, cert := range n.Status.GetCertificates() {
			end := cert.GetNotAfter().AsTime()
			ends = append(ends, end)
			if cert.GetProblem() != "" {
				c.Add(Failed, "fix the tls.* files before the node restarts", "%s cannot load its new certificate: %s", n.Name(), cert.GetProblem())
			}
			renew := "renew it; see docs/guides/tls.md"
			if cert.GetUse() == "workload-ca" {
				renew = "run `supercluster mesh ca status`; see docs/operations/mesh-ca.md"
			}
			if end.Before(s.Now) {
				c.Add(Failed, renew, "the %s certificate of %s expired %s", cert.GetUse(), n.Name(), end.Format(time.RFC3339))
			} else if cert.GetEndsSoon() {
				c.Add(Warning, renew, "the %s certificate of %s expires %s", cert.GetUse(), n.Name(), end.Format(time.RFC3339))
			}
		}
	}
	if len(ends) == 0 {
		c.Pass("the servers use none: the API is on loopback only")
		return
	}
	c.Pass("the earliest expiry of the servers' own certificates is %s", slices.MinFunc(ends, time.Time.Compare).Format(time.DateOnly))
}

// gatewayCertificates reports only numbers, because the caller may not be allowed to list certificates.
func (s *Survey) gatewayCertificates(c *Check) {
	const status = "run `supercluster certificate status --tenant TENANT -n NAMESPACE`"
	report := func(result Result, metric, what, action string) {
		var count float64
		for _, n := range s.Nodes {
			count = max(count, n.total(metric))
		}
		if count > 0 {
			c.Add(result, "list them with `curl -s API_URL/metrics | grep '^"+metric+".* 1$'` as a region-wide reader, then "+action, "%s: %.0f", what, count)
		}
	}
	report(Failed, gatewayExpired, "expired certificates that gateways use", status)
	report(Warning, gatewayMissing, "gateways that name a missing or unusable certificate", "apply the certificate or remove it from the gateway")
	report(Warning, gatewayExpiring, "gateway certificates that have expired or expire soon", status)
	report(Warning, gatewayFailing, "gateway certificates that ACME has not issued or renewed", status)
}

func (s *Survey) peers(c *Check) {
	const status = "see `supercluster federation status` and docs/operations/runbook-federation.md"
	if s.FederationErr != nil && !fault.Is(s.FederationErr, fault.Unsupported) { // Unsupported: the region has no identity
		c.Add(Skipped, status, "%v", s.FederationErr)
	}
	f := s.Federation
	s.federationProblems(c, status)
	if s.lacksQuorum() {
		return
	}
	for _, p := range f.GetPeers() {
		name, current := p.GetRegion().GetName(), p.GetAge() != nil && p.GetAge().AsDuration() <= maxCopyAge
		links := "check that it is running and reachable over UDP; `supercluster federation links` shows the last error"
		if p.GetLink() == "refused" {
			links = "one side does not trust the other; `supercluster federation links` shows the last error"
		}
		links = s.adviceFor(name, links)
		if !current {
			c.Add(Failed, links, "nothing was received from %s in the last %v", name, maxCopyAge)
		} else if p.GetLink() != "up" {
			c.Add(Warning, links, "the link to %s is %s", name, cmp.Or(p.GetLink(), "down"))
		}
	}
	s.reachability(c)
	if len(f.GetPeers()) == 0 {
		c.Pass("none")
	}
	c.Pass("%d linked and up to date", len(f.GetPeers()))
}

// reachability finds regions that clients cannot reach. It notices a cut sooner than the state of
// the link does, and also while a third region relays the records. Only a server reports it.
func (s *Survey) reachability(c *Check) {
	const network = "check the network path to its federation and probe ports; see `supercluster federation status`"
	if s.By == "" {
		return
	}
	if s.Federation.GetReachability().GetIsland() {
		c.Add(Warning, "check the network of this region; see `supercluster federation status`", "this region cannot reach any other region")
	}
	for _, r := range s.Federation.GetReachability().GetRegions() {
		switch advice := s.adviceFor(r.GetRegion(), network); {
		case r.GetFrozen() && r.GetState() != pb.ReachState_REACH_STATE_AWAY:
			c.Add(Warning, advice, "region %s is frozen: %s", r.GetRegion(), r.GetWhy())
		case r.GetState() == pb.ReachState_REACH_STATE_SUSPECT:
			c.Add(Warning, advice, "region %s is suspect: %s", r.GetRegion(), r.GetWhy())
		case r.GetState() == pb.ReachState_REACH_STATE_AWAY:
			c.Add(Warning, advice, "region %s is away, so clients use it last: %s", r.GetRegion(), r.GetWhy())
		}
	}
}

func (s *Survey) backups(c *Check) {
	const status = "see `supercluster backup status` and docs/operations/backup.md"
	if s.SchedulesErr != nil {
		c.Add(Skipped, status, "%v", s.SchedulesErr)
	}
	for _, b := range s.Schedules.GetSchedules() {
		switch b.GetState() {
		case "ok":
			c.Add(OK, "", "schedule %s covers all writes until %s", b.GetName(), b.GetCoveredUntil().AsTime().Format(time.RFC3339))
		case "failing":
			c.Add(Failed, status, "schedule %s is failing: %s", b.GetName(), strings.Join(b.GetProblems(), "; "))
		default:
			c.Add(Warning, status, "schedule %s is %s", b.GetName(), b.GetState())
		}
	}
	for _, n := range s.Nodes {
		if last := n.Status.GetBackup().GetLast(); last != nil && s.Now.Sub(last.AsTime()) < maxBackupAge {
			c.Pass("no schedule; %s created a manual backup at %s", n.Name(), last.AsTime().Format(time.RFC3339))
		}
	}
	if len(c.found) == 0 {
		s.skipSilent(c) // one of them may have created a backup
		c.Add(s.productionRisk(), "apply a backup-schedule; see docs/operations/backup.md", "no schedule, and no running node has created a backup in %.0f hours", maxBackupAge.Hours())
	}
}

func (s *Survey) versions(c *Check) {
	const upgrade = "continue with `supercluster upgrade check`; see docs/operations/upgrade.md"
	s.skipSilent(c)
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
	if s.isHeld() {
		c.Add(Failed, upgrade, "the server does not serve: %s", strings.Join(s.Status.GetAlarms(), "; "))
	} else if len(nodes) > 1 {
		c.Add(Warning, upgrade, "versions differ: %s", strings.Join(lines, "; "))
	} else if level < s.Status.GetVersionLevel() {
		advice := upgrade
		if s.Status.GetManualFinish() {
			advice = "when you no longer need to roll back, run `supercluster upgrade finish`"
		}
		c.Add(Warning, advice, "the feature level is %d, and this version supports %d", level, s.Status.GetVersionLevel())
	}
	c.Pass("%s; feature level %d", strings.Join(lines, "; "), level)
}

func (s *Survey) overrides(c *Check) {
	var active float64
	for _, n := range s.Nodes {
		active = max(active, n.total(overridesActive))
	}
	if active > 0 {
		c.Add(Warning, "see `supercluster override list --all-tenants`, and store the values that must outlast them; see docs/guides/overrides.md",
			"config entries and flags with an override in this region: %.0f", active)
	}
}
