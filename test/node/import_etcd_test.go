package node

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/etcd"
	"supercluster/secrets/tlsfiles"
	"supercluster/test/testutil/wait"
)

const importFixture = "../../migrate/etcd/testdata/3.4.16.db"

func TestImportEtcd(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	r, source := startImportRegion(t), startImportRegion(t)
	t.Run("snapshot", func(t *testing.T) { testImportSnapshot(r.in(t, "snapshot")) })
	t.Run("rejected", func(t *testing.T) { testImportRejected(r.in(t, "rejected")) })
	importScenarios(t, r, source.etcd)
	t.Run("ahead", func(t *testing.T) { testImportAhead(r.in(t, "ahead"), source) })
}

func testImportSnapshot(r importRegion) {
	t, from := r.t, "--snapshot "+importFixture
	if report := r.imports(0, from+" --dry-run"); report.Missing != 48 || report.Leases != 4 || r.list("").GetHeader().GetRevision() > 56 {
		t.Errorf("dry run: %+v", report)
	}
	report := r.imports(0, from)
	if !report.Verified || report.Missing != 48 || len(r.list("").GetKvs()) != 48 || fmt.Sprint(report.NotCopied[0].Names) != "[alice]" {
		t.Errorf("import: %+v", report)
	}
	if kv := r.key("/app/\xff"); string(kv.GetValue()) != "\x00\xff\r\n" || kv.GetCreateRevision() <= etcd.DefaultMargin {
		t.Errorf("got %v", kv)
	}
	if r.key("/lock/a1").GetLease() != 0xa1 || r.ttl(0xa1) != 1610*time.Second || r.ttl(0xa4) != 1640*time.Second {
		t.Errorf("leases: %v, %v", r.key("/lock/a1"), r.ttl(0xa4))
	}
	r.wantOrder("/lock/a3", "/lock/a1", "/lock/a2")
	keys := pb.NewKVServiceClient(r.conn)
	for _, old := range []uint64{56, report.Revision - 1} {
		if _, err := keys.ListKeys(t.Context(), &pb.ListKeysRequest{Namespace: r.namespace, Revision: old}); !fault.Is(err, fault.Compacted) {
			t.Errorf("revision %d: %v", old, err)
		}
	}
	r.rejects("already has keys", from)
	r.expect(0, "48 equal", "import etcd --verify -n snapshot "+from)

	r.put("/extra", "CANARY")
	r.put("/large", "CANARY")
	importOK(keys.DeleteKeys(t.Context(), &pb.DeleteKeysRequest{Namespace: r.namespace, Delete: &pb.KeyDelete{Range: &pb.KeyRange{Key: []byte("/lock/a3")}}}))
	if got := r.imports(-1, from+" --verify"); got.Verified || len(got.Mismatches) != 3 || r.key("/extra") == nil {
		t.Errorf("verify: %+v", got)
	}
	r.rejects("would only delete", from+" --mirror --prefix /extra")
	if got := r.imports(0, from+" --mirror"); got.Digest != report.Digest || got.Differences != (etcd.Differences{Missing: 1, Changed: 3, Extra: 1, Unchanged: 44}) {
		t.Errorf("mirror: %+v", got)
	}
	r.wantOrder("/lock/a3", "/lock/a1", "/lock/a2")

	r = r.in(t, "prefix")
	if got := r.imports(0, from+" --prefix /app/ --keep-order"); got.Keys != 4 || len(r.list("").GetKvs()) != 4 || r.ttl(0xa1) != 0 {
		t.Errorf("prefix: %+v", got)
	}
	r.wantOrder("/app/changed", "/app/again", "/app/empty")
	r.expect(0, "", "lease grant 3600 --id a1 -n prefix")
	r.rejects("even those outside --prefix", from+" --prefix /lock/")
}

