package node

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"supercluster/test/testutil/procs"
)

// credential is an item of `token list --all`.
type credential struct {
	API, Tenant, Namespace, Name, Accessor, Expires string
	Policies                                        []string
}

// credentialWorld has a credential of each API in the namespace prod of the tenant shop.
type credentialWorld struct {
	*vaultDev
	parent, child vaultToken
	acl           struct{ AccessorID, SecretID string }
	admin         string
}

const inProd = "X-Vault-Namespace: shop/prod"

func (w *credentialWorld) run(t *testing.T, code int, command string) string {
	t.Helper()
	var out lockedBuffer
	if got := client(t, &out, w.addresses["grpc"], "", strings.Fields(command)...); got != code {
		t.Errorf("%s: got exit code %d, want %d: %s", command, got, code, out.String())
	}
	return out.String()
}

// call sends an HTTP request that must return a status, and returns the body.
func (w *credentialWorld) call(t *testing.T, address, request, body, token string, status int) string {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r := importOK(http.NewRequestWithContext(t.Context(), method, "http://"+address+path, strings.NewReader(body)))
	if token != "" && address != w.addresses["etcd"] {
		token = "Bearer " + token
	}
	if token != "" {
		r.Header.Set("Authorization", token)
	}
	resp := importOK(w.client.Do(r))
	defer resp.Body.Close()
	text := string(importOK(io.ReadAll(resp.Body)))
	if resp.StatusCode != status {
		t.Errorf("%s: got %d %s, want %d", request, resp.StatusCode, text, status)
	}
	return text
}

func (w *credentialWorld) consul(t *testing.T, request, body string, status int) string {
	t.Helper()
	return w.call(t, w.addresses["http"], strings.Replace(request, " ", " /v1/", 1), body, "", status)
}

// tokenWith returns a native token of the tenant shop with some rules.
func (w *credentialWorld) tokenWith(t *testing.T, name, rules string) string {
	const yaml = "{kind: role, name: %[1]s, rules: [%[2]s]}\n---\n{kind: binding, name: %[1]s, roles: [%[1]s], subjects: [{token: %[1]s}]}"
	w.cli(t, fmt.Sprintf(yaml, name, rules), "apply -t shop -f -")
	return w.cli(t, "", "token create -t shop "+name)
}

