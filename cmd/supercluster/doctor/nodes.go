package doctor

import (
	"math"
	"strconv"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	// minFiles leaves room for some 26,000 gRPC connections: a listener takes two fifths of the limit.
	minFiles   = 65536
	raiseFiles = "raise LimitNOFILE= in the unit, or `ulimit -Hn`, and restart the node"
	// maxNodeOffset is above the resolution of HTTP's Date header, one second.
	maxNodeOffset = 2 * time.Second
	syncClocks    = "run an NTP client on every machine: certificates, tokens and point-in-time restores depend on the clock"
)

// Node is what one member answered at its advertised addresses. Dead members are not asked.
type Node struct {
	Member *pb.Member
	Status *pb.GetStatusResponse
	// Metrics is the text of /metrics. Date is the node's clock in that answer, which it read between Sent and Received of this machine.
	Metrics              string
	Date, Sent, Received time.Time
	Err                  error
}

// Name is the name of the member.
func (n Node) Name() string { return n.Member.GetNode().GetName() }

// gauge finds the first sample of a metric.
func (n Node) gauge(name string) (float64, bool) {
	for line := range strings.Lines(n.Metrics) {
		if strings.HasPrefix(line, name+" ") || strings.HasPrefix(line, name+"{") {
			fields := strings.Fields(line)
			v, err := strconv.ParseFloat(fields[len(fields)-1], 64)
			return v, err == nil
		}
	}
	return 0, false
}

// compare calls judge with two gauges of each node, and gives the least value of the first.
func (s *Survey) compare(c *check, first, second string, judge func(node string, first, second float64)) float64 {
	least := math.Inf(1)
	for _, n := range s.Nodes {
		a, hasA := n.gauge(first)
		b, hasB := n.gauge(second)
		if !hasA || !hasB {
			c.add(Skipped, "run doctor with --config on the node's machine", "%s did not report this value", n.Name())
			continue
		}
		least = min(least, a)
		judge(n.Name(), a, b)
	}
	return least
}

func (s *Survey) ports(c *check) {
	answered := 0
	for _, n := range s.Nodes {
		if n.Err != nil {
			c.add(Warning, "check firewalls, advertise.grpc and advertise.http: clients connect to these addresses", "%s is unreachable from this machine: %v", n.Name(), n.Err)
		} else if n.Status != nil {
			answered++
		}
	}
	c.pass("nodes that respond to gRPC and HTTP at their advertised addresses: %d", answered)
}

func (s *Survey) clock(c *check) {
	for _, n := range s.Nodes {
		ahead, behind := n.Date.Sub(n.Received), n.Sent.Sub(n.Date)
		switch {
		case n.Date.IsZero():
			c.add(Skipped, "run doctor with --config on the node's machine", "%s did not report this value", n.Name())
		case ahead > maxNodeOffset:
			c.add(Warning, syncClocks, "%s is %v ahead of this machine", n.Name(), ahead.Round(time.Second))
		case behind > maxNodeOffset:
			c.add(Warning, syncClocks, "%s is %v behind this machine", n.Name(), behind.Round(time.Second))
		}
	}
	for _, r := range s.Federation.GetReachability().GetRegions() {
		if offset := r.GetClockOffset().AsDuration().Abs(); offset > maxPeerOffset {
			c.add(Warning, syncClocks, "region %s differs by %v", r.GetRegion(), offset.Round(time.Second))
		}
	}
	c.pass("all nodes are within %v of this machine", maxNodeOffset)
}

func (s *Survey) room(c *check) {
	const advice = "enlarge the disk or delete data; see docs/operations/runbook.md"
	for _, alarm := range s.Status.GetAlarms() {
		c.add(Failed, advice, "alarm %s", alarm)
	}
	least := s.compare(c, "supercluster_region_disk_free_bytes", "supercluster_region_disk_reserve_bytes", func(node string, free, reserve float64) {
		result := Warning
		if free < reserve {
			result = Failed
		}
		if free < 2*reserve {
			c.add(result, advice, "%s has %s free; below %s the region rejects writes that add data", node, gibibytes(free), gibibytes(reserve))
		}
	})
	c.pass("every node has at least %s free", gibibytes(least))
}

func (s *Survey) files(c *check) {
	least := s.compare(c, "process_max_fds", "process_open_fds", func(node string, limit, open float64) {
		// Go raises its limit to one below the hard limit. A third in use is near the two fifths at which a listener refuses.
		if limit+1 < minFiles || open > limit/3 {
			c.add(Warning, raiseFiles, "%s has %.0f of %.0f files open; the recommended limit is %.0f", node, open, limit, max(minFiles, 4*open))
		}
	})
	c.pass("every node can open at least %.0f files", least)
}