func testImportRejected(r importRegion) {
	from, cut := "--snapshot "+importFixture, filepath.Join(r.t.TempDir(), "cut.db")
	importOK(0, os.WriteFile(cut, importOK(os.ReadFile(importFixture))[:40960], 0o600))
	r.rejects("truncated", "--snapshot "+cut)
	r.rejects("no source", "")
	r.rejects("so there is nothing to copy", from+" --prefix /typo/")
	if got := r.imports(-1, from+" --prefix /typo/ --verify"); got.Verified {
		r.t.Errorf("an empty source is verified: %+v", got)
	}
	r.rejects("running cluster", from+" --follow")
	r.rejects("only compares", from+" --verify --mirror")
	r.rejects("must not contain the password", "--etcd-endpoints "+r.etcd+" --etcd-user root:CANARY")
	r.rejects("must be host:port", "--etcd-endpoints http://root:CANARY@"+r.etcd)
	r.rejects("does not exist", "--etcd-endpoints "+r.etcd+" --etcd-user root --etcd-password-file CANARY")

	r.namespace = "default"
	r.rejects("the source is the namespace", "--follow --etcd-endpoints "+r.etcd)
	r.expect(0, "", "tenant create small")
	r.expect(0, "", "tenant quota small --max-entries 50")
	r.rejects("quota of 50", from+" -t small")
	importOK(0, os.WriteFile(cut, []byte("kind: binding\nname: owner\nroles: [admin]\nsubjects: [{token: owner}]\n"), 0o600))
	r.expect(0, "", "apply -t small -f "+cut)
	token := strings.TrimSpace(r.expect(0, "", "token create owner -t small"))
	r.env = map[string]string{"HOME": r.env["HOME"], "SUPERCLUSTER_TOKEN": token}
	r.expect(0, "", "config put allowed 1 -t small")
	r.rejects("only an administrator of the whole region", from+" -t small")
}

// importSource writes to the cluster that is imported.
type importSource struct {
	*clientv3.Client
	t        *testing.T
	endpoint string
}

func (s importSource) put(key, value string, options ...clientv3.OpOption) int64 {
	return importOK(s.Put(s.t.Context(), key, value, options...)).Header.Revision
}

func (s importSource) fill(prefix string, n, size int) {
	for i := 0; i < n; {
		var ops []clientv3.Op
		for ; i < n && len(ops) < 100; i++ {
			ops = append(ops, clientv3.OpPut(fmt.Sprintf("%s%06d", prefix, i), strings.Repeat("v", size)))
		}
		importOK(s.Txn(s.t.Context()).Then(ops...).Commit())
	}
}

// contend queues leases for a lock, in the reverse order of their keys.
func (s importSource) contend(name string) (keys []string) {
	var ids []clientv3.LeaseID
	for range 3 {
		ids = append(ids, importOK(s.Grant(s.t.Context(), 600)).ID)
	}
	for _, id := range []clientv3.LeaseID{max(ids[0], ids[1]), ids[2], min(ids[0], ids[1])} {
		keys = append(keys, fmt.Sprintf("%s/%x", name, id))
		s.put(keys[len(keys)-1], "", clientv3.WithLease(id))
	}
	return keys
}

func (s importSource) compact() {
	s.put("/tick", "")
	importOK(s.Compact(s.t.Context(), s.put("/tick", "")))
}

func importScenarios(t *testing.T, r importRegion, endpoint string) {
	c := importOK(clientv3.New(clientv3.Config{Endpoints: []string{endpoint}}))
	defer c.Close()
	t.Run("follow", func(t *testing.T) { testImportFollow(r.in(t, "follow"), importSource{c, t, endpoint}) })
	t.Run("prefix", func(t *testing.T) { testImportIdlePrefix(r.in(t, "idle"), importSource{c, t, endpoint}) })
	t.Run("outage", func(t *testing.T) { testImportOutage(r.in(t, "outage"), importSource{c, t, endpoint}) })
	t.Run("interrupted", func(t *testing.T) { testImportInterrupted(r.in(t, "interrupted"), importSource{c, t, endpoint}) })
}

// follows starts the command, and returns a function that ends it as a signal does.
func (r importRegion) follows(flags string) (finish func() (etcd.Report, int)) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var out, errOut lockedBuffer
	code, ended := 0, make(chan struct{})
	go func() {
		defer close(ended)
		code = r.exec(ctx, &out, &errOut, "import etcd --follow -o json -n "+r.namespace+" "+flags)
	}()
	r.t.Cleanup(func() {
		if <-ended; r.t.Failed() {
			r.t.Log(out.String(), errOut.String())
		}
	})
	return func() (report etcd.Report, _ int) {
		cancel()
		<-ended
		if err := json.Unmarshal([]byte(out.String()), &report); err != nil || report.Follow == nil {
			r.t.Fatalf("exit %d, error %v", code, err)
		}
		return report, code
	}
}

