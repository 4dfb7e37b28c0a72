//go:build integration

package keyspace

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"

	"supercluster/api/core"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// testGroup serves every namespace from one replica, or is unavailable.
type testGroup struct{ replica atomic.Pointer[Keys] }

var errEnabling = fault.New(fault.Unavailable, "the namespace is moving to the group")

func (g *testGroup) Keys(registry.NamespaceKey) (*Keys, error) {
	if k := g.replica.Load(); k != nil {
		return k, nil
	}
	return nil, errEnabling
}

// startHost returns a node, and a region that stands in for its replica of the group.
func startHost(t *testing.T) (host, replica *node, group *testGroup) {
	t.Helper()
	host, replica, group = startNodes(t, 1)[0], startNodes(t, 1)[0], &testGroup{}
	host.cfg.Group = group
	group.replica.Store(replica.Keys)
	return host, replica, group
}

func (n *node) space() Space { return n.Space(n.all.caller, "", "") }

// hold holds or releases the default namespace, and waits for the view.
func (n *node) hold(t *testing.T, release bool) {
	t.Helper()
	hold := &record.Hold{Tenant: 1, Namespace: 1, Epoch: 1, Release: release}
	must(n.region.Propose(t.Context(), record.Op{Type: record.OpHold, Hold: hold}))
	if err := n.cfg.Core.Reads.CatchUp(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestRoute_FollowsTheHold(t *testing.T) {
	host, replica, group := startHost(t)
	ctx, write := within(t), &Txn{Then: []Op{put("a", "1")}}
	host.hold(t, false)
	written := must(host.space().Txn(ctx, write, nil, false))
	got := must(replica.all.Read(ctx, &Read{Span: One("a")}, false))
	if len(got.Records) != 1 || got.Records[0].ModifyRevision != written.Revision {
		t.Errorf("the group has %+v after a write at revision %d", got.Records, written.Revision)
	}
	group.replica.Store(nil)
	if _, err := host.space().Txn(ctx, write, nil, false); !errors.Is(err, errEnabling) {
		t.Errorf("a write without a replica returned %v", err)
	}
	_, err := host.Space(&core.Caller{}, "", "").Txn(ctx, write, nil, false)
	if !fault.Is(err, fault.Denied) && !fault.Is(err, fault.Unauthenticated) {
		t.Errorf("an anonymous write returned %v", err)
	}
	host.cfg.Group = nil
	if _, err := host.space().Read(ctx, &Read{Span: One("a")}, true); !errors.Is(err, errNoGroup) {
		t.Errorf("a read without a group returned %v", err)
	}
	host.hold(t, true)
	if got := must(host.space().Read(ctx, &Read{Span: One("a")}, false)); len(got.Records) != 0 {
		t.Errorf("the region has %+v", got.Records)
	}
}

// frozenViews is a view that no longer advances.
type frozenViews struct{ view *registry.View }

func (f frozenViews) View() *registry.View                       { return f.view }
func (frozenViews) Wait(context.Context, record.Positions) error { return nil }

func TestRoute_HeldStoreAnswersNothing(t *testing.T) {
	host, _, _ := startHost(t)
	views := frozenViews{host.cfg.Core.Reads.Current()}
	stale := must(core.New(core.Config{Region: host.region, Views: views, Log: slog.New(slog.DiscardHandler), Meter: noop.Meter{}}))
	lagging := New(Config{Core: stale, Region: host.region})
	host.hold(t, false)
	ctx := within(t)
	for view, s := range map[string]Space{"lagging": lagging.Space(host.all.caller, "", ""), "current": host.all} {
		for name, call := range map[string]func() error{
			"get":        func() error { _, err := s.Read(ctx, &Read{Span: One("a")}, false); return err },
			"list":       func() error { _, err := s.Read(ctx, &Read{Span: Prefix("a")}, false); return err },
			"put":        func() error { _, err := s.Txn(ctx, &Txn{Then: []Op{put("a", "1")}}, nil, false); return err },
			"lock":       func() error { _, err := s.Lock(ctx, "a"); return err },
			"lease":      func() error { _, _, err := s.Lease(ctx, 7, false); return err },
			"keep-alive": func() error { _, err := s.KeepAlive(ctx, []uint64{7}); return err },
			"session":    func() error { return s.DestroySession(ctx, "a") },
			"compact":    func() error { _, err := s.Compact(ctx, 1, nil); return err },
		} {
			if err := call(); !fault.Is(err, fault.Unavailable) {
				t.Errorf("%s with a %s view returned %v", name, view, err)
			}
		}
	}
}

// waits opens each kind of wait, and returns a function that requires all of them to end with a retryable error.
func waits(t *testing.T, s Space) (ended func()) {
	t.Helper()
	ctx, results, observing := within(t), make(chan error, 2), make(chan struct{})
	stream, lock := must(s.Stream(ctx)), must(s.Lock(ctx, "l"))
	t.Cleanup(stream.Close)
	if err := stream.Add(Watch{Span: Prefix("")}); err != nil {
		t.Fatal(err)
	}
	must(stream.Next(ctx))
	go func() { _, err := stream.Next(ctx); results <- err }()
	go func() { close(observing); _, err := s.Changed(ctx, lock); results <- err }()
	<-observing
	return func() {
		t.Helper()
		for range cap(results) {
			if err := <-results; !fault.Is(err, fault.Unavailable) {
				t.Errorf("a wait ended with %v", err)
			}
		}
	}
}

func TestRoute_WaitsEnd(t *testing.T) {
	host, replica, _ := startHost(t)
	hostStops, replicaStops := make(chan struct{}), make(chan struct{})
	regional := host.space()
	notice := must(regional.Notice(t.Context(), record.KindKV, Prefix("")))
	defer notice.Close()
	ended := waits(t, regional)
	host.hold(t, false)
	ended()
	select {
	case <-notice.Changed():
	case <-time.After(time.Minute):
		t.Error("the hold did not fire a notice")
	}
	if err := regional.Moved(); !errors.Is(err, errMoved) {
		t.Errorf("Moved returned %v", err)
	}

	ended = waits(t, host.space())
	replica.hold(t, false)
	ended()
	replica.hold(t, true)

	replica.cfg.Stopping = replicaStops
	ended = waits(t, host.space())
	close(replicaStops)
	ended()

	replica.cfg.Stopping, host.cfg.Stopping = nil, hostStops
	ended = waits(t, host.space())
	close(hostStops)
	ended()
}

func TestRoute_HostCountsWatches(t *testing.T) {
	host, replica, _ := startHost(t)
	host.hold(t, false)
	defer must(host.space().CountWatch())()
	if here, there := host.cfg.Core.Watches.Open(), replica.cfg.Core.Watches.Open(); here != 1 || there != 0 {
		t.Errorf("the host counts %d watches and the replica %d", here, there)
	}
}

func TestRoute_OtherNamespacesAllocateNothing(t *testing.T) {
	host, _, _ := startHost(t)
	other := &record.Tenancy{Tenant: "default", Namespace: "other"}
	must(host.region.Propose(t.Context(), record.Op{Type: record.OpCreateNamespace, Tenancy: other}))
	host.hold(t, false)
	if n := testing.AllocsPerRun(1000, func() { host.Space(host.all.caller, "", "other") }); n != 0 {
		t.Errorf("selecting the store allocates %v times", n)
	}
}

func TestSights(t *testing.T) {
	var s sights
	if got := s.inGroup(5); got != math.MaxUint64 {
		t.Errorf("a new node translates 5 to %d", got)
	}
	for _, c := range []struct {
		region, group uint64
		lags          bool
	}{{5, 100, false}, {5, 200, false}, {7, 300, false}, {7, 201 + sightGap, true}, {8, 201 + sightGap, false}} {
		if lags := s.note(c.region, c.group); lags != c.lags {
			t.Errorf("note(%d, %d) = %v", c.region, c.group, lags)
		}
	}
	for seen, want := range map[uint64]uint64{
		core.SeenLongAgo: core.SeenLongAgo, 4: core.SeenLongAgo, 5: 100, 6: 100, 7: 200, 9: 201 + sightGap, math.MaxUint64: math.MaxUint64,
	} {
		if got := s.inGroup(seen); got != want {
			t.Errorf("inGroup(%d) = %d, want %d", seen, got, want)
		}
	}
}
