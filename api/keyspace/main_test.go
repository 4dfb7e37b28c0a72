//go:build integration

package keyspace

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric/noop"
	"go.uber.org/goleak"

	"supercluster/api/core"
	"supercluster/region"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/test/testutil/testnode"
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
	var nodes []*node
	for _, started := range testnode.StartRegion(t, region.Config{}, n) {
		h := &hooked{started.Region, started.Region.Propose}
		limits := core.Limits{Watches: testWatches, ReadTimeout: time.Minute}
		c := must(core.New(core.Config{Region: h, Views: started.Views, Log: slog.New(slog.DiscardHandler), Meter: noop.Meter{}, Limits: limits}))
		keys := New(Config{Core: c, Region: h})
		nodes = append(nodes, &node{Keys: keys, name: started.Name, region: h, all: keys.Space(&core.Caller{Principal: access.Principal{Name: "dev", Role: access.RoleDev}}, "", "")})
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
