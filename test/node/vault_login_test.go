package node

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"supercluster/test/testutil/testoidc"
	"supercluster/test/testutil/wait"
)

func TestVaultLogins(t *testing.T) {
	t.Parallel()
	d := startVaultDev(t)
	d.ok(t, "PUT secret/data/shop/db", `{"data":{"password":"CANARY"}}`)
	d.policy(t, "shop", `path "secret/data/shop/*" { capabilities = ["read"] }`)
	for name, test := range map[string]func(*testing.T){
		"JWT": d.testJWTLogin, "Keys": d.testLoginKeys, "Kubernetes": d.testKubernetesLogin, "AppRole": d.testAppRole, "SecretIDs": d.testSecretIDs,
		"Tenants": d.testPrivateMethods, "Templates": d.testTemplates, "BadInput": d.testBadLoginInput,
		"Combination": d.testCombination, "Escalation": d.testEscalation, "Children": d.testChildTokens, "Heirs": d.testHeirs,
		"Renewal": d.testRenewal, "Restrictions": d.testTokenRestrictions, "ReplacedRole": d.testReplacedRole, "Spellings": d.testSpellings,
		"SecretIDTemplates": d.testSecretIDTemplates, "Namespaces": d.testNamespaceLookup, "EncodedPolicy": d.testEncodedPolicy, "ConfigReview": d.testConfigReview,
		"Revocations": d.testRevocations, "FailedRevocations": d.testFailedRevocations, "TokenLeases": d.testTokenLeases,
		"RenewedParent": d.testRenewedParent, "UncountedUses": d.testUncountedUses, "BrowserSettings": d.testBrowserSettings,
		"UnrestrictedGrants": d.testUnrestrictedGrants, "GrantsSetting": d.testGrantsSetting, "WildcardGrants": d.testWildcardGrants,
	} {
		t.Run(name, test)
	}
	seen := d.out.String() + d.cli(t, "", "audit list -o json")
	if strings.Contains(seen, "CANARY") || strings.Contains(seen, "eyJ") || tokenText.MatchString(seen) {
		t.Error("a value, a JWT or a token is in the server log or the audit log")
	}
}

// jsonOf returns an object with alternating keys and values.
func jsonOf(pairs ...any) string {
	object := map[string]any{}
	for i := 0; i < len(pairs); i += 2 {
		object[pairs[i].(string)] = pairs[i+1]
	}
	return string(importOK(json.Marshal(object)))
}

// set sends a write that must return 204, and therefore no warning.
func (e vaultEndpoint) set(t *testing.T, path, body string, headers ...string) {
	t.Helper()
	e.want(t, "PUT "+path, body, 204, "", headers...)
}

func (e vaultEndpoint) policy(t *testing.T, name, text string, headers ...string) {
	t.Helper()
	e.set(t, "sys/policies/acl/"+name, jsonOf("policy", text), headers...)
}

// vaultToken is a token that the Vault API has issued, and an endpoint that sends it.
type vaultToken struct {
	vaultEndpoint
	Token    string `json:"client_token"`
	Accessor string
	Policies []string
	Metadata map[string]string
	TTL      int `json:"lease_duration"`
}

// issued sends a request that must return a token.
func (e vaultEndpoint) issued(t *testing.T, path, body string, headers ...string) vaultToken {
	t.Helper()
	var reply struct{ Auth vaultToken }
	if code, text := e.send(t, "PUT "+path, body, headers...); json.Unmarshal([]byte(text), &reply) != nil || code != 200 {
		t.Fatalf("%s: got %d %s", path, code, text)
	}
	reply.Auth.vaultEndpoint = e.as(reply.Auth.Token)
	return reply.Auth
}

func (e vaultEndpoint) reads(t *testing.T, name string, status int, headers ...string) {
	t.Helper()
	e.want(t, "GET secret/data/"+name, "", status, "", headers...)
}

func (e vaultEndpoint) hasEnded(t *testing.T) {
	t.Helper()
	e.want(t, "GET auth/token/lookup-self", "", 403, `["permission denied","invalid token"]`)
}

// datedIssuer adds the claim iat. Without it, Vault accepts a JWT only shortly before it expires.
type datedIssuer struct{ *testoidc.Issuer }

