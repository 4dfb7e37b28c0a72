package federation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/feed"
	"supercluster/federation/link"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/test/testutil/bubble"
)

// keptNames is how many records a report of healing names at most.
const keptNames = 100

func (s *site) status() *pb.GetFederationResponse {
	st, err := s.fed().Admin().Status(context.Background())
	if err != nil {
		s.w.t.Fatal(err)
	}
	return st
}

// forward sees, until its answer is called, that a region never goes back in what it has of another.
func (s *site) forward(o *site) (end func()) {
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		last := map[uint32]record.FeedPosition{}
		for {
			changed := s.store.Changed()
			rows := s.store.pin()
			alias, _, _, _ := state.FindRegion(rows, o.id)
			_ = state.EachFeedState(rows, alias, func(channel uint32, st *record.FeedState) error {
				if last[channel].After(st.Position) {
					s.w.t.Errorf("%s went back in channel %d of %s: from %d.%d to %d.%d", s.name, channel, o.name,
						last[channel].Incarnation, last[channel].Sequence, st.Position.Incarnation, st.Position.Sequence)
				}
				last[channel] = st.Position
				return nil
			})
			select {
			case <-changed:
			case <-stop:
				return
			}
		}
	}()
	return func() { close(stop); <-done }
}

// restored is three regions of which the first lost what came after a backup. It runs again, cut from the others.
func (w *world) restored() (a, b, c *site, before map[string]string) {
	a, b, c = w.three()
	return a, b, c, w.loses(a)
}

// loses has a region lose what came after a backup. It runs again, cut from the others, and before is what it had.
func (w *world) loses(a *site) (before map[string]string) {
	for i := range 50 {
		a.put(instance(fmt.Sprint("web/", i)), "old")
		a.put(config(fmt.Sprint("app", i)), "old")
	}
	w.converge(15 * time.Second)
	backup := a.store.pin()
	for i := range 50 {
		switch i % 3 {
		case 0:
			a.put(instance(fmt.Sprint("web/", i)), "new")
			a.put(config(fmt.Sprint("app", i)), "new")
		case 1:
			a.delete(instance(fmt.Sprint("web/", i)))
			a.delete(config(fmt.Sprint("app", i)))
		}
		a.put(instance(fmt.Sprint("web/late", i)), "new")
	}
	w.converge(5 * time.Second)
	before = a.shown(a)
	a.servers[0].stop()
	a.store.Restore(backup)
	w.isolate(a, true)
	a.start("n1")
	a.store.Elect("n1")
	return before
}

// two is a world of two regions.
func (w *world) two() (a, b *site) {
	a, b = w.region("alpha"), w.region("beta")
	w.mesh(a, b)
	a.federate(a)
	b.federate(a)
	return a, b
}

// onHeal has fn judge what a region brings back before it is written.
func (s *site) onHeal(fn func() error) {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.refuse = func(op *record.Op) error {
		if op.Type != record.OpHeal {
			return nil
		}
		return fn()
	}
}

// uplink is the connection that the leader of the region has to its only peer, while it is up.
func (s *site) uplink() *link.Conn {
	s.w.t.Helper()
	up := slices.DeleteFunc(s.fed().endpoint.Conns(), func(c *link.Conn) bool { return !c.Dialed() || c.Extra() })
	if len(up) != 1 {
		s.w.t.Fatalf("%d links of %s are up", len(up), s.name)
	}
	return up[0]
}

// hasAgain sees that a region has what it had, and lost nothing.
func (s *site) hasAgain(before map[string]string) {
	s.w.t.Helper()
	if got := s.shown(s); !maps.Equal(got, before) {
		s.w.t.Errorf("after healing there are %d records, before there were %d", len(got), len(before))
	}
	if h := s.status().GetHealing(); h.GetRestored() != 118 || h.GetKept() != 0 || len(h.GetUnreachable()) > 0 || !onlyKeysLost(h.GetLost()) {
		s.w.t.Errorf("report %v", h)
	}
}

// onlyKeysLost reports whether the losses of a healing are only those that no peer can prevent.
func onlyKeysLost(lost []string) bool {
	return len(lost) == 1 && strings.HasPrefix(lost[0], "namespace default/default is federated, but its keys")
}

// TestRestored_Newest: the peer that has the newest comes last; healing waits for it.
func TestRestored_Newest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b, c := w.three()
		a.put(instance("web/1"), "old")
		w.converge(15 * time.Second)
		backup := a.store.pin()
		a.put(instance("web/1"), "middle")
		w.converge(5 * time.Second)
		w.cut(b, c)
		w.cut(a, b)
		a.put(instance("web/1"), "newest")
		w.until(5*time.Second, "gamma has the newest", func() bool { return c.has(a, instance("web/1"), "newest") })
		a.servers[0].stop()
		a.store.Restore(backup)
		w.cut(a, c)
		w.heal(a, b)
		a.start("n1")
		a.store.Elect("n1")
		w.until(15*time.Second, "it fenced itself", func() bool { return a.store.counted(record.OpFence) > 0 })
		w.heal(a, c)
		w.until(60*time.Second, "it healed", func() bool { return a.status().GetHealing() != nil })
		w.heal(b, c)
		w.converge(30 * time.Second)
		if !b.has(a, instance("web/1"), "newest") {
			t.Error("the newest was lost although a peer had it")
		}
	})
}

// TestRestored_LinkEnds: the link to the only peer ends when a part was brought back. The rest is brought back over the next one.
func TestRestored_LinkEnds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.two()
		before := w.loses(a)
		var once sync.Once
		a.onHeal(func() error {
			once.Do(func() { a.uplink().Close(fault.New(fault.Unavailable, "test")) })
			return nil
		})
		w.isolate(a, false)
		w.until(20*time.Second, "it healed", func() bool { return a.status().GetHealing() != nil })
		a.hasAgain(before)
		w.converge(20*time.Second, a, b)
	})
}

// begins opens an export stream on a stream of a link.
func begins(ctx context.Context, s *link.Stream) error {
	return s.Send(ctx, link.Message{Type: uint8(feed.TypeSubstream), Body: feed.BeginStream(feed.StreamName{1})})
}

// TestExport_ReceiverGivesUp: who wants no more of a channel, as a region that heals when it has all of it, loses only the stream.
func TestExport_ReceiverGivesUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 40*time.Millisecond)
		defer w.close()
		a, b := w.two()
		a.put(config("app"), "one")
		w.converge(15*time.Second, a, b)
		conn := a.uplink()
		for range 100 {
			s, err := conn.Open(t.Context(), link.ClassConfig)
			if err != nil {
				t.Fatal(err)
			}
			pull := &feed.Message{Type: feed.TypePull, Region: a.id, Channel: uint32(record.ClassConfig), Pull: &feed.Pull{Credit: 1 << 30, Whole: true}}
			if err := errors.Join(begins(t.Context(), s), s.Send(t.Context(), link.Message{Type: uint8(pull.Type), Body: feed.Append(nil, pull)})); err != nil {
				t.Fatal(err)
			}
			for range 2 { // that it was taken up, and a chunk
				if _, err := s.Recv(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			s.Reset()
			time.Sleep(100 * time.Millisecond)
			if conn.Err() != nil {
				t.Fatal(conn.Err())
			}
		}
	})
}
