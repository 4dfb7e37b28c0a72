//go:build full

package node

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"supercluster/migrate/consul"
)

func TestImportConsulGains(t *testing.T) {
	t.Setenv("CONSUL_HTTP_TOKEN", consulRootToken)
	withSecretCLI(t, func(s secretCLI) {
		address := regexp.MustCompile(`"http_?[aA]ddress": ?"([^"]+)"`).FindStringSubmatch(s.must(t, "", "members", "-o", "json"))
		c := consulImport{secretCLI: s, here: consulSide{url: "http://" + address[1]}}
		t.Run("between imports", c.in(t, "later").testGainsBetweenImports) // only the first namespace gets the management token
		t.Run("holders", c.in(t, "holders").testHolders)
		t.Run("interrupted", c.in(t, "interrupted").testInterrupted)
		t.Run("revoked", c.in(t, "revoked").testRevokedAfterKill)
		t.Run("logins", c.in(t, "logins").testLogins)
		t.Run("keys only", c.in(t, "plain").testKeysOnly)
		t.Run("first import", c.in(t, "first").testGains)
	})
}

// importedToken is a token of Consul, as a client of SuperCluster.
type importedToken struct {
	consulSide
	accessor string
}

func (c consulImport) policy(t *testing.T, name, datacenters, rules string) string {
	t.Helper()
	body := fmt.Sprintf(`{"Name": %q, "Datacenters": [%s], "Rules": %q}`, name, datacenters, rules)
	return jsonField(t, c.old.put(t, "acl/policy", body), "ID")
}

func (c consulImport) token(t *testing.T, description, fields string) importedToken {
	t.Helper()
	created := c.old.put(t, "acl/token", fmt.Sprintf(`{"Description": %q, %s}`, description, fields))
	return importedToken{consulSide{c.here.url, jsonField(t, created, "SecretID"), c.here.query}, jsonField(t, created, "AccessorID")}
}

func (s importedToken) gets(t *testing.T, want int, method, path string) {
	t.Helper()
	if got, text, err := s.try(t.Context(), method, path, `{"Action": "allow"}`); got != want {
		t.Errorf("%s %s: got %d %s (error %v), want %d", method, path, got, text, err, want)
	}
}

// gains runs an import. want has a part of "KIND NAME DISABLED ACCESS" for each gain.
func (c consulImport) gains(t *testing.T, flags string, wantCode int, want ...string) (report consul.Report) {
	t.Helper()
	args := strings.Fields("import consul -o json --only acl -n " + c.namespace + " --consul-addr " + c.old.url + " " + flags)
	out, text, code := c.run(t, "", args...)
	err := json.Unmarshal([]byte(out), &report)
	if err != nil || code != wantCode || len(report.Gains) != len(want) || strings.Contains(out+text, "CANARY") {
		t.Fatalf("%s: exit %d, want %d and %d gains (error %v)\n%.5000s%s", flags, code, wantCode, len(want), err, out, text)
	}
	for _, part := range want {
		if !slices.ContainsFunc(report.Gains, func(g consul.Gain) bool {
			return strings.Contains(fmt.Sprintln(g.Kind, g.Name, g.Disabled, g.Access), part)
		}) {
			t.Errorf("%s: no gain has %q: %+v", flags, part, report.Gains)
		}
	}
	return report
}

// testGains imports a datacenter that has another name than the region.
func (c consulImport) testGains(t *testing.T) {
	c.old = startImportedConsul(t, `datacenter = "east"`, `primary_datacenter = "east"`, `acl_enable_key_list_policy = true`)
	c.old.put(t, "catalog/register", `{"Node": "a", "Address": "192.0.2.1", "Service": {"Service": "web-api"}}`)
	c.policy(t, "app", "", `key_prefix "app/" { policy = "read" } service "db" { policy = "write", intentions = "write" }`)
	c.policy(t, "not-east", `"east"`, `key_prefix "app/secret" { policy = "deny" }`)
	c.policy(t, "only-dc1", `"dc1"`, `key_prefix "" { policy = "write" }`)
	c.policy(t, "alike", "", `service "web_api" { policy = "write" }`)
	c.policy(t, "auditor", "", `acl = "read"`)
	c.old.put(t, "acl/role", `{"Name": "scoped", "Policies": [{"Name": "app"}, {"Name": "not-east"}]}`)
	app := c.token(t, "app", `"Policies": [{"Name": "app"}], "Local": true, "ExpirationTTL": "1h"`)
	auditor := c.token(t, "auditor", `"Policies": [{"Name": "auditor"}]`)
	refused := []importedToken{
		c.token(t, "wide", `"Policies": [{"Name": "only-dc1"}]`), c.token(t, "alike", `"Policies": [{"Name": "alike"}]`),
		c.token(t, "identity", `"ServiceIdentities": [{"ServiceName": "web", "Datacenters": ["dc1"]}]`),
		c.token(t, "member", `"Roles": [{"Name": "scoped"}]`),
	}
	gains := []string{`acl-role scoped true [read key "app/secret"`, `(wide) true [list key`, `write service "web-api"`, `(identity) true`}

	t.Setenv("CONSUL_HTTP_TOKEN", auditor.token)
	unverified := fmt.Sprint(c.gains(t, "--dry-run", 5, "acl-role scoped true").Unverified)
	for _, want := range []string{"enable_key_list_policy", "(app) Consul hides its secret", "services and nodes"} {
		if !strings.Contains(unverified, want) {
			t.Errorf("%q is not among the unverified: %s", want, unverified)
		}
	}
	if r := c.gains(t, "", 3); len(r.Unverified) == 0 || strings.Contains(c.here.do(t, http.MethodGet, "acl/policies", ""), "auditor") {
		t.Errorf("an import that is unverified has copied policies: %+v", r)
	}
	t.Setenv("CONSUL_HTTP_TOKEN", app.token)
	if r := c.gains(t, "", 3); !strings.Contains(fmt.Sprint(r.Unverified), "all tokens and roles") {
		t.Errorf("without the policies, the report is %+v", r)
	}
	t.Setenv("CONSUL_HTTP_TOKEN", consulRootToken)

	c.gains(t, "--dry-run", 5, gains...)
	if r := c.gains(t, "", 5, gains...); len(r.Unverified) > 0 || !strings.Contains(fmt.Sprint(r.Warnings), "DNS queries without a token") {
		t.Errorf("the report is %+v", r)
	}
	text, _, _ := c.run(t, "", "import", "consul", "-n", c.namespace, "--only", "acl", "--consul-addr", c.old.url)
	if !strings.Contains(text, "acl-role scoped (disabled)") {
		t.Errorf("the text is %s", text)
	}
	tokens := c.here.do(t, http.MethodGet, "acl/tokens", "")
	for _, token := range refused {
		if strings.Contains(tokens, token.accessor) {
			t.Errorf("the token %s is copied", token.accessor)
		}
	}
	c.here.want(t, "internal/acl/settings", `"EnforceLocalTokens":true`)
	app.gets(t, http.StatusNotFound, http.MethodGet, "kv/app/a")
	app.gets(t, http.StatusForbidden, http.MethodGet, "kv/app/?keys")
	app.gets(t, http.StatusOK, http.MethodPut, "connect/intentions/exact?source=web&destination=db")
	c.gains(t, "--verify", 5)
	c.here.put(t, "internal/acl/settings", `{"EnableKeyListPolicy": false}`)
	if r := c.gains(t, "--verify", 5, `(app) false [list key "app/"`); !strings.Contains(r.Gains[0].Reason, "without --verify") {
		t.Errorf("the advice is %q", r.Gains[0].Reason)
	}
}

