package timeline

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/plan"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var web = registry.ServiceOf("", "", "web")

// world is a region with a fake store and clock.
type world struct {
	testing.TB
	dir        string
	now        time.Time
	age        time.Duration
	records    map[record.Key]record.Record
	commits    []record.Commit
	view       *registry.View
	reach      *plan.Reach
	nodes      map[string]*Recorder
	aroundLoad func()
}

func newWorld(t testing.TB, withPeer bool) *world {
	w := &world{
		TB: t, dir: t.TempDir(), now: time.Unix(1_700_000_000, 0), view: registry.Empty("dc1"),
		records: map[record.Key]record.Record{}, nodes: map[string]*Recorder{}, aroundLoad: func() {},
	}
	w.write(record.Key{Kind: record.KindTenant, Name: "default"}, &pb.Tenant{}, 1)
	w.write(record.Key{Tenant: 1, Kind: record.KindNamespace, Name: "default"}, &pb.Namespace{}, 1)
	if withPeer {
		w.write(registry.RegionRecordKey([16]byte{2}), &pb.Region{Name: "dc2"}, 2)
	}
	return w
}

func (w *world) must(err error) {
	if w.Helper(); err != nil {
		w.Fatal(err)
	}
}

func (w *world) Load(_ context.Context, fn func(record.Record) error, _ ...record.Kind) (record.Positions, error) {
	w.aroundLoad()
	defer w.aroundLoad()
	for _, r := range w.records {
		if err := fn(r); err != nil {
			return record.Positions{}, err
		}
	}
	return w.view.At(), nil
}

func (w *world) Follow(_ context.Context, from record.Positions, _ time.Duration, fn func([]record.Commit, record.Positions) error) error {
	return fn(slices.DeleteFunc(slices.Clone(w.commits), func(c record.Commit) bool { return c.Position.Revision <= from.Of(c.Position.Shard) }), w.view.At())
}

func (w *world) Freshness() record.Freshness { return record.Freshness{AgeNanos: int64(w.age)} }
func (w *world) Alive() []string             { return slices.Sorted(maps.Keys(w.nodes)) }

func (w *world) Call(ctx context.Context, node string, _ uint8, payload []byte) ([]byte, error) {
	return w.nodes[node].Handle(ctx, "", payload)
}

func (w *world) start(node string) *Recorder {
	w.now = w.now.Add(time.Millisecond)
	r := New(Config{
		Enabled: true, Retention: time.Hour, MaxSize: 512 << 20, Dir: filepath.Join(w.dir, node), Node: node, Store: w,
		View: func() *registry.View { return w.view }, Wait: func(context.Context, record.Positions) error { return nil },
		Reach: func() *plan.Reach { return w.reach }, Now: func() time.Time { return w.now }, Log: slog.New(slog.DiscardHandler),
	})
	w.nodes[node] = r
	w.Cleanup(r.stop)
	r.queue.skipTo(w.view.At())
	r.list()
	r.step(w.Context())
	return r
}

// crash ends a node and keeps a fraction of its last file.
func (w *world) crash(node string, kept float64) {
	a := w.nodes[node].active
	w.must(a.file.Truncate(int64(kept * float64(a.size))))
	w.must(a.file.Close())
	delete(w.nodes, node)
}

// pass lets the nodes work for some time, and returns a time after their last step.
func (w *world) pass(d time.Duration) string {
	for ; d > 0; d -= 5 * time.Second {
		for _, node := range w.Alive() {
			w.nodes[node].step(w.Context())
		}
		w.now = w.now.Add(min(d, 5*time.Second))
	}
	return w.now.Add(-time.Millisecond).Format(time.RFC3339Nano)
}

// write deletes the record if m is nil.
func (w *world) write(k record.Key, m proto.Message, flags uint64) {
	value, err := proto.Marshal(m)
	w.must(err)
	at := record.Position{Shard: k.Shard, Revision: w.view.At().Of(k.Shard) + 1}
	r := record.Record{Key: k, Value: value, ModifyRevision: at.Revision, Deleted: m == nil, Attributes: record.Attributes{Flags: flags}}
	if w.records[k] = r; m == nil {
		delete(w.records, k)
	}
	c := []record.Commit{{Position: at, Writer: record.Writer{Actor: "ann", Time: w.now.UnixNano()}, Events: []record.Event{eventOf(r)}}}
	w.view, _ = w.view.Next(c)
	w.commits = append(w.commits, c...)
	for _, node := range w.nodes {
		node.queue.addCommits(c, w.view.At())
	}
}

