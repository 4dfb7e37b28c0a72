//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/native"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/wait"
)

// unsteadyRegion is a real region whose history ID and leader a test can take away.
type unsteadyRegion struct {
	native.Region
	history    atomic.Int64
	leaderless atomic.Bool
	// freshness, if set, is the position at which a new feed begins.
	freshness atomic.Pointer[record.Freshness]
}

func (r *unsteadyRegion) Freshness() record.Freshness {
	if f := r.freshness.Load(); f != nil {
		return *f
	}
	return r.Region.Freshness()
}

func (r *unsteadyRegion) HistoryID() string { return fmt.Sprint("h", r.history.Load()) }

func (r *unsteadyRegion) Leaderless() time.Duration {
	if r.leaderless.Load() {
		return time.Minute
	}
	return 0
}

func (r *unsteadyRegion) Linearize(ctx context.Context) (record.Positions, error) {
	if r.leaderless.Load() {
		return record.Positions{}, fault.New(fault.Unavailable, "there is no leader")
	}
	return r.Region.Linearize(ctx)
}

// subscribeNode is one real node for several tests, which use different names.
type subscribeNode struct {
	*harness
	unsteady *unsteadyRegion
	homes    *exchange
	source   *cutSource
}

func TestSubscribe(t *testing.T) {
	h := subscribeNode{unsteady: &unsteadyRegion{}, homes: &exchange{self: "dc1", ids: map[string][16]byte{"dc1": {1}, "dc2": {2}}}, source: &cutSource{}}
	h.harness = realNode(t, func(c *Config) {
		h.unsteady.Region = c.Region
		c.Region, c.Homes, c.Sources = h.unsteady, h.homes, h.source
	})
	t.Run("empty region", h.emptyRegion)
	t.Run("values", h.values)
	t.Run("resume", h.resume)
	t.Run("compaction", h.compaction)
	t.Run("restore", h.restore)
	t.Run("no leader", h.noLeader)
	t.Run("namespace", h.recreatedNamespace)
	t.Run("deleted sibling", h.deletedSibling)
	t.Run("behind", h.behind)
	t.Run("heartbeat", h.heartbeat)
	t.Run("source ages", h.sourceAges)
	t.Run("large states", h.largeStates)
	t.Run("slow reader", h.slowReader)
	t.Run("services", h.services)
	t.Run("HTTP", h.overHTTP)
	wait.For(t, 10*time.Second, "the watches to close", func() bool { return h.core.Watches.Open() == 0 })
}

func (h subscribeNode) emptyRegion(t *testing.T) {
	s := newSubscriber(t, configNames("first")).open(t.Context(), h.conn)
	s.first("0 replace")
	s.open(t.Context(), h.conn).first("")
	h.change(t, "", "first=1")
	s.next("0 first=1")
	s.req.Targets[0].Revision = 0
	s.open(t.Context(), h.conn).first("0 replace first=1")
}

func (h subscribeNode) putAs(t *testing.T, format pb.Format, name, value string) {
	t.Helper()
	if _, err := h.config.PutConfig(t.Context(), &pb.PutConfigRequest{Config: &pb.Config{Name: name, Format: format, Value: []byte(value)}}); err != nil {
		t.Fatal(err)
	}
}

