//go:build integration

package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/store"
)

func TestSecrets_ConditionsAndRetries(t *testing.T) {
	h, ctx := newSecretsHarness(t), t.Context()
	const create = `{"name":"db","value":{"fields":{"password":"one"}},"expect_version":0,
		"settings":{"require_version":true},"update":["require_version"],"options":{"request_id":"create"}}`
	first, err := h.putSecret(ctx, create)
	h.ok(first, err)
	if stored := h.metadata("db"); !proto.Equal(first.GetSecret().GetMeta(), stored.GetMeta()) || first.GetSecret().GetSource().GetRegion() != "dc1" {
		t.Errorf("the response is %v, and the stored secret %v", first.GetSecret(), stored)
	}
	_, err = h.putSecret(ctx, `{"name":"db","value":{}}`)
	_ = wantFault(t, err, fault.Invalid, "expect_version")
	_, err = h.putSecret(ctx, `{"name":"db","value":{},"expect_version":7}`)
	_ = wantFault(t, err, fault.Conflict, "")
	h.ok(h.putSecret(ctx, `{"name":"db","value":{"fields":{"password":"two"}},"expect_version":1}`))
	again, err := h.putSecret(ctx, create)
	if err != nil || !again.GetHeader().GetDuplicate() || again.GetSecret().GetStatus().GetVersion() != 1 {
		t.Errorf("the retry: %v, %v", again, err)
	}
	for range 2 {
		resp, err := h.secrets.RollbackSecret(ctx, &pb.RollbackSecretRequest{Name: "db", ExpectVersion: proto.Uint64(2), Options: &pb.WriteOptions{RequestId: "back"}})
		if err != nil || resp.GetFromVersion() != 1 || resp.GetSecret().GetStatus().GetVersion() != 3 {
			t.Errorf("the rollback: %v, %v", resp, err)
		}
	}
	h.wantPassword("db", 3, "one")

	// A deleted version still counts for a condition, and the error says so.
	h.ok(h.secrets.DeleteSecretVersions(ctx, &pb.DeleteSecretVersionsRequest{Name: "db"}))
	_, err = h.putSecret(ctx, `{"name":"db","value":{},"expect_version":0}`)
	if e := wantFault(t, err, fault.Exists, ""); !strings.Contains(e.Hint, "deleted; to replace it, expect version 3") {
		t.Error(e.Hint)
	}
	_, err = h.secrets.DeleteSecretVersions(ctx, &pb.DeleteSecretVersionsRequest{Name: "db", Versions: []uint64{1, 9}, Destroy: true})
	_ = wantFault(t, err, fault.NotFound, "")
	h.ok(h.secrets.RevealSecret(ctx, &pb.RevealSecretRequest{Name: "db", Version: 1}))

	// A version whose expiry is in the future is readable.
	h.ok(h.putSecret(ctx, `{"name":"db","value":{"fields":{"password":"four"}},"expect_version":3,"ttl":"3600s"}`))
	h.wantPassword("db", 4, "four")
}

func TestSecrets_RejectsOptionsThatWouldHaveNoEffect(t *testing.T) {
	h := newSecretsHarness(t)
	for request, field := range map[string]string{
		`"ttl":"5s"`:                       "value",
		`"value":{},"remove_fields":["a"]`: "remove_fields",
		`"value":{},"ttl":"0.5s"`:          "ttl",
		`"value":{},"ttl":"5s","expires":"2100-01-01T00:00:00Z"`:    "ttl",
		`"value":{},"expires":"2001-01-01T00:00:00Z"`:               "expires",
		`"value":{},"expires":"9999-01-01T00:00:00Z"`:               "expires",
		`"settings":{"description":"x"}`:                            "settings.description",
		`"update":["status"]`:                                       "update",
		`"settings":{"max_versions":101},"update":["max_versions"]`: "secret.max_versions",
	} {
		_, err := h.putSecret(t.Context(), `{"name":"db",`+request+`}`)
		_ = wantFault(t, err, fault.Invalid, field)
	}
}

