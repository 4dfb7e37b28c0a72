package programs

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

const (
	nodeCount     = 3
	defaultTenant = "default"
	operator      = "ops"
	datacenter    = "dc1"
)

// region is three server processes that serve the etcd, Consul and Vault APIs over TLS.
type region struct {
	binary                         string
	group                          *procs.Group
	ca                             *testca.Authority
	native, etcd, http, dns, vault []string // the addresses of the nodes
	servers                        []*procs.Process
	killed                         atomic.Int32 // the node that is down, or -1
	leader                         atomic.Int32 // the leader before the first outage
}

// startRegion also creates a tenant for each program, and binds the certificate and the token of the same name to it.
func startRegion(t *testing.T, programs []program) *region {
	group := procs.GroupFor(t)
	r := &region{binary: os.Getenv("SUPERCLUSTER_BINARY"), group: group, ca: testca.New(), servers: make([]*procs.Process, nodeCount)}
	if _, err := exec.LookPath(r.binary); err != nil {
		t.Fatalf("the server is not built: run `make build`: %v", err)
	}
	r.killed.Store(-1)
	r.writeCredentials(group.Dir, operator)
	testca.Write(filepath.Join(group.Dir, "node"), r.ca.Issue(testca.Names("127.0.0.1", "localhost")))
	check(t, os.WriteFile(filepath.Join(group.Dir, "secrets.key"), []byte(base64.StdEncoding.EncodeToString([]byte(rand.Text() + rand.Text())[:32])), 0o600))
	r.configure(t)
	for i := range nodeCount {
		check(t, r.start(i, "--bootstrap"))
	}
	t.Cleanup(func() {
		for _, server := range r.servers {
			if t.Failed() {
				t.Logf("log of %s:\n%s", server.Name, server.Tail())
			}
			_ = server.Kill() // an orderly shutdown would wait for a quorum
		}
	})
	leader, err := r.findLeader()
	check(t, err)
	r.leader.Store(int32(leader))

	var tenants, bindings []string
	for _, p := range programs {
		if p.tenant != defaultTenant {
			tenants = append(tenants, "kind: tenant\nname: "+p.tenant+"\n")
		}
		bindings = append(bindings, fmt.Sprintf(binding, p.tenant, cmp.Or(p.rules, kubernetesRules)))
	}
	for _, documents := range [][]string{tenants, bindings} {
		apply := r.command(t.Context(), group.Dir, "apply", "-f", "-")
		apply.Stdin = strings.NewReader(strings.Join(documents, "---\n"))
		if out, err := apply.CombinedOutput(); err != nil {
			t.Fatalf("apply: %v\n%s", err, out)
		}
	}
	return r
}

// The roles that the guides for Kubernetes and Patroni recommend.
const (
	kubernetesRules = `
  - {verbs: [get, list, watch, put, delete, admin], kinds: [kv]}
  - {verbs: [create, get, list, heartbeat, delete], kinds: [lease]}`
	patroniRules = `
  - {verbs: [get, list, watch, put, delete], kinds: [kv], names: ["/service/shop/*"]}
  - {verbs: [create, get, heartbeat, delete], kinds: [lease]}`
)

const binding = `kind: role
tenant: %[1]s
name: program
rules: %[2]s
---
kind: binding
tenant: %[1]s
name: program
namespaces: [default]
roles: [program]
subjects: [{certificate: %[1]s}, {token: %[1]s}]
`

// writeCredentials writes ca.pem, and client.pem and client.key for a name.
func (r *region) writeCredentials(dir, name string) {
	testca.Write(filepath.Join(dir, "ca"), r.ca.Certificate)
	testca.Write(filepath.Join(dir, "client"), r.ca.Issue(testca.Names(name)))
}

func (r *region) tlsConfig(name string) *tls.Config {
	return &tls.Config{RootCAs: r.ca.Pool(), Certificates: []tls.Certificate{r.ca.Issue(testca.Names(name))}}
}

func nodeName(i int) string { return fmt.Sprint("n", i+1) }

