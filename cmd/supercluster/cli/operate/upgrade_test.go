package operate

import (
	"strconv"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/roster"
	"supercluster/upgrade/floor"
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
	v := upgradeVerdict{OK: true, Next: "n1"}
	v.judgePeers([]*pb.Link{{Region: "away"}, {Region: "west", FeatureLevel: floor.Level}})
	if !v.OK {
		t.Errorf("with current peers: %+v", v)
	}
	v.judgePeers([]*pb.Link{{Region: "east", FeatureLevel: floor.Level - 1}})
	if v.OK || v.Next != "" || !strings.HasPrefix(v.Verdict, "peer east: a region on release 0.4.0") {
		t.Errorf("with an older peer: %+v", v)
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
