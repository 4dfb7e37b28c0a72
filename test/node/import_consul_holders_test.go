//go:build full

package node

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/migrate/consul"
)

func (c consulImport) tokenHere(t *testing.T, description, fields string) importedToken {
	t.Helper()
	c.old = c.here
	return c.token(t, description, fields)
}

// testHolders replaces and removes policies and roles that tokens of both sides have.
func (c consulImport) testHolders(t *testing.T) {
	c.old = startImportedConsul(t)
	const put, denies = http.MethodPut, `key_prefix "prod/" { policy = "deny" intentions = "deny" }`
	const links = `"Policies": [{"Name": "all"}, {"Name": "no-prod"}]`
	all, noProd := c.policy(t, "all", "", `key_prefix "" { policy = "write" }`), c.policy(t, "no-prod", "", denies)
	const mixedRules = denies + ` key_prefix "tmp/" { policy = "write" }`
	mixed, frozen := c.policy(t, "mixed", "", mixedRules), c.policy(t, "frozen", "", `key_prefix "prod/" { policy = "read" }`)
	role := func(name, policy string) string {
		return jsonField(t, c.old.put(t, "acl/role", fmt.Sprintf(`{"Name": %q, "Policies": [{"ID": %q}]}`, name, policy)), "ID")
	}
	blue, green := role("blue", mixed), role("green", frozen)
	app := c.token(t, "app", links)
	if r := c.gains(t, "", 0); !strings.Contains(fmt.Sprint(r.Warnings), `ignores "intentions"`) {
		t.Errorf("the warnings are %q", r.Warnings)
	}
	direct := c.tokenHere(t, "direct", links)
	member := c.tokenHere(t, "member", `"Policies": [{"Name": "all"}], "Roles": [{"Name": "blue"}]`)
	reader := c.tokenHere(t, "reader", `"Policies": [{"Name": "all"}], "Roles": [{"Name": "green"}]`)
	restricted := func(tokens ...importedToken) {
		t.Helper()
		for _, token := range tokens {
			token.gets(t, http.StatusOK, put, "kv/a")
			token.gets(t, http.StatusForbidden, put, "kv/prod/a")
		}
	}

	// A policy is recreated, and two roles swap their names.
	c.old.do(t, http.MethodDelete, "acl/policy/"+noProd, "")
	c.policy(t, "no-prod", "", denies)
	c.old.put(t, "acl/token/"+app.accessor, "{"+links+"}")
	for _, step := range [][3]string{{blue, "other", mixed}, {green, "blue", frozen}, {blue, "green", mixed}} {
		c.old.put(t, "acl/role/"+step[0], fmt.Sprintf(`{"Name": %q, "Policies": [{"ID": %q}]}`, step[1], step[2]))
	}
	c.gains(t, "--prune --dry-run", 0)
	if r := c.gains(t, "--prune", 0); !strings.Contains(fmt.Sprint(r.Items), "(direct)") {
		t.Errorf("the items are %+v", r.Items)
	}
	restricted(app, direct, member, reader)
	c.here.want(t, "acl/role/name/green", blue)
	c.here.do(t, http.MethodDelete, "acl/token/"+direct.accessor, "")
	c.gains(t, "--prune", 0)
	c.here.want(t, "acl/policies", all, "!"+noProd)
	c.equalsConsul(t)

	// A disabled role keeps its denials until it is restored.
	c.old.put(t, "acl/policy/"+mixed, `{"Name": "mixed", "Rules": "service_prefix \"_\" { policy = \"deny\" }"}`)
	c.gains(t, "", 5, "acl-role green true")
	c.gains(t, "--prune", 5)
	restricted(member)
	c.old.put(t, "acl/policy/"+mixed, fmt.Sprintf(`{"Name": "mixed", "Rules": %q}`, mixedRules))
	c.gains(t, "", 0)
	c.here.want(t, "acl/policies", "!denials-of-")

	c.old.do(t, http.MethodDelete, "acl/role/"+blue, "")
	c.old.do(t, http.MethodDelete, "acl/role/"+green, "")
	c.gains(t, "--prune", 5, "acl-role green true", "acl-role blue true", `(reader) true [write key "prod/"`)
	c.gains(t, "--prune", 0)
	restricted(member)
	reader.gets(t, http.StatusForbidden, put, "kv/prod/a")
}