func (i datedIssuer) Sign(claims testoidc.Claims) string {
	all := testoidc.Claims{"iat": time.Now().Add(-2 * time.Minute).Unix()}
	maps.Copy(all, claims)
	return i.Issuer.Sign(all)
}

// enableJWT enables a method that trusts a new issuer, with the role ci.
func (e vaultEndpoint) enableJWT(t *testing.T, path string, role []any, headers ...string) datedIssuer {
	t.Helper()
	issuer := testoidc.New("https://ci.example")
	e.set(t, "sys/auth/"+path, `{"type":"jwt"}`, headers...)
	e.set(t, "auth/"+path+"/config", jsonOf("jwt_validation_pubkeys", issuer.PEM(), "bound_issuer", issuer.URL, "default_role", "ci"), headers...)
	role = append([]any{"role_type", "jwt", "user_claim", "sub", "bound_audiences", testoidc.Audience, "token_policies", "shop"}, role...)
	e.set(t, "auth/"+path+"/role/ci", jsonOf(role...), headers...)
	return datedIssuer{issuer}
}

func (d *vaultDev) testJWTLogin(t *testing.T) {
	const login = "auth/ci/gitlab/login"
	issuer := d.enableJWT(t, "ci/gitlab", []any{
		"bound_claims_type", "glob", "bound_claims", json.RawMessage(`{"project":["shop/*","tools"],"/ref/type":"branch"}`),
		"claim_mappings", json.RawMessage(`{"project":"project","/ref/number":"number"}`), "token_ttl", "10m",
	})
	sign := func(changes testoidc.Claims) string {
		claims := testoidc.Claims{"project": "shop/web", "ref": map[string]any{"type": []string{"x", "branch"}, "number": 7}}
		maps.Copy(claims, changes)
		return jsonOf("jwt", issuer.Sign(claims))
	}
	anonymous := d.as("")
	job := anonymous.issued(t, login, sign(nil), "X-Request-Id: login-1")
	if got := fmt.Sprint(job.Policies, job.Metadata, job.TTL); got != "[default shop] map[number:7 project:shop/web role:ci] 600" {
		t.Errorf("got %s", got)
	}
	job.want(t, "GET secret/data/shop/db", "", 200, "CANARY")
	job.want(t, "GET secret/metadata/shop/db", "", 403, `{"errors":["permission denied"]`)
	if e := d.audited(t, "login-1")[0]; e["verb"] != "login" || e["actor"] != "default/vault:ci/gitlab/ci/ann" || e["accessor"] != job.Accessor ||
		e["tenant"] != "default" {
		t.Errorf("the audit entry is %v", e)
	}
	var out lockedBuffer
	if client(t, &out, d.addresses["grpc"], "", "whoami", "--token", job.Token) == 0 || !strings.Contains(out.String(), "only for the Vault API") {
		t.Errorf("the native API said %s", out.String())
	}
	d.as("stale").issued(t, login, sign(testoidc.Claims{"exp": time.Now().Add(-30 * time.Second).Unix()}))
	for want, body := range map[string]string{
		"does not match any expected audience": sign(testoidc.Claims{"aud": "other"}),
		"invalid audience":                     sign(testoidc.Claims{"aud": nil}),
		"token is expired":                     sign(testoidc.Claims{"exp": time.Now().Add(-90 * time.Second).Unix()}),
		"expiration time":                      sign(testoidc.Claims{"exp": nil, "iat": time.Now().Add(-5 * time.Minute).Unix()}),
		"no issued at":                         sign(testoidc.Claims{"exp": nil, "iat": nil}),
		"not yet valid":                        sign(testoidc.Claims{"nbf": time.Now().Add(time.Hour).Unix()}),
		"invalid issuer":                       sign(testoidc.Claims{"iss": "https://other.example"}),
		`claim \"project\" does not match`:     sign(testoidc.Claims{"project": "shopping"}),
		`claim \"/ref/type\" is missing`:       sign(testoidc.Claims{"ref": "branch"}),
		`claim \"sub\" not found`:              sign(testoidc.Claims{"sub": 1}),
		"not plain text":                       sign(testoidc.Claims{"sub": "a\nb"}),
		"not signed by any":                    jsonOf("jwt", testoidc.New(issuer.URL).Sign(nil)),
		"not a JWT":                            `{"jwt":"CANARY"}`,
		"missing jwt":                          `{}`,
		"could not be found":                   `{"role":"other","jwt":"x"}`,
	} {
		if got := anonymous.want(t, "PUT "+login, body, 400, want); strings.Contains(got, "eyJ") || strings.Contains(got, "CANARY") {
			t.Errorf("the response quotes the JWT: %s", got)
		}
	}
	anonymous.want(t, "PUT "+login, sign(testoidc.Claims{"aud": "other"}), 400, "", "X-Request-Id: login-2")
	if e := d.audited(t, "login-2")[0]; e["decision"] != "denied" || e["tenant"] != "default" {
		t.Errorf("the audit entry is %v", e)
	}
	d.set(t, "auth/ci/gitlab/role/ci", `{"bound_audiences":""}`)
	for _, audience := range []any{testoidc.Audience, []string{testoidc.Audience}} {
		anonymous.want(t, "PUT "+login, sign(testoidc.Claims{"aud": audience}), 400, "no audiences bound")
	}

	d.want(t, "DELETE sys/auth/ci/gitlab", "", 204, "")
	anonymous.want(t, "PUT "+login, sign(nil), 403, "permission denied")
	d.set(t, "sys/auth/ci/gitlab", `{"type":"jwt"}`)
	d.want(t, "LIST auth/ci/gitlab/role", "", 404, "")
	job.hasEnded(t)
}

