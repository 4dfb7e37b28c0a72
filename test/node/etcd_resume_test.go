package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"supercluster/test/testutil/procs"
)

func TestEtcdWatch_AfterARestore(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	n, ctx := newPlainNode(t), within(t, 2*time.Minute)
	endpoint, backups := fmt.Sprint("127.0.0.1:", importOK(procs.FreePorts(1))[0]), filepath.Join(n.dir, "backups")
	importOK(0, os.WriteFile(n.config, fmt.Appendf(importOK(os.ReadFile(n.config)), "  etcd: %q\n", endpoint), 0o600))
	command := func(args ...string) string {
		return n.command(t, 0, "", append(args, "--server", n.addresses["grpc"])...)
	}
	c := importOK(clientv3.New(clientv3.Config{Endpoints: []string{endpoint}}))
	defer c.Close()
	put := func(value string) int64 { return importOK(c.Put(ctx, "x", value)).Header.GetRevision() }
	wantValue := func(from int64, want string) {
		t.Helper()
		if r := <-c.Watch(ctx, "x", clientv3.WithRev(from)); len(r.Events) == 0 || string(r.Events[0].Kv.GetValue()) != want {
			t.Errorf("from revision %d: got %v, %v, want %q", from, r.Events, r.Err(), want)
		}
	}
	wantCompacted := func(w clientv3.WatchChan) {
		t.Helper()
		if r := <-w; !errors.Is(r.Err(), rpctypes.ErrCompacted) {
			t.Fatalf("got %v, %v, want the error for a compacted revision", r.Events, r.Err())
		}
	}
	restore := func() {
		importOK(0, os.RemoveAll(filepath.Join(n.dir, "data")))
		n.command(t, 0, "", "backup", "restore", importOK(filepath.Glob(backups + "/*.scbackup"))[0], "--config", n.config)
	}
	var kept, lost, raised int64
	var running clientv3.WatchChan
	n.whileServing(t, func() {
		command("config", "put", "c", "1", "-m", "the first change")
		command("config", "put", "c", "2")
		kept = put("kept")
		command("backup", "create", "--plaintext", "--out", backups)
		lost = put("lost")
		running = c.Watch(ctx, "x", clientv3.WithRev(lost))
		<-running
	})
	restore()
	n.whileServing(t, func() {
		if first := put("missed"); first <= lost {
			t.Errorf("the first write has revision %d, although %d was issued before the restore", first, lost)
		}
		put("next")
		wantCompacted(running)
		raised = put("new")
		if history := command("config", "history", "c"); !strings.Contains(history, "the first change") {
			t.Errorf("the history is lost: %s", history)
		}
	})
	restore()
	n.whileServing(t, func() {
		for range 3 {
			if again := put("other"); again <= raised {
				t.Errorf("a write has revision %d, although %d was issued after the first restore", again, raised)
			}
		}
		wantValue(kept, "kept")
		wantValue(kept+1, "other")
		wantCompacted(c.Watch(ctx, "x", clientv3.WithRev(lost+1)))
		wantCompacted(c.Watch(ctx, "x", clientv3.WithRev(raised+1)))
		listed := importOK(c.Get(ctx, "x")).Header.GetRevision()
		put("after the list")
		wantValue(listed+1, "after the list")

		future := c.Watch(ctx, "x", clientv3.WithRev(listed+10))
		for range 10 {
			put("later")
		}
		if r := <-future; len(r.Events) == 0 || r.Events[0].Kv.GetModRevision() < listed+10 {
			t.Errorf("from a future revision: got %v, %v", r.Events, r.Err())
		}
		// The revisions of the first restore stay lost, and so do those that an operator may have added.
		wantCompacted(c.Watch(ctx, "x", clientv3.WithRev(raised+1)))
		wantCompacted(c.Watch(ctx, "x", clientv3.WithRev(listed+1_000_000_000)))
	})
	restore()
	n.whileServing(t, func() {
		command("kv", "advance-revision", "--by", "1000000000")
		wantValue(put("after the operator"), "after the operator")
		wantCompacted(c.Watch(ctx, "x", clientv3.WithRev(lost+1)))
	})
}

func TestEtcdWatch_OutlastsARequestQuota(t *testing.T) {
	t.Parallel()
	r, ctx, file := startImportRegion(t), within(t, time.Minute), filepath.Join(t.TempDir(), "access.yaml")
	importOK(0, os.WriteFile(file, []byte("kind: role\nname: app\nrules: [{verbs: [watch], kinds: [kv]}]\n---\n"+
		"kind: binding\nname: app\nroles: [app]\nsubjects: [{token: app}]\n"), 0o600))
	for _, line := range []string{"tenant create shop", "apply -t shop -f " + file, "kv put -t shop x 1", "tenant quota shop --max-requests 5"} {
		r.expect(0, "", line)
	}
	token := strings.TrimSpace(r.expect(0, "", "token create -t shop app"))
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
	for i := range 12 {
		c := importOK(clientv3.New(clientv3.Config{Endpoints: []string{r.etcd}}))
		t.Cleanup(func() { _ = c.Close() })
		if got := <-c.Watch(ctx, "x", clientv3.WithRev(1)); len(got.Events) != 1 {
			t.Errorf("watcher %d: got %v, %v", i, got.Events, got.Err())
		}
	}
}
