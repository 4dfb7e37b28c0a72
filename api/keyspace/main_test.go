package keyspace

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"go.uber.org/goleak"

	"supercluster/api/core"
	"supercluster/internal/testutil/wait"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/live"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// node is one node of a real region.
type node struct {
	*Keys
	name   string
	region *hooked
	// all is the default namespace with every permission.
	all Space
}

// hooked is a region whose proposals a test can intercept.
type hooked struct {
	*region.Region
	propose func(context.Context, record.Op) (record.Result, error)
}

func (h *hooked) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	return h.propose(ctx, op)
}

// testWatches is the limit on the watches of a caller.
const testWatches = 8

func startNodes(t *testing.T, n int) []*node {
	t.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	members, listeners, dir := map[string]string{}, make([]net.Listener, n), t.TempDir()
	for i := range listeners {
		listeners[i] = must(new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0"))
		members[fmt.Sprint("n", i)] = listeners[i].Addr().String()
	}
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	nodes, ready := make([]*node, n), []<-chan struct{}{}
	for i := range nodes {
		name := fmt.Sprint("n", i)
		r := must(region.New(region.Config{
			Region: "dc1", Node: name, Members: members, DataDir: dir + "/" + name, Listener: listeners[i], Dev: n == 1, Bootstrap: true,
		}))
		views, h := live.New(live.Config{Source: r, Region: "dc1"}), &hooked{r, r.Propose}
		for _, run := range []func(context.Context) error{r.Run, views.Run} {
			running.Go(func() {
				if err := run(ctx); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		c := must(core.New(core.Config{Region: h, Views: views, Log: slog.New(slog.DiscardHandler), Meter: noop.Meter{}, Limits: core.Limits{Watches: testWatches}}))
		keys := New(Config{Core: c, Region: h})
		nodes[i] = &node{Keys: keys, name: name, region: h, all: keys.Space(&core.Caller{Principal: access.Principal{Name: "dev", Role: access.RoleDev}}, "", "")}
		ready = append(ready, r.Ready(), views.Ready())
	}
	for _, done := range ready {
		select {
		case <-done:
		case <-time.After(time.Minute):
			t.Fatal("the region is not ready")
		}
	}
	for _, n := range nodes {
		wait.For(t, time.Minute, "the feature level", func() bool { return n.region.Status().FeatureLevel == record.FeatureLevel })
	}
	return nodes
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// within returns a context that ends a test which would otherwise hang.
func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func (n *node) do(t *testing.T, ops ...Op) uint64 {
	t.Helper()
	result, err := n.all.Txn(t.Context(), &Txn{Then: ops}, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	return result.Revision
}

func put(key, value string) Op { return Op{Put: &Put{Key: key, Value: []byte(value)}} }

func (n *node) grant(t *testing.T) uint64 {
	t.Helper()
	id, _, err := n.all.Grant(t.Context(), 0, time.Hour, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	return id
}