func caOf(s *httptest.Server) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
}

// adminOf creates a tenant, and returns the endpoint of its administrator.
func (d *vaultDev) adminOf(t *testing.T, tenant string) vaultEndpoint {
	d.cli(t, "", "tenant create "+tenant)
	d.cli(t, "kind: binding\nname: admin\nroles: [admin]\nsubjects: [{token: admin}]\n", "apply -f - -t "+tenant)
	return d.as(d.cli(t, "", "token create admin -t "+tenant))
}

func (d *vaultDev) testLoginKeys(t *testing.T) {
	issuer := datedIssuer{testoidc.New("")}
	var requests atomic.Int64
	serve := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		issuer.ServeHTTP(w, r)
	})
	secure, plain := httptest.NewTLSServer(serve), httptest.NewServer(serve)
	defer secure.Close()
	defer plain.Close()
	issuer.URL = secure.URL
	d.enableJWT(t, "keys", nil)
	configs := []string{
		jsonOf("oidc_discovery_url", secure.URL, "oidc_discovery_ca_pem", caOf(secure)), jsonOf("jwks_url", secure.URL+"/keys", "jwks_ca_pem", caOf(secure)),
		jsonOf("jwks_url", plain.URL+"/keys"),
	}
	for _, config := range configs {
		d.set(t, "auth/keys/config", config)
		d.as("").issued(t, "auth/keys/login", jsonOf("role", "CI", "jwt", issuer.Sign(nil))).reads(t, "shop/db", 200)
	}
	d.set(t, "auth/keys/config", jsonOf("jwks_url", plain.URL+"/keys", "jwt_supported_algs", "RS256"))
	d.want(t, "PUT auth/keys/login", jsonOf("role", "ci", "jwt", issuer.Sign(nil)), 400, "signed with EdDSA")

	// A tenant cannot make the server connect to its loopback interface.
	tenant, before := d.adminOf(t, "keys"), requests.Load()
	tenant.enableJWT(t, "keys", nil)
	for _, config := range configs {
		tenant.want(t, "PUT auth/keys/config", config, 400, "URL")
	}
	if requests.Load() != before {
		t.Error("the server connected to the issuer for a tenant")
	}
}

// fakeCluster reviews the JWTs that it has signed.
type fakeCluster struct {
	*httptest.Server
	issuer   *testoidc.Issuer
	accounts sync.Map
}

const clusterReviewer = "CANARY-reviewer"

func startFakeCluster(t *testing.T) *fakeCluster {
	k := &fakeCluster{issuer: testoidc.New("https://kubernetes.default.svc")}
	k.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review struct {
			Spec struct{ Token, Audiences any }
		}
		if json.NewDecoder(r.Body).Decode(&review) != nil || r.Header.Get("Authorization") != "Bearer "+clusterReviewer {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		user, known := k.accounts.Load(review.Spec.Token)
		fmt.Fprint(w, jsonOf("status", map[string]any{
			"authenticated": known, "audiences": review.Spec.Audiences, "user": map[string]any{"username": user, "uid": "1-2"},
		}))
	}))
	t.Cleanup(k.Close)
	return k
}

