package engines

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
)

// localNodes are servers of one region in this process.
type localNodes struct{ sync.Map }

func (n *localNodes) Alive() []string { return []string{"n1", "n2", "old"} }

func (n *localNodes) Call(ctx context.Context, node string, _ uint8, payload []byte) ([]byte, error) {
	if s, ok := n.Load(node); ok {
		return s.(*running).HandleLoad(ctx, "", payload)
	}
	return nil, fault.New(fault.Unavailable, "the node is not ready")
}

func TestEnvoy_RejectedAtTheLimitGoesElsewhere(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	full := start(t, r, func(c *xds.Config) { c.Limits.Streams = 1 })
	other := start(t, r, func(c *xds.Config) {
		c.Synced = func() bool { return full.metrics.Count("supercluster.xds.overloaded") > 0 }
	})
	existing := testxds.OpenDelta(t, testgrpc.Dial(t, full.address))
	if err := existing.Send(testxds.Hello(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := existing.Recv(); err != nil {
		t.Fatal(err)
	}
	runEnvoy(t, full.address, other.address).awaitStatus("shop.example", "/", 200)
	if full.ProxyCount() != 1 || other.ProxyCount() != 1 {
		t.Errorf("the full server has %d streams and the other %d", full.ProxyCount(), other.ProxyCount())
	}
}

func testEnvoy_StreamsSpreadWithoutFailedRequests(t *testing.T) {
	envoyBinary(t)
	r, nodes := newRegistry(t), &localNodes{}
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Route(t, "shop", "shop.example", "/", "web")
	var up atomic.Bool
	busy := start(t, r, func(c *xds.Config) { c.Nodes, c.Limits.Rebalance = nodes, 50*time.Millisecond })
	back := start(t, r, func(c *xds.Config) { c.Node, c.Synced = "n2", up.Load })
	nodes.Store("n1", busy)
	nodes.Store("n2", back)
	var envoys []*envoy
	for n := range 6 {
		o := envoyOptions(t, busy.address, back.address)
		o.ID = fmt.Sprint("edge-", n)
		envoys = append(envoys, runEnvoyWith(t, o))
	}
	for _, e := range envoys {
		e.awaitStatus("shop.example", "/", 200)
	}
	up.Store(true)
	wait.For(t, patience, "the streams have spread", func() bool {
		for _, e := range envoys {
			if code, body := e.get("shop.example", "/"); code != 200 {
				t.Fatalf("a request failed: %d %s", code, body)
			}
		}
		return back.ProxyCount() >= 2 && busy.ProxyCount() >= 2 && back.ProxyCount()+busy.ProxyCount() == 6
	})
}
