package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/node"
	"supercluster/node/config"
	"supercluster/node/devmode"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/testgrpc"
	"supercluster/test/testutil/wait"
)

// wipeDevRegion deletes all that a region of dev has, except its identity.
func wipeDevRegion(t *testing.T, dir string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if err == nil && entry.Name() != "identity" {
			err = os.RemoveAll(filepath.Join(dir, entry.Name()))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// awaitPeerLists waits until each region has the newest list of all its peers.
func awaitPeerLists(t *testing.T, d *testdev.Regions) {
	t.Helper()
	wait.For(t, time.Minute, "the lists of peers", func() bool {
		for _, r := range d.All {
			peers, _ := r.Running().Federation.Admin().Peers()
			for _, other := range d.All {
				own, _, _ := other.Running().Federation.Admin().StoredSelf()
				signed, found := own.GetSetup().GetSignedPeers(), other == r
				for _, p := range peers {
					setup := p.GetRegion().GetSetup()
					found = found || len(setup.GetPeers()) == len(peers) && len(signed) > 0 && bytes.Equal(setup.GetSignedPeers(), signed)
				}
				if !found {
					return false
				}
			}
		}
		return true
	})
}

// usesKeys returns the status codes of a write, a grant and a linearizable read.
func (s secretSite) usesKeys() string {
	kv, leases := pb.NewKVServiceClient(s.conn), pb.NewLeaseServiceClient(s.conn)
	_, put := kv.PutKey(s.ctx, &pb.PutKeyRequest{Put: &pb.KeyPut{Key: []byte("leader")}})
	_, grant := leases.GrantLease(s.ctx, &pb.GrantLeaseRequest{Ttl: durationpb.New(time.Minute)})
	linearizable := &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}
	_, get := kv.GetKey(s.ctx, &pb.GetKeyRequest{Key: []byte("leader"), Read: linearizable})
	_, list := kv.ListKeys(s.ctx, &pb.ListKeysRequest{Read: linearizable})
	return fmt.Sprint(status.Code(put), status.Code(grant), status.Code(get), status.Code(list))
}

func allCodes(c codes.Code) string { return fmt.Sprint(c, c, c, c) }

func configValue(ctx context.Context, c pb.ConfigServiceClient, name string) string {
	r, err := c.GetConfig(ctx, &pb.GetConfigRequest{Name: name})
	return fmt.Sprint(r, err)
}

func TestRejoin_WipedHome(t *testing.T) {
	dc1, dc2, dc3 := startSecretSites(t)
	home, other := regionClient{config: pb.NewConfigServiceClient(dc1.conn)}, pb.NewConfigServiceClient(dc2.conn)
	_, err := home.put(dc1.ctx, "app/a", `"before the wipe"`, "")
	dc1.must(err)
	dc2.until("before the wipe", func() string { return configValue(dc2.ctx, other, "app/a") })
	awaitPeerLists(t, dc1.all)

	dc2.Stop()
	dc3.Stop()
	dc1.restart(func() { wipeDevRegion(t, dc1.Config.DataDir) })
	if got := dc1.usesKeys(); got != allCodes(codes.Unavailable) {
		t.Fatalf("without any peer, keys and leases returned %s", got)
	}
	dc2.must(dc2.Start(dc2.ctx))
	dc3.must(dc3.Start(dc3.ctx))
	began := time.Now()
	dc1.until(allCodes(codes.OK), dc1.usesKeys)
	t.Logf("rejoined after %v", time.Since(began))
	dc1.until("before the wipe", func() string { return configValue(dc1.ctx, home.config, "app/a") })
	_, err = home.put(dc1.ctx, "app/a", `"after the wipe"`, "")
	dc1.must(err)
	dc2.until("after the wipe", func() string { return configValue(dc2.ctx, other, "app/a") })

	// The peers are running this time.
	awaitPeerLists(t, dc1.all)
	dc3.restart(func() { wipeDevRegion(t, dc3.Config.DataDir) })
	began = time.Now()
	dc3.until(allCodes(codes.OK), dc3.usesKeys)
	t.Logf("rejoined after %v", time.Since(began))
	dc3.until("after the wipe", func() string { return configValue(dc3.ctx, pb.NewConfigServiceClient(dc3.conn), "app/a") })
}

func TestRejoin_DevStartsWithAWipedRegion(t *testing.T) {
	need.Server(t)
	dir := t.TempDir()
	flags := map[string][]string{"data-dir": {dir}}
	var offset int
	t.Run("before", func(t *testing.T) {
		d, clients := startRegions(t, 2, flags)
		if _, err := clients[0].put(t.Context(), "app/a", `"kept"`, ""); err != nil {
			t.Fatal(err)
		}
		awaitPeerLists(t, d)
		offset = devmode.Port(d.All[0].Config.Listen.GRPC) - devmode.Port(config.Default().Listen.GRPC)
	})
	wipeDevRegion(t, filepath.Join(dir, "dc2"))
	dev, err := node.NewDev(node.DevOptions{Flags: flags, PortOffset: offset, Federated: true, Regions: 2, Logs: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	defer dev.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err = dev.Run(ctx, func() {
		defer cancel()
		conn := testgrpc.Dial(t, dev.Internals().All[1].Config.Listen.GRPC)
		defer conn.Close()
		wait.For(t, time.Minute, "the imported entry", func() bool {
			return strings.Contains(configValue(ctx, pb.NewConfigServiceClient(conn), "app/a"), "kept")
		})
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestRejoin_MemberOfAGroup(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	all[0].do(enableSurvival)
	all[0].do("config put placed kept")
	for _, n := range []int{0, 2} {
		wiped, other := all[n], all[1]
		name := wiped.Config.Region
		for _, r := range all {
			r.awaitGroup()
		}
		awaitPeerLists(t, d)
		wiped.do("kv put from/%s kept", name)
		if err := d.Kill(name); err != nil {
			t.Fatal(err)
		}
		wipeDevRegion(t, wiped.Config.DataDir)
		other.succeeds("kv put without/" + name + " kept")
		if err := wiped.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		wiped.succeeds("kv put first/" + name + " shared")
		t.Logf("%s accepted a write after %v", name, time.Since(began))
		got := other.do("kv get first/%s", name) + wiped.do("kv get from/%s", name) + wiped.do("kv get without/%s", name)
		if strings.Join(strings.Fields(got), "") != "sharedkeptkept" {
			t.Errorf("after the wipe of %s, the keys are %q", name, got)
		}
		wiped.shows("config get placed", "kept")
		wiped.succeeds("config put after/" + name + " placed")
	}
	for _, r := range all {
		r.awaitGroup()
	}
}

// A write in the region's own store would be lost, and would hide the group's entry afterwards.
func TestRejoin_WipedMemberIsNoHome(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	wiped := all[0]
	wiped.do(enableSurvival)
	wiped.do("config put c kept")
	wiped.awaitGroup()
	awaitPeerLists(t, d)
	if err := errors.Join(d.Kill("dc1"), d.SetCut("dc1", "dc2", true), d.SetCut("dc1", "dc3", true)); err != nil {
		t.Fatal(err)
	}
	wipeDevRegion(t, wiped.Config.DataDir)
	if err := wiped.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	wiped.rejects("config get c --timeout 2s", "recovering its records")
	wiped.rejects("config list --timeout 2s", "recovering its records")
	wiped.wantConsul(http.MethodGet, "connect/intentions/check?source=web&destination=db", "", "503")
	const call = `{"Target":"db","ClientCertURI":"spiffe://x/ns/default/dc/dc1/svc/web"}`
	wiped.wantConsul(http.MethodPost, "agent/connect/authorize", call, "503")
	for _, line := range []string{
		"config put c lost", "config get c --level home", "config delete c", "lease revoke 1f",
		"kv get k -n forgotten", "config get c --level home -n forgotten",
	} {
		wiped.rejects(line+" --timeout 3s", "whether the group stores")
	}
	wiped.do("service register web --id one --address 127.0.0.1 --port 80")
	if err := d.SetCut("", "", false); err != nil {
		t.Fatal(err)
	}
	wiped.shows("config get c", "kept")
	wiped.succeeds("config put c shared")
	all[1].shows("config get c", "shared")
}

// The old data has the namespace without its hold, and this region as its home.
func TestRejoin_DataFromBeforeTheGroup(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	home, old := all[0], filepath.Join(t.TempDir(), "old")
	awaitPeerLists(t, d)
	home.Stop()
	if err := errors.Join(os.CopyFS(old, os.DirFS(home.Config.DataDir)), home.Start(t.Context())); err != nil {
		t.Fatal(err)
	}
	home.succeeds(enableSurvival)
	home.awaitGroup()
	all[1].succeeds("kv put leader dc2")
	home.Stop()
	home.Config.DataDir = old
	if err := home.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	home.succeeds("kv put first shared")
	if got := home.do("kv get leader") + all[1].do("kv get first"); strings.Join(strings.Fields(got), "") != "dc2shared" {
		t.Errorf("the keys are %q", got)
	}
}

// The backup has this region as the home. Its store would evaluate a condition before it meets the fence.
func TestRejoin_RestoredMemberFailsNoCondition(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	home, backups := all[0], t.TempDir()
	home.do("config put c old")
	home.do("backup create --plaintext --out %s", backups)
	files, _ := filepath.Glob(filepath.Join(backups, "*"))
	home.do(enableSurvival)
	home.do("config delete c")
	home.awaitGroup()
	home.restart(func() {
		wipeDevRegion(t, home.Config.DataDir)
		_, _, err := node.Restore(t.Context(), *home.Config, fromFile(t, files[0]))
		if err = errors.Join(err, d.SetCut("dc1", "dc2", true), d.SetCut("dc1", "dc3", true)); err != nil {
			t.Fatal(err)
		}
	})
	home.rejects("config put c new --create --timeout 3s", "heals from its peers")
	home.rejects("config get c --level home --timeout 3s", "whether the group stores")
	if err := d.SetCut("", "", false); err != nil {
		t.Fatal(err)
	}
	home.succeeds("config put c new --create")
}

// The region's own data predates the group, and nothing but the server's replica of the group contradicts it.
func TestRejoin_CutOffWithDataFromBeforeTheGroup(t *testing.T) {
	d, all := startGroupRegions(t, 3)
	home, old := all[0], filepath.Join(t.TempDir(), "old")
	awaitPeerLists(t, d)
	home.do("namespace create other")
	home.Stop()
	if err := errors.Join(os.CopyFS(old, os.DirFS(home.Config.DataDir)), home.Start(t.Context())); err != nil {
		t.Fatal(err)
	}
	home.succeeds(enableSurvival)
	wait.For(t, time.Minute, "the record of the namespace", func() bool {
		files, _ := filepath.Glob(filepath.Join(home.Config.DataDir, "group", "*", "namespaces.json"))
		return slices.ContainsFunc(files, func(file string) bool {
			data, _ := os.ReadFile(file)
			return bytes.Contains(data, []byte("default"))
		})
	})
	for _, r := range all {
		r.Stop()
	}
	moved := os.Rename(filepath.Join(home.Config.DataDir, "group"), filepath.Join(old, "group"))
	home.Config.DataDir = old
	if err := errors.Join(moved, home.Start(t.Context())); err != nil {
		t.Fatal(err)
	}
	home.succeeds("kv put -n other leader dc1")
	home.rejects("kv put leader dc1", "the group stores the keys")
}