func TestSecrets_ReadOptions(t *testing.T) {
	h := newSecretsHarness(t, func(c *Config) { c.Sources = ages{{2}: time.Minute} })
	h.password("db", "old")
	reveal := func(read string) (*pb.RevealSecretResponse, error) {
		return h.secrets.RevealSecret(t.Context(), parsed(t, &pb.RevealSecretRequest{}, `{"name":"db","read":{`+read+`}}`))
	}
	for read, waits := range map[string]bool{
		``: true, `"consistency":"CONSISTENCY_HOME"`: true, `"max_age":"0.000001s"`: true,
		`"consistency":"CONSISTENCY_LOCAL"`: false, `"max_age":"60s"`: false,
	} {
		before := h.region.linearized
		if h.ok(reveal(read)); h.region.linearized > before != waits {
			t.Errorf("{%s}: asks the leader should be %v", read, waits)
		}
	}
	_, err := reveal(`"consistency":"CONSISTENCY_BOUNDED"`)
	_ = wantFault(t, err, fault.Invalid, "read.max_age")
	_, err = reveal(`"session":"x"`)
	_ = wantFault(t, err, fault.Invalid, "read.session")

	// A view that still shows a destroyed version is not used.
	h.views.hold()
	key, _ := registry.ResourceKey(h.views.View(), registry.RefTo(record.KindSecret, "", "", "db"))
	old, _ := h.views.View().Secret(registry.NamespaceOf("", ""), "db")
	remove, _ := registry.SecretOp(key, old.ModifyRevision, nil, nil, registry.Write{})
	h.ok(h.region.Propose(t.Context(), remove))
	_, err = reveal(`"consistency":"CONSISTENCY_LOCAL"`)
	_ = wantFault(t, err, fault.NotFound, "name")

	h.password("db", "copied")
	_, _, err = h.cfg.SecretParts.Store.Update(t.Context(), store.Change{Ref: registry.RefTo(record.KindSecret, "", "", "db"), Edit: func(d *store.Draft) error {
		d.Secret.Status.Home, d.Secret.Status.HomeId = "dc2", idText([16]byte{2})
		return nil
	}})
	h.ok(nil, err)
	h.wantPassword("db", 1, "copied")
	h.ok(reveal(`"max_age":"120s"`))
	_, err = reveal(`"max_age":"5s"`)
	_ = wantFault(t, err, fault.Unavailable, "")
	_, err = reveal(`"consistency":"CONSISTENCY_HOME"`)
	_ = wantFault(t, err, fault.NotHome, "")
	_, err = h.putSecret(t.Context(), `{"name":"db","value":{}}`)
	_ = wantFault(t, err, fault.NotHome, "")
}

func TestSecrets_Permissions(t *testing.T) {
	h := newSecretsHarness(t)
	h.password("admin", "canary")
	h.ok(h.putSecret(t.Context(), `{"name":"db","value":{"fields":{"password":"canary","port":"5432"}}}`))
	h.ok(h.putSecret(t.Context(), `{"name":"planned","settings":{"description":"mine"},"update":["description"]}`))

	creator := h.holder("creator", `{"verbs":["create"],"kinds":["secret"]}`)
	const settings = `"expect_version":0,"settings":{"description":"theirs"},"update":["description"]`
	h.ok(h.putSecret(creator, `{"name":"new","value":{},`+settings+`}`))
	for _, request := range []string{`"name":"planned",` + settings, `"name":"planned","value":{},` + settings, `"name":"db","value":{},"expect_version":0`} {
		_, err := h.putSecret(creator, "{"+request+"}")
		_ = wantFault(t, err, fault.Exists, "")
	}
	_, err := h.putSecret(creator, `{"name":"db","value":{}}`)
	_ = wantFault(t, err, fault.Denied, "")

	// A writer can change one field without reading the others, and learns nothing about them.
	writer := h.holder("writer", `{"verbs":["get","list","watch","put","delete"],"kinds":["secret"]}`)
	_, err = h.secrets.RevealSecret(writer, &pb.RevealSecretRequest{Name: "db"})
	_ = wantFault(t, err, fault.Denied, "")
	for _, field := range []string{"password", "port"} {
		_, err = h.putSecret(writer, `{"name":"db","merge":true,"value":{"json_fields":["`+field+`"]}}`)
		_ = wantFault(t, err, fault.Invalid, "value.json_fields")
	}
	h.ok(h.putSecret(writer, `{"name":"db","merge":true,"value":{"fields":{"user":"app"}},"remove_fields":["port"]}`))
	h.wantPassword("db", 2, "canary")

	const webhook = `{"webhook":{"url":"https://hooks.example/rotate","signing_secret":"admin#password"}}`
	const postgres = `{"postgres":{"address":"db.example:5432","role":"app","admin_secret":"admin"}}`
	revealing := func(name, names string) context.Context {
		return h.holder(name, `{"verbs":["put"],"kinds":["secret"]},{"verbs":["reveal"],"kinds":["secret"],"names":[`+names+`]}`)
	}
	own, other, both := revealing("own", `"db"`), revealing("other", `"admin"`), revealing("both", `"db","admin"`)
	for _, rotation := range []string{webhook, postgres} {
		for _, ctx := range []context.Context{writer, own, other} {
			h.wantSettings(ctx, "rotation", rotation, fault.Denied.String())
		}
		h.wantSettings(both, "rotation", rotation, "")
	}
	h.wantSettings(writer, "regions", `["dc2"]`, fault.Denied.String())
	h.wantSettings(writer, "rotation", `{"password":{}}`, "")
}

