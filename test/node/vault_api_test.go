package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testcli"
	"supercluster/test/testutil/testio"
	"supercluster/test/testutil/wait"
)

// vaultEndpoint is a server of the Vault API, ours or Vault's.
type vaultEndpoint struct {
	url, token string
	client     *http.Client
}

func newVaultEndpoint(t *testing.T, url, token string) vaultEndpoint {
	client := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(client.CloseIdleConnections)
	return vaultEndpoint{url, token, client}
}

func (e vaultEndpoint) as(token string) vaultEndpoint {
	e.token = token
	return e
}

// send sends a request such as "GET secret/data/a", with headers as `Name: value`.
func (e vaultEndpoint) send(t *testing.T, request, body string, headers ...string) (int, string) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(t.Context(), method, e.url+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		t.Error(err)
		return 0, ""
	}
	r.Header.Set("X-Vault-Token", e.token)
	for _, header := range headers {
		if name, value, _ := strings.Cut(header, ": "); name == "Host" {
			r.Host = value
		} else {
			r.Header.Add(name, value)
		}
	}
	resp, err := e.client.Do(r)
	if err != nil {
		t.Error(err)
		return 0, ""
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.Uncompressed || resp.Header.Get("Cache-Control") != "no-store" {
		t.Errorf("%s: compressed %v, headers %v: %v", request, resp.Uncompressed, resp.Header, err)
	}
	return resp.StatusCode, string(text)
}

func (e vaultEndpoint) want(t *testing.T, request, body string, status int, text string, headers ...string) string {
	t.Helper()
	code, got := e.send(t, request, body, headers...)
	if code != status || !strings.Contains(got, text) {
		t.Errorf("%s %.200s: got %d %.600s, want %d %.200s", request, body, code, got, status, text)
	}
	return got
}

// vaultDev is `dev` in this process, with the Vault API on a free port.
type vaultDev struct {
	vaultEndpoint
	addresses map[string]string
	out       lockedBuffer
}

func startVaultDev(t *testing.T, more ...string) *vaultDev {
	need.Server(t)
	flags, addresses, err := testcli.FreeListeners()
	if err != nil {
		t.Fatal(err)
	}
	d := &vaultDev{addresses: addresses}
	ctx, cancel := context.WithCancel(context.Background())
	ready, code := &untilReady{ready: make(chan struct{})}, make(chan int, 1)
	args := append([]string{"dev", "--audit-reads=true", "--log-level", "debug"}, append(flags, more...)...)
	go func() { code <- testcli.Run(ctx, args, strings.NewReader(""), io.MultiWriter(&d.out, ready), &d.out) }()
	select {
	case <-ready.ready:
	case c := <-code:
		t.Fatalf("dev ended with %d: %s", c, d.out.String())
	}
	t.Cleanup(func() {
		if cancel(); <-code != 0 {
			t.Errorf("dev failed: %s", d.out.String())
		}
	})
	d.vaultEndpoint = newVaultEndpoint(t, "http://"+addresses["vault"], "dev")
	return d
}

// cli runs a command that must succeed, and returns its standard output.
func (d *vaultDev) cli(t *testing.T, in, command string) string {
	t.Helper()
	var out, errs lockedBuffer
	args := append(strings.Fields(command), "--server", d.addresses["grpc"])
	if code := testcli.Run(t.Context(), args, strings.NewReader(in), &out, &errs); code != 0 {
		t.Fatalf("%s: exit code %d: %s", command, code, errs.String())
	}
	return strings.TrimSpace(out.String())
}

// audited waits for the audit entries of a request, and returns them.
func (d *vaultDev) audited(t *testing.T, id string) (entries []map[string]any) {
	t.Helper()
	wait.For(t, time.Minute, "the audit entry of "+id, func() bool {
		if err := json.Unmarshal([]byte(d.cli(t, "", "audit list -o json --call "+id)), &entries); err != nil {
			t.Fatal(err)
		}
		return len(entries) > 0
	})
	return entries
}

