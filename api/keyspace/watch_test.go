//go:build integration

package keyspace

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/wait"
)

// follower reads a stream, and checks the order of its messages.
type follower struct {
	*Stream
	events map[int64][]*Event
	ended  map[int64]error
	// promised is the last revision that a progress message has covered, by watcher.
	promised map[int64]uint64
	progress uint64
}

func (n *node) follow(t *testing.T, watches ...Watch) *follower {
	t.Helper()
	f := &follower{Stream: must(n.all.Stream(t.Context())), events: map[int64][]*Event{}, ended: map[int64]error{}, promised: map[int64]uint64{}}
	t.Cleanup(f.Close)
	for _, w := range watches {
		if err := f.Add(w); err != nil {
			t.Fatal(err)
		}
	}
	return f
}

func (f *follower) read(ctx context.Context) error {
	messages, err := f.Next(ctx)
	for _, m := range messages {
		switch m.Type {
		case Created:
			f.promised[m.ID] = 0
		case Canceled:
			f.ended[m.ID] = m.Err
		case Progress:
			f.progress = m.Revision
			for id, last := range f.promised {
				if id == m.ID || m.ID == AllWatchers {
					if m.Revision < last {
						return fmt.Errorf("watcher %d is told of revision %d after %d", id, m.Revision, last)
					}
					f.promised[id] = m.Revision
				}
			}
		default:
			if first := m.Events[0].Record.ModifyRevision; first <= f.promised[m.ID] {
				return fmt.Errorf("watcher %d gets an event of revision %d after %d was complete", m.ID, first, f.promised[m.ID])
			}
			f.events[m.ID], f.promised[m.ID] = append(f.events[m.ID], m.Events...), m.Revision
		}
	}
	return err
}