func (k *fakeCluster) sign(account, audience string) string {
	jwt := k.issuer.Sign(testoidc.Claims{"sub": "system:serviceaccount:" + account, "aud": []string{audience}})
	k.accounts.Store(jwt, "system:serviceaccount:"+account)
	return jwt
}

func (k *fakeCluster) enable(t *testing.T, e vaultEndpoint, path string) {
	e.set(t, "sys/auth/"+path, `{"type":"kubernetes"}`)
	e.set(t, "auth/"+path+"/config", jsonOf("kubernetes_host", k.URL, "kubernetes_ca_cert", caOf(k.Server), "token_reviewer_jwt", clusterReviewer))
	e.set(t, "auth/"+path+"/role/web", `{"bound_service_account_names":"web","bound_service_account_namespaces":"shop-*","audience":"vault","policies":"shop"}`)
}

func (d *vaultDev) testKubernetesLogin(t *testing.T) {
	k, anonymous := startFakeCluster(t), d.as("")
	k.enable(t, d.vaultEndpoint, "eu1")
	as := func(jwt string) string { return jsonOf("role", "web", "jwt", jwt) }
	valid := as(k.sign("shop-eu:web", "vault"))
	pod := anonymous.issued(t, "auth/eu1/login", valid)
	if pod.reads(t, "shop/db", 200); pod.Metadata["service_account_namespace"] != "shop-eu" {
		t.Errorf("the metadata is %v", pod.Metadata)
	}
	if config := d.want(t, "GET auth/eu1/config", "", 200, `"token_reviewer_jwt_set":true`); strings.Contains(config, "CANARY") {
		t.Error("the configuration shows the reviewer's JWT")
	}
	for want, jwt := range map[string]string{
		"namespace not authorized": k.sign("shop:web", "vault"), "name not authorized": k.sign("shop-eu:db", "vault"),
		"invalid audience": k.sign("shop-eu:web", "other"), "does not accept": k.issuer.Sign(testoidc.Claims{"aud": "vault"}),
	} {
		anonymous.want(t, "PUT auth/eu1/login", as(jwt), 403, want)
	}
	anonymous.want(t, "PUT auth/eu1/login", `{"role":"db","jwt":"x"}`, 400, "invalid role name")

	// The reviewer's JWT survives a new master key, but not a new configuration.
	d.cli(t, "", "secret rekey --master")
	anonymous.issued(t, "auth/eu1/login", valid)
	d.set(t, "auth/eu1/config", jsonOf("kubernetes_host", k.URL, "kubernetes_ca_cert", caOf(k.Server)))
	anonymous.want(t, "PUT auth/eu1/login", valid, 403, "system:auth-delegator")
	k.Close()
	if got := anonymous.want(t, "PUT auth/eu1/login", valid, 503, "cannot review"); strings.Contains(got, "127.0.0.1") {
		t.Errorf("the response names the cluster: %s", got)
	}
}

// appRole writes a role, and returns the body of a login with a new secret ID.
func (e vaultEndpoint) appRole(t *testing.T, path, role, secretID string) string {
	t.Helper()
	e.set(t, path, role)
	return jsonOf("role_id", e.ok(t, "GET "+path+"/role-id", "").text("role_id"), "secret_id", e.ok(t, "PUT "+path+"/secret-id", secretID).text("secret_id"))
}

