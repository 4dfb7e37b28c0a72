package region

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

// writers put counted values until they are stopped, each its own keys, and remember what was acknowledged.
type writers struct {
	stop  atomic.Bool
	group sync.WaitGroup
	mu    sync.Mutex
	acked map[string]bool
	last  time.Time     // of the last acknowledgement
	gap   time.Duration // the longest time without one
}

// write starts writers, each on the nodes that via names for the moment.
func write(t testing.TB, n int, via func(writer int) *member) *writers {
	w := &writers{acked: map[string]bool{}, last: time.Now()}
	for i := range n {
		w.group.Go(func() {
			for j := 0; !w.stop.Load(); j++ {
				name := fmt.Sprintf("w%d/%d", i, j)
				ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
				_, err := via(i).Propose(ctx, putOp(name, name))
				cancel()
				switch {
				case err == nil:
					w.ack(name)
				case fault.KindOf(err).Retryable(): // the node is stopping, or the outcome is not known
				default:
					t.Errorf("put %s: %v", name, err)
				}
			}
		})
	}
	return w
}

func (w *writers) ack(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acked[name] = true
	w.gap = max(w.gap, time.Since(w.last))
	w.last = time.Now()
}

func (w *writers) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acked)
}

// snapshot gives what was acknowledged up to now.
func (w *writers) snapshot() map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.acked)
}

// longest gives the longest time without an acknowledgement since the last call.
func (w *writers) longest() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	gap := w.gap
	w.gap = 0
	return gap
}

// end stops the writers and checks that every acknowledged write is there, on every running node.
func (w *writers) end(t testing.TB, c *cluster) {
	t.Helper()
	w.stop.Store(true)
	w.group.Wait()
	for name, m := range c.nodes {
		if _, err := m.Linearize(within(t, 10*time.Second)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		missing := 0
		for k := range w.acked {
			if _, found, _, err := m.Get(context.Background(), key(k), 0, record.LevelLocal); err != nil || !found {
				missing++
			}
		}
		if missing > 0 {
			t.Errorf("%s misses %d of %d acknowledged writes", name, missing, len(w.acked))
		}
	}
}

func hashOf(t testing.TB, m *member) ([32]byte, uint64) {
	t.Helper()
	hash, at, err := m.parts.Load().store.Hash()
	if err != nil {
		t.Fatal(err)
	}
	return hash, at
}