// wantSettings writes one setting of the secret db with each method, and expects a kind of error or none.
func (h *secretsHarness) wantSettings(ctx context.Context, setting, value, want string) {
	h.t.Helper()
	m := parsed(h.t, &pb.Secret{}, fmt.Sprintf(`{"name":"db",%q:%s}`, setting, value))
	var errs [4]error
	_, errs[0] = h.putSecret(ctx, fmt.Sprintf(`{"name":"db","settings":{%q:%s},"update":[%[1]q]}`, setting, value))
	_, errs[1] = h.resources.PutResource(ctx, &pb.PutResourceRequest{Resource: secretResource(m)})
	_, errs[2] = h.resources.ApplyResources(ctx, &pb.ApplyResourcesRequest{Documents: secretDocuments(m)})
	_, errs[3] = h.resources.CheckResources(ctx, &pb.CheckResourcesRequest{Documents: secretDocuments(m)})
	for i, err := range errs {
		if (err == nil) != (want == "") || err != nil && fault.KindOf(fromGRPC(err)).String() != want {
			h.t.Errorf("method %d with %s %s: %v, want %q", i, setting, value, err, want)
		}
	}
}

func TestSecrets_GenericWritesKeepTheVersions(t *testing.T) {
	h, ctx := newSecretsHarness(t), t.Context()
	first := h.password("db", "0")
	var writers sync.WaitGroup
	writers.Go(func() {
		for i := range 100 {
			if _, err := h.putSecret(ctx, fmt.Sprintf(`{"name":"db","value":{"fields":{"password":"%d"}}}`, i+1)); err != nil {
				t.Error(err)
			}
		}
	})
	forged := &pb.Secret{Name: "db", Description: "applied", Status: &pb.SecretStatus{Version: 7, Home: "dc2"}}
	for range 25 {
		h.ok(h.resources.PutResource(ctx, &pb.PutResourceRequest{Resource: secretResource(forged)}))
		h.ok(h.resources.ApplyResources(ctx, &pb.ApplyResourcesRequest{Documents: secretDocuments(forged, &pb.Secret{Name: "new", Status: forged.GetStatus()})}))
	}
	writers.Wait()
	h.wantPassword("db", 101, "100")
	if db, other := h.metadata("db"), h.metadata("new").GetStatus(); db.GetDescription() != "applied" || db.GetStatus().GetHome() != "" || other.GetVersion() != 0 {
		t.Errorf("%v and %v", db, other)
	}
	revision := first.GetMeta().GetModifyRevision()
	_, err := h.resources.PutResource(ctx, &pb.PutResourceRequest{Resource: secretResource(forged), ExpectRevision: revision})
	_ = wantFault(t, err, fault.Conflict, "")
	_, err = h.resources.PutResource(ctx, &pb.PutResourceRequest{Resource: secretResource(forged), CreateOnly: true})
	_ = wantFault(t, err, fault.Exists, "")
	_, err = h.resources.RollbackResource(ctx, &pb.RollbackResourceRequest{Kind: "secret", Name: "db", ToRevision: revision})
	_ = wantFault(t, err, fault.Invalid, "kind")
}

// A namespace is empty only if the deletion of a secret has removed the records of all its versions.
func TestSecrets_DeletingTheResourceIsOneStep(t *testing.T) {
	h, ctx := newSecretsHarness(t), t.Context()
	h.ok(h.tenants.CreateNamespace(ctx, &pb.CreateNamespaceRequest{Namespace: &pb.Namespace{Name: "prod"}}))
	for range 3 {
		h.ok(h.putSecret(ctx, `{"namespace":"prod","name":"db","value":{}}`))
	}
	_, err := h.tenants.DeleteNamespace(ctx, &pb.DeleteNamespaceRequest{Name: "prod"})
	_ = wantFault(t, err, fault.Conflict, "")
	h.keys.sealed.Store(true)
	_, err = h.secrets.RevealSecret(ctx, &pb.RevealSecretRequest{Namespace: "prod", Name: "db"})
	_ = wantFault(t, err, fault.Sealed, "")
	before := h.views.View().At().Data
	h.ok(h.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: "secret", Namespace: "prod", Name: "db", Destroy: true}))
	if writes := h.views.View().At().Data - before; writes != 1 {
		t.Errorf("the deletion took %d writes", writes)
	}
	h.ok(h.tenants.DeleteNamespace(ctx, &pb.DeleteNamespaceRequest{Name: "prod"}))
}