func (d *vaultDev) testAppRole(t *testing.T) {
	const login, wrong = "auth/apps/login", "invalid role or secret ID"
	d.set(t, "sys/auth/apps", `{"type":"approle"}`)
	anonymous := d.as("")
	// The role named login must not be mistaken for a login.
	web := d.appRole(t, "auth/apps/role/login", `{"token_policies":["shop"],"secret_id_num_uses":3}`, `{"metadata":"{\"host\":\"a\"}"}`)
	anonymous.want(t, "PUT auth/apps/role/login", `{"token_policies":"shop"}`, 403, "missing client token")
	anonymous.want(t, "PUT auth/absent/login", `{}`, 403, "VAULT_NAMESPACE")
	var group sync.WaitGroup
	var logins atomic.Int64
	for range 12 {
		group.Go(func() {
			if code, text := anonymous.send(t, "PUT "+login, web); code == 200 {
				logins.Add(1)
			} else if code != 400 || !strings.Contains(text, wrong) {
				t.Errorf("got %d %s", code, text)
			}
		})
	}
	if group.Wait(); logins.Load() != 3 {
		t.Errorf("a secret ID for 3 logins allowed %d", logins.Load())
	}
	d.want(t, "LIST auth/apps/role/login/secret-id", "", 404, "")

	d.set(t, "auth/apps/role/db", `{"role_id":"db","token_policies":"shop"}`)
	d.ok(t, "PUT auth/apps/role/db/custom-secret-id", `{"secret_id":"CANARY","metadata":"{\"host\":\"a\"}"}`)
	const db = `{"role_id":"db","secret_id":"CANARY"}`
	token := anonymous.issued(t, login, db)
	if token.reads(t, "shop/db", 200); fmt.Sprint(token.Metadata) != "map[host:a role_name:db]" {
		t.Errorf("the metadata is %v", token.Metadata)
	}
	d.want(t, "PUT auth/apps/role/db/custom-secret-id", `{"secret_id":"CANARY"}`, 400, "already registered")
	d.want(t, "PUT auth/apps/role/login/role-id", `{"role_id":"db"}`, 400, "already in use")
	d.set(t, "auth/apps/role/login/role-id", `{"role_id":"web"}`)
	for _, body := range []string{`{"role_id":"web","secret_id":"CANARY"}`, `{"role_id":"db"}`, `{"role_id":"x","secret_id":"CANARY"}`} {
		anonymous.want(t, "PUT "+login, body, 400, wrong)
	}
	d.want(t, "DELETE auth/apps/role/db", "", 204, "")
	token.want(t, "PUT auth/token/renew-self", "", 400, "does not exist during renewal")
	d.set(t, "auth/apps/role/db", `{"role_id":"db"}`)
	anonymous.want(t, "PUT "+login, db, 400, wrong)

	const onlyID = `"bind_secret_id":false,"secret_id_bound_cidrs":"127.0.0.0/8,::1/128"}`
	d.set(t, "auth/apps/role/used", `{"role_id":"used",`+onlyID)
	d.set(t, "auth/apps/role/unused", `{"role_id":"unused",`+onlyID)
	anonymous.issued(t, login, `{"role_id":"used"}`)
	bound, guesses := d.appRole(t, "auth/apps/role/bound", `{}`, ""), 0
	limited := func(body string) bool {
		for code := 0; code != 429 && guesses < 5000; guesses++ {
			code, _ = anonymous.send(t, "PUT "+login, jsonOf("role_id", fmt.Sprint("guess", guesses)))
		}
		code, _ := anonymous.send(t, "PUT "+login, body)
		return code == 429
	}
	// The limit admits ten attempts per second, so each check can be too late.
	wait.For(t, time.Minute, "the limit for a role ID that the address has not used", func() bool {
		id := fmt.Sprint("unused", guesses)
		d.set(t, "auth/apps/role/unused/role-id", jsonOf("role_id", id))
		return limited(jsonOf("role_id", id))
	})
	wait.For(t, time.Minute, "the same response for a role ID that exists", func() bool { return limited(`{"role_id":"web"}`) })
	if limited(`{"role_id":"used"}`) || limited(bound) {
		t.Error("guesses have locked out a valid login")
	}

	// Failures lock out only their own role.
	wait.For(t, time.Minute, "the limit", func() bool {
		for range 100 {
			anonymous.send(t, "PUT "+login, db)
		}
		code, _ := anonymous.send(t, "PUT "+login, db)
		return code == 429
	})
	anonymous.issued(t, login, d.appRole(t, "auth/apps/role/other", `{}`, ""))
}

