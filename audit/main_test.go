package audit

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/record"
	"supercluster/test/testutil/memregion"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fakeRegion passes calls to the logs that are running, and counts their proposals.
type fakeRegion struct {
	*memregion.Region
	membership string
	proposals  atomic.Int64
	// logs is nil for a node that is down.
	logs map[string]*Log
}

func newFakeRegion(t testing.TB) *fakeRegion {
	return &fakeRegion{Region: memregion.New(t), membership: "history/1", logs: map[string]*Log{}}
}

func (r *fakeRegion) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	r.proposals.Add(1)
	return r.Region.Propose(ctx, op)
}

func (r *fakeRegion) Leaderless() time.Duration { return 0 }
func (r *fakeRegion) Membership() string        { return r.membership }
func (r *fakeRegion) Names() []string           { return slices.Sorted(maps.Keys(r.logs)) }

func (r *fakeRegion) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	switch l := r.logs[node]; {
	case node == "disabled":
		return nil, fault.New(fault.Unsupported, "node does not support method %d", method)
	case l == nil:
		return nil, fault.New(fault.Unavailable, "no connection")
	case method == noderpc.AuditScan:
		return l.HandleScan(ctx, "test", payload)
	default:
		return l.HandleVerify(ctx, "test", payload)
	}
}

// node is a log that can be stopped and started again.
type node struct {
	*Log
	t      testing.TB
	config Config
	region *fakeRegion
	stop   func()
}

func newNode(t testing.TB, r *fakeRegion, name string, change ...func(*Config)) *node {
	n := &node{t: t, region: r, config: Config{
		Dir: filepath.Join(t.TempDir(), "audit"), RegionName: "dc1", Node: name, Region: r,
		FileSize: 1 << 20, FileAge: 24 * time.Hour, MaxSize: 1 << 30, Retention: 90 * 24 * time.Hour, Buffer: 1 << 20,
	}}
	for _, c := range change {
		c(&n.config)
	}
	n.start()
	t.Cleanup(func() { n.stop() })
	return n
}

func (n *node) start() {
	n.t.Helper()
	l, err := New(n.config)
	must(n.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- l.Run(ctx) }()
	n.stop = sync.OnceFunc(func() {
		cancel()
		must(n.t, <-done)
		n.region.logs[n.config.Node] = nil
	})
	select {
	case <-l.Ready():
	case err := <-done:
		done <- nil
		n.t.Fatal(err)
	}
	n.Log, n.region.logs[n.config.Node] = l, l
}

// crash stops the node, and leaves its directory and anchor as a killed process would.
func (n *node) crash() {
	_, err := n.snapshot(n.t.Context())
	must(n.t, err)
	image, anchors := n.t.TempDir(), n.region.Rows()
	must(n.t, os.CopyFS(image, os.DirFS(n.config.Dir)))
	n.stop()
	n.config.Dir = image
	n.region.Restore(anchors)
}

func put(name string) *Entry {
	return &Entry{Actor: "token:ci", Method: "ConfigService/PutConfig", Verb: "put", Kind: "config", Names: []string{name}, Outcome: OutcomeOK}
}

// record adds the entries key-FROM to key-TO, and returns their names.
func (n *node) record(from, to int) (names []string) {
	for i := from; i <= to; i++ {
		names = append(names, fmt.Sprintf("key-%d", i))
		n.Record(put(names[len(names)-1]))
	}
	return names
}

func (n *node) files() []string {
	all, err := filepath.Glob(filepath.Join(n.config.Dir, "audit-*.jsonl"))
	must(n.t, err)
	return all
}

// edit replaces the lines of a file.
func edit(t testing.TB, path string, change func(lines [][]byte) [][]byte) {
	data, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, bytes.Join(change(slices.Collect(bytes.Lines(data))), nil), 0o600))
}

func problemsOf(r *Report) string {
	var all []string
	for _, p := range r.GetProblems() {
		all = append(all, fmt.Sprintf("%s:%d: %s", p.GetFile(), p.GetLine(), p.GetMessage()))
	}
	return strings.Join(all, "\n")
}

// online and offline return the problems that verification finds.
func (n *node) online() string {
	report, err := n.verify(n.t.Context(), time.Time{})
	must(n.t, err)
	return problemsOf(report)
}

func (n *node) offline() string {
	report, err := VerifyDir(n.t.Context(), n.config.Dir, "", time.Time{})
	must(n.t, err)
	return problemsOf(report)
}

// listing is the result of reading all pages.
type listing struct {
	entries  []*pb.AuditEntry
	warnings []*pb.AuditWarning
	follow   string
}

func (l listing) names() (names []string) {
	for _, e := range l.entries {
		names = append(names, e.GetNames()...)
	}
	return names
}

func (r *fakeRegion) scan(t testing.TB, q *pb.AuditScan) (all listing) {
	t.Helper()
	for {
		page, err := Reader{r}.List(t.Context(), q)
		must(t, err)
		if len(page.GetEntries()) > pageSize(q.GetFilter()) {
			t.Fatalf("a page has %d entries", len(page.GetEntries()))
		}
		all.entries, all.warnings, all.follow = append(all.entries, page.GetEntries()...), page.GetWarnings(), all.follow+page.GetFollowToken()
		if q.Filter.PageToken = page.GetNextPageToken(); q.Filter.PageToken == "" {
			return all
		}
	}
}

func (r *fakeRegion) list(t testing.TB, f *pb.ListAuditEntriesRequest) listing {
	t.Helper()
	return r.scan(t, &pb.AuditScan{Filter: f})
}

func wantNames(t testing.TB, got listing, want []string) {
	t.Helper()
	if !slices.Equal(got.names(), want) {
		t.Errorf("got %d names %.20q, want %d names %.20q", len(got.names()), got.names()[:min(8, len(got.names()))], len(want), want[:min(8, len(want))])
	}
}
