package node

import (
	"testing"

	pb "github.com/lni/dragonboat/v4/raftpb"

	"supercluster/region/roster"
)

func TestBacklog_HiddenByRole(t *testing.T) {
	for name, c := range map[string]struct {
		self   roster.Member
		hidden bool
	}{
		"replica":                    {roster.Member{Role: roster.Standby, AsReplica: true}, true},
		"joining replica or standby": {roster.Member{Role: roster.Joining, AsStandby: true}, true},
		"standby":                    {roster.Member{Role: roster.Standby}, false},
		"joining voter":              {roster.Member{Role: roster.Joining}, false},
		"replica during promotion":   {roster.Member{Role: roster.Joining, AsReplica: true}, false},
		"promoted replica":           {roster.Member{Role: roster.Voter, AsReplica: true}, false},
	} {
		var b backlog
		var folder Folder
		c.self.Replica = 4
		folder.roster.Store(&roster.Roster{Members: []roster.Member{c.self}})
		sent := []pb.Message{{Type: pb.RateLimit, From: 4, Hint: 1}}
		b.hide(sent, &folder)
		if hidden, sheds := sent[0].Hint == 0, b.fullAt.Load() != nil; hidden != c.hidden || sheds != c.hidden {
			t.Errorf("%s: hides a full log: %t, drops entries: %t, want %t", name, hidden, sheds, c.hidden)
		}
	}
}