func (w *world) put(kind record.Kind, scope uint32, name string, m proto.Message) {
	w.write(record.Key{Shard: record.ShardData, Tenant: 1, Namespace: 1, Kind: kind, Scope: scope, Name: name}, m, 0)
}

func (w *world) register(scope uint32, n int) {
	w.put(record.KindInstance, scope, fmt.Sprint("web/i", n), &pb.Instance{Address: fmt.Sprint("10.0.0.", scope), Port: uint32(n + 1)})
}

func (w *world) drain(percent uint32) {
	w.write(registry.DrainKey, &pb.DrainState{Drains: []*pb.Drain{{Region: "00", Percent: percent, AllNamespaces: true, Principal: "bob"}}}, 0)
}

func (w *world) events(node string, limit uint32) (lines []string, out *pb.GetTimelineResponse) {
	out, err := w.nodes[node].Events(w.Context(), &pb.GetTimelineRequest{Service: "web", Limit: limit}, nil)
	w.must(err)
	for _, e := range out.Events {
		lines = append(lines, strings.Join(strings.Fields(fmt.Sprintln(e.Type, e.Name, e.Author, e.Description, e.Output)), " "))
	}
	return lines, out
}

func failover(service string, spillBelow uint32) *pb.FailoverPolicy {
	return &pb.FailoverPolicy{Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: service}, SpillBelow: &spillBelow, Capacity: proto.Float64(100)}
}

func (w *world) randomWrite(rng *rand.Rand, regions uint32) {
	scope, n := 1+rng.Uint32N(regions), rng.IntN(4)
	id := fmt.Sprint([]string{"web", "web", "webs", "catalog-nodes"}[rng.IntN(4)], "/i", n)
	maybe := func(m proto.Message) proto.Message { return []proto.Message{m, m, m, nil}[rng.IntN(4)] }
	switch rng.IntN(7) {
	case 0, 1:
		in := &pb.Instance{Address: fmt.Sprint("10.0.0.", scope), Port: uint32(n + 1), Weight: rng.Uint32N(200), Node: "i0"}
		if strings.HasPrefix(id, "catalog") {
			in.Node, in.ConsulNode = "", &pb.ConsulNode{}
		}
		w.put(record.KindInstance, scope, id, maybe(in))
	case 2, 3:
		w.put(record.KindCheck, scope, id+"/c", maybe(&pb.Check{}))
		w.put(record.KindCheckStatus, scope, id+"/c", &pb.CheckStatus{Health: pb.Health(1 + rng.IntN(3))})
	case 4:
		w.put(record.KindFailover, 0, "p", maybe(failover("web", rng.Uint32N(100))))
	case 5:
		w.put(record.KindService, 0, "web", maybe(&pb.Service{FailClosed: n == 0}))
	case 6:
		w.drain(50 * rng.Uint32N(3))
	}
}

func planOf(s State) []any {
	p, ok := plan.For(s.View, s.Reach, plan.Client{}, plan.Query{Service: web})
	return []any{ok, p.Tiers, p.Excluded, p.Regions, p.Rule}
}

