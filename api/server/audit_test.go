//go:build integration

package server

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/native"
	"supercluster/audit"
	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/region/regioninfo"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/cputime"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

// auditedRegion is a region of one node with an audit log.
type auditedRegion struct {
	native.Region
	log *audit.Log
}

func (r auditedRegion) Nodes() []regioninfo.NodeStatus {
	return []regioninfo.NodeStatus{{Name: "n1", Self: true}}
}

func (r auditedRegion) Call(ctx context.Context, node string, method uint8, payload []byte) ([]byte, error) {
	switch method {
	case noderpc.AuditScan:
		return r.log.HandleScan(ctx, node, payload)
	case noderpc.AuditVerify:
		return r.log.HandleVerify(ctx, node, payload)
	}
	return r.Region.Call(ctx, node, method, payload)
}

func runAuditLog(t testing.TB, dir string, buffer int64) *audit.Log {
	log, err := audit.New(audit.Config{Dir: dir, Node: "n1", FileSize: 64 << 20, FileAge: time.Hour, MaxSize: 128 << 20, Retention: time.Hour, Buffer: buffer})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- log.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	<-log.Ready()
	return log
}

// withAudit gives a server an audit log, and has it enforce tokens.
func withAudit(t testing.TB, dir string, buffer int64) func(*Config) {
	return func(c *Config) {
		if dir == "" {
			c.Audit.Log = runAuditLog(t, t.TempDir(), buffer)
		} else {
			c.Audit.Log = runAuditLog(t, dir, buffer)
		}
		views := c.Views
		tokens := &authn.Tokens{Policy: func() *rbac.Policy { return views.View().Policy() }}
		c.Region, c.Principal, c.Log = auditedRegion{c.Region, c.Audit.Log}, tokens.Or(c.Principal), nil
	}
}

// auditHarness reads the entries that a server records.
type auditHarness struct {
	*harness
	t      *testing.T
	follow string
}

func newAuditHarness(t *testing.T, change ...func(*Config)) *auditHarness {
	return &auditHarness{harness: newHarness(t, append([]func(*Config){withAudit(t, "", 1<<20)}, change...)...), t: t}
}

