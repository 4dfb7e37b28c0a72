package federation

import (
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// refusing has the region refuse operations, from now on.
func (s *site) refusing(refuse func(op *record.Op) error) {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.refuse = refuse
}

// isReport tells the proposal that has the region keep a report.
func isReport(op *record.Op) bool {
	return op.Type == record.OpTxn && op.Txn.Shard == record.ShardSystem && op.Txn.Then[0].Key.Name == "healing"
}

// shows waits until a node of the region shows a report.
func (s *site) shows(me *server, want *pb.Healing) {
	s.w.t.Helper()
	var got *pb.Healing
	s.w.until(10*time.Second, "node "+me.node+" shows the report", func() bool {
		st, err := me.fed.Admin().Status(s.w.t.Context())
		got = st.GetHealing()
		return err == nil && proto.Equal(got, want)
	})
}

// A report is shown when healing is over, not while the region is still fenced, and tells what all attempts brought back.
func TestHealing_ReportOfWhatIsNotOver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, _ := w.two()
		w.loses(a)
		var kept, minted atomic.Bool
		a.refusing(func(op *record.Op) error {
			if isReport(op) {
				kept.Store(true)
			}
			if op.Type == record.OpMint {
				minted.Store(true)
				return fault.New(fault.Unavailable, "no leader")
			}
			return nil
		})
		w.isolate(a, false)
		w.until(30*time.Second, "the incarnation was refused", minted.Load)
		if st := a.status(); !kept.Load() || st.GetHealing() != nil || st.GetFence() != pb.Fence_FENCE_HEALING {
			t.Errorf("while it heals: %v", st)
		}
		a.refusing(nil)
		w.until(60*time.Second, "it healed", func() bool { return a.status().GetHealing() != nil })
		st := a.status()
		if st.GetFence() != pb.Fence_FENCE_NONE {
			t.Errorf("it has a report, and the fence %v", st.GetFence())
		}
		if n := st.GetHealing().GetRestored(); n != 118 {
			t.Errorf("after several attempts %d records are called restored, want 118", n)
		}
	})
}

// A region whose disk is full keeps no report, and heals all the same; it keeps the report when there is room.
func TestHealing_ReportWithoutRoom(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.two()
		before := w.loses(a)
		a.refusing(func(op *record.Op) error {
			if isReport(op) {
				return fault.New(fault.Exhausted, "the region is short of disk space")
			}
			return nil
		})
		w.isolate(a, false)
		w.until(30*time.Second, "it healed", func() bool { return a.status().GetHealing() != nil })
		a.hasAgain(before)
		w.converge(20*time.Second, a, b)
		report := a.status().GetHealing()
		second := a.start("n2")
		a.refusing(nil)
		a.shows(second, report)
		w.until(5*time.Second, "nobody holds it any more", func() bool { return a.fed().healer.Unkept() == nil })
		a.shows(a.servers[0], report)
	})
}
