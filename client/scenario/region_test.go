//go:build integration

package scenario

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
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
	binary    string
	group     *procs.Group
	nodes     []*node
	tls       *tls.Config // without a client certificate
	admin     *client.Client
	tokenFile string
}

type node struct {
	name, grpc, http string
	config, data     string
	process          *procs.Process
	admin            *client.Client // connects only to this node
}

func startRegion(t *testing.T, binary string) *region {
	t.Helper()
	group, err := procs.NewGroup()
	must(t, err)
	r := &region{binary: binary, group: group}
	t.Cleanup(func() {
		for _, n := range r.nodes {
			if n.process == nil {
				continue
			}
			if t.Failed() {
				t.Logf("log of %s:\n%s", n.name, n.process.Tail())
			}
			_ = n.process.Kill() // Close stops it otherwise
		}
		group.Close()
	})
	ca := testca.New()
	operator := ca.Issue(testca.Names("ops"))
	testca.Write(r.path("ca"), ca.Certificate)
	testca.Write(r.path("node"), ca.Issue(testca.Names("127.0.0.1")))
	testca.Write(r.path("ops"), operator)
	must(t, os.WriteFile(r.path("secrets.key"), []byte(base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text())[:32])), 0o600))
	r.tls = &tls.Config{RootCAs: ca.Pool(), MinVersion: tls.VersionTLS13}
	dial := func(servers ...string) *client.Client {
		config := r.tls.Clone()
		config.Certificates = []tls.Certificate{operator}
		c, err := client.New(client.Config{Servers: servers, TLS: config})
		must(t, err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	r.configure(t)
	for _, n := range r.nodes {
		n.admin = dial(n.grpc)
		r.start(t, n, "--bootstrap")
	}
	r.admin = dial(r.addresses(true)...)
	r.settle(t)

	r.cli(t, "", "tenant", "create", tenant)
	r.apply(t, access)
	r.tokenFile = r.path("app.token")
	r.createToken(t, "app", r.tokenFile)
	return r
}

func (r *region) path(name string) string { return filepath.Join(r.group.Dir, name) }

func (r *region) configure(t *testing.T) {
	t.Helper()
	listeners := []string{"raft", "grpc", "http", "dns", "probe", "admin"}
	listen, members := map[string]map[string]string{}, map[string]string{}
	for _, name := range []string{"n1", "n2", "n3"} {
		ports, err := procs.FreePorts(len(listeners))
		must(t, err)
		own := map[string]string{}
		for i, listener := range listeners {
			own[listener] = fmt.Sprintf("127.0.0.1:%d", ports[i])
		}
		listen[name], members[name] = own, own["raft"]
		r.nodes = append(r.nodes, &node{name: name, grpc: own["grpc"], http: own["http"], config: r.path(name + ".json"), data: r.path(name)})
	}
	for _, n := range r.nodes {
		must(t, os.WriteFile(n.config, []byte(encode(object{
			"region": regionName, "node": n.name, "data-dir": n.data, "members": members, "listen": listen[n.name],
			"tls":       object{"cert": r.path("node.pem"), "key": r.path("node.key"), "client-ca": r.path("ca.pem")},
			"operators": []string{"ops"},
			"secrets":   object{"key": r.path("secrets.key")},
		})), 0o600))
	}
}

// addresses returns the gRPC addresses or the URLs of the nodes.
func (r *region) addresses(grpc bool) []string {
	var all []string
	for _, n := range r.nodes {
		if grpc {
			all = append(all, n.grpc)
		} else {
			all = append(all, "https://"+n.http)
		}
	}
	return all
}

func (r *region) start(t *testing.T, n *node, flags ...string) {
	t.Helper()
	process, err := r.group.Start(n.name, append([]string{r.binary, "server", "--config", n.config}, flags...)...)
	must(t, err)
	n.process = process
}

func (r *region) killAll(t *testing.T) {
	t.Helper()
	for _, n := range r.nodes {
		must(t, n.process.Kill())
	}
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
				return fmt.Errorf("status of %s: %w", n.name, err)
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
	name := r.settle(t).Node
	return slices.IndexFunc(r.nodes, func(n *node) bool { return n.name == name })
}

// restoreFrom replaces the region with the backup in a directory.
func (r *region) restoreFrom(t *testing.T, dir string) {
	t.Helper()
	r.killAll(t)
	for _, n := range r.nodes {
		must(t, os.RemoveAll(n.data))
		r.run(t, "", "backup", "restore", dir, "--config", n.config)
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
