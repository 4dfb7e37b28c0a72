//go:build full

package runbook

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"supercluster/region/record"
	"supercluster/test/testutil/procs"
)

const refounding = "founding it again"

// deployHost starts a region that hosts the group.
func (r *rig) deployHost(name string, nodes int, withTLS bool) *procs.Region {
	place := procs.Place{Name: name, Settings: map[string]any{"federation": map[string]any{"host-group": true}}}
	credentials := ""
	if withTLS {
		place = r.withTLS(place)
		place.Settings["operators"] = []string{"ops"}
		credentials = "--ca $PWD/tls/ca.pem --cert $PWD/tls/ops.pem --key $PWD/tls/ops.key"
	}
	region := r.startRegion(nodes, place)
	r.sh("", fmt.Sprintf("supercluster context add %s --server %s %s", name, strings.Join(region.GRPC, ","), credentials))
	r.await(name, "status -o json", fmt.Sprintf(`"feature_level": *%d`, record.FeatureLevel))
	return region
}

func (r *rig) initAccess(name string) {
	r.sh("", fmt.Sprintf("umask 077; supercluster rbac init --config %s > %s.token", r.regions[name].Configs[0], name))
}

// wipe restarts servers with empty data directories, and without flags.
func (r *rig) wipe(region *procs.Region, nodes ...int) {
	for _, i := range nodes {
		if !region.Servers[i].Exited() {
			r.Must(region.Servers[i].Kill())
		}
		r.Must(os.RemoveAll(region.Folders[i]))
		r.Must(region.Restart(i))
	}
}

func (r *rig) logs(p *procs.Process, text string) {
	r.Helper()
	r.Eventually(func() error {
		if !strings.Contains(p.Output(), text) {
			return fmt.Errorf("the log lacks %q:\n%s", text, p.Tail())
		}
		return nil
	})
}

func (r *rig) awaitGroup(regions ...string) {
	r.Helper()
	for _, name := range regions {
		r.await(name, "federation status -o json", `"survives_loss": *true`)
	}
}

// hasRejoined checks that a region shares its keys with us, and that no credential has gained from the loss.
func (r *rig) hasRejoined(name string) {
	r.Helper()
	began := time.Now()
	r.await(name, "kv put from/"+name+" shared", "")
	r.Logf("%s accepted a write after %v", name, time.Since(began))
	r.want(r.sh("us", "supercluster kv get from/"+name), "^shared")
	r.want(r.sh(name, "supercluster kv get leader"), "^us")
	for _, credential := range []string{"", "--token-file " + name + ".token", "--cert tls/edge.pem --key tls/edge.key"} {
		const withoutContexts = "HOME=$PWD/nobody supercluster kv get leader --ca tls/ca.pem --server "
		out, err := r.try("", withoutContexts+r.regions[name].GRPC[0]+" "+credential)
		if err == nil {
			r.Errorf("%s served a key with the credential %q: %s", name, credential, out)
		}
		r.want(out, "token|certificate|denied")
	}
}

func TestRefound_RegionsOfAGroup(t *testing.T) {
	r := newRig(t)
	eu, ap, sa := r.deployHost("eu", 3, true), r.deployHost("ap", 1, true), r.deployHost("sa", 1, false)
	r.deployHost("us", 1, true)
	for _, name := range []string{"eu", "ap", "sa"} {
		r.sh("us", "supercluster federation invite --share default --out "+name+".invitation")
		r.sh(name, "supercluster federation join "+name+".invitation")
	}
	r.await("us", "namespace federate default --home us --survive region --regions eu,us --witness ap", "")
	for name := range r.regions {
		r.initAccess(name)
	}
	r.awaitGroup("eu", "us", "ap")
	r.await("us", "kv put leader us", "")
	r.sh("us", "supercluster config put placed kept")

	// One server of a live region is rejected.
	r.wipe(eu, 0)
	r.logs(eu.Servers[0], "exists and has already seen node")

	// Two wait for the third, which may have its disk.
	r.Must(eu.Servers[2].Kill())
	r.wipe(eu, 1, 0)
	r.logs(eu.Servers[0], `node \"n3\" has not confirmed`)
	if out := eu.Servers[0].Output() + eu.Servers[1].Output(); strings.Contains(out, refounding) {
		t.Fatalf("two servers founded the region:\n%s", out)
	}
	r.wipe(eu, 2)
	r.hasRejoined("eu")
	r.await("eu", "config get placed", "kept")
	r.await("eu", "config put after eu", "")
	r.awaitGroup("eu", "us", "ap")

	// Without TLS, a new region would admit every local user. It stays away while the witness rejoins.
	r.wipe(sa, 0)
	r.logs(sa.Servers[0], "the region required tokens")
	r.wipe(ap, 0)
	r.hasRejoined("ap")
	r.awaitGroup("eu", "us", "ap")
	r.await("ap", "config get placed", "kept")
}

// The first server's configuration does not list those that have joined since.
func TestRefound_NotWithoutAllVoters(t *testing.T) {
	r := newRig(t)
	eu := r.deployHost("eu", 3, true)
	for _, name := range []string{"us", "ap"} {
		r.deployHost(name, 1, true)
		r.sh("eu", "supercluster federation invite --share default --out "+name+".invitation")
		r.sh(name, "supercluster federation join "+name+".invitation")
	}
	r.await("eu", "namespace federate default --home us --survive region", "")
	r.awaitGroup("eu", "us", "ap")
	r.crash("eu")
	r.Must(os.RemoveAll(eu.Folders[0]))
	r.Must(eu.RestartAs(0, r.binary, "SUPERCLUSTER_MEMBERS=n1="+eu.Listen[0]["raft"]))
	r.logs(eu.Servers[0], "the region had the voters [n1 n2 n3]")
}