func (c consulImport) testGainsBetweenImports(t *testing.T) {
	c.old = startImportedConsul(t)
	const writes, put = `key_prefix "" { policy = "write" }`, http.MethodPut
	c.policy(t, "writer", "", writes)
	narrowed, edited := c.policy(t, "narrowed", "", writes), c.policy(t, "edited", "", `key "a" { policy = "read" }`)
	role := jsonField(t, c.old.put(t, "acl/role", `{"Name": "team", "Policies": [{"Name": "writer"}]}`), "ID")
	cluster := httptest.NewTLSServer(http.NotFoundHandler()) // only its certificate is used
	defer cluster.Close()
	config := fmt.Sprintf(`{"Host": %q, "CACert": %q, "ServiceAccountJWT": "eyJhbGciOiJIUzI1NiJ9.e30.CANARY"}`,
		cluster.URL, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cluster.Certificate().Raw}))
	c.old.put(t, "acl/auth-method", `{"Name": "pods", "Type": "kubernetes", "Config": `+config+`}`)
	rule := jsonField(t, c.old.put(t, "acl/binding-rule", `{"AuthMethod": "pods", "BindType": "service", "BindName": "web"}`), "ID")
	deleted := c.token(t, "deleted", `"Policies": [{"Name": "writer"}], "ExpirationTTL": "1h"`)
	member := c.token(t, "member", `"Roles": [{"Name": "team"}]`)
	stale, local := c.token(t, "stale", `"Policies": [{"Name": "narrowed"}]`), c.token(t, "local", `"Policies": [{"Name": "edited"}]`)
	c.gains(t, "", 0)
	c.gains(t, "--verify", 0)

	for _, path := range []string{"token/" + deleted.accessor, "role/" + role, "binding-rule/" + rule} {
		c.old.do(t, http.MethodDelete, "acl/"+path, "")
	}
	c.gains(t, "--verify", 5, "acl-role team false", "(deleted) false", "(member) false", "binding-rule "+rule+" false")
	c.gains(t, "--dry-run", 5, "acl-role team true", "(deleted) true", "binding-rule")
	deleted.gets(t, http.StatusOK, put, "kv/a")
	c.gains(t, "", 5, "acl-role team true", "(deleted) true", "binding-rule "+rule+" true")
	deleted.gets(t, http.StatusForbidden, put, "kv/a")
	member.gets(t, http.StatusForbidden, put, "kv/a")
	c.here.want(t, "acl/binding-rules", "!"+rule)
	c.gains(t, "", 0)
	c.gains(t, "--prune", 0)
	c.here.want(t, "acl/tokens", "!"+deleted.accessor)

	// The narrower version of a policy cannot be copied, so its tokens are disabled until it is corrected.
	c.old.put(t, "acl/policy/"+narrowed, `{"Name": "narrowed", "Rules": "service_prefix \"_\" { policy = \"deny\" }"}`)
	c.gains(t, "", 5, "(stale) true")
	stale.gets(t, http.StatusForbidden, put, "kv/a")
	c.old.put(t, "acl/policy/"+narrowed, fmt.Sprintf(`{"Name": "narrowed", "Rules": %q}`, writes))
	c.gains(t, "", 0)
	stale.gets(t, http.StatusOK, put, "kv/a")

	c.here.put(t, "acl/policy/"+edited, fmt.Sprintf(`{"Name": "edited", "Rules": %q}`, writes))
	c.gains(t, "", 5, "(local) false")
	local.gets(t, http.StatusOK, put, "kv/a")
	c.gains(t, "--overwrite", 0)
	local.gets(t, http.StatusForbidden, put, "kv/a")

	c.old = startImportedConsul(t) // it has lost its data
	c.gains(t, "", 5, "(stale) false", "(local) false", "(Master Token) false")
	stale.gets(t, http.StatusOK, put, "kv/a")
}
