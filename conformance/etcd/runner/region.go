package runner

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/framework/config"
	"go.etcd.io/etcd/tests/v3/framework/interfaces"
	"go.uber.org/zap"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

type region struct {
	*procs.Region
	t      testing.TB
	binary string
	nodes  []*node

	mu      sync.Mutex
	clients []*clientv3.Client
}

type node struct {
	region *region
	index  int
}

func startRegion(ctx context.Context, t testing.TB, cfg config.ClusterConfig) (_ *region, err error) {
	r, place := &region{t: t, binary: os.Getenv(BinaryVariable)}, procs.Place{Etcd: true}
	if cfg.ClientTLS != config.NoTLS || cfg.PeerTLS != config.NoTLS {
		place.CA = testca.New()
	}
	if r.Region, err = procs.GroupFor(t).StartRegionAt(ctx, r.binary, cfg.ClusterSize, place); err != nil {
		return nil, err
	}
	t.Cleanup(func() {
		for i := 0; t.Failed() && i < len(r.Servers); i++ {
			t.Logf("log of %s:\n%s", r.Nodes[i], r.Servers[i].Tail())
		}
		_ = r.Close() // the test has usually closed it
	})
	for i := range r.Nodes {
		r.nodes = append(r.nodes, &node{region: r, index: i})
		if err := r.nodes[i].await(ctx); err != nil {
			return nil, err
		}
	}
	return r, r.prepare(ctx, cfg)
}

func (n *node) process() *procs.Process { return n.region.Servers[n.index] }

// url returns the URL of a listener.
func (n *node) url(listener string) string {
	if n.region.TLS() != nil {
		return "https://" + n.region.Listen[n.index][listener]
	}
	return "http://" + n.region.Listen[n.index][listener]
}

// Start restarts a stopped node, and waits until it serves.
func (n *node) Start(ctx context.Context) error {
	if err := n.region.Restart(n.index); err != nil {
		return err
	}
	return n.await(ctx)
}

// Stop stops the node.
func (n *node) Stop() { n.process().Stop() }

// Client returns a client of this node alone.
func (n *node) Client() interfaces.Client {
	c, err := n.region.Client(WithEndpoints([]string{n.url("etcd")}))
	if err != nil {
		n.region.t.Fatal(err)
	}
	return c
}

// Members returns the nodes.
func (r *region) Members() (members []interfaces.Member) {
	for _, n := range r.nodes {
		members = append(members, n)
	}
	return members
}

// Endpoints returns the URLs of the etcd listeners.
func (r *region) Endpoints() (endpoints []string) {
	for _, n := range r.nodes {
		endpoints = append(endpoints, n.url("etcd"))
	}
	return endpoints
}

// Client returns a client that is closed with the region.
func (r *region) Client(options ...config.ClientOption) (interfaces.Client, error) {
	cfg := clientv3.Config{Endpoints: r.Endpoints(), TLS: r.TLS(), DialTimeout: 10 * time.Second, Logger: zap.NewNop()}
	for _, option := range options {
		option(&cfg)
	}
	c, err := clientv3.New(cfg)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clients = append(r.clients, c)
	return client{c}, nil
}

// WaitLeader returns the index of the leader, once all running nodes agree on it.
func (r *region) WaitLeader(t testing.TB) (leader int) {
	clients := map[int]interfaces.Client{}
	for i, n := range r.nodes {
		if !n.process().Exited() {
			clients[i] = n.Client()
		}
	}
	err := procs.WaitUntil(t.Context(), "a leader", func(ctx context.Context) bool {
		named := map[uint64]bool{}
		leader = -1
		for i, c := range clients {
			status, err := c.Status(ctx)
			if err != nil {
				return false
			}
			if named[status[0].Leader] = true; status[0].Leader == status[0].Header.MemberId {
				leader = i
			}
		}
		return leader >= 0 && len(named) == 1
	})
	if err != nil {
		t.Fatal(err)
	}
	return leader
}

// Close closes the clients and kills the nodes. Their logs remain until the test ends.
func (r *region) Close() (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.clients {
		err = errors.Join(err, c.Close())
	}
	r.clients = nil
	return errors.Join(err, r.KillAll())
}