func (h *auditHarness) ok(_ any, err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func auditLines(entries []*pb.AuditEntry) (lines []string) {
	for _, e := range entries {
		lines = append(lines, strings.Join(strings.Fields(fmt.Sprintf("%s %s %s %s %s/%s %s %s %s", e.GetActor(), e.GetProtocol(), e.GetVerb(),
			e.GetKind(), e.GetTenant(), e.GetNamespace(), strings.Join(e.GetNames(), ","), e.GetDecision(), e.GetOutcome())), " "))
	}
	return lines
}

// next returns the entries since its last call, without calling the API.
func (h *auditHarness) next() []*pb.AuditEntry {
	h.t.Helper()
	page, err := audit.Reader{Region: oneNode{h.cfg.Region}}.List(h.t.Context(), &pb.AuditScan{Filter: &pb.ListAuditEntriesRequest{PageToken: h.follow}})
	h.ok(page, err)
	h.follow = page.GetFollowToken()
	return page.GetEntries()
}

type oneNode struct{ native.Region }

func (oneNode) Names() []string { return []string{"n1"} }

func (h *auditHarness) want(want ...string) []*pb.AuditEntry {
	h.t.Helper()
	entries := h.next()
	if got := auditLines(entries); !slices.Equal(got, want) {
		h.t.Fatalf("entries:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return entries
}

// token creates a token with a role, and returns a context that sends it.
func (h *auditHarness) token(tenant, name, role string) (ctx context.Context, secret string) {
	h.t.Helper()
	created, err := pb.NewRBACServiceClient(h.conn).CreateToken(h.t.Context(), &pb.CreateTokenRequest{Tenant: tenant, Name: name})
	h.ok(created, err)
	binding := &pb.Binding{Tenant: tenant, Name: name, Roles: []string{role}, Subjects: []*pb.Subject{{Type: &pb.Subject_Token{Token: name}}}}
	h.ok(pb.NewResourceServiceClient(h.conn).PutResource(h.t.Context(), &pb.PutResourceRequest{Resource: &pb.Resource{Value: &pb.Resource_Binding{Binding: binding}}}))
	return metadata.AppendToOutgoingContext(h.t.Context(), authn.Authorization, "Bearer "+created.GetSecret()), created.GetSecret()
}

func auditedPut(tenant, name string) *pb.PutConfigRequest {
	return &pb.PutConfigRequest{Config: &pb.Config{Tenant: tenant, Name: name, Value: []byte("private value")}}
}

func auditedTxnOp(put bool, name string) *pb.TxnOp {
	if put {
		return &pb.TxnOp{Op: &pb.TxnOp_Put_{Put: &pb.TxnOp_Put{Name: name, Value: []byte("private value")}}}
	}
	return &pb.TxnOp{Op: &pb.TxnOp_Delete_{Delete: &pb.TxnOp_Delete{Name: name}}}
}

func TestAudit_RecordsWrites(t *testing.T) {
	h, ctx := newAuditHarness(t), t.Context()
	put, err := h.config.PutConfig(metadata.AppendToOutgoingContext(ctx, requestIDHeader, "my-id"), auditedPut("", "a"))
	h.ok(put, err)
	h.do(t, http.MethodDelete, "/api/v1/config/a", "", "X-Forwarded-For: 203.0.113.7")
	h.do(t, http.MethodDelete, "/api/v1/config/a", "")
	got := h.want("dev grpc put config default/default a allowed ok", "dev http delete config default/default a allowed ok",
		"dev http delete config default/default a allowed not-found")
	if e := got[0]; e.GetRevision() != put.GetHeader().GetRevision() || e.GetRequestId() != "my-id" || e.GetMethod() != "ConfigService/PutConfig" {
		t.Errorf("%v", e)
	}
	for _, e := range got {
		if !strings.HasPrefix(e.GetClient(), "127.0.0.1:") || strings.Contains(e.String(), "private") {
			t.Errorf("%v", e)
		}
	}

	h.ok(h.config.Txn(ctx, &pb.TxnRequest{
		Then: []*pb.TxnOp{auditedTxnOp(true, "b"), auditedTxnOp(false, "x"), auditedTxnOp(true, "c")}, Else: []*pb.TxnOp{auditedTxnOp(true, "never")},
	}))
	h.register(t, "web", "", "10.0.0.1", 80)
	h.ok(h.config.GetConfig(ctx, &pb.GetConfigRequest{Name: "b"}))
	_, _ = h.registry.Heartbeat(ctx, &pb.HeartbeatRequest{Targets: []*pb.HeartbeatTarget{{Service: "web", Instance: "i"}}})
	h.want("dev grpc put config default/default b,c allowed ok", "dev grpc delete config default/default x allowed ok",
		"dev grpc put instance default/default web/10.0.0.1-80 allowed ok")

	backup, err := h.cluster.Backup(ctx, &pb.BackupRequest{})
	for h.ok(backup, err); err == nil; {
		_, err = backup.Recv()
	}
	if got := h.next(); len(got) != 2 || got[0].GetOutcome() != audit.OutcomeStarted || got[1].GetMethod() != "ClusterService/Backup" {
		t.Errorf("a backup: %v", got)
	}
}

func TestAudit_RecordsDenials(t *testing.T) {
	h := newAuditHarness(t)
	reader, secret := h.token("default", "ro", "reader")
	h.next()
	_, _ = h.config.PutConfig(reader, auditedPut("", "a"))
	h.do(t, http.MethodDelete, "/api/v1/config/b?tenant=default", "", "Authorization: Bearer "+secret)
	_, _ = h.config.GetConfig(reader, &pb.GetConfigRequest{Tenant: "bank", Name: "c"})
	h.do(t, http.MethodGet, "/metrics", "", "Authorization: Bearer "+secret)
	h.do(t, http.MethodGet, "/api/v1/config/"+secret+"?token="+secret, "")
	h.do(t, http.MethodGet, "/api/v1/config/a", "", "Origin: https://elsewhere.example")
	got := h.want("default/token:ro grpc put config default/ a denied denied", "default/token:ro http delete config default/ b denied denied",
		"default/token:ro grpc get config bank/default c denied denied", "default/token:ro http / denied denied",
		"http / denied invalid", "http / denied denied")
	if !strings.Contains(got[0].GetReason(), "missing permission: put config") || got[0].GetAccessor() != rbac.Accessor(secret) {
		t.Errorf("%v", got[0])
	}

	h.ok(pb.NewRBACServiceClient(h.conn).RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: "ro"}))
	h.next()
	_, _ = h.config.GetConfig(reader, &pb.GetConfigRequest{Name: "a"})
	revoked := h.want("grpc get config / denied unauthenticated")
	if revoked[0].GetAccessor() != rbac.Accessor(secret) || strings.Contains(fmt.Sprint(got, revoked), secret[len(secret)-20:]) {
		t.Errorf("%v %v", got, revoked)
	}
}

func TestAudit_RecordsAStreamThatIsEnded(t *testing.T) {
	h := newAuditHarness(t)
	reader, _ := h.token("default", "ro", "reader")
	stream, err := h.watch.Watch(reader, &pb.WatchRequest{Kind: pb.Kind_KIND_CONFIG, Prefix: "web/"})
	h.ok(stream, err)
	h.ok(stream.Header())
	h.ok(pb.NewRBACServiceClient(h.conn).RevokeToken(t.Context(), &pb.RevokeTokenRequest{Name: "ro"}))
	h.put(t, "web/a", "1")
	for err == nil {
		_, err = stream.Recv()
	}
	wait.For(t, 10*time.Second, "the audit entry", func() bool { // the client may receive the error before the handler returns
		return slices.Contains(auditLines(h.next()), "default/token:ro grpc watch config default/default web/ denied unauthenticated")
	})
}

func TestAudit_RecordsClientsWithoutCredentials(t *testing.T) {
	ca := testca.New()
	h := newAuditHarness(t, func(c *Config) {
		c.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Issue(testca.Names("127.0.0.1"))}, ClientCAs: ca.Pool(), ClientAuth: tls.VerifyClientCertIfGiven}
	})
	client := &tls.Config{RootCAs: ca.Pool()}
	conn, err := grpc.NewClient(h.conn.Target(), grpc.WithTransportCredentials(credentials.NewTLS(client)))
	h.ok(conn, err)
	defer func() { _ = conn.Close() }()
	_, _ = pb.NewConfigServiceClient(conn).PutConfig(t.Context(), auditedPut("", "a"))
	_ = conn.Invoke(t.Context(), "/no.Such/Method", &pb.GetStatusRequest{}, &pb.GetStatusResponse{})
	h.url, h.client.Transport = strings.Replace(h.url, "http:", "https:", 1), &http.Transport{TLSClientConfig: client}
	h.do(t, http.MethodGet, "/healthz", "")
	h.do(t, http.MethodGet, "/api/v1/tenants", "")
	for _, e := range h.want("grpc put config / denied unauthenticated", "grpc / denied unauthenticated", "http / denied unauthenticated") {
		if !strings.HasPrefix(e.GetClient(), "127.0.0.1:") || e.GetMethod() == "" {
			t.Errorf("%v", e)
		}
	}
}

