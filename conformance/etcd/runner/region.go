package runner

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/tests/v3/framework/config"
	"go.etcd.io/etcd/tests/v3/framework/interfaces"
	"go.uber.org/zap"

	"supercluster/test/testutil/procs"
)

// operator is the name in the client certificate of a region with TLS.
const operator = "operator.test"

var listeners = []string{"raft", "etcd", "grpc", "http", "dns", "probe", "admin"}

type region struct {
	t      testing.TB
	binary string
	group  *procs.Group
	nodes  []*node
	// tls is nil for a region without TLS.
	tls *tls.Config

	mu      sync.Mutex
	clients []*clientv3.Client
}

type node struct {
	region  *region
	name    string
	address map[string]string
	args    []string
	process *procs.Process
}

func newRegion(t testing.TB, cfg config.ClusterConfig) (_ *region, err error) {
	r := &region{t: t, binary: os.Getenv(BinaryVariable)}
	ports, err := procs.FreePorts(cfg.ClusterSize * len(listeners))
	if err != nil {
		return nil, err
	}
	for i := range cfg.ClusterSize {
		n := &node{region: r, name: "n" + strconv.Itoa(i+1), address: map[string]string{}}
		for j, listener := range listeners {
			n.address[listener] = "127.0.0.1:" + strconv.Itoa(ports[i*len(listeners)+j])
		}
		r.nodes = append(r.nodes, n)
	}
	r.group, err = procs.NewGroup()
	return r, err
}

func (r *region) path(name string) string { return filepath.Join(r.group.Dir, name) }

// command runs the CLI.
func (r *region) command(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, r.binary, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("supercluster %v: %w: %s", args, err, out)
	}
	return nil
}

// issueCertificates creates a CA, one certificate that all nodes share, and that of the client.
func (r *region) issueCertificates(ctx context.Context) (err error) {
	for _, args := range [][]string{{"ca"}, {"issue", "node", "--host", "127.0.0.1", "--host", "localhost"}, {"issue", operator}} {
		if err := r.command(ctx, slices.Concat([]string{"tls"}, args, []string{"--out", r.group.Dir})...); err != nil {
			return err
		}
	}
	r.tls, err = transport.TLSInfo{TrustedCAFile: r.path("ca.pem"), CertFile: r.path(operator + ".pem"), KeyFile: r.path(operator + ".key")}.ClientConfig()
	return err
}

func (r *region) start(ctx context.Context, cfg config.ClusterConfig) error {
	shared := []string{r.binary, "server", "--log-level", "warn"}
	if cfg.ClientTLS != config.NoTLS || cfg.PeerTLS != config.NoTLS {
		if err := r.issueCertificates(ctx); err != nil {
			return err
		}
		shared = append(shared, "--tls-cert", r.path("node.pem"), "--tls-key", r.path("node.key"), "--tls-client-ca", r.path("ca.pem"), "--operator", operator)
	}
	for _, n := range r.nodes {
		shared = append(shared, "--member", n.name+"="+n.address["raft"])
	}
	for _, n := range r.nodes {
		n.args = slices.Concat(shared, []string{"--node", n.name, "--data-dir", r.path(n.name)})
		for _, listener := range listeners {
			n.args = append(n.args, "--"+listener, n.address[listener])
		}
		if err := n.launch("--bootstrap"); err != nil {
			return err
		}
	}
	for _, n := range r.nodes {
		if err := n.await(ctx); err != nil {
			return err
		}
	}
	return r.prepare(ctx, cfg)
}

func (n *node) launch(flags ...string) (err error) {
	n.process, err = n.region.group.Start(n.name, slices.Concat(n.args, flags)...)
	return err
}

func (n *node) tail() string {
	if n.process == nil {
		return ""
	}
	return n.process.Tail()
}

func (n *node) endpoint() string {
	if n.region.tls != nil {
		return "https://" + n.address["etcd"]
	}
	return "http://" + n.address["etcd"]
}

// Start restarts a stopped node, and waits until it serves.
func (n *node) Start(ctx context.Context) error {
	if err := n.launch(); err != nil {
		return err
	}
	return n.await(ctx)
}

// Stop stops the node.
func (n *node) Stop() { n.process.Stop() }

// Client returns a client of this node alone.
func (n *node) Client() interfaces.Client {
	c, err := n.region.Client(WithEndpoints([]string{n.endpoint()}))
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
		endpoints = append(endpoints, n.endpoint())
	}
	return endpoints
}

// Client returns a client that is closed with the region.
func (r *region) Client(options ...config.ClientOption) (interfaces.Client, error) {
	cfg := clientv3.Config{Endpoints: r.Endpoints(), TLS: r.tls, DialTimeout: 10 * time.Second, Logger: zap.NewNop()}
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
		if !n.process.Exited() {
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
	for _, n := range r.nodes {
		if n.process != nil && !n.process.Exited() {
			err = errors.Join(err, n.process.Kill())
		}
	}
	return err
}