func TestVaultAPI(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	if want := "  export VAULT_ADDR=" + d.url + " VAULT_TOKEN=dev\n"; !strings.Contains(d.out.String(), want) {
		t.Errorf("the banner lacks %q", want)
	}
	d.runAll(t, map[string]func(*testing.T){
		"Values": d.testValues, "Patch": d.testPatch, "Metadata": d.testMetadata, "BadInput": d.testBadInput, "Paths": d.testPaths,
		"List": d.testList, "Access": d.testAccess, "Guards": d.testGuards, "Expiry": d.testExpiry, "Quota": d.testQuota,
		"Go": d.testGoClient,
	})
}

// runAll runs subtests, and then checks that none of their values was logged.
func (d *vaultDev) runAll(t *testing.T, tests map[string]func(*testing.T)) {
	for name, test := range tests {
		t.Run(name, test)
	}
	if seen := d.out.String() + d.cli(t, "", "audit list -o json"); strings.Contains(seen, "CANARY") || strings.Contains(seen, canary64) {
		t.Error("a value is in the server log or the audit log")
	}
}

func (d *vaultDev) testValues(t *testing.T) {
	const data = `{"big":123456789012345678901234567890,"e":"","f":1.10,"html":"<a&b>","l":[1,"2",null],"n":null,"nl":"CANARY\n","o":{"t":true},"s":"12"}`
	d.want(t, "POST secret/data/v/types", "\ufeff"+`{"data": `+data+"}\r\n", 200, `"version":1`, "Content-Type: application/x-www-form-urlencoded")
	d.want(t, "GET secret/data/v/types", "", 200, `{"data":`+data+`,"metadata":`)
	d.want(t, "GET secret/subkeys/v/types", "", 200, `"nl":null,"o":{"t":null},"s":null}`)
	d.want(t, "GET secret/subkeys/v/types?depth=1", "", 200, `"o":null,`)
	d.want(t, "GET secret/subkeys/v/types?depth=1&version=1", "", 200, `"o":null,`)

	largest := strings.Repeat(`\u0001`, 1<<20)
	d.want(t, "PUT secret/data/v/large", `{"data":{"a":"`+largest+`"}}`, 200, "")
	d.want(t, "GET secret/data/v/large", "", 200, largest)
	d.want(t, "PUT secret/data/v/large", `{"data":{"a":"x`+largest+`"}}`, 413, "1 MiB")
	d.want(t, "PUT secret/data/v/empty", `{"data":{}}`, 200, "")
	d.want(t, "GET secret/data/v/empty", "", 200, `{"data":{},`)

	d.cli(t, "\xff\x00", "secret put v/binary key=-")
	d.want(t, "GET secret/data/v/binary", "", 200, `{"key":"/wA="}`)
	d.want(t, "PATCH secret/data/v/binary", `{"data":{"other":"x"}}`, 200, "")
	d.want(t, "GET secret/data/v/binary", "", 200, `encoded as base64: [key]`)
	for _, step := range [][2]string{ // a client writes back what it has read, changes it, and rolls back
		{`{"data":{"key":"/wA=","other":"/wA="}}`, `encoded as base64: [key]`},
		{`{"data":{"key":"/wE="}}`, `"warnings":null`},
		{`{"data":{"key":"/wA="},"options":{"cas":4}}`, `encoded as base64: [key]`},
	} {
		d.want(t, "PUT secret/data/v/binary", step[0], 200, "")
		d.want(t, "GET secret/data/v/binary", "", 200, step[1])
	}
}

