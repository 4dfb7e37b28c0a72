//go:build full

package node

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
)

// The indexes of the catalog exceed the data revision, which must not make a client seem to be ahead of the region.
func TestConsul_WatchesWorkInASurvivorThatRestarts(t *testing.T) {
	all := startWebRegions(t, 2)
	dc1, dc2 := all[0], all[1]
	dc2.do("region drain dc2 --zone a")
	dc2.do("region undrain dc2 --zone a")
	dc1.Stop()
	dc2.Stop()
	if err := dc2.Start(within(t, time.Minute)); err != nil {
		t.Fatal(err)
	}
	for id, path := range map[string]string{"first": "/v1/health/service/web?wait=20s", "second": "/v1/catalog/services?wait=20s"} {
		res := dc2.catalogAfter(path, func() { dc2.do("service register web --id %s --tag %[1]s --address 127.0.0.9 --port 80", id) })
		if res.status != http.StatusOK || !strings.Contains(res.body, id) {
			t.Errorf("%s: %v", path, res)
		}
	}
}

func TestOldDirectory_RevivesNoLocalToken(t *testing.T) {
	t.Parallel()
	dc1, dc2, dc3 := startSharingSites(t)
	kept, revoked := dc1.localToken("kept"), dc1.localToken("revoked")
	old := filepath.Join(t.TempDir(), "old")
	dc1.restart(func() { dc1.must(os.CopyFS(old, os.DirFS(dc1.Config.DataDir))) })
	dc1.run("token revoke revoked")
	dc2.remembers("dc1", 1)
	dc3.Stop() // a lost peer must not suspend the tokens for long
	dc1.restart(func() { dc1.Config.DataDir = old })
	for done := false; !done; {
		_, err := pb.NewRBACServiceClient(dc1.conn).ListTokens(revoked, &pb.ListTokensRequest{})
		if err == nil || strings.Contains(err.Error(), tokenDenied) {
			t.Fatalf("the revoked token was authenticated: %v", err)
		}
		done = strings.Contains(err.Error(), tokenRejected)
		dc1.must(dc1.ctx.Err())
	}
	dc1.lists(kept, "config", tokenDenied)
}

func TestFormerHome_AcknowledgesNoSecret(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t)
	dc1.put("db", "first", "dc2")
	dc2.reads("db", 0, "first")
	dc1.restart(func() { dc2.prints("region adopt dc1", "took over") })
	late := &pb.PutSecretRequest{Name: "db", Value: &pb.SecretValue{Fields: map[string]string{"password": "late"}}}
	// The reason depends on whether the copy of the new home has arrived.
	notice := fmt.Sprintf("its home has changed to region %x", dc2.Running().Identity.RegionID)
	const copied = `is a read-only copy from region "dc2"`
	put := func() string {
		_, err := dc1.secrets.PutSecret(dc1.ctx, late)
		if err == nil || !strings.Contains(err.Error(), notice) && !strings.Contains(err.Error(), copied) {
			t.Fatalf("got %v, want a rejection that names the new home", err)
		}
		return err.Error()
	}
	dc1.until(copied, put)
	dc1.reads("db", 0, "first")
}
