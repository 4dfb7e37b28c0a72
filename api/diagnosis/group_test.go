package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestGroup(t *testing.T) {
	const healthy = groupHosting + " 1\n" + groupAvailable + " 1\n"
	for _, c := range []struct {
		metrics, problem string
		trip             time.Duration
		want             string
	}{
		{healthy, "", 200 * time.Millisecond, "ok: g survives the loss of any one region (voters: 1 in us)"},
		{healthy, "", 201 * time.Millisecond, "warning: the round trip to us takes 201ms"},
		{groupHosting + " 0\n" + groupAvailable + " 0\n", "", 0, "failed: n1 does not host the group"},
		{groupHosting + " 1\n" + groupAvailable + " 0\n", "", 0, "failed: the replica of n1 is not in contact"},
		{healthy, "survival-degraded", 0, "warning: summary (survival-degraded)"},
		{healthy, "survival-no-majority", 0, "failed: summary (survival-no-majority)"},
	} {
		us := &pb.GroupMember{Region: "us", RegionId: "02", Replicas: []*pb.GroupReplica{{Role: "voter"}, {Role: "standby"}}}
		s := Survey{Nodes: []Node{{Member: &pb.Member{Node: &pb.Node{Name: "n1"}}, Metrics: c.metrics}}, Federation: &pb.GetFederationResponse{
			Group:    &pb.GroupStatus{Name: "g", Available: true, SurvivesLoss: true, Members: []*pb.GroupMember{us}},
			Problems: []*pb.FederationProblem{{Code: c.problem, Summary: "summary"}},
			Reachability: &pb.Reachability{Regions: []*pb.RegionReach{
				{RegionId: "02", RoundTrip: durationpb.New(c.trip)}, {RegionId: "03", RoundTrip: durationpb.New(time.Second)},
			}},
		}}
		found := Run("group", s.group)
		if len(found) != 1 || !strings.HasPrefix(fmt.Sprintf("%s: %s", found[0].Result, found[0].Detail), c.want) {
			t.Errorf("got %v, want %q", found, c.want)
		}
	}
}
