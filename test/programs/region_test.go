package programs

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
)

const (
	nodeCount     = 3
	defaultTenant = "default"
	operator      = procs.Operator
	datacenter    = "dc1"
)

// region is three server processes that serve the etcd, Consul and Vault APIs over TLS.
type region struct {
	*procs.Region
	binary                         string
	group                          *procs.Group
	ca                             *testca.Authority
	native, etcd, http, dns, vault []string     // the addresses of the nodes
	killed                         atomic.Int32 // the node that is down, or -1
	leader                         atomic.Int32 // the leader before the first outage
}

// startRegion also creates a tenant for each program, and binds the certificate and the token of the same name to it.
func startRegion(t *testing.T, programs []program) *region {
	group := procs.GroupFor(t)
	r := &region{binary: os.Getenv("SUPERCLUSTER_BINARY"), group: group, ca: testca.New()}
	if _, err := exec.LookPath(r.binary); err != nil {
		t.Fatalf("the server is not built: run `make build`: %v", err)
	}
	r.killed.Store(-1)
	r.writeCredentials(group.Dir, operator)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var err error
	r.Region, err = group.StartRegionAt(ctx, r.binary, nodeCount, procs.Place{
		Name: datacenter, CA: r.ca, Secrets: true, Etcd: true, Vault: true, Settings: object{"dns": object{"consul": true}},
	})
	check(t, err)
	r.native, r.etcd, r.http, r.dns, r.vault = r.GRPC, r.Etcd, r.Addresses("http"), r.Addresses("dns"), r.Addresses("vault")
	t.Cleanup(func() {
		for _, server := range r.Servers {
			if t.Failed() {
				t.Logf("log of %s:\n%s", server.Name, server.Tail())
			}
			_ = server.Kill() // an orderly shutdown would wait for a quorum
		}
	})
	r.leader.Store(int32(slices.Index(r.GRPC, r.Leader)))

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

// command is a call of the CLI with the credentials in a directory.
func (r *region) command(ctx context.Context, dir string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, r.binary, append([]string{"--timeout", patience.String()}, args...)...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "SUPERCLUSTER_SERVER="+strings.Join(r.native, ","),
		"SUPERCLUSTER_CA=ca.pem", "SUPERCLUSTER_CERT=client.pem", "SUPERCLUSTER_KEY=client.key")
	return cmd
}

// killLeader restarts the node that was killed before, and kills the leader. It does not wait for an election.
func (r *region) killLeader() error {
	if down := int(r.killed.Load()); down >= 0 {
		if err := r.Restart(down); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	leader, err := r.AwaitLeader(ctx)
	if err != nil {
		return err
	}
	r.killed.Store(int32(slices.Index(r.Servers, leader)))
	return leader.Kill()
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