func (d *vaultDev) testSecretIDs(t *testing.T) {
	const role, login = "auth/ids/role/a", "PUT auth/ids/login"
	d.set(t, "sys/auth/ids", `{"type":"approle"}`)
	short := d.appRole(t, role, `{"secret_id_ttl":"1h","secret_id_num_uses":500,"secret_id_bound_cidrs":"127.0.0.0/8,10.0.0.0/8"}`, `{"ttl":1}`)
	for want, body := range map[string]string{"longer": `{"ttl":"2h"}`, "higher": `{"num_uses":0}`, "subset": `{"cidr_list":"10.0.0.0/7"}`} {
		d.want(t, "PUT "+role+"/secret-id", body, 400, want)
	}
	d.want(t, login, d.appRole(t, role, `{}`, `{"cidr_list":"10.1.0.0/16"}`), 400, "CIDR")
	for _, key := range []string{"secret_id", "secret_id_accessor"} {
		id := d.ok(t, "PUT "+role+"/secret-id", "")
		path, body := "PUT "+role+"/"+strings.ReplaceAll(key, "_", "-"), jsonOf(key, id.text(key))
		credentials := jsonOf("role_id", d.ok(t, "GET "+role+"/role-id", "").text("role_id"), "secret_id", id.text("secret_id"))
		d.want(t, login, credentials, 200, "")
		d.as(id.text("secret_id")).hasEnded(t)
		d.want(t, path+"/lookup", body, 200, `"secret_id_num_uses":499,"secret_id_ttl":3600`)
		d.want(t, "LIST "+role+"/secret-id", "", 200, id.text("secret_id_accessor"))
		d.want(t, path+"/destroy", body, 204, "")
		d.want(t, login, credentials, 400, "invalid role or secret ID")
	}
	wait.Until(time.Minute, 200*time.Millisecond, func() bool { code, _ := d.send(t, login, short); return code != 200 })
	d.want(t, login, short, 400, "invalid role or secret ID")
}

// Two tenants have a method at the same path, and a policy with the same name.
func (d *vaultDev) testPrivateMethods(t *testing.T) {
	red, blue, anonymous := d.adminOf(t, "red"), d.adminOf(t, "blue"), d.as("")
	const inRed, inBlue, inProd = "X-Vault-Namespace: red/default", "X-Vault-Namespace: blue/default", "X-Vault-Namespace: red/prod"
	d.cli(t, "", "namespace create prod -t red")
	body := jsonOf("jwt", red.enableJWT(t, "own", nil).Sign(nil))
	blue.enableJWT(t, "own", nil)
	prod := jsonOf("jwt", red.enableJWT(t, "own", nil, inProd).Sign(nil))
	for _, in := range []string{inRed, inBlue, inProd} {
		d.policy(t, "shop", `path "*" { capabilities = ["read"] }`, in)
		d.ok(t, "PUT secret/data/a", jsonOf("data", map[string]string{"in": in}), in)
	}
	token := anonymous.issued(t, "auth/own/login", body, inRed)
	token.want(t, "GET secret/data/a", "", 200, "red/default")
	token.reads(t, "a", 403, inBlue)
	token.reads(t, "a", 403, inProd)
	red.issued(t, "auth/own/login", body)
	inNamespace := anonymous.issued(t, "auth/own/login", prod, inProd)
	inNamespace.want(t, "GET secret/data/a", "", 200, "red/prod")
	anonymous.want(t, "PUT auth/own/login", body, 400, "not signed", inBlue)
	if a, b := anonymous.want(t, "PUT auth/own/login", body, 403, ""), anonymous.want(t, "PUT auth/own/login", body, 403, "", "X-Vault-Namespace: x/y"); a != b {
		t.Errorf("a missing method gives %s, but a missing tenant %s", a, b)
	}
	blue.want(t, "GET auth/own/config", "", 403, "permission denied", inRed)
	blue.want(t, "PUT auth/token/lookup-accessor", jsonOf("accessor", token.Accessor), 400, "invalid accessor")
	blue.want(t, "PUT auth/token/revoke-accessor", jsonOf("accessor", token.Accessor), 200, "No token")
	token.reads(t, "a", 200)
	if issuers := d.cli(t, "", "issuer list -o json"); strings.Contains(issuers, "ci.example") {
		t.Errorf("the region has the issuers %s", issuers)
	}
	d.cli(t, "", "token revoke -t red "+token.Accessor)
	token.hasEnded(t)
}

