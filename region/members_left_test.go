//go:build integration

package region

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/lni/dragonboat/v4/raftpb"

	"supercluster/region/roster"
	"supercluster/region/wire"
)

// One of two voters is gone for good, and the other has its removal in the log without knowing of a commit.
func TestMembers_SurvivorOfTwoMissedTheCommit(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	var removal atomic.Uint64
	s.tune = func(r *Region) {
		witness := r.cfg.Tuning.Sent
		r.cfg.Tuning.Sent = func(messages []raftpb.Message) {
			witness(messages)
			for _, m := range messages {
				for _, e := range m.Entries {
					var c raftpb.ConfigChange
					if e.IsConfigChange() && c.Unmarshal(e.Cmd) == nil && c.Type == raftpb.RemoveNode && removal.CompareAndSwap(0, e.Index) {
						s.node("n2").dark.Store(true)
					}
				}
			}
		}
	}
	verify := s.found("n1", "n2").write()
	s.await("the removal", func() bool {
		_ = s.node("n1").Members().Remove(t.Context(), "test", "n2") // the answer may be lost with the quorum
		return removal.Load() != 0
	})
	s.cutPower("n2")
	s.await("the loss of the quorum", func() bool { return s.node("n1").Status().Leader == "" })
	s.reboot("n1")
	s.settle("n1")
	verify()
}

// A removed founder stays in the configuration of the others, and says that they were removed.
func TestMembers_NoRosterFromARemovedNode(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1", "n2", "n3")
	s.cutPower("n3")
	s.must(s.remove("n3"))
	s.settle("n1", "n2")
	s.tune = func(r *Region) {
		r.members.adopting.Lock() // it does not learn of its removal
		t.Cleanup(r.members.adopting.Unlock)
		r.wire.HandleGuests(func(context.Context, wire.Guest) ([]byte, error) {
			t.Error("the removed node is asked")
			return encode(roster.Roster{Origin: 1, Version: 1000}), nil
		})
	}
	n3, n1 := s.start("n3"), s.node("n1")
	s.await("its start", func() bool { return n3.parts.Load() != nil })
	n1.members.askAround(t.Context(), n1.parts.Load())
	if list := n1.parts.Load().folder.Roster(); !slices.Equal(list.Vacated, []string{n3.cfg.Members["n3"]}) {
		t.Errorf("vacated: %v", list.Vacated)
	}
}

// A folder goes on with a newer token for its name while its node is a member, and not after that was removed behind its back.
func TestJoin_FolderOfARemovedNode(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1).found("n1")
	cfg := s.newConfig("n2")
	s.must(s.useToken(cfg, s.invite("n2", "")))
	s.must(s.useToken(cfg, s.invite("n2", "")))
	s.must(s.remove("n2"))
	s.settle("n1")
	s.refused(s.useToken(cfg, s.invite("n2", "")), "joining requires an empty directory")
}