func (d *vaultDev) testPatch(t *testing.T) {
	d.want(t, "PATCH secret/data/p/a", `{"data":{"a":1}}`, 404, "")
	d.want(t, "PUT secret/data/p/a", `{"data":{"gone":"x","keep":"CANARY","o":{"a":1,"b":{"c":2},"n":90071992547409931},"s":"{}"}}`, 200, "")
	d.want(t, "PATCH secret/data/p/a", `{"data":{"gone":null,"l":[null],"o":{"a":null,"b":{"d":3}},"s":{"x":null,"y":1}},"options":{"cas":1}}`, 200, `"version":2`)
	d.want(t, "GET secret/data/p/a", "", 200, `{"keep":"CANARY","l":[null],"o":{"b":{"c":2,"d":3},"n":90071992547409931},"s":{"y":1}}`)
	d.want(t, "PATCH secret/data/p/a", `{"data":{},"options":{"cas":1}}`, 400, "did not match")
	d.want(t, "DELETE secret/data/p/a", "", 204, "")
	d.want(t, "PATCH secret/data/p/a", `{"data":{"a":"b"}}`, 404, "is deleted")

	d.cli(t, "", "secret put p/expiring a=1 --expires 2099-01-01")
	d.want(t, "PATCH secret/data/p/expiring", `{"data":{"missing":null}}`, 200, `"deletion_time":"2099-01-01`)

	d.want(t, "PUT secret/data/p/shared", `{"data":{}}`, 200, "")
	var writers sync.WaitGroup
	for i := range 8 {
		writers.Go(func() { d.want(t, "PATCH secret/data/p/shared", fmt.Sprintf(`{"data":{"o":{"%d":1}}}`, i), 200, "") })
	}
	writers.Wait()
	d.want(t, "GET secret/data/p/shared", "", 200, `{"0":1,"1":1,"2":1,"3":1,"4":1,"5":1,"6":1,"7":1}`)
}

func (d *vaultDev) testMetadata(t *testing.T) {
	d.want(t, "PATCH secret/metadata/m/a", `{"max_versions":2}`, 404, "")
	d.want(t, "PUT secret/metadata/m/a", `{"max_versions":"2","cas_required":"true","delete_version_after":"1d","custom_metadata":{"a":"1","b":2}}`, 204, "")
	d.want(t, "PATCH secret/metadata/m/a", `{"custom_metadata":{"a":null,"c":"3"}}`, 204, "")
	d.want(t, "GET secret/metadata/m/a", "", 200, `"custom_metadata":{"b":"2","c":"3"},"delete_version_after":"24h0m0s","max_versions":2`)
	d.want(t, "PUT secret/data/m/a", `{"data":{}}`, 400, `["check-and-set parameter required for this call"]`)
	d.want(t, "PUT secret/data/m/a", `{"data":{},"options":{"cas":0}}`, 200, `"deletion_time":"2`)
	d.want(t, "PATCH secret/data/m/a", `{"data":{"o":{}}}`, 400, "parameter required")
	d.want(t, "PATCH secret/metadata/m/a", `{"custom_metadata":null,"delete_version_after":0}`, 204, "")
	d.want(t, "GET secret/metadata/m/a", "", 200, `"custom_metadata":null,"delete_version_after":"0s","max_versions":2`)
	d.want(t, "PUT secret/config", `{"max_versions":10,"delete_version_after":"0s"}`, 204, "")
	d.want(t, "PUT secret/config", `{"max_versions":-1}`, 400, "between 0 and 100")
}