func testImportFollow(r importRegion, s importSource) {
	t, ctx := r.t, r.t.Context()
	short := importOK(s.Grant(ctx, 2)).ID
	go func(renewals <-chan *clientv3.LeaseKeepAliveResponse) {
		for range renewals {
		}
	}(importOK(s.KeepAlive(ctx, short)))
	s.fill("/bulk/", 1100, 10)
	s.put("/leader", "a", clientv3.WithLease(short))
	finish := r.follows("--etcd-endpoints " + s.endpoint)
	wait.For(r.t, time.Minute, "the copy", func() bool { return r.key("/leader") != nil })
	// The copy would expire before this lease if it were not renewed.
	witness := importOK(pb.NewLeaseServiceClient(r.conn).GrantLease(ctx, &pb.GrantLeaseRequest{
		Namespace: r.namespace, Ttl: importOK(pb.NewLeaseServiceClient(r.conn).GetLease(ctx, &pb.GetLeaseRequest{Namespace: r.namespace, Id: int64(short)})).GetLease().GetTtl(),
	})).GetLease().GetId()

	s.fill("/txn/", 100, 10)
	queue := s.contend("/lock")
	importOK(s.Delete(ctx, "/bulk/", clientv3.WithPrefix()))
	s.put("/big", strings.Repeat("x", 1400_000))
	wait.For(r.t, time.Minute, "the changes", func() bool { return r.key("/big") != nil })
	if r.key("/txn/000000").GetModifyRevision() != r.key("/txn/000099").GetModifyRevision() || len(r.list("/bulk/").GetKvs()) != 0 {
		t.Error("a transaction was split, or a deletion was lost")
	}
	r.wantOrder(queue...)
	wait.For(r.t, time.Minute, "the witness", func() bool { return r.ttl(clientv3.LeaseID(witness)) == 0 })
	if r.key("/leader").GetLease() != int64(short) {
		t.Error("a lease that is alive in the source has expired")
	}
	importOK(s.Revoke(ctx, short))
	idle := importOK(s.Grant(ctx, 700)).ID
	last := s.put("/last", "1")
	report, code := finish()
	if code != 0 || !report.Verified || report.SourceRevision != last || report.Follow.SplitTransactions != 1 || report.Follow.Resyncs != 0 {
		t.Errorf("exit %d: %+v, %+v", code, report, report.Follow)
	}
	if r.key("/last") == nil || r.key("/leader") != nil || r.ttl(short) != 0 || r.ttl(idle) != 700*time.Second {
		t.Error("the last changes are missing")
	}
}

// testImportIdlePrefix writes outside the prefix all the time.
func testImportIdlePrefix(r importRegion, s importSource) {
	s.put("/idle/a", "1")
	s.put("/idle/b", "1")
	writing, stop := context.WithCancel(r.t.Context())
	ended := make(chan struct{})
	defer func() { stop(); <-ended }()
	go func() {
		defer close(ended)
		for writing.Err() == nil {
			_, _ = s.Put(writing, "/other", "1")
		}
	}()
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	inSync := 0
	report, err := r.library(ctx, []string{s.endpoint}, etcd.Options{Prefix: "/idle/", Follow: true, Progress: func(status etcd.Status) {
		if s.put("/other", "2"); status.Phase == etcd.Following && status.Behind == 0 {
			if inSync++; inSync == 3 {
				cancel()
			}
		}
	}})
	const warning = "still being written to"
	if err != nil || inSync < 3 || strings.Contains(fmt.Sprint(report.Warnings), warning) {
		r.t.Errorf("in sync %d times: %+v (error %v)", inSync, report, err)
	}
	for _, late := range []clientv3.Op{clientv3.OpPut("/idle/a", "2"), clientv3.OpDelete("/idle/b")} {
		report, err := r.library(r.t.Context(), []string{s.endpoint}, etcd.Options{Prefix: "/idle/", Mirror: true, Progress: func(status etcd.Status) {
			if status.Phase == etcd.Verifying {
				importOK(s.Do(r.t.Context(), late))
			}
		}})
		if err != nil || !strings.Contains(fmt.Sprint(report.Warnings), warning) {
			r.t.Errorf("a late change of %s: %+v (error %v)", late.KeyBytes(), report, err)
		}
	}
}

func testImportOutage(r importRegion, s importSource) {
	t, first, second := r.t, startImportLink(r.t, s.endpoint), startImportLink(r.t, s.endpoint)
	s.put("/o/gone", "1")
	finish := r.follows("--prefix /o/ --etcd-endpoints " + first.address + "," + second.address)
	wait.For(r.t, time.Minute, "the copy", func() bool { return r.key("/o/gone") != nil })
	s.put("/o/watched", "1")
	wait.For(r.t, time.Minute, "the watch", func() bool { return r.key("/o/watched") != nil })
	first.cut(true)
	s.put("/o/failover", "1")
	wait.For(r.t, time.Minute, "the second endpoint", func() bool { return r.key("/o/failover") != nil })

	second.cut(true)
	importOK(s.Delete(t.Context(), "/o/gone"))
	queue := s.contend("/o/lock")
	s.compact()
	first.cut(false)
	wait.For(r.t, time.Minute, "the resync", func() bool { return r.key(queue[2]) != nil && r.key("/o/gone") == nil })
	r.wantOrder(queue...)

	r.put("/o/early", "1") // a client that has moved too early
	report, code := finish()
	if code == 0 || report.Verified || len(report.Mismatches) != 1 || report.Follow.Resyncs != 1 || r.key("/o/early") == nil || r.key("/tick") != nil {
		t.Errorf("exit %d: %+v, %+v", code, report, report.Follow)
	}
	r.rejects("already has keys", "--prefix /o/ --etcd-endpoints "+s.endpoint)
}

