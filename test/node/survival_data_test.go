package node

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testdev"
	"supercluster/test/testutil/wait"
)

const returnToDC2 = "namespace federate default --survive node --home dc2"

// startVaultRegions starts regions that serve the Vault and etcd APIs.
func startVaultRegions(t *testing.T, n int) (*testdev.Regions, []meshRegion) {
	need.Server(t)
	ports := importOK(procs.FreePorts(2 * n))
	d, all := startGroupRegions(t, n)
	for i, r := range all {
		r.Stop()
		r.Config.Listen.Vault, r.Config.Listen.Etcd = fmt.Sprint("127.0.0.1:", ports[2*i]), fmt.Sprint("127.0.0.1:", ports[2*i+1])
		importOK(0, r.Start(t.Context()))
	}
	return d, all
}

func (r meshRegion) vaultAPI() vaultEndpoint {
	return newVaultEndpoint(r.t, "http://"+r.Config.Listen.Vault, "dev")
}

// awaitVault waits until the response to a request contains a text, such as its status.
func (r meshRegion) awaitVault(token, request, body, want string) {
	r.t.Helper()
	e := r.vaultAPI().as(token)
	awaitText(r.t, want, func() string { code, text := e.send(r.t, request, body); return fmt.Sprint(code, " ", text) })
}

// belongings is what an application has in a namespace.
type belongings struct {
	ciphertext, login, token, child, revoked, consul string
}

// furnish writes data of every kind. Each secret contains the word CANARY.
func (r meshRegion) furnish() (b belongings) {
	t, v := r.t, r.vaultAPI()
	t.Helper()
	r.do("kv put app/key first")
	r.do("kv put app/key second")
	r.do("secret put native password=CANARY-1")
	r.do("secret put native password=CANARY-2")
	v.set(t, "sys/mounts/team", `{"type":"kv-v2"}`)
	v.ok(t, "PUT team/data/db", kvValue("CANARY-old"))
	v.ok(t, "PUT team/data/db", kvValue("CANARY-new"))
	v.set(t, "sys/mounts/transit", `{"type":"transit"}`)
	v.ok(t, "PUT transit/keys/cards", "")
	b.ciphertext = v.ok(t, "PUT transit/encrypt/cards", jsonOf("plaintext", cardNumber)).text("ciphertext")
	v.ok(t, "PUT transit/keys/cards/rotate", "")
	v.policy(t, "app", `path "team/data/*" {capabilities=["read","create","update"]} path "transit/decrypt/*" {capabilities=["update"]}
		path "auth/token/create" {capabilities=["update"]} path "database/creds/*" {capabilities=["read"]}`)
	v.set(t, "sys/auth/approle", `{"type":"approle"}`)
	b.login = v.appRole(t, "auth/approle/role/app", `{"token_policies":["app"]}`, "")
	token, revoked := v.issued(t, "auth/approle/login", b.login), v.issued(t, "auth/approle/login", b.login)
	revoked.set(t, "auth/token/revoke-self", "")
	b.token, b.child, b.revoked = token.Token, token.issued(t, "auth/token/create", "{}").Token, revoked.Token

	r.wantConsul(http.MethodPut, "acl/policy", `{"Name":"app","Rules":"key_prefix \"app/\" {policy=\"read\"}"}`, "200")
	var created struct{ SecretID string }
	reply := r.wantConsul(http.MethodPut, "acl/token", `{"Policies":[{"Name":"app"}]}`, "200")
	importOK(0, json.Unmarshal([]byte(strings.TrimPrefix(reply, "200 ")), &created))
	b.consul = created.SecretID
	return b
}

var cardNumber = base64.StdEncoding.EncodeToString([]byte("4111"))

// has requires that all of it works in a region, with no more rights than before.
func (r meshRegion) has(b belongings) {
	t := r.t
	t.Helper()
	r.shows("secret get native --field password", "CANARY-2")
	r.awaitVault(b.token, "GET team/data/db", "", "CANARY-new")
	r.shows("kv get app/key -o json", `"version": "2"`)
	r.checkInput("", "secret get native --field password --version 1", true, "CANARY-1")
	v := r.vaultAPI()
	for _, token := range []string{b.token, b.child, v.as("").issued(t, "auth/approle/login", b.login).Token} {
		app := v.as(token)
		app.want(t, "GET team/data/db?version=1", "", 200, "CANARY-old")
		app.want(t, "PUT transit/decrypt/cards", jsonOf("ciphertext", b.ciphertext), 200, cardNumber)
		app.reads(t, "native", 403)
	}
	v.want(t, "GET transit/keys/cards", "", 200, `"latest_version":2`)
	v.as(b.revoked).hasEnded(t)
	r.wantConsul(http.MethodGet, "kv/app/key?raw&token="+b.consul, "", "200 second")
	r.wantConsul(http.MethodPut, "kv/app/key?token="+b.consul, "third", "403")
	r.wantConsul(http.MethodGet, "acl/policy/name/app", "", "key_prefix")
}

func TestSurvival_DataMovesAndOutlivesItsRegion(t *testing.T) {
	d, all := startVaultRegions(t, 3)
	dc1, dc2, dc3 := all[0], all[1], all[2]
	b := dc1.furnish()
	dc2.shows(enableSurvival+" --dry-run", "secrets (2)")
	dc2.do(enableSurvival)
	dc1.has(b)
	dc2.has(b)
	dc3.shows("kv get app/key", "second")
	dc3.rejects("secret get native --field password --timeout 1s", "witness")

	last := dc1.vaultAPI().issued(t, "auth/approle/login", b.login)
	last.ok(t, "PUT team/data/last", kvValue("acknowledged"))
	last.set(t, "auth/token/revoke-self", "")
	importOK(0, d.Kill("dc1"))
	dc2.awaitVault(b.token, "PUT team/data/later", kvValue("without dc1"), "200")
	dc2.vaultAPI().as(last.Token).hasEnded(t)
	dc2.awaitVault(b.token, "GET team/data/last", "", "acknowledged")
	dc2.has(b)

	wipeDevRegion(t, dc1.Config.DataDir)
	importOK(0, dc1.Start(t.Context()))
	wait.For(t, 2*time.Minute, "the empty region accepts the token and the login", func() bool {
		read, text := dc1.vaultAPI().as(b.token).send(t, "GET team/data/db", "")
		login, _ := dc1.vaultAPI().as("").send(t, "PUT auth/approle/login", b.login)
		if read != 200 && read != 503 || login != 200 && login != 503 {
			t.Fatalf("while the region rejoins, a login returns %d, and a read %d %s", login, read, text)
		}
		return read == 200 && login == 200
	})
	dc1.has(b)
	dc1.awaitVault(b.token, "GET team/data/later", "", "without dc1")
	dc1.vaultAPI().as(last.Token).hasEnded(t)

	dc1.succeeds(returnToDC2)
	dc2.has(b)
	dc1.succeeds("namespace release default")
	dc1.awaitVault(b.token, "GET team/data/db", "", "403")
	dc1.shows("secret get native", "there is no secret")
	dc1.succeeds("secret put native password=regional")
	dc2.has(b)
}
