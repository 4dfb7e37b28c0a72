//go:build integration

package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/audit"
	"supercluster/registry/rbac"
)

// keyAudit returns a reader of the entries that a node records from now on.
func keyAudit(t *testing.T, w *authWorld) *auditHarness {
	reader := &Server{cfg: Config{Region: auditedRegion{w.cfg.Region, w.cfg.Audit.Log}}}
	h := &auditHarness{harness: &harness{Server: reader}, t: t}
	h.next()
	return h
}

func TestAudit_Keys(t *testing.T) {
	ctx, must := t.Context(), mustEtcd(t)
	w := newAuthWorld(t, func(c *Config) { c.Audit.Log = runAuditLog(t, t.TempDir(), 1<<20) })
	admin := w.realm(t, "app")
	h := keyAudit(t, w)
	var all []*pb.AuditEntry
	want := func(lines ...string) []*pb.AuditEntry {
		t.Helper()
		entries := h.want(lines...)
		all = append(all, entries...)
		return entries
	}
	const byAdmin, byUser, ok = "shop/token:admin etcd ", "shop/app/etcd:web etcd ", " allowed ok"
	addEtcdUser(t, admin, "web", "web", "web/", "web0")
	entries := want(byAdmin+"put etcd-user shop/app user/web"+ok, byAdmin+"put etcd-user shop/app role/web"+ok,
		byAdmin+"put etcd-user shop/app role/web"+ok, byAdmin+"put etcd-user shop/app user/web,role/web"+ok)
	if entries[2].GetReason() != "READWRITE on web/*" {
		t.Errorf("%v", entries[2])
	}
	web := w.as(t, "shop/app/web")
	failsWith(t, rpctypes.ErrAuthFailed)(w.login(t, "shop/app/web", "private guess"))
	want(byUser+"login token shop/app shop/app/web"+ok, "etcd login token shop/app shop/app/web denied unauthenticated")

	put, err := web.Put(ctx, "web/\xff\n", "private value")
	must(put, err)
	if e := want(byUser + `put kv shop/app web/\xff\x0a` + ok)[0]; e.GetRevision() != uint64(put.Header.Revision) || e.GetTenantUid() == "" {
		t.Errorf("%v", e)
	}
	never := []clientv3.Cmp{clientv3.Compare(clientv3.Value("web/a"), "=", "private value")}
	must(web.Txn(ctx).If(never...).Then(clientv3.OpPut("web/then", "")).Else(
		clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut("web/inner", "private value")}, []clientv3.Op{clientv3.OpPut("web/else", "")}),
		clientv3.OpDelete("web/x", clientv3.WithRange("web/z"))).Commit())
	must(web.Txn(ctx).If(never...).Then(clientv3.OpPut("web/then", "")).Commit())
	want(byUser+"put kv shop/app web/inner"+ok, byUser+"delete kv shop/app [web/x, web/z)"+ok, byUser+"get kv shop/app web/a"+ok)

	must(etcdserverpb.NewLeaseClient(web.ActiveConnection()).LeaseGrant(ctx, &etcdserverpb.LeaseGrantRequest{ID: 0xab, TTL: 600}))
	must(web.KeepAliveOnce(ctx, 0xab))
	must(web.Txn(ctx).If(never...).Else(clientv3.OpGet("web/a")).Commit())
	must(web.Get(ctx, "web/a"))
	must(web.Revoke(ctx, 0xab))
	want(byUser+"create lease shop/app ab"+ok, byUser+"delete lease shop/app ab"+ok)

	failsWith(t, rpctypes.ErrPermissionDenied)(web.Put(ctx, strings.Repeat("\x00", 1<<20), "private value"))
	wantEnded(t, web.Watch(ctx, "db/", clientv3.WithPrefix()), rpctypes.ErrPermissionDenied)
	want(byUser+"put kv shop/app "+strings.Repeat(`\x00`, 120)+`\...(at least 1024 bytes) denied denied`, byUser+"watch kv shop/app db/* denied denied")

	keys := pb.NewKVServiceClient(w.conn)
	must(keys.TxnKeys(ctx, parsed(t, &pb.TxnKeysRequest{}, withBytes(`{"txn":{"then":[{"get":{"range":{"key":<a>}}}]}}`))))
	must(keys.TxnKeys(ctx, parsed(t, &pb.TxnKeysRequest{}, withBytes(`{"txn":{"then":[{"put":{"key":<a>,"value":<private value>}}],"else":[{"put":{"key":<b>}}]}}`))))
	must(keys.CompactKeys(ctx, &pb.CompactKeysRequest{Revision: 2}))
	want("loopback grpc put kv default/default a"+ok, "loopback grpc admin kv default/default *"+ok)

	must(pb.NewQuotaServiceClient(w.conn).SetTenantQuota(ctx, parsed(t, &pb.SetTenantQuotaRequest{}, `{"tenant":"shop","max_entries":1}`)))
	w.grant(t, "gone", shop, "editor", "app")
	must(handlers[pb.RBACServiceServer](w.Server).RevokeToken(devContext(t), &pb.RevokeTokenRequest{Tenant: shop, Name: "gone"}))
	h.next()
	failsWith(t, rpctypes.ErrNoSpace)(web.Put(ctx, "web/more", "private value"))
	if e := want(byUser + "put kv shop/app web/more allowed exhausted")[0]; !strings.Contains(e.GetReason(), "max-entries is 1") {
		t.Errorf("%v", e)
	}
	failsWith(t, rpctypes.ErrAuthFailed)(w.login(t, "shop/app/any", w.tokens["gone"]))
	failsWith(t, rpctypes.ErrInvalidAuthToken)(w.etcdAs(t, "shop/app/"+w.tokens["gone"]).Get(ctx, "a"))
	if entries = h.next(); len(entries) < 2 || slices.ContainsFunc(entries, func(e *pb.AuditEntry) bool { return e.GetAccessor() != rbac.Accessor(w.tokens["gone"]) }) {
		t.Errorf("a revoked token: %v", entries)
	}
	if text := fmt.Sprint(all, entries); strings.Contains(text, w.tokens["gone"]) || strings.Contains(text, "private") || strings.Contains(text, etcdPassword) {
		t.Errorf("the log has a value or a password: %s", text)
	}
}