// readTo reads until progress says that every watcher has reached a revision.
func (f *follower) readTo(t *testing.T, revision uint64) {
	t.Helper()
	f.RequestProgress()
	for ctx := within(t); f.progress < revision; {
		if err := f.read(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

type change struct {
	key                string
	revision, previous uint64
	deleted            bool
}

func (f *follower) changes(id int64, previous bool) (all []change) {
	for _, e := range f.events[id] {
		c := change{key: e.Record.Key.Name, revision: e.Record.ModifyRevision, deleted: e.Type == record.EventDelete}
		if previous && e.Before() != nil {
			c.previous = e.Before().ModifyRevision
		}
		all = append(all, c)
	}
	return all
}

// Watchers start in the past and the present while keys change. One client reads at once, one with
// pauses, and one only at the end, when its queue has overflowed.
func TestWatch_EveryEventOnceAndInOrder(t *testing.T) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	for seed := range uint64(3) {
		random := rand.New(rand.NewPCG(seed, 1))
		g, first := &generator{Rand: random}, n.do(t, Op{Delete: &Delete{}})
		followers, watches := []*follower{n.follow(t), n.follow(t), n.follow(t)}, []Watch{}
		ctx, stop := context.WithCancel(t.Context())
		var readers sync.WaitGroup
		for i, f := range followers[:2] {
			readers.Go(func() {
				err := f.read(ctx)
				for ; err == nil; err = f.read(ctx) {
					time.Sleep(time.Duration(i) * 20 * time.Millisecond)
				}
				if ctx.Err() == nil || !strings.Contains(err.Error(), "canceled") {
					t.Errorf("seed %d: %v", seed, err)
				}
			})
		}
		var log []change
		current, revision := map[string]uint64{}, first
		for step := range 200 {
			if step%5 == 0 {
				w := Watch{ID: int64(len(watches)), Span: g.span(), NoPut: random.IntN(6) == 0, NoDelete: random.IntN(6) == 0, Previous: g.sometimes()}
				if g.sometimes() {
					w.Start = first + 1 + random.Uint64N(revision-first+1)
				}
				for _, f := range followers {
					must(0, f.Add(w))
					f.RequestProgress()
				}
				if w.Start == 0 {
					w.Start = revision + 1
				}
				watches = append(watches, w)
			}
			var ops []Op
			for _, key := range slices.Compact([]string{g.key(), g.key()}) {
				c := change{key: key, revision: revision + 1, previous: current[key], deleted: current[key] != 0 && g.sometimes()}
				if log = append(log, c); c.deleted {
					ops, current[key] = append(ops, Op{Delete: &Delete{Span: One(key)}}), 0
				} else {
					ops, current[key] = append(ops, put(key, strings.Repeat("v", random.IntN(24<<10)))), c.revision
				}
			}
			revision = n.do(t, ops...)
		}
		stop()
		readers.Wait()
		wait.For(t, time.Minute, "a watcher that is behind", func() bool { _, behind := n.hub.count(); return behind > 0 })
		for i, f := range followers {
			f.readTo(t, revision)
			for _, w := range watches {
				if got, want := f.changes(w.ID, w.Previous), selected(log, w); !slices.Equal(got, want) {
					t.Fatalf("seed %d, client %d, %+v:\n got %v\nwant %v", seed, i, w, got, want)
				}
			}
			f.Close()
		}
	}
}

func selected(log []change, w Watch) (want []change) {
	for _, c := range log {
		if !w.Previous {
			c.previous = 0
		}
		if c.revision >= w.Start && w.Contains(c.key) && (c.deleted && !w.NoDelete || !c.deleted && !w.NoPut) {
			want = append(want, c)
		}
	}
	return want
}

func TestWatch_ClientThatStopsReading(t *testing.T) {
	t.Parallel()
	n, value := startNodes(t, 1)[0], strings.Repeat("v", 1<<20)
	stalled, reading := n.follow(t, Watch{Span: Prefix("k")}), n.follow(t, Watch{Span: Prefix("k")})
	var last uint64
	for i := range 12 {
		last = n.do(t, put(fmt.Sprint("k", i), value))
	}
	if reading.readTo(t, last); len(reading.events[0]) != 12 {
		t.Errorf("the other client has %d events", len(reading.events[0]))
	}
	n.hub.mu.Lock()
	queued := stalled.queued
	n.hub.mu.Unlock()
	if queued > maxQueuedBytes+len(value)+1024 {
		t.Errorf("%d bytes are queued", queued)
	}

	must(n.all.Compact(t.Context(), last, nil))
	for ctx := within(t); len(stalled.ended) == 0; {
		must(0, stalled.read(ctx))
	}
	if f, _ := fault.As(stalled.ended[0]); f == nil || f.Kind != fault.Compacted || f.Revision != last || len(stalled.events[0]) != 4 {
		t.Errorf("after %d events, the watcher ended with %v", len(stalled.events[0]), stalled.ended[0])
	}

	// Small events with large preceding versions are returned a few at a time.
	deletes := n.follow(t, Watch{Span: Prefix("k"), Previous: true})
	for i := range 12 {
		last = n.do(t, Op{Delete: &Delete{Span: One(fmt.Sprint("k", i))}})
	}
	reading.readTo(t, last)
	if must(0, deletes.read(within(t))); len(deletes.events[0]) != 4 {
		t.Errorf("one call returned %d MiB of preceding versions", len(deletes.events[0]))
	}
	if deletes.readTo(t, last); len(deletes.events[0]) != 12 {
		t.Errorf("%d of 12 deletes arrived", len(deletes.events[0]))
	}

	for range 3*MaxWatchers*queuedOverhead/len(value) + 1 {
		if stalled.Flooded() {
			t.Fatal("the stream is flooded too early")
		}
		stalled.Reject(fault.New(fault.Denied, "%s", value))
	}
	if !stalled.Flooded() {
		t.Error("unread rejections do not flood the stream")
	}
}

// etcd has lost such events: https://github.com/etcd-io/etcd/issues/18089.
func TestWatch_DeleteAtTheCompactedRevision(t *testing.T) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	n.do(t, put("k", "v"))
	deleted := n.do(t, Op{Delete: &Delete{Span: One("k")}})
	last := n.do(t, put("other", ""))
	must(n.region.Propose(t.Context(), record.Op{Type: record.OpCompact, Compact: &record.Compact{Shard: record.ShardData, Revision: deleted}}))
	f := n.follow(t, Watch{ID: 1, Span: One("k"), Start: deleted}, Watch{ID: 2, Span: One("k"), Start: deleted - 1})
	f.readTo(t, last)
	if got := f.changes(1, false); !slices.Equal(got, []change{{key: "k", revision: deleted, deleted: true}}) || !fault.Is(f.ended[2], fault.Compacted) {
		t.Errorf("events %v, and the earlier watcher ended with %v", got, f.ended[2])
	}
}

// A client would resume before its start revision: https://github.com/etcd-io/etcd/issues/20221.
func TestWatch_NoProgressBeforeAFutureStart(t *testing.T) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	now := n.do(t, put("k", "0"))
	f := n.follow(t, Watch{Span: One("k"), Start: now + 3, Progress: true})
	for range 2 {
		n.do(t, put("k", "early"))
		f.RequestProgress()
		f.reportProgress()
	}
	wait.For(t, time.Minute, "the hub", func() bool {
		n.hub.mu.Lock()
		defer n.hub.mu.Unlock()
		return n.hub.revision == now+2
	})
	if must(0, f.read(within(t))); f.progress != 0 || len(f.events) != 0 {
		t.Errorf("progress %d and events %v before the start", f.progress, f.changes(0, false))
	}
	f.readTo(t, n.do(t, put("k", "due")))
	if got := f.changes(0, false); !slices.Equal(got, []change{{key: "k", revision: now + 3}}) {
		t.Errorf("events %v", got)
	}

	// An idle watcher learns the revision in the second round, also after a jump.
	must(n.all.Advance(t.Context(), now+1000, nil))
	f.readTo(t, now+1000)
	f.progress = 0
	f.reportProgress()
	f.reportProgress()
	if must(0, f.read(within(t))); f.progress != now+1000 {
		t.Errorf("the idle watcher is told of revision %d", f.progress)
	}
}

