//go:build full

package node

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

func TestSurvival_OutdatedDocumentsChangeNothing(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	dc1 := all[0]
	const (
		old     = "{kind: namespace, name: default, survive: region, regions: [dc1, dc2], witness: dc3}\n"
		off     = "{kind: namespace, name: default, survive: node}\n"
		current = "{kind: namespace, name: default, survive: region, regions: [dc1, dc3], witness: dc2}\n"
		prod    = "---\n{kind: namespace, name: prod, survive: region, regions: [dc1, dc4], witness: dc2}\n"
		entry   = "---\n{kind: config, name: c, value: written}\n"
	)
	dc1.checkInput(old, "apply -f -", true, "survives the loss of a region")
	dc1.checkInput(current, "apply -f - --allow-member-change", true, "the members change for all namespaces")
	const difference = "has `regions: [dc1, dc3]` and `witness: dc2`, and changing that to `regions: [dc1, dc2]` and `witness: dc3`"
	dc1.checkInput(old+entry, "apply -f -", false, difference)
	dc1.checkInput(old+entry, "apply -f - --allow-survive-node --dry-run", false, difference)
	dc1.checkInput(off+entry, "apply -f - --allow-member-change", false, "--allow-survive-node")
	dc1.checkInput(current+prod+entry, "apply -f - --allow-member-change", false, "share one group")
	dc1.rejects("config get c --level home", "there is no")

	for want, req := range map[string]*pb.SetSurvivalRequest{
		difference:           {Survive: pb.Survive_SURVIVE_REGION, Regions: []string{"dc1", "dc2"}, Witness: "dc3"},
		"allow_survive_node": {Survive: pb.Survive_SURVIVE_NODE},
		"`witness: dc4`":     {Survive: pb.Survive_SURVIVE_REGION, Witness: "dc4"},
	} {
		_, err := pb.NewMoveServiceClient(dc1.nativeConn()).SetSurvival(within(t, time.Minute), req)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", req, err, want)
		}
	}
	dc1.awaitMembers("dc1 dc2* dc3")
	dc1.checkInput(off, "apply -f - --allow-survive-node", true, "namespace release")
}

func TestSurvival_FormerMembersRejectTheData(t *testing.T) {
	_, all := startVaultRegions(t, 4)
	dc1, dc2 := all[0], all[1]
	const moved = "has moved to region dc1"
	dc1.succeeds(enableSurvival)
	dc2.succeeds("kv put k v")
	dc2.succeeds("secret put db password=password-of-db")
	dc2.succeeds("secret put sent password=copy --regions dc2")
	dc2.rejects("namespace release default", "survives the loss of its region")
	dc1.succeeds(disableSurvival)
	for _, r := range all[1:] {
		r.shows("kv get k --timeout 1s", moved)
	}
	dc2.restart(func() {})
	for _, line := range []string{"kv get k", "kv put k v", "kv list", "locks get l", "secret get db", "secret put db a=b", "secret list"} {
		dc2.shows(line+" --timeout 1s", moved)
	}
	dc2.wantConsul(http.MethodGet, "kv/k", "", moved)
	dc2.wantConsul(http.MethodPut, "session/create", `{"TTL":"10s"}`, moved)
	dc2.wantConsul(http.MethodGet, "catalog/services", "", "200")
	dc2.vaultAPI().want(t, "GET secret/data/db", "", 503, moved)
	dc2.vaultAPI().want(t, "GET sys/health", "", 503, "")
	etcd := importOK(clientv3.New(clientv3.Config{Endpoints: []string{dc2.Config.Listen.Etcd}}))
	t.Cleanup(func() { _ = etcd.Close() })
	_, err := etcdserverpb.NewKVClient(etcd.ActiveConnection()).Range(within(t, time.Minute), &etcdserverpb.RangeRequest{Key: []byte("k")})
	if grpcstatus.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), moved) {
		t.Errorf("an etcd client got %v", err)
	}

	// The region still serves what it is meant to have, and its clients reach the new home.
	dc2.shows("secret get sent --field password", "copy")
	dc2.succeeds("config put c v")
	servers := "dc2=" + dc2.Config.Listen.GRPC + ",dc1=" + dc1.Config.Listen.GRPC
	both := func(line string) func() string {
		return func() string { out, _ := runOn(t.Context(), servers, line, &testlog.Buffer{}); return out }
	}
	dc1.do("kv put k original")
	awaitText(t, "original", both("kv get k"))
	awaitText(t, "password-of-db", both("secret get db --field password"))
	for _, w := range []struct{ servers, name, want string }{{servers, "db", "password-of-db"}, {dc2.Config.Listen.GRPC, "sent", "copy"}} {
		handle := importOK(clientOf(t, w.servers, nil).WatchSecret(within(t, time.Minute), w.name))
		if got := handle.Get().Fields()["password"]; got != w.want {
			t.Errorf("a watch of secret %s through %s has %q", w.name, w.servers, got)
		}
	}

	dc2.shows("namespace release default --dry-run", "region dc1 has the data")
	dc2.rejects("kv get k --timeout 1s", moved)
	dc2.do("namespace release default --yes")
	dc2.do("kv put k regional")
	dc2.shows("namespace release default", "already has its own store")
	dc1.shows("kv get k", "original")
	all[2].rejects("kv get k --timeout 1s", moved)
	wait.For(t, time.Minute, "dc1 no longer serves the clients of dc2", func() bool {
		return !dc1.Running().Live.View().HasDataFor(registry.NamespaceOf("", ""), "dc2")
	})

	// A region that rejects the namespace can become its next home.
	dc2.do("kv delete k")
	dc1.succeeds("namespace federate default --survive region --regions dc1,dc2 --witness dc3")
	dc1.succeeds(returnToDC2)
	dc2.shows("kv get k", "original")
	dc1.shows("kv get k --timeout 1s", "has moved to region dc2")
}