func TestAudit_RecordsLogins(t *testing.T) {
	h, ctx := newAuditHarness(t), t.Context()
	public, private, err := ed25519.GenerateKey(nil)
	h.ok(nil, err)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})
	h.ok(nil, err)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	h.ok(nil, err)
	signed, err := jwt.Signed(signer).Claims(jwt.Claims{
		Issuer: "https://ci.example", Subject: "build", Audience: jwt.Audience{"dc1"}, Expiry: jwt.NewNumericDate(time.Now().Add(time.Hour)),
	}).Serialize()
	h.ok(nil, err)
	client := pb.NewLoginServiceClient(h.conn)
	h.ok(client.PutIssuer(ctx, &pb.PutIssuerRequest{Issuer: &pb.Issuer{
		Name: "ci", Url: "https://ci.example", Keys: string(keys), Audiences: []string{"dc1"}, Algorithms: []string{"EdDSA"},
	}}))
	_, _ = client.Login(ctx, &pb.LoginRequest{Jwt: signed[:len(signed)-8] + "AAAAAAAA"})
	login, err := client.Login(ctx, &pb.LoginRequest{Jwt: signed})
	h.ok(login, err)
	h.ok(client.Logout(metadata.AppendToOutgoingContext(ctx, authn.Authorization, "Bearer "+login.GetToken()), &pb.LogoutRequest{}))
	got := h.want("dev grpc put issuer / ci allowed ok", "grpc login token / denied unauthenticated",
		"oidc:ci/build grpc login token / allowed ok", "oidc:ci/build grpc logout token / allowed ok")
	if got[2].GetAccessor() != rbac.Accessor(login.GetToken()) || strings.Contains(fmt.Sprint(got), "eyJ") {
		t.Errorf("%v", got)
	}
}