func TestWatch_EndsWithItsNamespace(t *testing.T) {
	t.Parallel()
	n, ctx := startNodes(t, 1)[0], within(t)
	tenancy := func(what record.OpType) {
		must(n.region.Propose(ctx, record.Op{Type: what, Tenancy: &record.Tenancy{Tenant: "default", Namespace: "gone"}}))
	}
	tenancy(record.OpCreateNamespace)
	other, stream := n.follow(t, Watch{Span: One("k")}), must(n.Space(n.all.caller, "", "gone").Stream(ctx))
	defer stream.Close()
	must(0, stream.Add(Watch{Span: One("k")}))
	must(stream.Next(ctx))
	tenancy(record.OpDeleteNamespace)
	tenancy(record.OpCreateNamespace)
	if _, err := stream.Next(ctx); !fault.Is(err, fault.NotFound) {
		t.Errorf("the stream ended with %v", err)
	}
	other.readTo(t, n.do(t, put("k", "")))
}

func TestWatch_WatchersCountAsWatches(t *testing.T) {
	t.Parallel()
	n := startNodes(t, 1)[0]
	release := must(n.all.CountWatch())
	f, watches := n.follow(t), n.cfg.Core.Watches
	for id := range int64(testWatches * WatchersPerWatch) {
		must(0, f.Add(Watch{ID: id, Span: One("k")}))
	}
	if err := f.Add(Watch{ID: -2, Span: One("k")}); !fault.Is(err, fault.Busy) {
		t.Errorf("one watcher too many: %v", err)
	}
	f.Cancel(0)
	if err := f.Add(Watch{ID: -2, Span: One(strings.Repeat("k", 1024))}); !fault.Is(err, fault.Busy) {
		t.Errorf("a watcher with a large key: %v", err)
	}
	must(0, f.Add(Watch{ID: -2, Span: One("k")}))
	f.Close()
	if release(); watches.Open() != 0 {
		t.Errorf("%d watches remain", watches.Open())
	}
}