func TestSecrets_Subscription(t *testing.T) {
	h, ctx := newSecretsHarness(t), t.Context()
	h.password("db/main", "canary")
	h.ok(h.putSecret(ctx, `{"name":"db/empty"}`))
	app := h.holder("app", `{"verbs":["reveal"],"kinds":["secret"],"names":["db/*"]}`)
	reader, _ := h.token("default", "reader", "reader")
	target := func(names ...string) *pb.SubscribeTarget { return &pb.SubscribeTarget{Kind: "secret", Names: names} }
	for _, denied := range []*subscriber{newSubscriber(t, target("db/main")).open(reader, h.conn), newSubscriber(t, target()).open(app, h.conn)} {
		if e := denied.changed()[0].GetError(); e.GetKind() != fault.Denied.String() {
			t.Errorf("the error is %v", e)
		}
	}
	s := newSubscriber(t, target("db/main", "db/empty", "db/none"), &pb.SubscribeTarget{Kind: "secret", Prefix: "db/"}).open(app, h.conn)
	s.first(`0 replace db/main={"version":1}; 1 replace db/main={"version":1}`)
	h.password("db/main", "canary")
	s.next(`0 db/main={"version":2}; 1 db/main={"version":2}`)
	h.ok(h.secrets.DeleteSecretVersions(ctx, &pb.DeleteSecretVersionsRequest{Name: "db/main"}))
	s.next(`0 -db/main; 1 -db/main`)
	h.ok(h.secrets.UndeleteSecretVersions(ctx, &pb.UndeleteSecretVersionsRequest{Name: "db/main"}))
	s.next(`0 db/main={"version":2}; 1 db/main={"version":2}`)
	h.ok(h.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: "binding", Name: "app"}))
	s.ends(fault.Denied)
}

func TestSecrets_Audit(t *testing.T) {
	h, ctx := newSecretsHarness(t), t.Context()
	reader, _ := h.token("default", "reader", "reader")
	h.next()
	h.password("db", "canary")
	h.wantPassword("db", 1, "canary")
	files, _ := filepath.Glob(filepath.Join(h.auditDir, "*.jsonl"))
	if len(files) != 1 {
		t.Fatalf("the audit files are %v", files)
	}
	if text, err := os.ReadFile(files[0]); err != nil || !strings.Contains(string(text), "RevealSecret") {
		t.Errorf("the response came before the entry: %s, %v", text, err)
	}
	_, err := h.secrets.RevealSecret(reader, &pb.RevealSecretRequest{Name: "db"})
	_ = wantFault(t, err, fault.Denied, "")
	h.ok(h.secrets.RollbackSecret(ctx, &pb.RollbackSecretRequest{Name: "db", Version: 1}))
	h.ok(h.secrets.DeleteSecretVersions(ctx, &pb.DeleteSecretVersionsRequest{Name: "db"}))
	h.ok(h.secrets.DeleteSecretVersions(ctx, &pb.DeleteSecretVersionsRequest{Name: "db", Versions: []uint64{1, 2}, Destroy: true}))
	h.ok(h.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: "secret", Name: "db"}))
	h.ok(h.resources.DeleteResource(ctx, &pb.DeleteResourceRequest{Kind: "secret", Name: "db", Destroy: true}))
	var got []string
	for _, e := range h.next() {
		if e.GetDecision() == "denied" {
			e.Reason = "denied"
		}
		got = append(got, fmt.Sprint(e.GetVerb(), e.GetNames(), e.GetReason()))
	}
	want := "put[db]wrote version 1; reveal[db]version 1; reveal[db]denied; put[db]wrote version 2 with the value of version 1; " +
		"delete[db]deleted version 2; delete[db]destroyed versions 1, 2; delete[db]deleted all versions; delete[db]destroyed all versions"
	if strings.Join(got, "; ") != want {
		t.Errorf("\n got %s\nwant %s", strings.Join(got, "; "), want)
	}
}