func (d *vaultDev) testBadInput(t *testing.T) {
	for _, tt := range []struct {
		request, body, header string
		status                int
		want                  string
	}{
		{body: `{"data":{"a":CANARY}}`, want: "syntax error at byte 14"},
		{body: `["CANARY"]`, want: "must be an object"},
		{body: `{"data":"CANARY"}`, want: "data: must be a JSON object"},
		{body: `{"data":{"a":"CANARY` + "\xff" + `"}}`, want: "not valid UTF-8"},
		{body: `{"data":{"a":"CANARY\udcff"}}`, want: "surrogate"},
		{body: `{"data":{"a":"\ufffd\uFFFD\\ufffd"}}`, status: 200},
		{body: `{"data":{},"options":{"cas":"CANARY"}}`, want: "cas: must be an integer"},
		{body: `{"data":{},"options":{"cass":1}}`, status: 200, want: "unrecognized parameters: [cass]"},
		{body: `{"data":{}}`, header: "X-Vault-Wrap-TTL: 60", want: "response wrapping is not supported"},
		{body: `{"data":{}}`, header: "X-Vault-Namespace: a/b/c", want: "TENANT/NAMESPACE"},
		{body: "", want: "no data provided"},
		{request: "GET secret/data/bad", header: "X-Vault-Namespace: nope", status: 404, want: "has no namespace"},
		{request: "DELETE secret/data/bad", header: "X-Vault-Namespace: nope/default", status: 404, want: "nope"},
		{request: "GET secret/data/bad?version=x", want: "version: must be an integer"},
		{request: "PUT secret/metadata/bad", body: `{"max_versions":101}`, want: "the limit is 100"},
		{request: "PUT secret/metadata/bad", body: `{"delete_version_after":"soon"}`, want: "must be a duration"},
		{request: "PUT secret/destroy/bad", body: `{"versions":["x"]}`, want: "list of integers"},
		{request: "PUT transit/encrypt/key", want: `no secrets engine is enabled at \"transit/\"`},
		{request: "GET sys/internal/ui/mounts/kv/a", want: `no secrets engine is enabled at \"kv/\"`},
		{request: "PUT auth/approle/login", status: 404, want: "no handler for route"},
		{request: "PUT auth/token/create/role", want: "not supported"},
		{request: "PUT sys/mounts/secret/tune", body: `{"force_no_cache":true}`, want: "not supported"},
		{request: "PUT sys/init", status: 405},
		{request: "GET secret/bad", status: 404, want: "Invalid path for a versioned K/V secrets engine"},
		{request: "GET sys/health?activecode=299", status: 299, want: `"sealed":false`},
	} {
		got := d.want(t, cmp.Or(tt.request, "PUT secret/data/bad"), tt.body, cmp.Or(tt.status, 400), tt.want, cmp.Or(tt.header, "Accept: */*"))
		if strings.Contains(got, "CANARY") {
			t.Errorf("the error contains the value: %s", got)
		}
	}
}

// testPaths covers paths that have failed in Vault: with a trailing, leading or double slash, with
// dots, spaces or punctuation, and with many segments.
func (d *vaultDev) testPaths(t *testing.T) {
	for _, name := range []string{"0..0", "a%20b", "a:b@c&d+e", "%3F%23%25", "caf%C3%A9", strings.Repeat("seg/", 100) + "end"} {
		d.want(t, "PUT secret/data/n/"+name, `{"data":{"a":"b"}}`, 200, "")
		d.want(t, "GET /secret/data//n/"+name, "", 200, `{"a":"b"}`)
		d.want(t, "GET secret/data/n/"+name+"/", "", 404, `{"errors":[]}`)
	}
	d.want(t, "LIST secret/metadata//n", "", 200, `["0..0","?#%","a b","a:b@c&d+e","café","seg/"]`)
	d.want(t, "PUT secret/data/n/", `{"data":{}}`, 400, "ending in '/'")
	d.want(t, "PUT secret/data/n/../x", `{"data":{}}`, 400, "segment")
}

func (d *vaultDev) testList(t *testing.T) {
	var writers sync.WaitGroup
	for w := range 20 {
		writers.Go(func() {
			for i := range 10 {
				d.want(t, fmt.Sprintf("PUT secret/data/l/deep/%d-%d", w, i), `{"data":{}}`, 200, "")
			}
		})
	}
	writers.Wait()
	for _, name := range []string{"deep", "deep0", "deep/%F4%8F%BF%BD", "z/z"} {
		d.want(t, "PUT secret/data/l/"+name, `{"data":{}}`, 200, "")
	}
	if got := d.want(t, "LIST secret/metadata/l/deep/", "", 200, `"9-9"`); strings.Count(got, `-9"`) != 20 {
		t.Errorf("the folder has other keys than were written: %s", got)
	}
	d.want(t, "GET secret/metadata/l?list=true", "", 200, `{"keys":["deep","deep/","deep0","z/"]}`, "X-Request-Id: list-1")
	d.want(t, "PUT secret/data/l/z/z", `{"data":{}}`, 200, "", "X-Request-Id: list-2")
	d.audited(t, "list-2")
	if calls := d.audited(t, "list-1"); len(calls) != 2 {
		t.Errorf("the listing took %d pages, want 2", len(calls))
	}
}

