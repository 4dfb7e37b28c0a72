package federation

import (
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

// fenced has a region take itself for one that lost what was in its endpoints.
func (s *site) fenced() {
	ahead := s.head(uint32(record.ClassEndpoints), record.FeedPosition{Incarnation: 1, Sequence: 5000}, record.Digest{})
	s.do(record.Op{Type: record.OpFence, SetFence: &record.SetFence{Fence: record.FenceHealing, Proof: ahead, Reason: "test"}})
}

// stands gives where a channel of a region itself is.
func (s *site) stands(channel record.Class) record.FeedState {
	st, _, err := state.FeedStateOf(s.store.pin(), state.AliasSelf, uint32(channel))
	if err != nil {
		s.w.t.Fatal(err)
	}
	return st
}

// TestRestored_PeerBehind: the only peer is where the region was some records ago, as one whose link was slow. What came after was
// never there to be lost, and is not taken for deleted.
func TestRestored_PeerBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.two()
		a.put(config("app"), "one")
		a.put(config("gone"), "one")
		w.converge(15*time.Second, a, b)
		w.isolate(a, true)
		a.put(config("app"), "two")
		a.put(config("late"), "two")
		a.delete(config("gone"))
		a.servers[0].stop()
		a.start("n1") // what is here is from before this process
		a.store.Elect("n1")
		w.until(5*time.Second, "it knows what it began with", func() bool { return a.fed().healer.Started() > 0 })
		a.fenced()
		w.isolate(a, false)
		w.until(60*time.Second, "it healed", func() bool { return a.status().GetHealing() != nil })
		w.converge(20*time.Second, a, b)
		if _, found := b.of(a, config("gone")); found || !b.has(a, config("app"), "two") || !b.has(a, config("late"), "two") {
			t.Error("healing took away what the peer had not got yet")
		}
		if h := a.status().GetHealing(); h.GetRestored() != 0 || h.GetKept() != 0 {
			t.Errorf("report %v", h)
		}
	})
}