func TestAudit_UnwritableLogAdmitsRemovalsOfKeys(t *testing.T) {
	ctx, must, dir := t.Context(), mustEtcd(t), t.TempDir()
	w := newAuthWorld(t, func(c *Config) { c.Audit.Log = runAuditLog(t, dir, 4<<10) })
	obstacle := filepath.Join(dir, "audit-0000000000000001.jsonl")
	must(nil, os.Mkdir(obstacle, 0o700))
	c := w.etcdAs(t, "")
	lease, err := c.Grant(ctx, 600)
	must(lease, err)
	addEtcdUser(t, c, "app", "app", "a", "")
	for i := 0; err == nil && i < 100; i++ {
		_, err = c.Put(ctx, "a", "")
	}
	full := failsWith(t, "cannot write its audit log")
	full(nil, err)
	full(c.Txn(ctx).Else(clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut("a", "")}, nil)).Commit())
	full(c.RoleAdd(ctx, "new"))
	must(c.Txn(ctx).Then(clientv3.OpGet("a")).Commit())
	must(c.KeepAliveOnce(ctx, lease.ID))
	must(c.Txn(ctx).Then(clientv3.OpDelete("a")).Else(clientv3.OpGet("a")).Commit())
	must(c.Delete(ctx, "b"))
	must(c.Revoke(ctx, lease.ID))
	must(c.RoleRevokePermission(ctx, "app", "a", ""))
	must(c.UserChangePassword(ctx, "app", ""))
	must(c.UserDelete(ctx, "app"))
	must(nil, os.Remove(obstacle))
	h := keyAudit(t, w)
	h.follow = ""
	if removals := slices.DeleteFunc(h.next(), func(e *pb.AuditEntry) bool { return e.GetVerb() != "delete" || e.GetOutcome() != audit.OutcomeOK }); len(removals) != 5 {
		t.Errorf("the log has the removals %v", removals)
	}
}