func (h subscribeNode) values(t *testing.T) {
	h.putAs(t, pb.Format_FORMAT_YAML, "v/dc1", "max: 5")
	h.putAs(t, pb.Format_FORMAT_TOML, "v/nan", "a = nan")
	h.change(t, "", "v/text=hi")
	raw, regional := configNames("v/dc1", "v/dc1"), configNames("v/{region}", "v/none")
	raw.Raw, regional.ExpandRegion = true, true
	s := newSubscriber(t, configPrefix("v/"), raw, regional, &pb.SubscribeTarget{Kind: "flag"}).open(t.Context(), h.conn)
	first := s.changed()
	if got := describeUpdates(first); got != `0 replace v/dc1={"max":5} v/nan! v/text=hi; 1 replace v/dc1=max: 5; 2 replace v/{region}={"max":5}; 3 replace` {
		t.Fatal(got)
	}
	if got := []string{first[0].GetEntries()[0].GetFormat(), first[0].GetEntries()[2].GetFormat(), first[1].GetEntries()[0].GetFormat()}; !slices.Equal(got, []string{"json", "text", "yaml"}) {
		t.Errorf("formats %v", got)
	}
	h.change(t, "", "unrelated=1")
	h.change(t, "", "-v/dc1", "v/text=ho")
	s.next("0 -v/dc1 v/text=ho; 1 -v/dc1; 2 -v/{region}")

	flag := `{"name":"checkout","variants":{"off":false,"on":true},"default_variant":"off"}`
	put := parsed(t, &pb.PutResourceRequest{}, `{"resource":{"flag":`+flag+`}}`)
	if _, err := pb.NewResourceServiceClient(h.conn).PutResource(t.Context(), put); err != nil {
		t.Fatal(err)
	}
	s.next("3 checkout=" + flag)

	s.req = &pb.SubscribeRequest{Once: true, Targets: []*pb.SubscribeTarget{{Kind: "flag", Names: []string{"checkout"}}}}
	s.open(t.Context(), h.conn).first("0 replace checkout=" + flag)
	if _, err := s.stream.Recv(); !errors.Is(err, io.EOF) {
		t.Errorf("a stream with once ended with %v", err)
	}
}

func (h subscribeNode) resume(t *testing.T) {
	s := newSubscriber(t, configPrefix("r/"), configNames("r/a")).open(t.Context(), h.conn)
	s.first("0 replace; 1 replace")
	s.close()
	h.change(t, "", "r/a=1", "r/b=1")
	h.change(t, "", "-r/a")
	h.change(t, "", "r/a=3")
	s.req.Targets[1].Epoch = "" // this target starts at the end, and must not receive what is before it
	s.open(t.Context(), h.conn).first("1 replace r/a=3")
	s.next("0 r/a=1 r/b=1")
	s.open(t.Context(), h.conn).first("")
	s.next("0 -r/a")
	s.next("0 r/a=3")
	h.change(t, "", "r/a=4")
	s.next("0 r/a=4; 1 r/a=4")
}

func (h subscribeNode) compaction(t *testing.T) {
	h.change(t, "", "c/a=1", "c/b=1")
	s := newSubscriber(t, configPrefix("c/")).open(t.Context(), h.conn)
	s.first("0 replace c/a=1 c/b=1")
	s.close()
	// A deletion at the oldest retained revision is still replayed.
	h.compact(t, h.change(t, "", "-c/a"))
	s.open(t.Context(), h.conn).first("")
	s.next("0 -c/a")
	s.close()
	h.change(t, "", "-c/b")
	h.compact(t, h.change(t, "", "c/c=1"))
	s.open(t.Context(), h.conn).first("0 replace c/c=1")
	h.compact(t, h.change(t, "", "c/c=2"))
	s.next("0 c/c=2")
}

func (h subscribeNode) restore(t *testing.T) {
	revision := h.change(t, "", "e=1")
	s := newSubscriber(t, configNames("e")).open(t.Context(), h.conn)
	s.first("0 replace e=1")
	h.unsteady.history.Add(1)
	s.open(t.Context(), h.conn).first("0 replace e=1")
	h.homes.mint()
	s.ends(fault.Unavailable)
	s.open(t.Context(), h.conn).first("0 replace e=1")
	s.req.Targets[0].Revision += 1000
	s.open(t.Context(), h.conn).first("0 replace e=1")
	if got := s.req.GetTargets()[0].GetRevision(); got != revision {
		t.Errorf("revision %d, want %d", got, revision)
	}
	h.change(t, "", "e=2")
	s.next("0 e=2")
}

