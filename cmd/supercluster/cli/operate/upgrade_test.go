package operate

import (
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/roster"
)

func TestUpgradeCheck_Order(t *testing.T) {
	for _, tt := range []struct{ versions, problem, asked, want string }{
		{"old old old", "", "", "n2 can be stopped"},
		{"old new old", "", "", "n3 can be stopped"},
		{"old new new", "", "", "n1 can be stopped"},
		{"new new new", "", "", "all nodes run new"},
		{"old old new", "is 9 entries behind", "", "no node can be stopped"},
		{"new new new", "is dead", "", "no node can be stopped"},
		{"old old old", "is dead", "n3", "n3 can be stopped"},
	} {
		var v upgradeVerdict
		for i, version := range strings.Fields(tt.versions) {
			v.Nodes = append(v.Nodes, upgradeNode{Name: "n" + strconv.Itoa(i+1), Role: roster.Voter, Leader: i == 0, Version: version})
		}
		v.Nodes[2].Problem = tt.problem
		if v.judge(tt.asked, "new"); !strings.HasPrefix(v.Verdict, tt.want) || v.OK == strings.HasPrefix(tt.want, "no ") {
			t.Errorf("%+v: %+v", tt, v)
		}
	}
}

func TestUpgradeCheck_OlderPeer(t *testing.T) {
	heard := durationpb.New(0)
	for _, tt := range []struct {
		peer *pb.Peer
		ok   bool
	}{
		{&pb.Peer{Region: &pb.Region{}}, true},
		{&pb.Peer{Age: heard, Region: &pb.Region{Setup: &pb.RegionSetup{ReturnsPeers: true}}}, true},
		{&pb.Peer{Age: heard, Region: &pb.Region{Updated: timestamppb.Now()}}, true},
		{&pb.Peer{Age: heard, Region: &pb.Region{Updated: timestamppb.Now(), Setup: &pb.RegionSetup{}}}, false},
		{&pb.Peer{Age: heard, Region: &pb.Region{}}, false},
	} {
		v := upgradeVerdict{OK: true}
		if v.judgePeers([]*pb.Peer{tt.peer}); v.OK != tt.ok {
			t.Errorf("%v: %+v", tt.peer, v)
		}
	}
}

func TestUpgradeCheck_DeadNodeWithoutVote(t *testing.T) {
	for _, role := range []roster.Role{roster.Replica, roster.Standby} {
		for _, tt := range []struct{ versions, asked, want string }{
			{"old old old old", "n2", "n2 can be stopped"},
			{"old old old old", "", "n2 can be stopped"},
			{"old new new old", "", "n1 can be stopped"},
			{"old old old old", "n4", "no node can be stopped"},
			{"new new new old", "", "no node can be stopped"},
			{"new new new new", "", "no node can be stopped"},
		} {
			v := upgradeVerdict{Nodes: []upgradeNode{{Name: "dead", Role: role, Problem: "is dead"}}}
			for i, version := range strings.Fields(tt.versions) {
				v.Nodes = append(v.Nodes, upgradeNode{Name: "n" + strconv.Itoa(i+1), Role: roster.Voter, Leader: i == 0, Version: version})
			}
			v.Nodes[4].Role = role
			v.judge(tt.asked, "new")
			if !strings.HasPrefix(v.Verdict, tt.want) || v.OK == strings.HasPrefix(tt.want, "no ") || v.OK != (len(v.Warnings) == 1) {
				t.Errorf("%+v: %+v", tt, v)
			}
		}
	}
}
