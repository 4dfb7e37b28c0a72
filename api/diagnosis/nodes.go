package diagnosis

import (
	"cmp"
	"math"
	"time"

	"supercluster/upgrade/floor"
)

// Limits and advice that the checks of a machine share.
const (
	// MinFiles leaves room for some 26,000 gRPC connections: a listener takes two fifths of the limit.
	MinFiles   = 65536
	RaiseFiles = "raise LimitNOFILE= in the unit, or `ulimit -Hn`, and restart the node"
	SyncClocks = "run an NTP client on every machine: certificates, tokens and point-in-time restores depend on the clock"
)

// maxNodeOffset is above the resolution of HTTP's Date header, one second.
const maxNodeOffset = 2 * time.Second

// compare calls judge with two gauges of each node, and gives the least value of the first.
func (s *Survey) compare(c *Check, first, second string, judge func(node string, first, second float64)) float64 {
	least := math.Inf(1)
	for _, n := range s.Nodes {
		a, hasA := n.gauge(first)
		b, hasB := n.gauge(second)
		if !hasA || !hasB {
			s.skip(c, n)
			continue
		}
		least = min(least, a)
		judge(n.Name(), a, b)
	}
	return least
}

func (s *Survey) ports(c *Check) {
	if s.By != "" {
		c.Add(Skipped, "run `supercluster doctor` on a client's machine", "only a client can tell whether it reaches the advertised addresses")
		return
	}
	answered := 0
	for _, n := range s.Nodes {
		if n.Err != nil {
			c.Add(Warning, "check firewalls, advertise.grpc and advertise.http: clients connect to these addresses", "%s is unreachable from this machine: %v", n.Name(), n.Err)
		} else if n.Status != nil {
			answered++
		}
	}
	c.Pass("nodes that respond to gRPC and HTTP at their advertised addresses: %d", answered)
}

func (s *Survey) clock(c *Check) {
	here := cmp.Or(s.By, "this machine")
	for _, n := range s.Nodes {
		ahead, behind := n.Date.Sub(n.Received), n.Sent.Sub(n.Date)
		switch {
		case n.Date.IsZero():
			s.skip(c, n)
		case ahead > maxNodeOffset:
			c.Add(Warning, SyncClocks, "%s is %v ahead of %s", n.Name(), ahead.Round(time.Second), here)
		case behind > maxNodeOffset:
			c.Add(Warning, SyncClocks, "%s is %v behind %s", n.Name(), behind.Round(time.Second), here)
		}
	}
	for _, r := range s.Federation.GetReachability().GetRegions() {
		if offset := r.GetClockOffset().AsDuration().Abs(); offset > maxPeerOffset {
			c.Add(Warning, SyncClocks, "region %s differs by %v", r.GetRegion(), offset.Round(time.Second))
		}
	}
	c.Pass("all nodes are within %v of %s", maxNodeOffset, here)
}

// isHeld reports whether the server waits for the end of an upgrade. Its alarms then say what to do.
func (s *Survey) isHeld() bool {
	return s.Status.GetFeatureLevel() < floor.Level && s.Status.GetVersionLevel() > floor.Level
}

func (s *Survey) room(c *Check) {
	const advice = "enlarge the disk or delete data; see docs/operations/runbook.md"
	for _, alarm := range s.Status.GetAlarms() {
		if !s.isHeld() {
			c.Add(Failed, advice, "alarm %s", alarm)
		}
	}
	least := s.compare(c, diskFree, diskReserve, func(node string, free, reserve float64) {
		result := Warning
		if free < reserve {
			result = Failed
		}
		if free < 2*reserve {
			c.Add(result, advice, "%s has %s free; below %s the region rejects writes that add data", node, Gibibytes(free), Gibibytes(reserve))
		}
	})
	c.Pass("every node has at least %s free", Gibibytes(least))
}

func (s *Survey) files(c *Check) {
	least := s.compare(c, maxFiles, openFiles, func(node string, limit, open float64) {
		// Go raises its limit to one below the hard limit. A third in use is near the two fifths at which a listener refuses.
		if limit+1 < MinFiles || open > limit/3 {
			result := Warning
			if open <= limit/3 {
				result = s.productionRisk()
			}
			c.Add(result, RaiseFiles, "%s has %.0f of %.0f files open; the recommended limit is %.0f", node, open, limit, max(MinFiles, 4*open))
		}
	})
	c.Pass("every node can open at least %.0f files", least)
}

// discovery has a finding only if a provider needs attention. It names none, because they belong to tenants.
func (s *Survey) discovery(c *Check) {
	const advice = "run `supercluster discovery status` in each namespace that has providers; see docs/migration/discovery.md"
	for _, n := range s.Nodes { // only the leader has these metrics
		if failing := n.total(discoveryFailing); failing > 0 {
			c.Add(Warning, advice, "discovery providers that are failing: %.0f", failing)
		}
		if held := n.total(discoveryHeld); held > 0 {
			c.Add(Warning, advice, "instances whose removal a discovery provider is holding back: %.0f", held)
		}
	}
}