func (h subscribeNode) noLeader(t *testing.T) {
	h.change(t, "", "l=1")
	h.unsteady.leaderless.Store(true)
	defer h.unsteady.leaderless.Store(false)
	s := newSubscriber(t, configNames("l")).open(t.Context(), h.conn)
	s.first("0 replace l=1")
	s.open(t.Context(), h.conn).first("")
	target := s.req.GetTargets()[0]
	target.Revision++
	s.open(t.Context(), h.conn).ends(fault.Unavailable)
	target.Epoch, target.Revision = "other.1", 1
	s.open(t.Context(), h.conn).ends(fault.Unavailable)
}

func (h subscribeNode) recreatedNamespace(t *testing.T) {
	create := func() {
		if _, err := h.tenants.CreateNamespace(t.Context(), &pb.CreateNamespaceRequest{Namespace: &pb.Namespace{Name: "test"}}); err != nil {
			t.Fatal(err)
		}
	}
	online, offline := newSubscriber(t, configPrefix("")), newSubscriber(t, configPrefix(""))
	online.req.Namespace, offline.req.Namespace = "test", "test"
	online.open(t.Context(), h.conn).ends(fault.NotFound)
	create()
	h.change(t, "test", "old=1")
	online.open(t.Context(), h.conn).first("0 replace old=1")
	offline.open(t.Context(), h.conn).first("0 replace old=1")
	offline.close()
	h.change(t, "test", "-old")
	online.next("0 -old")
	if _, err := h.tenants.DeleteNamespace(t.Context(), &pb.DeleteNamespaceRequest{Name: "test"}); err != nil {
		t.Fatal(err)
	}
	create()
	h.change(t, "test", "new=1")
	online.ends(fault.Unavailable)
	online.open(t.Context(), h.conn).first("0 replace new=1")
	offline.open(t.Context(), h.conn).first("0 replace new=1")
}

// The history of another namespace has no effect on a target, even after that namespace is deleted.
func (h subscribeNode) deletedSibling(t *testing.T) {
	s := newSubscriber(t, configNames("shop/limits")).open(t.Context(), h.conn)
	s.first("0 replace")
	s.close()
	if _, err := h.tenants.CreateNamespace(t.Context(), &pb.CreateNamespaceRequest{Namespace: &pb.Namespace{Name: "preview"}}); err != nil {
		t.Fatal(err)
	}
	h.change(t, "preview", "shop/limits=0")
	h.change(t, "", "shop/limits=1")
	h.change(t, "preview", "-shop/limits")
	if _, err := h.tenants.DeleteNamespace(t.Context(), &pb.DeleteNamespaceRequest{Name: "preview"}); err != nil {
		t.Fatal(err)
	}
	h.change(t, "", "shop/limits=2")
	s.open(t.Context(), h.conn).next("0 shop/limits=1")
	s.next("0 shop/limits=2")
}

func (h subscribeNode) behind(t *testing.T) {
	h.change(t, "", "b=0")
	s := newSubscriber(t, configNames("b"))
	s.req.Heartbeat = durationpb.New(time.Minute)
	expect := func(updates string, behind bool) {
		t.Helper()
		if s.first(updates); s.behind != behind {
			t.Fatalf("%q: behind is %v", updates, s.behind)
		}
	}
	s.open(t.Context(), h.conn)
	expect("0 replace b=0", false)
	s.open(t.Context(), h.conn)
	expect("", false)
	h.change(t, "", "b=1")
	expect("0 b=1", false)

	s.close()
	h.change(t, "", "b=2")
	h.change(t, "", "b=3")
	s.open(t.Context(), h.conn)
	expect("", true)
	expect("0 b=2", true)
	expect("0 b=3", false)

	// The replay ends at the start of the stream, even if the feed has not reached it.
	s.close()
	wait.For(t, 10*time.Second, "the watches to close", func() bool { return h.core.Watches.Open() == 0 })
	old := h.unsteady.Freshness()
	h.unsteady.freshness.Store(&old)
	defer h.unsteady.freshness.Store(nil)
	h.change(t, "", "b=4")
	revision := h.change(t, "", "unrelated=3")
	s.open(t.Context(), h.conn)
	expect("", true)
	expect("0 b=4", true)
	expect("", false)
	if got := s.req.GetTargets()[0].GetRevision(); got != revision {
		t.Errorf("the replay ended at revision %d, want %d", got, revision)
	}
}