func (r *region) configure(t *testing.T) {
	listeners := []string{"raft", "grpc", "http", "dns", "probe", "admin", "etcd", "vault"}
	members := map[string]string{}
	var listen [nodeCount]map[string]string
	for i := range nodeCount {
		listen[i] = map[string]string{}
		for n, address := range freeAddresses(t, len(listeners)) {
			listen[i][listeners[n]] = address
		}
		members[nodeName(i)] = listen[i]["raft"]
		r.native, r.etcd = append(r.native, listen[i]["grpc"]), append(r.etcd, listen[i]["etcd"])
		r.http, r.dns = append(r.http, listen[i]["http"]), append(r.dns, listen[i]["dns"])
		r.vault = append(r.vault, listen[i]["vault"])
	}
	for i := range nodeCount {
		text, err := json.Marshal(object{
			"node": nodeName(i), "data-dir": nodeName(i), "members": members, "listen": listen[i], "operators": []string{operator},
			"tls": object{"cert": "node.pem", "key": "node.key", "client-ca": "ca.pem"}, "log": object{"level": "warn"},
			"region": datacenter, "dns": object{"consul": true}, "secrets": object{"key": "secrets.key"},
		})
		check(t, err)
		check(t, os.WriteFile(filepath.Join(r.group.Dir, nodeName(i)+".json"), text, 0o600))
	}
}

func (r *region) start(i int, flags ...string) error {
	server, err := r.group.Start(nodeName(i), append([]string{r.binary, "server", "--config", nodeName(i) + ".json"}, flags...)...)
	if err == nil {
		r.servers[i] = server
	}
	return err
}

// command is a call of the CLI with the credentials in a directory.
func (r *region) command(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, r.binary, append([]string{"--timeout", patience.String()}, args...)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "SUPERCLUSTER_SERVER="+strings.Join(r.native, ","),
		"SUPERCLUSTER_CA=ca.pem", "SUPERCLUSTER_CERT=client.pem", "SUPERCLUSTER_KEY=client.key")
	return cmd
}

// findLeader waits until all nodes report the same leader.
func (r *region) findLeader() (leader int, err error) {
	err = poll(func(ctx context.Context) error {
		leader = -1
		leaders := map[uint64]bool{}
		for i, server := range r.servers {
			if server.Exited() {
				return wait.Stop(fmt.Errorf("%s has exited:\n%s", server.Name, server.Tail()))
			}
			status, err := r.status(ctx, i)
			if err != nil {
				return err
			}
			if leaders[status.Leader] = true; status.Leader == status.Header.MemberId {
				leader = i
			}
		}
		if leader < 0 || len(leaders) != 1 {
			return errors.New("the nodes do not agree on a leader")
		}
		return nil
	})
	return leader, err
}

func (r *region) status(ctx context.Context, node int) (*etcdserverpb.StatusResponse, error) {
	conn, err := grpc.NewClient(r.etcd[node], grpc.WithTransportCredentials(credentials.NewTLS(r.tlsConfig(operator))))
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	return etcdserverpb.NewMaintenanceClient(conn).Status(ctx, &etcdserverpb.StatusRequest{})
}

// killLeader restarts the node that was killed before, and kills the leader. It does not wait for an election.
func (r *region) killLeader() error {
	if down := int(r.killed.Load()); down >= 0 {
		if err := r.start(down); err != nil {
			return err
		}
	}
	leader, err := r.findLeader()
	if err != nil {
		return err
	}
	r.killed.Store(int32(leader))
	return r.servers[leader].Kill()
}

// follower returns the etcd address of followerNode.
func (r *region) follower() string { return r.etcd[r.followerNode()] }

// followerNode returns a running node that was not the first leader.
func (r *region) followerNode() int32 {
	node := (r.leader.Load() + 1) % nodeCount
	if node == r.killed.Load() {
		node = (r.leader.Load() + 2) % nodeCount
	}
	return node
}

// urls returns the client URLs of all nodes.
func (r *region) urls() (urls []string) {
	for _, address := range r.etcd {
		urls = append(urls, "https://"+address)
	}
	return urls
}