func (d *vaultDev) testAccess(t *testing.T) {
	d.cli(t, "", "tenant create shop")
	d.cli(t, "", "namespace create prod -t shop")
	grant := func(name, verbs string) vaultEndpoint {
		d.cli(t, fmt.Sprintf("kind: role\nname: %[1]s\nrules: [{verbs: [%s], kinds: [secret], names: ['app/*']}]\n---\n"+
			"kind: binding\nname: %[1]s\nroles: [%[1]s]\nsubjects: [{token: %[1]s}]\n", name, verbs), "apply -t shop -f -")
		return d.as(d.cli(t, "", "token create -t shop --ttl 1h "+name))
	}
	app, lister, maker := grant("app", "put, reveal"), grant("lister", "get, list"), grant("maker", "create")
	const denied = `{"errors":["permission denied"]`
	app.want(t, "PUT secret/data/app/db", `{"data":{"password":"CANARY"}}`, 200, "")
	app.want(t, "GET secret/data/app/db", "", 200, "CANARY", "X-Request-Id: reveal-1")
	if e := d.audited(t, "reveal-1")[0]; e["protocol"] != "vault" || e["verb"] != "reveal" || e["tenant"] != "shop" {
		t.Errorf("the audit entry is %v", e)
	}
	d.as("").want(t, "GET secret/data/app/db", "", 200, "CANARY", "Authorization: Bearer "+app.token)
	d.want(t, "GET secret/data/app/db", "", 404, `{"errors":[]}`)
	d.want(t, "GET secret/data/app/db", "", 200, "CANARY", "X-Vault-Namespace: shop/default/")
	app.want(t, "GET secret/data/app/db", "", 404, `{"errors":[]}`, "X-Vault-Namespace: prod")
	app.want(t, "GET secret/data/app/db", "", 403, denied, "X-Vault-Namespace: default/default")
	app.want(t, "GET secret/data/app/db", "", 400, "is the tenant of the token", "X-Vault-Namespace: shop")
	app.want(t, "GET secret/data/other", "", 403, "is the tenant of the token", "X-Vault-Namespace: shop")
	app.want(t, "GET secret/data/app/db", "", 200, "CANARY", "X-Vault-Namespace: root/")
	d.cli(t, "", "namespace create root -t shop")
	app.want(t, "GET secret/data/app/db", "", 404, `{"errors":[]}`, "X-Vault-Namespace: root")
	app.want(t, "PUT secret/data/other", "not JSON", 403, denied, "X-Request-Id: denied-1")
	if e := d.audited(t, "denied-1")[0]; e["protocol"] != "vault" || e["decision"] != "denied" || fmt.Sprint(e["names"]) != "[other]" {
		t.Errorf("the audit entry is %v", e)
	}
	app.want(t, "DELETE secret/metadata/app/db", "", 403, denied)
	app.want(t, "PUT sys/capabilities-self", `{"paths":["secret/data/app/db"]}`, 200, `"capabilities":["create","patch","read","update"]`)
	lister.want(t, "PUT sys/capabilities-self", `{"path":"secret/data/app/db"}`, 200, `"capabilities":["deny"]`)
	lister.want(t, "GET secret/data/app/db", "", 403, denied)
	lister.want(t, "GET secret/subkeys/app/db", "", 403, denied)
	lister.want(t, "GET secret/subkeys/app/db?depth=1", "", 200, `"subkeys":{"password":null}`)
	lister.want(t, "LIST secret/metadata/app", "", 200, `["db"]`)
	lister.want(t, "LIST secret/metadata", "", 403, denied)
	maker.want(t, "PUT secret/data/app/new", `{"data":{}}`, 200, "")
	maker.want(t, "PUT secret/data/app/new", `{"data":{}}`, 403, denied)

	app.want(t, "GET auth/token/lookup-self", "", 200, `"policies":["app"],"renewable":false,"ttl":3`)
	app.want(t, "PUT auth/token/renew-self", `{"increment":"8h"}`, 200, `"lease_duration":3`)
	app.want(t, "PUT auth/token/revoke-self", "", 204, "")
	app.want(t, "GET auth/token/lookup-self", "", 403, `{"errors":["permission denied","invalid token"]`)
	lister.want(t, "GET auth/token/lookup-self", "", 200, `"type":"service"`)
}