func (d *vaultDev) testNamespaceLookup(t *testing.T) {
	admin := d.adminOf(t, "green")
	d.cli(t, "", "namespace create prod -t green")
	d.want(t, "GET sys/namespaces/green/prod", "", 200, `"custom_metadata":{},"id":"green/prod","path":"green/prod/"`)
	admin.want(t, "GET sys/namespaces/prod", "", 200, `"id":"green/prod","path":"prod/"`)
	admin.want(t, "GET sys/namespaces/green/absent", "", 404, "")
	admin.want(t, "GET sys/namespaces/green/prod/below", "", 404, "")
	admin.want(t, "PUT sys/namespaces/absent", "", 400, "supercluster namespace")
	for _, name := range []string{"default/default", "default/absent", "absent/default"} {
		admin.want(t, "GET sys/namespaces/"+name, "", 403, "permission denied")
	}
	d.policy(t, "namespaces", vaultRule("sys/namespaces/*", "read"))
	reader := d.withPolicies(t, "namespaces")
	reader.want(t, "GET sys/namespaces/default", "", 200, "")
	reader.want(t, "GET sys/namespaces/green/prod", "", 403, "permission denied")
	d.withPolicies(t, "shop").want(t, "GET sys/namespaces/default", "", 403, "permission denied")
}

func (d *vaultDev) testEncodedPolicy(t *testing.T) {
	encoded := func(text string) string { return jsonOf("policy", base64.StdEncoding.EncodeToString([]byte(text))) }
	rule := vaultRule("secret/data/shop/db", "read")
	d.set(t, "sys/policies/acl/encoded", encoded(rule))
	if got := d.ok(t, "GET sys/policies/acl/encoded", "").text("policy"); got != rule {
		t.Errorf("the policy reads back as %q", got)
	}
	token := d.withPolicies(t, "encoded")
	token.reads(t, "shop/db", 200)
	d.want(t, "PUT sys/policies/acl/encoded", encoded("\xff\xff"), 400, "UTF-8")
	d.want(t, "PUT sys/policies/acl/encoded", encoded("# "+token.Token), 400, "must not contain a token")
}

// The policy is like the one that `nomad setup vault` writes.
func (d *vaultDev) testTemplates(t *testing.T) {
	issuer := d.enableJWT(t, "nomad", []any{
		"user_claim", "/nomad_job_id", "user_claim_json_pointer", true, "token_policies", "jobs", "token_period", "30m", "token_type", "service",
		"claim_mappings",
		map[string]string{"nomad_namespace": "nomad_namespace"},
	})
	alias := "identity.entity.aliases." + d.ok(t, "GET sys/auth/nomad", "").text("accessor")
	d.policy(t, "jobs", fmt.Sprintf(`path "secret/data/{{%[1]s.metadata.nomad_namespace}}/{{%[1]s.name}}" { capabilities = ["read"] }`, alias))
	for _, tt := range []struct {
		namespace any
		job       string
		status    int
	}{{"shop", "db", 200}, {"shop", "web", 403}, {nil, "db", 403}, {"shop", "*", 403}, {"+", "db", 403}} {
		jwt := issuer.Sign(testoidc.Claims{"nomad_namespace": tt.namespace, "nomad_job_id": tt.job})
		d.issued(t, "auth/nomad/login", jsonOf("jwt", jwt)).reads(t, "shop/db", tt.status)
	}
}

// testConfigReview writes the configuration of a method whose roles have more than the caller, unless a deny hides it.
func (d *vaultDev) testConfigReview(t *testing.T) {
	config := jsonOf("jwt_validation_pubkeys", d.enableJWT(t, "reviewed", nil).PEM())
	d.policy(t, "reviewer", vaultRule("auth/reviewed/config", "update")+vaultRule("secret/data/shop/*", "read"))
	d.policy(t, "payroll", vaultRule("secret/data/payroll", "read")+"#"+strings.Repeat("<", 40_000)) // it is stored with escapes
	d.policy(t, "no-payroll", vaultRule("secret/data/payroll", "deny"))
	author := d.issued(t, "auth/token/create", `{"policies":["reviewer"]}`)
	role := func(name, policies string) {
		d.set(t, "auth/reviewed/role/"+name, jsonOf("role_type", "jwt", "user_claim", "sub", "bound_subject", "a", "token_policies", policies))
	}
	role("a", "payroll,no-payroll")
	author.set(t, "auth/reviewed/config", config)
	role("b", "payroll,shop")
	author.want(t, "PUT auth/reviewed/config", config, 403, `role \"b\" would grant`)
	role("b", "shop")
	for i := range 72 {
		name := fmt.Sprint("empty", i)
		d.policy(t, name, "#")
		role(name, "payroll,no-payroll,"+name)
	}
	author.want(t, "PUT auth/reviewed/config", config, 403, "too many roles")
	d.policy(t, "payroll", vaultRule("secret/data/shop/payroll", "read")+"#"+strings.Repeat("<", 40_000))
	author.set(t, "auth/reviewed/config", config)
}