func (w *credentialWorld) etcd(t *testing.T, user, password string) *clientv3.Client {
	c := importOK(clientv3.New(clientv3.Config{Endpoints: []string{w.addresses["etcd"]}, Username: user, Password: password}))
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func newCredentialWorld(t *testing.T) *credentialWorld {
	etcd := fmt.Sprint("127.0.0.1:", importOK(procs.FreePorts(1))[0])
	w := &credentialWorld{vaultDev: startVaultDev(t, "--etcd", etcd)}
	w.addresses["etcd"] = etcd
	w.cli(t, "", "tenant create shop")
	w.cli(t, "", "namespace create prod -t shop")
	w.admin = w.tokenWith(t, "chief", `{verbs: ["*"], kinds: ["*"]}`)

	w.policy(t, "spawn", `path "auth/token/create" { capabilities = ["update"] }`, inProd)
	w.parent = w.issued(t, "auth/token/create", `{"policies":["spawn"],"ttl":"1h"}`, inProd)
	w.child = w.parent.issued(t, "auth/token/create", `{"type":"batch"}`)
	w.set(t, "sys/auth/approle", `{"type":"approle"}`, inProd)
	w.set(t, "auth/approle/role/web", `{"token_policies":"spawn"}`, inProd)
	w.want(t, "PUT auth/approle/role/web/secret-id", "", 200, "secret_id", inProd)

	const where = "?partition=shop&ns=prod"
	w.consul(t, "PUT acl/policy"+where, jsonOf("Name", "Keys", "Rules", `key_prefix "" { policy = "read" }`), 200)
	w.consul(t, "PUT acl/role"+where, `{"Name":"ops","Policies":[{"Name":"Keys"}]}`, 200)
	created := w.consul(t, "PUT acl/token"+where, `{"Roles":[{"Name":"ops"}],"ServiceIdentities":[{"ServiceName":"web"}]}`, 200)
	importOK(0, json.Unmarshal([]byte(created), &w.acl))

	for _, step := range [][2]string{
		{"user/add", `{"name":"root","password":"CANARY"}`},
		{"user/grant", `{"user":"root","role":"root"}`},
		{"user/add", `{"name":"chief","password":"CANARY"}`},
		{"user/grant", `{"user":"chief","role":"root"}`},
		{"enable", `{}`},
	} {
		w.call(t, etcd, "POST /v3/auth/"+step[0], step[1], "shop/prod/"+w.admin, http.StatusOK)
	}
	return w
}

func TestCredentials(t *testing.T) {
	t.Parallel()
	w := newCredentialWorld(t)
	t.Run("List", w.testList)
	t.Run("Objects", w.testObjects)
	t.Run("Permissions", w.testPermissions)
	t.Run("Revoke", w.testRevoke)
	w.hasNoSecret(t, w.out.String()+w.cli(t, "", "audit list -o json"))
}

func (w *credentialWorld) hasNoSecret(t *testing.T, text string) {
	t.Helper()
	if strings.Contains(text, w.acl.SecretID) || strings.Contains(text, "CANARY") || tokenText.MatchString(text) {
		t.Errorf("there is a secret in %.2000s", text)
	}
}

// paged reads a list of the HTTP API in pages of one item.
func paged[T any](t *testing.T, w *credentialWorld, path, token string) (all []T) {
	for next := ""; ; {
		var page struct {
			Tokens, Objects []T
			Next            string `json:"next_page_token"`
		}
		text := w.call(t, w.addresses["http"], "GET /api/v1/"+path+"&page_size=1&page_token="+next, "", token, http.StatusOK)
		importOK(0, json.Unmarshal([]byte(text), &page))
		if all, next = slices.Concat(all, page.Tokens, page.Objects), page.Next; next == "" {
			return all
		}
	}
}

func (w *credentialWorld) testList(t *testing.T) {
	w.cli(t, "", "token create monitor --region-wide")
	w.issued(t, "auth/token/create", `{}`)
	text := w.cli(t, "", "token list --all --region-wide -o json")
	var all []credential
	importOK(0, json.Unmarshal([]byte(text), &all))
	var got []string
	for _, c := range all {
		got = append(got, fmt.Sprint(c.Tenant, "/", c.Namespace, " ", c.API, " ", c.Policies, " ", c.Expires != ""))
	}
	want := []string{
		"*/ native [] false", "default/default vault [root] false", "shop/ native [] false", "shop/prod consul [role:ops service:web] false",
		"shop/prod etcd [root] false", "shop/prod etcd [root] false",
		"shop/prod vault [default spawn] true", "shop/prod vault [default spawn] true",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if inPages := paged[credential](t, w, "tokens?all=true&tenant=*", ""); fmt.Sprint(inPages) != fmt.Sprint(all) {
		t.Errorf("the pages have %v, want %v", inPages, all)
	}
	table := w.run(t, 0, "token list --all -t shop")
	if !strings.Contains(table, w.acl.AccessorID) || !strings.Contains(table, "child of "+w.parent.Accessor) ||
		strings.Contains(table, "monitor") {
		t.Errorf("the table is %s", table)
	}
	w.hasNoSecret(t, text+table)
	if plain := w.cli(t, "", "token list -t shop"); strings.Count(plain, "\n") != 1 ||
		!strings.Contains(w.run(t, 0, "token list -t shop"), "--all") {
		t.Errorf("without --all, the list is %s", plain)
	}
	w.run(t, 2, "token list --all --logins")
	w.run(t, 4, "token list --all -t missing")
}

func (w *credentialWorld) testObjects(t *testing.T) {
	type object struct{ API, Type, Name, Summary string }
	lister := w.tokenWith(t, "lister", `{verbs: [use], kinds: [vault-path], names: ["list:auth/approle/role/"]}`)
	for _, c := range []struct{ query, token, want string }{
		{"tenant=*&search=APPROLE", "", "[{vault login-method auth/approle/ approle} " +
			"{vault role auth/approle/role/web policies default, spawn}]"},
		{"tenant=shop&search=keys", w.admin, "[{consul policy Keys }]"},
		{"tenant=shop&search=ops", w.admin, "[{consul role ops Keys}]"},
		{"tenant=shop&search=spawn", w.admin, "[{vault policy spawn }]"},
		{"tenant=*&namespace=default&search=secret", w.admin, "[{vault mount secret/ kv version 2: key/value secret storage}]"},
		{"tenant=*", lister, "[{vault role auth/approle/role/web }]"},
	} {
		if got := fmt.Sprint(paged[object](t, w, "access-objects?"+c.query, c.token)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.query, got, c.want)
		}
	}
}

func (w *credentialWorld) testPermissions(t *testing.T) {
	const tokens = `{verbs: [list, delete], kinds: [token]}, `
	for n, c := range []struct{ rules, sees string }{
		{`{verbs: [get], kinds: [consul-acl]}`, "consul"},
		{`{verbs: [list, get, delete], kinds: [etcd-user]}`, "etcd"}, // deleting also requires the permissions of root
		{`{verbs: [use], kinds: [vault-path], names: ["list:*", "sudo:*", "update:auth/token/lookup-accessor"]}`, "vault"},
		{`{verbs: [use], kinds: [vault-path], names: ["list:*", "update:auth/token/lookup-accessor"]}`, ""},
	} {
		as := " -t shop --token " + w.tokenWith(t, fmt.Sprint("limited-", n), tokens+c.rules)
		out := w.run(t, 0, "token list --all"+as)
		for api, name := range map[string]string{"vault": w.parent.Accessor, "consul": w.acl.AccessorID, "etcd": "chief"} {
			if strings.Contains(out, "\n"+api+" ") != (api == c.sees) || !strings.Contains(out, "only the credentials that you may see") {
				t.Errorf("with %s, the list is %s", c.rules, out)
			}
			w.run(t, 3, "token revoke -n prod --api "+api+" "+name+as)
		}
	}
	w.run(t, 3, "token list --all --token "+w.admin)
	w.run(t, 3, "token list --all --region-wide --token "+w.admin)
	w.run(t, 3, "token revoke --api vault --region-wide "+w.parent.Accessor+" --token "+w.admin)
	w.run(t, 3, "token revoke --api consul -t shop "+w.acl.SecretID+" --token "+w.cli(t, "", "token create -t shop unbound"))
}

func (w *credentialWorld) testRevoke(t *testing.T) {
	as := " -t shop --token " + w.admin
	w.run(t, 4, "token revoke --api consul "+w.parent.Accessor+as)
	w.run(t, 4, "token revoke --api vault -n default "+w.parent.Accessor+as)
	w.run(t, 0, "token revoke --api vault --region-wide "+w.parent.Token)
	w.parent.hasEnded(t)
	w.child.hasEnded(t)
	w.run(t, 4, "token revoke --api vault "+w.parent.Accessor+as)

	w.hasNoSecret(t, w.run(t, 2, "token revoke "+w.acl.SecretID+as)+w.run(t, 4, "token revoke --api consul "+w.acl.SecretID))
	w.run(t, 2, "token revoke --api consul 00000000-0000-0000-0000-000000000002")
	w.call(t, w.addresses["http"], "GET /v1/kv/a", "", w.acl.SecretID, http.StatusNotFound)
	var blocked sync.WaitGroup
	blocked.Go(func() {
		w.call(t, w.addresses["http"], "GET /v1/kv/a?index=1&wait=1m", "", w.acl.SecretID, http.StatusForbidden)
	})
	w.run(t, 0, "token revoke --api consul "+w.acl.SecretID+as)
	blocked.Wait()
	w.consul(t, "GET acl/token/"+w.acl.AccessorID+"?partition=shop&ns=prod", "", 403)
	var other struct{ AccessorID string }
	importOK(0, json.Unmarshal([]byte(w.consul(t, "PUT acl/token", `{}`, 200)), &other))
	w.run(t, 0, "token revoke --api consul "+other.AccessorID)
	w.consul(t, "GET acl/token/"+other.AccessorID, "", 403)

	ctx, user := within(t, time.Minute), w.etcd(t, "shop/prod/chief", "CANARY")
	watch := user.Watch(ctx, "a", clientv3.WithCreatedNotify())
	<-watch
	w.run(t, 2, "token revoke --api etcd -n prod root"+as)
	w.run(t, 4, "token revoke --api etcd chief"+as)
	w.run(t, 0, "token revoke --api etcd -n prod chief"+as)
	if r := <-watch; ctx.Err() != nil || len(r.Events) > 0 {
		t.Errorf("the watch has not ended: %v", r)
	}
	if _, err := user.Get(ctx, "a"); err == nil {
		t.Error("the etcd user still works")
	}
	w.run(t, 0, "token get chief"+as)
}