func TestAudit_RecordsAForwardedWriteInBothRegions(t *testing.T) {
	a, b, _, _ := pair(t, withAudit(t, "", 1<<20))
	here, home := &auditHarness{harness: a, t: t}, &auditHarness{harness: b, t: t}
	here.ok(a.config.PutConfig(t.Context(), auditedPut("", "dc2/a")))
	sent := here.want("dev grpc put config default/default dc2/a allowed ok")[0]
	got := home.want("dev@dc1 federation put config default/default dc2/a allowed ok")[0]
	if sent.GetHome() != "dc2" || got.GetOrigin() != "dc1" || sent.GetRequestId() != got.GetRequestId() || sent.GetRevision() != got.GetRevision() {
		t.Errorf("sent %v\nreceived %v", sent, got)
	}
}

func TestAudit_TenantsSeeOnlyTheirOwn(t *testing.T) {
	h, ctx := newAuditHarness(t), t.Context()
	client, admins := pb.NewAuditServiceClient(h.conn), map[string]context.Context{}
	create := func(tenant string) {
		h.ok(h.tenants.CreateTenant(ctx, &pb.CreateTenantRequest{Tenant: &pb.Tenant{Name: tenant}}))
		admins[tenant], _ = h.token(tenant, "boss", "admin")
	}
	list := func(ctx context.Context, tenant string) string {
		resp, err := client.ListAuditEntries(ctx, &pb.ListAuditEntriesRequest{Tenant: tenant})
		h.ok(resp, err)
		return fmt.Sprint(resp.GetEntries())
	}
	create("shop")
	create("bank")
	document := func(tenant string) *pb.Document {
		return &pb.Document{Value: &pb.Document_Resource{Resource: &pb.Resource{Value: &pb.Resource_Config{Config: auditedPut(tenant, "of-"+tenant).GetConfig()}}}}
	}
	h.ok(pb.NewResourceServiceClient(h.conn).ApplyResources(ctx, &pb.ApplyResourcesRequest{Documents: []*pb.Document{document("shop")}}))
	h.ok(h.config.PutConfig(admins["bank"], auditedPut("bank", "of-bank")))
	_, _ = h.config.PutConfig(admins["bank"], auditedPut("shop", "intrusion"))
	_, _ = h.config.PutConfig(admins["shop"], auditedPut("bank", "intrusion"))
	_, _ = h.tenants.DeleteTenant(admins["shop"], &pb.DeleteTenantRequest{Name: "bank"})
	for _, tenant := range []string{"bank", access.AllTenants} {
		_, err := client.ListAuditEntries(admins["shop"], &pb.ListAuditEntriesRequest{Tenant: tenant})
		_ = wantFault(t, err, fault.Denied, "")
	}
	_, err := client.VerifyAuditLog(admins["shop"], &pb.VerifyAuditLogRequest{})
	_ = wantFault(t, err, fault.Denied, "")
	if got := list(admins["shop"], ""); !strings.Contains(got, "of-shop") || strings.Contains(got, "bank") || strings.Contains(got, "intrusion") {
		t.Errorf("shop sees %s", got)
	}
	if all, shop := list(ctx, ""), list(ctx, "shop"); strings.Count(all, `names:"intrusion"`) != 2 || !strings.Contains(all, "of-bank") || strings.Contains(shop, "of-bank") {
		t.Errorf("the region's administrator sees %s\nand of shop %s", all, shop)
	}

	h.ok(h.config.DeleteConfig(ctx, &pb.DeleteConfigRequest{Tenant: "shop", Name: "of-shop"}))
	h.ok(h.tenants.DeleteTenant(ctx, &pb.DeleteTenantRequest{Name: "shop"}))
	create("shop")
	if got := list(admins["shop"], ""); strings.Contains(got, "of-shop") || strings.Count(got, "CreateTenant") != 1 {
		t.Errorf("a new tenant sees %s", got)
	}
	for field, req := range map[string]*pb.ListAuditEntriesRequest{"verb": {Verb: "putt"}, "kind": {Kind: "confgi"}, "name": {Name: "a*b"}, "page_token": {PageToken: "?"}} {
		_, err := client.ListAuditEntries(ctx, req)
		_ = wantFault(t, err, fault.Invalid, field)
	}
}

