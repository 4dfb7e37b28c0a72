package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"supercluster/federation/adoption"
	"supercluster/node/devmode"
	"supercluster/region/record"
)

const retireWithData = "region retire dc1 --to dc2 --move-data"

// compatible sends a request to the Vault or Consul API, and returns the status and the body.
func (s sharingSite) compatible(method, url, token, body string) string {
	req, err := http.NewRequestWithContext(s.ctx, method, "http://"+url, strings.NewReader(body))
	s.must(err)
	req.Close = true
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	s.must(err)
	text, err := io.ReadAll(resp.Body)
	s.must(err)
	s.must(resp.Body.Close())
	return resp.Status + " " + string(text)
}

func (s sharingSite) vaultAdmin() vaultEndpoint {
	return newVaultEndpoint(s.t, "http://"+s.Config.Listen.Vault, "dev")
}

func (s sharingSite) etcdAs(user, password string) *clientv3.Client {
	c := importOK(clientv3.New(clientv3.Config{Endpoints: []string{s.Config.Listen.Etcd}, Username: user, Password: password}))
	s.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (s sharingSite) trustsFully(other sharingSite) {
	s.run(other.linkCommand() + "--accept-access --ceiling-verbs * --ceiling-kinds *")
}

// stringAtPath returns the string at a path such as "auth.client_token" in the object that ends a text.
func stringAtPath(t *testing.T, text, path string) string {
	t.Helper()
	var value any
	importOK(0, json.Unmarshal([]byte(text[max(0, strings.Index(text, "{")):]), &value))
	for name := range strings.SplitSeq(path, ".") {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	found, ok := value.(string)
	if !ok {
		t.Fatalf("%s is missing in %s", path, text)
	}
	return found
}

// untilFrozen is a context that ends when it is consulted while a region has a hold.
type untilFrozen struct {
	context.Context
	cancel context.CancelFunc
	node   *devmode.Node
}

func (c untilFrozen) Done() <-chan struct{} {
	if c.node.Live.View().HasHolds() {
		c.cancel()
	}
	return c.Context.Done()
}

// interruptRetirement acts like a command that is killed once the data is frozen.
func (s sharingSite) interruptRetirement(to sharingSite) {
	s.t.Helper()
	order := adoption.RegionOrder{Region: to.Running().Identity.RegionID, Principal: "ops", MoveData: true, Force: true}
	interruptRetirement(s.t, s.Running(), order)
}

func interruptRetirement(t *testing.T, n *devmode.Node, order adoption.RegionOrder) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for ctx.Err() == nil {
		p, err := n.Federation.Adopter().Retire(untilFrozen{ctx, cancel, n}, n.Identity.RegionID, order)
		if p.GetDone() || err != nil && ctx.Err() == nil {
			t.Fatalf("the retirement was not interrupted: %v", err)
		}
	}
}

func TestRetireData_MovesTheStateOfAllAPIs(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault", "etcd")
	from, to := dc1.vaultAdmin(), dc2.vaultAdmin()
	from.steps(t, []vaultStep{
		{"POST sys/mounts/team", `{"type":"kv-v2"}`, 204, ""},
		{"PUT team/data/db", kvValue("first"), 200, ""},
		{"PUT team/data/db", kvValue("second"), 200, ""},
		{"POST sys/mounts/pay", `{"type":"transit"}`, 204, ""},
		{"POST pay/keys/cards", "", 200, ""},
		{"PUT sys/policies/acl/reader", `{"policy":"path \"team/*\" {capabilities=[\"read\"]}"}`, 204, ""},
		{"POST sys/auth/approle", `{"type":"approle"}`, 204, ""},
		{"POST auth/approle/role/ci", `{"token_policies":["reader"]}`, 204, ""},
	})
	get := func(api vaultEndpoint, request, body, path string) string {
		return stringAtPath(t, api.want(t, request, body, 200, ""), path)
	}
	ciphertext := get(from, "POST pay/encrypt/cards", `{"plaintext":"Y2FyZA=="}`, "data.ciphertext")
	login := fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`, get(from, "GET auth/approle/role/ci/role-id", "", "data.role_id"),
		get(from, "POST auth/approle/role/ci/secret-id", "", "data.secret_id"))
	loggedIn := get(from.as(""), "POST auth/approle/login", login, "auth.client_token")
	created := get(from, "POST auth/token/create", `{"policies":["reader"]}`, "auth.client_token")
	dc1.compatible("PUT", dc1.Config.Listen.HTTP+"/v1/acl/policy", "", `{"Name":"web","Rules":"key_prefix \"app\" {policy=\"read\"}"}`)
	consul := stringAtPath(t, dc1.compatible("PUT", dc1.Config.Listen.HTTP+"/v1/acl/token", "", `{"Policies":[{"Name":"web"}]}`), "SecretID")
	dc1.run("kv advance-revision 1000000")
	fence := importOK(dc1.etcdAs("", "").Put(dc1.ctx, "app\xff", "binary")).Header.GetRevision()
	dc1.run("kv put app moved")
	dc1.put("shared", "handed over", "dc2")
	dc2.reads("shared", 1, "handed over")
	dc1.run(dc1.applying("{kind: secret, name: rotating, rotation: {every: 24h, password: {}}}"))
	dc1.reads("rotating", 1, "")

	to.steps(t, []vaultStep{{"POST sys/mounts/own", `{"type":"kv-v2"}`, 204, ""}, {"PUT own/data/db", kvValue("of dc2"), 200, ""}})
	dc2.run("kv put own kept")
	dc1.run("!region retire dc1 --to dc2", "pay/keys/cards", "--move-data")
	dc1.run("!"+retireWithData, "does not allow the retiring region to write the mounts", "--ceiling-kinds")
	dc2.trustsFully(dc1)

	dc2.run("kv put app taken")
	to.want(t, "POST sys/mounts/pay", `{"type":"kv"}`, 204, "")
	for _, flag := range []string{" --dry-run", " --force"} {
		dc1.run("!"+retireWithData+flag, `are in use in region dc2: Vault mount "pay/" (different type), key "app"`)
	}
	dc2.run("kv get app", "taken")
	to.want(t, "GET sys/policies/acl/reader", "", 404, "")
	dc1.run("config put still here --no-forward")
	dc2.run("kv delete app")
	to.want(t, "DELETE sys/mounts/pay", "", 204, "")

	dc1.run(retireWithData+" --dry-run -o json", `"keys"`, "Consul ACLs")
	dc1.run(retireWithData, "data of default/default: keys (2)", "will apply to the data of both", "rotating", "all peers have removed")
	to.steps(t, []vaultStep{
		{"GET team/data/db?version=1", "", 200, "first"},
		{"PUT team/data/db", kvValue("third"), 200, `"version":3`},
		{"GET own/data/db", "", 200, "of dc2"},
		{"POST pay/decrypt/cards", fmt.Sprintf(`{"ciphertext":%q}`, ciphertext), 200, "Y2FyZA=="},
	})
	for _, token := range []string{loggedIn, created, get(to.as(""), "POST auth/approle/login", login, "auth.client_token")} {
		to.as(token).steps(t, []vaultStep{{"GET team/data/db", "", 200, "third"}, {"GET own/data/db", "", 403, ""}})
	}
	for key, want := range map[string]string{"app": "200 OK moved", "own": "403"} {
		if got := dc2.compatible("GET", dc2.Config.Listen.HTTP+"/v1/kv/"+key+"?raw", consul, ""); !strings.HasPrefix(got, want) {
			t.Errorf("the Consul token reads %s as %q, want %q", key, got, want)
		}
	}
	if got := importOK(dc2.etcdAs("", "").Get(dc2.ctx, "app\xff")).Kvs; len(got) != 1 || got[0].ModRevision <= fence {
		t.Errorf("the key is %v, want a revision above %d", got, fence)
	}
	if status := dc2.secret("rotating"); status.GetRotation() != nil || status.GetStatus().GetPausedRotation() == nil {
		t.Errorf("the rotation is not paused: %v", status)
	}
	dc2.run("secret resume --all", "rotating")
	dc2.run("kv get own", "kept")
	dc2.put("shared", "written in dc2")
	dc1.run("!kv put late lost --timeout 1s", "region dc1 retires")
	dc1.run(retireWithData, "all peers have removed")
	for _, s := range []sharingSite{dc1, dc2} { // nothing could withdraw the data any more
		s.until("false", func() string {
			return fmt.Sprint(slices.ContainsFunc(s.records(record.KindSetting), func(r record.Record) bool {
				return strings.HasPrefix(r.Key.Name, "retirement-")
			}))
		})
	}
	dc2.run("kv get app", "moved")
}

func TestRetireData_Obstacles(t *testing.T) {
	t.Parallel()
	dc1, dc2, _ := startSharingSites(t, "vault", "etcd")
	dc2.trustsFully(dc1)
	dc1.run("namespace create local")
	dc1.run("kv put k v -n local")
	dc1.run("!"+retireWithData, "default/local cannot move to region dc2: the namespace is not federated")
	dc1.run("kv delete k -n local")

	etcd := dc1.etcdAs("", "")
	lease := importOK(etcd.Grant(dc1.ctx, 600)).ID
	dc1.run("!"+retireWithData, fmt.Sprintf("%x", int64(lease)), "stop their holders")
	importOK(etcd.Revoke(dc1.ctx, lease))

	dc1.vaultAdmin().want(t, "POST auth/token/create", `{"policies":["ops"]}`, 200, "")
	dc2.vaultAdmin().want(t, "PUT sys/policies/acl/ops", `{"policy":"path \"secret/*\" {capabilities=[\"read\"]}"}`, 204, "")
	dc1.run("!"+retireWithData, `only one region stores the Vault policy "ops"`)
	dc2.vaultAdmin().want(t, "DELETE sys/policies/acl/ops", "", 204, "")

	importOK(etcd.Put(dc1.ctx, "protected", "value"))
	importOK(etcd.UserAdd(dc1.ctx, "root", "example"))
	importOK(etcd.UserGrantRole(dc1.ctx, "root", "root"))
	importOK(etcd.AuthEnable(dc1.ctx))
	dc2.run("kv put open 1")
	dc1.run("!"+retireWithData, "etcd authentication is enabled only in the retiring region")
	dc2.run("kv delete open")

	dc1.run(retireWithData, "etcd users and roles")
	if got := importOK(dc2.etcdAs("root", "example").Get(dc2.ctx, "protected")).Kvs; len(got) != 1 {
		t.Errorf("root reads %v", got)
	}
	if _, err := dc2.etcdAs("", "").Get(dc2.ctx, "protected"); err == nil {
		t.Error("the key can be read without a user")
	}
}