func (d *vaultDev) testGuards(t *testing.T) {
	d.as("").want(t, "GET secret/data/a", "", 403, "missing client token", "X-Request-Id: anonymous-1")
	if e := d.audited(t, "anonymous-1")[0]; e["protocol"] != "vault" || e["decision"] != "denied" {
		t.Errorf("the audit entry is %v", e)
	}
	d.as("").want(t, "PUT secret/data/a", `{"data":{}}`, 403, "permission denied", "Authorization: Basic ZGV2")
	d.as("root").want(t, "GET sys/mounts", "", 403, "permission denied")
	d.as("").want(t, "GET sys/health", "", 200, `"initialized":true`)
	d.want(t, "GET sys/mounts", "", 403, "http.hosts", "Host: other.example")
	d.want(t, "GET sys/mounts", "", 403, "origin", "Origin: http://other.example")
	var out lockedBuffer
	if client(t, &out, d.addresses["grpc"], "", "whoami", "--token", "dev") == 0 {
		t.Errorf("the native API accepts the token dev: %s", out.String())
	}
	_, port, _ := net.SplitHostPort(d.addresses["vault"])
	d.cli(t, "", "service register probe --address 127.0.0.1 --port "+port+" --check http:/v1/sys/health")
	if !wait.Until(time.Minute, 20*time.Millisecond, func() bool { return strings.Contains(d.cli(t, "", "service get probe -o json"), "own ports") }) {
		t.Fatal("the health check was not refused")
	}
}

// TestVaultAPI_Server runs `server` without TLS, with its key and then without it.
func TestVaultAPI_Server(t *testing.T) {
	t.Parallel()
	n := newPlainNode(t)
	e, key := newVaultEndpoint(t, "http://"+n.addresses["vault"], ""), filepath.Join(n.dir, "secrets.key")
	withoutKey, err := os.ReadFile(n.config)
	if err := errors.Join(err, os.WriteFile(key, []byte(strings.Repeat("k", 42)+"g="), 0o600),
		os.WriteFile(n.config, fmt.Appendf(nil, "%ssecrets: {key: %q}\n", withoutKey, key), 0o600)); err != nil {
		t.Fatal(err)
	}
	var login string
	var child vaultToken
	n.whileServing(t, func() {
		// Until `rbac init`, the native API treats these callers as operators.
		e.want(t, "PUT secret/data/a", `{"data":{}}`, 403, "missing client token")
		e.as("dev").want(t, "PUT secret/data/a", `{"data":{}}`, 403, "permission denied")
		e.token = n.newAdministrator(t, "", "init", "--config", n.config)
		e.want(t, "PUT secret/data/a", `{"data":{"a":"CANARY"}}`, 200, "")
		e.want(t, "GET secret/data/a", "", 200, "CANARY")
		e.set(t, "sys/auth/approle", `{"type":"approle"}`)
		e.policy(t, "app", vaultRule("auth/token/create", "update")+vaultRule("secret/metadata/*", "read"))
		login = e.appRole(t, "auth/approle/role/a", `{"policies":"app"}`, "")
		parent := e.issued(t, "auth/approle/login", login)
		child = parent.issued(t, "auth/token/create", "")
		// None of these changes ends the child or the secret ID.
		parent.issued(t, "auth/token/renew-self", "")
		e.set(t, "sys/auth/approle/tune", `{"description":"changed"}`)
		e.set(t, "auth/approle/role/a", `{"token_ttl":"1h"}`)
		child.want(t, "GET secret/metadata/a", "", 200, "")
	})
	e.client.CloseIdleConnections()
	testio.WriteFile(t, n.config, withoutKey)
	n.whileServing(t, func() {
		e.want(t, "GET secret/data/a", "", 503, `["Vault is sealed"]`)
		e.want(t, "PUT secret/data/a", `{"data":{}}`, 503, `["Vault is sealed"]`)
		e.want(t, "GET sys/health", "", 503, `"sealed":true`)
		e.want(t, "GET secret/metadata/a", "", 200, `"current_version":1`)
		child.want(t, "GET secret/metadata/a", "", 200, "")
		e.issued(t, "auth/approle/login", login)
	})
	if seen := n.seen.String(); strings.Contains(seen, "CANARY") || strings.Contains(seen, e.token) {
		t.Error("the log or a trace contains the value or the token")
	}
}