func TestEvents(t *testing.T) {
	w := newWorld(t, true)
	w.start("a")
	w.start("b")
	w.register(1, 1)
	w.register(1, 2)
	w.register(2, 3)
	w.pass(time.Second)
	w.pass(time.Second)
	w.nodes["a"].stop()
	delete(w.nodes, "a")
	w.pass(time.Second)
	w.put(record.KindFailover, 0, "other", failover("db", 80))
	w.put(record.KindFailover, 0, "p", failover("web", 80))
	w.put(record.KindFailover, 0, "p", failover("web", 100))
	w.start("a")
	w.pass(time.Second)
	w.put(record.KindCheckStatus, 1, "web/i1/c", &pb.CheckStatus{Health: pb.Health_HEALTH_CRITICAL, Output: "refused"})
	w.put(record.KindCheck, 1, "web/i1/c", &pb.Check{})
	w.put(record.KindFailover, 0, "p", nil)
	w.drain(100)
	w.reach = &plan.Reach{Regions: []plan.RegionReach{{ID: [16]byte{2}, State: plan.StateAway}}}
	w.pass(time.Second)
	w.put(record.KindInstance, 2, "web/i3", nil)
	w.pass(time.Second)
	want := []string{
		"instance i1 registered at 10.0.0.1:2, passing", "instance i2 registered", "instance i3 registered",
		"policy p ann failover policy created", "policy p ann failover policy changed: spill_below",
		`health i1 passing -> critical, check "c" refused`, "spill web 50% to dc1, 50% to dc2; dc1: 50% of",
		"policy p ann failover policy deleted", "spill web 100% to dc1",
		"drain dc1 bob drain: 100% drained", "spill web 100% to dc2",
		"region dc2 up -> away", "spill web 100% to dc1", "instance i3 deregistered",
	}
	for limit := 1; limit <= len(want); limit++ {
		got, out := w.events("a", uint32(limit))
		if !slices.EqualFunc(got, want[len(want)-limit:], strings.HasPrefix) || out.Truncated != (limit < len(want)) || len(out.Gaps) > 0 {
			t.Fatalf("limit %d: %q, truncated %v, gaps %v", limit, got, out.Truncated, out.Gaps)
		}
	}
	delete(w.nodes, "b")
	if got, out := w.events("a", 0); len(got) != len(want)-2 || len(out.Gaps) != 1 {
		t.Errorf("without the other node: %q, gaps %v", got, out.Gaps)
	}
}

func TestRecorder_InterruptionsAreGaps(t *testing.T) {
	for name, interrupt := range map[string]func(*world, *Recorder){
		"failed write":  func(w *world, r *Recorder) { w.must(r.active.file.Close()) },
		"cut off":       func(w *world, _ *Recorder) { w.age = time.Minute },
		"paused":        func(w *world, _ *Recorder) { w.now = w.now.Add(time.Minute) },
		"view reloaded": func(w *world, r *Recorder) { r.queue.skipTo(w.view.At()) },
		"full queue":    func(_ *world, r *Recorder) { r.queue.size = maxQueued },
		"deleted files": func(w *world, r *Recorder) { w.must(os.RemoveAll(r.cfg.Dir)) },
	} {
		w := newWorld(t, true)
		r := w.start("a")
		during := w.pass(time.Second)
		interrupt(w, r)
		w.register(1, 1)
		w.pass(time.Second)
		w.age = 0
		later := w.pass(time.Minute)
		if _, err := r.At(t.Context(), web, during); !fault.Is(err, fault.NotFound) {
			t.Errorf("%s: during it: %v", name, err)
		}
		if m, err := r.At(t.Context(), web, later); err != nil || m.View.InstanceCount() != 1 {
			t.Errorf("%s: after it: %v", name, err)
		}
	}
}

func (w *world) diskSize() (total int64) {
	files, err := filepath.Glob(filepath.Join(w.dir, "*", "*"))
	w.must(err)
	for _, f := range files {
		info, err := os.Stat(f)
		w.must(err)
		total += info.Size()
	}
	return total
}

func TestRecorder_BoundsItsFiles(t *testing.T) {
	w := newWorld(t, false)
	r := w.start("a")
	r.cfg.MaxSize = 16 << 10
	idle := w.diskSize()
	w.put(record.KindKV, 1, "key", &pb.Check{})
	if w.pass(30*time.Minute + 30*time.Second); w.diskSize() != idle+30*(frameHeader+frameMark) || len(r.queue.wake) > 0 {
		t.Error("the recorder worked although the catalog did not change")
	}
	for n := range 500 {
		w.register(1, n%10)
		if w.pass(time.Second); w.diskSize() > r.cfg.MaxSize {
			t.Fatalf("the files have %d bytes", w.diskSize())
		}
	}
	r.cfg.MaxSize = 1 << 20
	w.pass(80 * time.Minute)
	if m, err := r.At(t.Context(), web, "1h"); err != nil || m.View.InstanceCount() != 10 || len(r.segments) != 1 {
		t.Errorf("after the retention period: %d files, %v", len(r.segments), err)
	}
}

