package diagnosis

import (
	"fmt"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

const (
	groupHosting   = "supercluster_group_hosting"
	groupAvailable = "supercluster_group_available"
	// groupProblemPrefix begins the codes of the federation problems that the check of the group reports.
	groupProblemPrefix = "survival-"
	// maxGroupRoundTrip is the longest round trip for which the timeouts of a group are designed.
	maxGroupRoundTrip = 200 * time.Millisecond
)

// group checks the group that stores the surviving namespaces, if the region hosts one.
func (s *Survey) group(c *Check) {
	for _, p := range s.Federation.GetProblems() {
		if strings.HasPrefix(p.GetCode(), groupProblemPrefix) {
			addProblem(c, p, "")
		}
	}
	g := s.Federation.GetGroup()
	if g == nil { // a former member can still have a kept replica
		return
	}
	for _, n := range s.Nodes {
		hosting, reported := n.gauge(groupHosting)
		available, _ := n.gauge(groupAvailable)
		switch {
		case reported && hosting == 0:
			c.Add(Failed, "set federation.host-group: true on the server, and restart it",
				"%s does not host the group, so it cannot serve the keys of the surviving namespaces", n.Name())
		case reported && available == 0 && g.GetAvailable():
			c.Add(Failed, "check the server's log, and that it reaches the federation ports of all servers of the group",
				"the replica of %s is not in contact with the group's leader", n.Name())
		}
	}
	var voters []string
	for _, m := range g.GetMembers() {
		voters = append(voters, fmt.Sprintf("%d in %s", countVoters(m), m.GetRegion()))
		for _, r := range s.Federation.GetReachability().GetRegions() {
			if trip := r.GetRoundTrip().AsDuration(); r.GetRegionId() == m.GetRegionId() && trip > maxGroupRoundTrip {
				c.Add(Warning, "expect slower writes and failovers, or use regions that are closer together",
					"the round trip to %s takes %v, and a group supports %v", m.GetRegion(), trip.Round(time.Millisecond), maxGroupRoundTrip)
			}
		}
	}
	if g.GetSurvivesLoss() {
		c.Pass("%s survives the loss of any one region (voters: %s)", g.GetName(), strings.Join(voters, ", "))
	}
}

func countVoters(m *pb.GroupMember) (n int) {
	for _, r := range m.GetReplicas() {
		if r.GetRole() == "voter" {
			n++
		}
	}
	return n
}
