//go:build full

package node

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testlog"
	"supercluster/test/testutil/wait"
)

func TestSurvival_ClientsOutliveTheMembershipOfTheirRegion(t *testing.T) {
	for _, how := range []string{"lost", "removed", "witness"} {
		t.Run(how, func(t *testing.T) { clientsOutliveMembership(t, how) })
	}
}

func clientsOutliveMembership(t *testing.T, how string) {
	d, all := startGroupRegions(t, 4)
	dc1, dc2 := all[0], all[1]
	dc1.succeeds(enableSurvival)
	dc1.succeeds("secret put db password=first")
	ctx, servers := within(t, 4*time.Minute), "dc1="+dc1.Config.Listen.GRPC+",dc2="+dc2.Config.Listen.GRPC
	handle := importOK(clientOf(t, servers, nil).WatchSecret(ctx, "db"))
	var keys, secrets, holder testlog.Buffer
	go runOn(ctx, servers, "kv watch k", &keys)
	go runOn(ctx, servers, "secret get db -o json --watch", &secrets)
	ended := make(chan string, 1)
	go func() {
		testcli.Run(ctx, strings.Fields("lock l --value holds --server "+servers+" -- sleep 600"), strings.NewReader(""), &holder, &holder)
		ended <- holder.String()
	}()
	dc2.shows("locks get l", "holds")
	works := func(value string) {
		t.Helper()
		for _, line := range []string{"kv put k " + value, "secret put db password=" + value + " --description " + value} {
			if out, code := runOn(ctx, servers, line+" --timeout 40s", &testlog.Buffer{}); code != 0 {
				t.Fatalf("%s exits with %d: %s", line, code, out)
			}
		}
		wait.For(t, time.Minute, "the watches have "+value, func() bool {
			got := handle.Get()
			if got.Version == 0 {
				t.Fatal("the secret seems to be deleted")
			}
			return got.Fields()["password"] == value && strings.Contains(keys.String(), value) && strings.Contains(secrets.String(), value)
		})
	}
	works("before")

	if how == "lost" {
		importOK(0, d.Kill("dc1"))
		works("without")
	}
	if how == "witness" {
		dc2.succeeds(changeMembers + "--regions dc2,dc3 --witness dc1")
	} else {
		dc2.succeeds(changeMembers + "--regions dc2,dc4 --witness dc3")
	}
	works("replaced")
	if how == "lost" {
		importOK(0, dc1.Start(t.Context()))
	}
	if how != "witness" {
		dc1.awaitLeft()
	}
	// The lock must outlive its TTL.
	for began, n := time.Now(), 0; time.Since(began) < 20*time.Second; n++ {
		works("later" + strings.Repeat("x", n%2))
		select {
		case out := <-ended:
			t.Fatalf("the holder of the lock has ended: %s", out)
		case <-time.After(time.Second):
		}
	}
	if dc2.tryLock() {
		t.Error("the lock is free")
	}
}

func TestSurvival_RejectsTheClientsOfAnUnlinkedRegion(t *testing.T) {
	_, all := startGroupRegions(t, 4)
	all[0].succeeds(enableSurvival)
	all[0].succeeds("kv put k v")
	visit := metadata.AppendToOutgoingContext(within(t, 2*time.Minute), "x-failover", "region dc4")
	keys := pb.NewKVServiceClient(all[1].nativeConn())
	get := func() error { _, err := keys.GetKey(visit, &pb.GetKeyRequest{Key: []byte("k")}); return err }
	wait.For(t, time.Minute, "a client of dc4 is served", func() bool { return get() == nil })
	all[1].succeeds("tenant link default --as default --remove --region dc4")
	wait.For(t, time.Minute, "a client of dc4 is refused", func() bool {
		err := get()
		return err != nil && strings.Contains(err.Error(), "cannot fail over")
	})
}