// Files hold the JSON form of types in package plan, so renaming one of their fields changes the format.
func TestFormat_ReadsStoredReach(t *testing.T) {
	var c change
	c.decodeReach([]byte(`{"Island":true,"Regions":[{"ID":[2],"Region":"dc2","State":2,"Cost":5,"Why":"w"}],"Loads":[{"Service":`+
		`{"Tenant":"default","Namespace":"default","Name":"web"},"Load":{"Rate":3,"Shares":{"2":1},"Utilization":{"2":0.5}}}]}`), filter{service: web})
	want := diffReach(nil, &plan.Reach{
		Island: true, Regions: []plan.RegionReach{{ID: [16]byte{2}, Region: "dc2", State: plan.StateAway, Cost: 5, Why: "w"}},
		Loads: plan.Loads{web: {Rate: 3, Shares: map[uint32]float64{2: 1}, Utilization: map[uint32]float64{2: 0.5}}},
	})
	if !reflect.DeepEqual(c.reach, want) {
		t.Errorf("got %+v", c.reach)
	}
}

func FuzzReadFrames(f *testing.F) {
	w := newWorld(f, true)
	w.register(2, 1)
	w.drain(50)
	r := w.start("a")
	file, err := os.ReadFile(r.path(r.active.segment))
	w.must(err)
	f.Add(file)
	f.Add(file[frameHeader:])
	s, err := subjectOf(w.view, web)
	w.must(err)
	f.Fuzz(func(t *testing.T, b []byte) {
		header := binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, uint32(len(b))), record.Checksum(b))
		for _, data := range [][]byte{b, append(header, b...)} {
			c := readFrames(t.Context(), bytes.NewReader(data), s.filter())
			if again := readFrames(t.Context(), bytes.NewReader(data[:c.size]), s.filter()); !reflect.DeepEqual(c, again) {
				t.Fatal("the damaged tail changed the result")
			}
			l := listing{question: &question{Subject: s, Limit: 10}, out: &pb.GetTimelineResponse{}}
			l.replay(t.Context(), r.emptyState(), c.changes, -1)
		}
	})
}

// BenchmarkTimeline uses a service with 10,000 instances in two regions, and 1,000 health changes per second.
func BenchmarkTimeline(b *testing.B) {
	w := newWorld(b, true)
	status := func(n int, health pb.Health) {
		w.put(record.KindCheckStatus, uint32(1+n%2), fmt.Sprint("web/i", n, "/c"), &pb.CheckStatus{Health: health, Output: "connection refused"})
	}
	for n := range 10_000 {
		w.register(uint32(1+n%2), n)
		w.put(record.KindCheck, uint32(1+n%2), fmt.Sprint("web/i", n, "/c"), &pb.Check{})
		status(n, pb.Health_HEALTH_PASSING)
	}
	w.commits = nil
	for n := range 200 {
		status(n%100, []pb.Health{pb.Health_HEALTH_CRITICAL, pb.Health_HEALTH_PASSING}[n/100])
	}
	r := w.start("a")
	b.Run("record", func(b *testing.B) {
		before := w.diskSize()
		for n := range b.N {
			if r.queue.addCommits(w.commits[n%200:][:1], w.view.At()); n%100 == 99 {
				w.pass(batchEvery)
			}
		}
		b.ReportMetric(float64(w.diskSize()-before)/float64(b.N), "disk-B/op")
	})
	b.Run("lookup", func(b *testing.B) {
		for b.Loop() {
			_, err := r.At(b.Context(), web, "1ms")
			w.must(err)
		}
	})
	b.Run("list", func(b *testing.B) {
		for b.Loop() {
			lines, _ := w.events("a", 0)
			b.ReportMetric(float64(len(lines)), "events")
		}
	})
}