// killedAfter makes all requests fail after some writes of tokens.
type killedAfter struct {
	http.RoundTripper
	writes int
}

func (k *killedAfter) RoundTrip(r *http.Request) (*http.Response, error) {
	if k.writes == 0 {
		return &http.Response{StatusCode: http.StatusBadRequest, Body: http.NoBody}, nil
	}
	if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/acl/token/") {
		k.writes--
	}
	return k.RoundTripper.RoundTrip(r)
}

// importKilled runs an import that ends after some writes of tokens.
func (c consulImport) importKilled(t *testing.T, writes int) {
	t.Helper()
	api := func(side consulSide, transport http.RoundTripper) *consul.API {
		query, _ := url.ParseQuery(side.query)
		authorize := func(r *http.Request) error { r.Header.Set("X-Consul-Token", side.token); return nil }
		return &consul.API{URLs: []string{side.url}, Query: query, Transport: transport, Authorize: authorize, Timeout: time.Minute}
	}
	plain := &http.Transport{DisableKeepAlives: true}
	target := &consul.Target{API: api(c.here, &killedAfter{plain, writes})}
	if _, err := consul.Import(t.Context(), api(c.old, plain), target, consul.Options{Parts: []string{consul.PartACL}}); err == nil {
		t.Fatal("the import has saved its ledger")
	}
}

// testInterrupted has the ledger of an import that was killed after its writes.
func (c consulImport) testInterrupted(t *testing.T) {
	c.old = startImportedConsul(t)
	c.policy(t, "all", "", `key_prefix "" { policy = "write" }`)
	c.policy(t, "no-prod", "", `key_prefix "prod/" { policy = "deny" }`)
	const links = `"Policies": [{"Name": "all"}]`
	deleted, narrowed := c.token(t, "deleted", links), c.token(t, "narrowed", links)
	// Tokens are written in the order of their IDs. If the rejected management token were last, its result would be unknown.
	c.token(t, "unchanged", links+`, "AccessorID": "ffffffff-ffff-4fff-8fff-ffffffffffff"`)
	c.importKilled(t, 4) // with the management token
	deleted.gets(t, http.StatusOK, http.MethodPut, "kv/a")

	c.old.do(t, http.MethodDelete, "acl/token/"+deleted.accessor, "")
	c.old.put(t, "acl/token/"+narrowed.accessor, `{"Policies": [{"Name": "all"}, {"Name": "no-prod"}]}`)
	c.gains(t, "--verify", 5, "(deleted) false", "(narrowed) false")
	c.gains(t, "--prune", 0)
	c.here.want(t, "acl/tokens", "!"+deleted.accessor)
	narrowed.gets(t, http.StatusForbidden, http.MethodPut, "kv/prod/a")
	c.equalsConsul(t)
}

// equalsConsul allows for the management token, whose secret is in use in another namespace.
func (c consulImport) equalsConsul(t *testing.T) {
	t.Helper()
	out, _, _ := c.run(t, "", "import", "consul", "-o", "json", "--only", "acl", "--verify", "-n", c.namespace, "--consul-addr", c.old.url)
	var r consul.Report
	err := json.Unmarshal([]byte(out), &r)
	other := func(item consul.Item) bool { return !strings.Contains(item.Name, "Master Token") }
	if err != nil || !r.Complete || len(r.Gains) > 0 || slices.ContainsFunc(r.Items, other) {
		t.Errorf("the sides differ (error %v): %s", err, out)
	}
}