// A target without changes still advances, so that a compaction does not force a replace.
func (h subscribeNode) heartbeat(t *testing.T) {
	s := newSubscriber(t, configNames("quiet"))
	s.req.Heartbeat = durationpb.New(time.Second)
	s.open(t.Context(), h.conn).first("0 replace")
	for revision := h.change(t, "", "unrelated=2"); s.req.GetTargets()[0].GetRevision() < revision; {
		s.first("")
	}
}

func (h subscribeNode) largeStates(t *testing.T) {
	var (
		targets []*pb.SubscribeTarget
		steps   []string
	)
	for i := range 10_000 {
		targets, steps = append(targets, configNames(fmt.Sprint("many/", i))), append(steps, fmt.Sprintf("many/%d=%0150d", i, i))
	}
	for some := range slices.Chunk(steps, 128) {
		h.change(t, "", some...)
	}
	h.change(t, "", "many/big="+strings.Repeat("x", 1<<20))
	prefix, names := newSubscriber(t, configPrefix("many/")).open(t.Context(), h.conn), newSubscriber(t, targets...).open(t.Context(), h.conn)
	for _, s := range []*subscriber{prefix, names} {
		if s.changed(); len(s.sizes) < 3 || slices.Max(s.sizes) > 1<<20+1024 {
			t.Errorf("messages of %v bytes", s.sizes)
		}
	}
	if len(prefix.copies[0]) != 10_001 || slices.ContainsFunc(names.copies, func(c map[string]string) bool { return len(c) != 1 }) {
		t.Fatalf("entries are missing; the prefix has %d", len(prefix.copies[0]))
	}
	names.close()
	h.change(t, "", "many/7=a", "many/9999=b")
	names.open(t.Context(), h.conn).next("7 many/7=a; 9999 many/9999=b")
}

// smallWindow returns a connection that buffers little of what its client does not read.
func (h *harness) smallWindow(t *testing.T) *grpc.ClientConn {
	t.Helper()
	conn := testgrpc.Dial(t, h.conn.Target(),
		grpc.WithInitialWindowSize(64<<10), grpc.WithInitialConnWindowSize(64<<10))
	return conn
}

// A client whose inbox overflows receives every revision from the history.
func (h subscribeNode) slowReader(t *testing.T) {
	s := newSubscriber(t, configNames("slow")).open(t.Context(), h.smallWindow(t))
	s.first("0 replace")
	var revisions []uint64
	for range 12 {
		revisions = append(revisions, h.change(t, "", "slow="+strings.Repeat("x", 800_000)))
	}
	for _, want := range revisions {
		if u := s.changed()[0]; u.GetRevision() != want || u.GetReplace() {
			t.Fatalf("revision %d, replace %v; want revision %d", u.GetRevision(), u.GetReplace(), want)
		}
	}
	h.change(t, "", "slow=end")
	s.next("0 slow=end")
}

func TestSubscribe_AClientThatNeverReads(t *testing.T) {
	h := newHarness(t, func(c *Config) { c.Limits.SendTimeout = 300 * time.Millisecond })
	s := newSubscriber(t, configNames("a")).open(t.Context(), h.smallWindow(t))
	s.first("0 replace")
	for range 10 {
		h.put(t, "a", strings.Repeat("x", 50_000))
	}
	wait.For(t, 10*time.Second, "the watches to close", func() bool { return h.core.Watches.Open() == 0 })
	var err error
	for err == nil {
		_, err = s.apply()
	}
	if !fault.Is(err, fault.SlowConsumer) {
		t.Error(err)
	}
}