func TestSecrets_NoValueWithoutAnAuditEntry(t *testing.T) {
	h := newSecretsHarness(t)
	dir := h.auditDir
	h.password("db", "canary")
	h.wantPassword("db", 1, "canary")
	h.ok(nil, os.Rename(dir, dir+".away"))
	h.ok(nil, os.WriteFile(dir, nil, 0o600)) // the log cannot create its directory again
	_, err := h.secrets.RevealSecret(t.Context(), &pb.RevealSecretRequest{Name: "db"})
	_ = wantFault(t, err, fault.Exhausted, "")
	h.ok(nil, os.Remove(dir))
	h.wantPassword("db", 1, "canary")
}

func TestSecrets_HTTP(t *testing.T) {
	h := newSecretsHarness(t)
	send := func(method, query, body string) (*http.Response, string) {
		req, err := http.NewRequestWithContext(t.Context(), method, h.url+"/api/v1/secrets/db/main"+query, strings.NewReader(body))
		h.ok(req, err)
		req.Header.Set("Content-Type", "application/json")
		resp, err := h.client.Do(req)
		h.ok(resp, err)
		text, err := io.ReadAll(resp.Body)
		h.ok(resp.Body.Close(), err)
		return resp, string(text)
	}
	for _, body := range []string{
		`{"value":"canary"}`, `{"value":["canary"]}`, `{"value":{"password":"canary"}}`, `{"password":"canary"}`, `"canary"`,
		`{"value":{"fields":"canary"}}`, `{"value":{"fields":{"a":7355608}}}`, `{"value":{"fields":{"a":{"b":"canary"}}}}`,
		`{"value":{"fields":{"a":"canary","a":"canary"}}}`, `{"value":{"binary_fields":{"a":"canary!"}}}`, `{"value":{"json_fields":"canary"}}`,
		`{"value":{"fields":{"a":canary}}}`, `{"value":{"fields":{"a":"canary\q"}}}`, `{"value":{"fields":{"a":"canary\ud800"}}}`,
		"{\"value\":{\"fields\":{\"a\":\"canary\xff\"}}}", `{"value":{"fields":{"a":"canary`, `password=canary`,
		`{"value":{"fields":{"a":"` + strings.Repeat("canary", 200<<10) + `"}}}`, `{"value":{"fields":{"a":"` + strings.Repeat("canary", 300<<10) + `"}}}`,
	} {
		if resp, text := send(http.MethodPut, "", body); resp.StatusCode/100 != 4 || strings.Contains(text, "canary") || strings.Contains(text, "7355608") {
			t.Errorf("%.60s: %d %.300s", body, resp.StatusCode, text)
		}
	}
	if resp, text := send(http.MethodPut, "?value.fields[a]=canary", "{}"); resp.StatusCode != http.StatusBadRequest || strings.Contains(text, "canary") {
		t.Errorf("a value in the query: %d %s", resp.StatusCode, text)
	}
	if resp, text := send(http.MethodPut, "", `{"value":{"fields":{"a":"canary\n","b":""},"binary_fields":{"c":"/wA="}}}`); resp.StatusCode != http.StatusOK || strings.Contains(text, "canary") {
		t.Fatalf("%d %s", resp.StatusCode, text)
	}
	resp, text := send(http.MethodGet, "", "")
	want := &pb.SecretValue{Fields: map[string]string{"a": "canary\n", "b": ""}, BinaryFields: map[string][]byte{"c": {0xff, 0}}}
	if !proto.Equal(parsed(t, &pb.RevealSecretResponse{}, text).GetValue(), want) || !strings.Contains(resp.Header.Get("Cache-Control"), "no-store") {
		t.Errorf("%v %s", resp.Header, text)
	}
}

func TestSecrets_Warnings(t *testing.T) {
	h := newSecretsHarness(t)
	hour := durationpb.New(time.Hour)
	rotation := &pb.SecretRotation{Every: hour, Postgres: &pb.PostgresRotation{Address: "db.example", Role: "app", AdminSecret: "admin"}}
	resp, err := h.resources.PutResource(t.Context(), &pb.PutResourceRequest{Resource: secretResource(&pb.Secret{Name: "db", Ttl: hour, Rotation: rotation})})
	if got := strings.Join(resp.GetWarnings(), "\n"); err != nil || !strings.Contains(got, `secret "admin" does not exist`) || !strings.Contains(got, "expires before it is replaced") {
		t.Errorf("%q, %v", got, err)
	}
}