func TestAudit_Reads(t *testing.T) {
	h, ctx := newAuditHarness(t, func(c *Config) { c.Audit.Reads = true }), t.Context()
	h.put(t, "a", "1")
	h.next()
	h.ok(h.config.GetConfig(ctx, &pb.GetConfigRequest{Name: "a"}))
	_, _ = h.registry.Heartbeat(ctx, &pb.HeartbeatRequest{Targets: []*pb.HeartbeatTarget{{Service: "web", Instance: "i"}}})
	h.do(t, http.MethodGet, "/healthz", "")
	h.want("dev grpc get config default/default a allowed ok")
	req := &pb.ListAuditEntriesRequest{}
	for range 5 { // following the log does not feed it
		resp, err := pb.NewAuditServiceClient(h.conn).ListAuditEntries(ctx, req)
		h.ok(resp, err)
		req.PageToken = resp.GetFollowToken()
	}
	h.want("dev grpc list audit / allowed ok")
}

func TestAudit_UnwritableLogRejectsWritesAndRecovers(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	obstacle := filepath.Join(dir, "audit-0000000000000001.jsonl")
	h := &auditHarness{harness: newHarness(t, withAudit(t, dir, 4<<10)), t: t}
	h.ok(nil, os.Mkdir(obstacle, 0o700))
	var err error
	accepted := -1
	for ; err == nil && accepted < 100; accepted++ {
		_, err = h.config.PutConfig(ctx, auditedPut("", fmt.Sprint("key-", accepted+1)))
	}
	if e := wantFault(t, err, fault.Exhausted, ""); !strings.Contains(e.Message, "cannot write its audit log: is a directory") {
		t.Errorf("%v", e)
	}
	_, err = h.config.GetConfig(ctx, &pb.GetConfigRequest{Name: fmt.Sprint("key-", accepted)})
	_ = wantFault(t, err, fault.NotFound, "name")
	h.ok(h.config.DeleteConfig(ctx, &pb.DeleteConfigRequest{Name: "key-0"}))
	h.ok(h.config.Txn(ctx, &pb.TxnRequest{Then: []*pb.TxnOp{auditedTxnOp(false, "key-1")}}))
	_, err = h.config.Txn(ctx, &pb.TxnRequest{Else: []*pb.TxnOp{auditedTxnOp(true, "key-1")}})
	_ = wantFault(t, err, fault.Exhausted, "")

	h.ok(nil, os.Remove(obstacle))
	entries := slices.DeleteFunc(h.next(), func(e *pb.AuditEntry) bool { return e.GetOutcome() != audit.OutcomeOK })
	if h.put(t, "later", "1"); len(entries) != accepted+2 {
		t.Errorf("%d entries for %d writes", len(entries), accepted+2)
	}
}

// BenchmarkAudit is a write without a connection or a store, with and without the audit log. cpu-ns/op
// includes the goroutine that hashes and writes the entries.
func BenchmarkAudit(b *testing.B) {
	raw, err := proto.Marshal(benchPut)
	if err != nil {
		b.Fatal(err)
	}
	for _, state := range []string{"off", "on"} {
		b.Run(state, func(b *testing.B) {
			s := benchServer(b)
			if s.core.Quotas = core.NewQuotas(core.Limits{WriteRate: 1e9}, ""); state == "on" {
				s.cfg.Audit.Log = runAuditLog(b, b.TempDir(), 4<<20)
			}
			u, before := s.unaries[pb.ConfigService_PutConfig_FullMethodName], cputime.Used()
			b.ReportAllocs()
			for b.Loop() {
				if _, err := s.serveUnary(b.Context(), u, func(e *envelope) error { return proto.Unmarshal(raw, e.msg.(proto.Message)) }, nil); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64((cputime.Used()-before).Nanoseconds())/float64(b.N), "cpu-ns/op")
		})
	}
}
