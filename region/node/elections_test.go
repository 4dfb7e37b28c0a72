package node

import (
	"testing"
	"time"

	pb "github.com/lni/dragonboat/v4/raftpb"
)

func TestElections_OmitTheFirstLeaderAndTransfers(t *testing.T) {
	var e elections
	now := time.Unix(1e9, 0)
	for i, step := range []struct {
		received pb.Message
		leader   Leader
		want     int
	}{
		{pb.Message{}, Leader{1, 2}, 0},
		{pb.Message{Type: pb.RequestVote, From: 2, Hint: 2, Term: 3}, Leader{2, 3}, 0},
		{pb.Message{Type: pb.TimeoutNow, From: 2, Term: 3}, Leader{3, 4}, 0},
		{pb.Message{}, Leader{0, 5}, 0},
		{pb.Message{Type: pb.RequestVote, From: 1, Term: 6}, Leader{1, 6}, 1},
		{pb.Message{}, Leader{1, 6}, 1},
	} {
		e.observe(&step.received)
		e.note(step.leader, now)
		if got := e.recent(now); got != step.want {
			t.Errorf("step %d: %d elections, want %d", i, got, step.want)
		}
	}
	if got := e.recent(now.Add(recentWithin + 1)); got != 0 {
		t.Errorf("%d old elections count", got)
	}
}