func TestSurvival_FormerMemberServesWhatARetiringHomeGivesIt(t *testing.T) {
	_, all := startGroupRegions(t, 3)
	dc1, dc2, dc3 := all[0], all[1], all[2]
	dc1.succeeds(enableSurvival)
	dc1.succeeds("kv put k kept")
	dc1.succeeds(disableSurvival)
	dc2.shows("kv get k --timeout 1s", "has moved to region dc1")
	dc1.succeeds("region retire dc1 --to dc2 --move-data --yes")
	dc2.shows("kv get k --timeout 1s", "kept")
	dc3.shows("kv get k --timeout 1s", "has moved to region dc2")
}

func TestSurvival_OlderDiskServesNoOutdatedData(t *testing.T) {
	// The home of the namespace is dc1 when the disk is copied, so with dc1 as the new home, the placement on that disk stays right.
	for _, c := range []struct {
		name, home string
		startsLate bool
	}{{"before the return", "dc1", false}, {"after the return", "dc1", true}, {"as the new home", "dc2", false}} {
		t.Run(c.name, func(t *testing.T) {
			_, all := startGroupRegions(t, 3)
			dc1, dc2 := all[0], all[1]
			dc2.do("kv put changed old")
			dc2.do("kv put deleted old")
			dc2.do("secret put db password=old")
			old := filepath.Join(t.TempDir(), "old")
			dc2.restart(func() { importOK(0, os.CopyFS(old, os.DirFS(dc2.Config.DataDir))) })
			for _, line := range []string{enableSurvival, "kv put changed new", "kv delete deleted"} {
				dc1.succeeds(line)
			}
			turnOff := "namespace federate default --survive node --home " + c.home
			if c.startsLate {
				dc1.succeeds(turnOff)
				dc2.shows("kv get changed --timeout 1s", "has moved to region dc1")
			}
			dc2.restart(func() { dc2.Config.DataDir = old })
			dc1.succeeds(turnOff)
			dc2.shows("federation superseded", "deleted")
			if c.home == "dc2" {
				dc2.shows("kv get changed", "new")
				dc2.omits("kv list", "deleted")
				return
			}
			dc2.shows("kv get changed --timeout 1s", "has moved to region dc1")
			dc2.shows("secret get db --timeout 1s", "has moved to region dc1")
			dc1.shows("kv get changed", "new")

			// The store that it begins is empty, and stays its own.
			dc2.succeeds("namespace release default --yes")
			dc2.succeeds("kv put own value")
			dc2.omits("kv list", "changed")
			dc2.omits("secret list", "db")
			dc2.restart(func() {})
			dc2.shows("kv get own", "value")
		})
	}
}