func (d *vaultDev) testBadLoginInput(t *testing.T) {
	d.enableJWT(t, "bad/jwt", nil)
	d.set(t, "sys/auth/bad/k8s", `{"type":"kubernetes"}`)
	for _, tt := range []struct{ path, body, want string }{
		{"sys/auth/bad", `{"type":"jwt"}`, "already in use at bad/jwt/"},
		{"sys/auth/bad/jwt/x", `{"type":"jwt"}`, "already in use at bad/jwt/"},
		{"sys/auth/token/x", `{"type":"jwt"}`, "already in use at token/"},
		{"sys/auth/ldap", `{"type":"ldap"}`, "not supported"},
		{"sys/auth/a%20b", `{"type":"jwt"}`, "must consist of"},
		{"sys/auth/bad/jwt/tune", `{"default_lease_ttl":"2h","max_lease_ttl":"1h"}`, "cannot be greater"},
		{"auth/bad/jwt/config", `{}`, "exactly one"},
		{"auth/bad/jwt/config", `{"jwt_validation_pubkeys":"-----BEGIN PRIVATE KEY-----CANARY"}`, "private"},
		{"auth/bad/jwt/config", `{"oidc_client_secret":"CANARY"}`, "oidc_client_secret is not supported"},
		{"auth/bad/jwt/role/a", `{"user_claim":"sub","bound_subject":"a"}`, "role_type must be jwt"},
		{"auth/bad/jwt/role/a", `{"role_type":"jwt","user_claim":"sub"}`, "at least one bound constraint"},
		{"auth/bad/jwt/role/ci", `{"token_policies":"root"}`, "cannot create root tokens"},
		{"auth/bad/jwt/role/ci", `{"bound_claims":{"a":{"b":1}}}`, "must be a string"},
		{"auth/bad/jwt/role/ci", `{"token_bound_cidrs":"everywhere"}`, "CIDRs"},
		{"auth/bad/jwt/role/ci", `{"token_ttl":"-1"}`, "must be a duration"},
		{"auth/bad/k8s/role/a", `{"bound_service_account_names":"a","bound_service_account_namespace_selector":"{\"a\":1}"}`, "selector is not supported"},
		{"auth/bad/k8s/login", `{"role":"a","jwt":"x"}`, "could not load configuration"},
		{"sys/policies/acl/root", `{"policy":"#"}`, "cannot update"},
		{"sys/policies/acl/a", jsonOf("policy", "\npath \"secret/+*\" {}"), `line 2, path \"secret/+*\": invalid use of wildcards`},
		{"auth/token/create", `{"id":"CANARY"}`, "id is not supported"},
		{"auth/token/roles/a", `{}`, "not supported"},
	} {
		if got := d.want(t, "PUT "+tt.path, tt.body, 400, tt.want); strings.Contains(got, "CANARY") {
			t.Errorf("the response quotes a secret: %s", got)
		}
	}
	d.want(t, "GET sys/policies/acl/a", "", 404, "")
	d.want(t, "GET auth/none/role/a", "", 404, "no handler for route")
	d.as("").want(t, "PUT auth/bad/jwt/login", strings.Repeat(" ", 65<<10), 413, "")
}

var (
	storedTokens = regexp.MustCompile(`(?m)^supercluster_rbac_tokens\{.*\} (\S+)$`)
	tokenText    = regexp.MustCompile(`sct_[a-z2-7]{16}_[a-z2-7]{26}`)
)
