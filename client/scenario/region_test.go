//go:build integration

package scenario

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

const (
	regionName = "eu"
	tenant     = "shop"
)

// access is everything that the clients may do.
const access = `
kind: role
name: application
rules:
  - {verbs: [get, list, watch], kinds: [config], names: ["app/*"]}
  - {verbs: [put, delete], kinds: [config], names: ["app/out/*"]}
  - {verbs: [get, list, watch], kinds: [flag]}
  - {verbs: [discover], kinds: [service]}
  - {verbs: [put, delete, heartbeat], kinds: [instance], names: ["worker/*"]}
  - {verbs: [reveal], kinds: [secret], names: ["app/*"]}
  - {verbs: [get, list, put, delete], kinds: [kv], names: ["app/*"]}
  - {verbs: [create, heartbeat, delete], kinds: [lease]}
---
kind: binding
name: application
namespaces: [default]
roles: [application]
subjects: [{token: app}, {token: leaked}, {token: replacement}]
`

// region is three servers that require TLS. The tests administer it with a client certificate.
type region struct {
	*procs.Region
	binary    string
	group     *procs.Group
	nodes     []*node
	tls       *tls.Config // without a client certificate
	admin     *client.Client
	tokenFile string
}

type node struct {
	index   int
	process *procs.Process
	admin   *client.Client // connects only to this node
}

// startNodes starts servers with a CA of their own and a key for secrets.
func startNodes(t *testing.T, binary string, group *procs.Group, n int, place procs.Place) *region {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	place.CA, place.Secrets = testca.New(), true
	started, err := group.StartRegionAt(ctx, binary, n, place)
	must(t, err)
	t.Cleanup(func() {
		for i := 0; t.Failed() && i < n; i++ {
			t.Logf("log of %s:\n%s", started.Servers[i].Name, started.Servers[i].Tail())
		}
		_ = started.KillAll() // the group stops them otherwise
	})
	r := &region{Region: started, binary: binary, group: group, tls: &tls.Config{RootCAs: place.CA.Pool(), MinVersion: tls.VersionTLS13}}
	for i, process := range r.Servers {
		r.nodes = append(r.nodes, &node{index: i, process: process, admin: r.dial(t, "", r.GRPC[i])})
	}
	return r
}

// dial returns a client of the operator.
func (r *region) dial(t *testing.T, tenant string, servers ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Servers: servers, TLS: r.TLS(), Tenant: tenant})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func startRegion(t *testing.T, binary string) *region {
	t.Helper()
	r := startNodes(t, binary, procs.GroupFor(t), 3, procs.Place{Name: regionName})
	r.admin = r.dial(t, "", r.GRPC...)
	r.settle(t)

	r.cli(t, "", "tenant", "create", tenant)
	r.apply(t, access)
	r.tokenFile = r.path("app.token")
	r.createToken(t, "app", r.tokenFile)
	return r
}

func (r *region) path(name string) string { return filepath.Join(r.group.Dir, name) }

// addresses returns the gRPC addresses or the URLs of the nodes.
func (r *region) addresses(grpc bool) []string {
	if grpc {
		return slices.Clone(r.GRPC)
	}
	var all []string
	for _, address := range r.Addresses("http") {
		all = append(all, "https://"+address)
	}
	return all
}

func (r *region) start(t *testing.T, n *node) {
	t.Helper()
	must(t, r.Restart(n.index))
	n.process = r.Servers[n.index]
}

// recoverNodes starts the nodes that are down, and waits until the region is complete.
func (r *region) recoverNodes(t *testing.T) {
	t.Helper()
	for _, n := range r.nodes {
		if n.process.Exited() {
			r.start(t, n)
		} else {
			must(t, n.process.Resume())
		}
	}
	r.settle(t)
}

// settle waits until all nodes follow one leader and have applied what any of them had applied.
// It returns the status of the leader.
func (r *region) settle(t *testing.T) *pb.GetStatusResponse {
	t.Helper()
	var leader *pb.GetStatusResponse
	var applied uint64
	must(t, wait.Poll(context.Background(), patience, pollInterval, func() error {
		var all []*pb.GetStatusResponse
		for _, n := range r.nodes {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			status, err := pb.NewClusterServiceClient(n.admin).GetStatus(ctx, &pb.GetStatusRequest{})
			cancel()
			if err != nil {
				return fmt.Errorf("status of %s: %w", r.Nodes[n.index], err)
			}
			if status.Node == status.Leader {
				leader = status
			}
			all = append(all, status)
		}
		if applied == 0 {
			for _, status := range all {
				applied = max(applied, status.GetAppliedIndex())
			}
		}
		for _, status := range all {
			if status.Leader == "" || status.Leader != all[0].Leader || status.AppliedIndex < applied {
				return fmt.Errorf("%s follows %q at index %d, want %q at %d", status.Node, status.Leader, status.AppliedIndex, all[0].Leader, applied)
			}
		}
		return nil
	}))
	return leader
}

// leader returns the index of the node that is the leader.
func (r *region) leader(t *testing.T) int {
	t.Helper()
	return slices.Index(r.Nodes, r.settle(t).Node)
}

// restoreFrom replaces the region with the backup in a directory.
func (r *region) restoreFrom(t *testing.T, dir string) {
	t.Helper()
	must(t, r.KillAll())
	must(t, r.Erase())
	for _, config := range r.Configs {
		r.run(t, "", "backup", "restore", dir, "--config", config)
	}
	r.recoverNodes(t)
}

// cli runs a command as the operator.
func (r *region) cli(t *testing.T, stdin string, args ...string) {
	t.Helper()
	r.run(t, stdin, append(args, "--server", strings.Join(r.addresses(true), ","), "--timeout", patience.String(),
		"--ca", r.path("ca.pem"), "--cert", r.path("ops.pem"), "--key", r.path("ops.key"))...)
}

func (r *region) run(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), r.binary, args...)
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Env = []string{"HOME=" + r.group.Dir, "GOCOVERDIR=" + os.Getenv("GOCOVERDIR")} // ignore the user's contexts and credentials
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("supercluster %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}
