//go:build integration

package federation

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/bubble"
)

// TestClone: two living copies of a region. One stops, nobody else diverges, and an operator decides.
func TestClone(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		a.put(config("app"), "one")
		w.converge(15 * time.Second)
		clone := w.cloneOf(a)
		clone.at(fmt.Sprintf("10.0.0.%d:8302", clone.n))
		// Both have the addresses of both; beta reaches the one, gamma the other.
		both := []string{a.servers[0].address, clone.servers[0].address}
		a.share(both)
		clone.share(both)
		w.cut(b, clone)
		w.cut(c, a)
		w.until(20*time.Second, "the addresses are known", func() bool {
			return len(b.fed().peers.Find(a.id).Doc.GetAddresses()) == 2 && len(c.fed().peers.Find(a.id).Doc.GetAddresses()) == 2
		})
		defer b.forward(a)()
		defer c.forward(a)()
		clone.start("n1")
		clone.store.Elect("n1")
		n := 0
		fenced := func() (stopped, lives *site) {
			x, y := a.status().GetFence(), clone.status().GetFence()
			switch {
			case x == pb.Fence_FENCE_CLONE && y == pb.Fence_FENCE_NONE:
				return a, clone
			case y == pb.Fence_FENCE_CLONE && x == pb.Fence_FENCE_NONE:
				return clone, a
			}
			return nil, nil
		}
		w.until(90*time.Second, "one copy stops", func() bool {
			n++
			for _, s := range []*site{a, clone} { // what is fenced refuses them
				_, _ = s.store.apply(writing(putOf(instance(fmt.Sprint("web/", n%20)), fmt.Sprint(s.servers[0].address, n))))
			}
			time.Sleep(200 * time.Millisecond)
			s, _ := fenced()
			return s != nil
		})
		stopped, lives := fenced()
		time.Sleep(10 * time.Second)
		if s, _ := fenced(); s != stopped {
			t.Fatalf("they did not stay so: %v, %v", a.status().GetFence(), clone.status().GetFence())
		}
		lives.put(config("app"), "of the living")
		w.heal(b, clone)
		w.heal(c, a)
		w.until(60*time.Second, "the living copy is what others have", func() bool { return b.behind(lives) == "" && c.behind(lives) == "" })
		if st := stopped.status(); !strings.Contains(st.GetFenceReason(), "clone") || st.GetFencedAt() == nil {
			t.Errorf("status %v", st)
		}
		t.Logf("incarnation %d lives; %d fences at one, %d at the other", lives.status().GetIncarnation(), a.store.counted(record.OpFence), clone.store.counted(record.OpFence))
		// The operator stops the other one, and lets this one go on.
		lives.servers[0].stop()
		if _, err := stopped.fed().Admin().Unfence(context.Background(), record.Writer{Actor: "ada"}); err != nil {
			t.Fatal(err)
		}
		stopped.put(config("app"), "of the one that goes on")
		w.until(60*time.Second, "it goes on", func() bool { return b.behind(stopped) == "" && c.behind(stopped) == "" })
		if _, err := stopped.fed().Admin().Unfence(context.Background(), record.Writer{Actor: "ada"}); fault.KindOf(err) != fault.Conflict {
			t.Errorf("what is not fenced was unfenced: %v", err)
		}
	})
}