// SUPERCLUSTER_IMPORT_KEYS sets the number of keys.
func testImportInterrupted(r importRegion, s importSource) {
	t, n := r.t, 10_000
	if text := os.Getenv("SUPERCLUSTER_IMPORT_KEYS"); text != "" {
		n = importOK(strconv.Atoi(text))
	}
	s.fill("/i/", n, 100)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := r.library(ctx, []string{s.endpoint}, etcd.Options{Prefix: "/i/", Progress: func(status etcd.Status) {
		if status.Phase == etcd.Copying && status.Done > 2000 {
			cancel()
		}
	}})
	if !fault.Is(err, fault.Canceled) || r.key("/i/000000") == nil || r.key("/i/009000") != nil {
		t.Fatalf("the import was not interrupted: %v", err)
	}
	compacted := false
	report, err := r.library(t.Context(), []string{s.endpoint}, etcd.Options{Prefix: "/i/", Progress: func(status etcd.Status) {
		if status.Phase == etcd.Copying && status.Done > 3500 && !compacted {
			importOK(s.Delete(t.Context(), "/i/000001"))
			s.compact()
			compacted = true
		}
	}})
	if err != nil || !report.Resumed || !report.Verified || report.Keys != int64(n-1) || r.key("/i/000001") != nil || r.key("/i/009000") == nil {
		t.Errorf("%+v (error %v)", report, err)
	}
}

func testImportAhead(r, source importRegion) {
	source.t = r.t
	source.put("/ahead/a", "1")
	finish := r.follows("--prefix /ahead/ --etcd-endpoints " + source.etcd)
	wait.For(r.t, time.Minute, "the copy", func() bool { return r.key("/ahead/a") != nil })
	const jump = 5 * etcd.DefaultMargin
	importOK(pb.NewKVServiceClient(source.conn).AdvanceRevision(r.t.Context(), &pb.AdvanceRevisionRequest{Revision: jump}))
	source.put("/ahead/b", "1")
	wait.For(r.t, time.Minute, "the change", func() bool { return r.key("/ahead/b") != nil })
	if report, code := finish(); code != 0 || r.key("/ahead/b").GetModifyRevision() <= jump+etcd.DefaultMargin/2 {
		r.t.Errorf("exit %d: %+v, %v", code, report, r.key("/ahead/b"))
	}
}

func testImportCredentials(r importRegion, dir, endpoint string) {
	ctx := r.t.Context()
	config := importOK(tlsfiles.ClientConfig(tlsfiles.Files{CA: dir + "/ca.pem", Cert: dir + "/node.pem", Key: dir + "/node.key"}, time.Now()))
	config.MinVersion = tls.VersionTLS12
	c := importOK(clientv3.New(clientv3.Config{Endpoints: []string{"https://" + endpoint}, TLS: config}))
	defer c.Close()
	importOK(c.Put(ctx, "/app/a", "CANARY"))
	for _, name := range []string{"root", "app"} {
		importOK(c.UserAdd(ctx, name, "CANARY "+name))
		importOK(c.RoleAdd(ctx, name))
		importOK(c.UserGrantRole(ctx, name, name))
	}
	importOK(c.RoleGrantPermission(ctx, "app", "/app/", "/app0", clientv3.PermissionType(clientv3.PermRead)))
	importOK(c.AuthEnable(ctx))
	importOK(0, os.WriteFile(dir+"/password", []byte("\ufeffCANARY app\r\n \r\n"), 0o600))

	r.rejects("unknown authority", "--timeout 2s --etcd-endpoints https://"+endpoint)
	from := fmt.Sprintf("--etcd-endpoints %s --etcd-cacert %s/ca.pem --etcd-cert %[2]s/node.pem --etcd-key %[2]s/node.key ", endpoint, dir)
	r.rejects("did not accept the credentials", from+"--etcd-user root --etcd-password-file "+dir+"/password")
	r.rejects("denied", from+"--etcd-user app --etcd-password-file "+dir+"/password")
	if report := r.imports(0, from+"--prefix /app/ --etcd-user app --etcd-password-file "+dir+"/password"); report.Keys != 1 {
		r.t.Errorf("%+v", report)
	}
	r.env["ETCDCTL_USER"] = "root:CANARY root"
	r.expect(0, "users (app, root)", "import etcd --mirror "+from)
}
