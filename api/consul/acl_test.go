//go:build integration

package consul_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"supercluster/api/authn"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/server"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/wait"
)

type aclToken struct{ AccessorID, SecretID string }

// withKey gives a server the key with which it encrypts secrets.
func withKey(cfg *server.Config) {
	cfg.Secrets, _ = envelope.FromBytes(bytes.Repeat([]byte{7}, 32)) // the length is right
}

// policy creates a policy, and returns its ID.
func (c *client) policy(rules string) string {
	c.t.Helper()
	var p struct{ ID string }
	c.put("/v1/acl/policy", map[string]string{"Name": fmt.Sprint("policy-", names.Add(1)), "Rules": rules}).into(&p)
	return p.ID
}

// holding returns a client with the Consul token in a response. It names neither its tenant nor its namespace.
func (c *client) holding(r *reply) (*client, aclToken) {
	c.t.Helper()
	var t aclToken
	r.want(http.StatusOK, "").into(&t)
	other := *c
	other.token, other.tenant, other.namespace = t.SecretID, "", ""
	return &other, t
}

// withRules returns a client with a new Consul token that has one policy for each text.
func (c *client) withRules(texts ...string) *client {
	c.t.Helper()
	var links []map[string]string
	for _, rules := range texts {
		links = append(links, map[string]string{"ID": c.policy(rules)})
	}
	other, _ := c.holding(c.put("/v1/acl/token", map[string]any{"Policies": links}))
	return other
}

func (c *client) isDenied(method, path string, body any) {
	c.t.Helper()
	c.do(method, path, body).want(http.StatusForbidden, "Permission denied")
}

func TestACL_ChangesApplyToTokens(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	root, _ := c.holding(c.put("/v1/acl/bootstrap", nil))
	c.do(http.MethodPut, "/v1/acl/bootstrap", nil).want(http.StatusForbidden, "ACL bootstrap no longer allowed")
	wide, narrow := root.policy(`key_prefix "" { policy = "write" }`), root.policy(`key_prefix "secret/" { policy = "deny" }`)
	root.put("/v1/acl/role", `{"Name": "careful", "Policies": [{"ID": "`+narrow+`"}], "ServiceIdentities": [{"ServiceName": "web"}]}`)
	root.do(http.MethodPut, "/v1/acl/role", `{"Name": "Careful"}`).want(http.StatusBadRequest, "already exists")
	app, token := root.holding(root.put("/v1/acl/token", `{"Policies": [{"ID": "`+wide+`"}], "Roles": [{"Name": "careful"}]}`))
	root.put("/v1/kv/secret/a", "1")
	app.put("/v1/kv/open", "1")
	app.put("/v1/agent/service/register", `{"Name": "web"}`)
	app.isDenied(http.MethodPut, "/v1/agent/service/register", `{"Name": "db"}`)
	app.isDenied(http.MethodGet, "/v1/kv/secret/a", nil)
	app.isDenied(http.MethodDelete, "/v1/kv/?recurse", nil)
	app.isDenied(http.MethodGet, "/v1/kv/open?ns=default", nil)
	app.omits("/v1/kv/?keys", "secret")
	app.get("/v1/acl/token/self").want(http.StatusOK, token.SecretID).want(http.StatusOK, `"Name":"careful"`)

	root.do(http.MethodDelete, "/v1/acl/policy/"+narrow, nil).want(http.StatusOK, "true")
	blocked := app.start(fmt.Sprint("/v1/kv/secret/a?index=", app.get("/v1/kv/secret/a").index()))
	root.put("/v1/acl/policy/"+wide, `{"Name": "renamed", "Rules": "key \"open\" { policy = \"read\" }"}`)
	blocked().want(http.StatusForbidden, "")
	root.get("/v1/acl/policy/name/renamed").want(http.StatusOK, wide)
	app.get("/v1/kv/open")
	root.put("/v1/acl/policy/"+wide, `{"Name": "renamed", "Datacenters": ["other"], "Rules": "key \"open\" { policy = \"read\" }"}`)
	app.isDenied(http.MethodGet, "/v1/kv/open", nil)

	root.do(http.MethodDelete, "/v1/acl/token/"+token.AccessorID, nil).want(http.StatusOK, "true")
	app.do(http.MethodGet, "/v1/acl/token/self", nil).want(http.StatusForbidden, "ACL not found")
	brief, _ := root.holding(root.put("/v1/acl/token", `{"ExpirationTTL": "1s"}`))
	wait.For(t, patience, "the token has expired", func() bool { return brief.do(http.MethodGet, "/v1/acl/token/self", nil).status == http.StatusForbidden })
}

func TestACL_RejectsBadInput(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	_, existing := c.holding(c.put("/v1/acl/token", `{}`))
	for _, tt := range []struct{ path, body, want string }{
		{"policy", `{"Name": "a", "Rules": "\nkey \"a\" { policy = \"all\" }"}`, "Failed to parse ACL rules: line 2"},
		{"policy", `{"Name": "a b"}`, "Invalid Policy"},
		{"policy", `{"Name": "global-management"}`, "already exists"},
		{"policy", `{"Name": "a", "Namespace": "other"}`, "must be those of the request"},
		{"policy/00000000-0000-0000-0000-000000000001", `{"Name": "a"}`, "built-in"},
		{"role", `{"Name": "a", "Policies": [{"Name": "none"}]}`, "No such ACL policy"},
		{"token", `{"Rules": "acl = \"write\""}`, "unknown field"},
		{"token", `{"SecretID": "guessable"}`, "not a valid UUID"},
		{"token?import", `{"SecretID": "anonymous"}`, "reserved"},
		{"token", `{"AccessorID": "00000000-0000-0000-0000-000000000002"}`, "reserved"},
		{"token", `{"NodeIdentities": [{"NodeName": "a"}]}`, "missing its datacenter"},
		{"token", `{"TemplatedPolicies": [{"TemplateName": "builtin/other"}]}`, "no templated policy"},
		{"token", `{"AuthMethod": "a"}`, "disallowed"},
		{"token/" + existing.AccessorID, `{"SecretID": "5f0c6c1e-7d0a-4a53-9c1e-0d5f6b1a2c3e"}`, "SecretID is not permitted"},
		{"token/" + existing.AccessorID, `{"ExpirationTTL": "1h"}`, "Cannot change expiration"},
		{"auth-method", `{"Name": "a", "Type": "oidc"}`, "Type should be one of"},
		{"auth-method", `{"Name": "a", "Type": "jwt", "Config": {"BoundAudience": ["a"]}}`, "unknown field"},
		{"auth-method", `{"Name": "a", "Type": "jwt"}`, "exactly one of"},
		{"binding-rule", `{"AuthMethod": "none", "BindType": "role", "BindName": "a"}`, "cannot find auth method"},
	} {
		c.do(http.MethodPut, "/v1/acl/"+tt.path, tt.body).want(http.StatusBadRequest, tt.want)
	}
	newClient(t).do(http.MethodPut, "/v1/acl/token", map[string]string{"SecretID": existing.SecretID}).want(http.StatusConflict, "in use")
	c.do(http.MethodGet, "/v1/acl/policy/name/none", nil).want(http.StatusNotFound, "ACL not found")
	c.get("/v1/acl/token/"+existing.AccessorID).want(http.StatusOK, `\u003chidden\u003e`) // this server has no key
}

func TestACL_NobodyGrantsMoreThanTheyHave(t *testing.T) {
	t.Parallel()
	c := ownServer(t, withKey).newClient(t)
	_, root := c.holding(c.put("/v1/acl/bootstrap", nil))
	deny := c.policy(`key_prefix "app/secret" { policy = "deny" }`)
	wide := c.policy(`acl = "write"` + "\n" + `key_prefix "app/" { policy = "write" }`)
	both := `{"Policies": [{"ID": "` + wide + `"}, {"ID": "` + deny + `"}]}`
	author, own := c.holding(c.put("/v1/acl/token", both))
	for _, request := range [][3]string{
		{http.MethodPut, "policy", `{"Name": "a", "Rules": "key_prefix \"app/\" { policy = \"read\" }"}`},
		{http.MethodPut, "role", `{"Name": "a", "ServiceIdentities": [{"ServiceName": "web"}]}`},
		{http.MethodPut, "token", `{"Policies": [{"Name": "global-management"}]}`},
		{http.MethodPut, "token?import", `{"SecretID": "chosen"}`},
		{http.MethodPut, "token/" + root.AccessorID + "/clone", ""},
		{http.MethodPut, "token/" + own.AccessorID, `{"Policies": [{"ID": "` + wide + `"}]}`},
		{http.MethodPut, "policy/" + deny, `{"Name": "empty"}`},
		{http.MethodDelete, "policy/" + deny, ""},
		{http.MethodPut, "auth-method", `{"Name": "a", "Type": "jwt"}`},
		{http.MethodPut, "binding-rule", `{"AuthMethod": "a", "BindType": "role", "BindName": "a"}`},
	} {
		author.isDenied(request[0], "/v1/acl/"+request[1], request[2])
	}
	c.as("editor").isDenied(http.MethodPut, "/v1/acl/token", `{}`)
	author.policy(`key_prefix "app/open/" { policy = "write" }`)
	_, equal := author.holding(author.put("/v1/acl/token", both))

	author.get("/v1/acl/tokens").want(http.StatusOK, equal.SecretID)
	author.omits("/v1/acl/tokens", root.SecretID)
	author.omits("/v1/acl/token/"+root.AccessorID, root.SecretID)
	c.withRules(`acl = "read"`, `key_prefix "" { policy = "write" }`).omits("/v1/acl/tokens", equal.SecretID)
	c.as("admin").get("/v1/acl/token/"+root.AccessorID).want(http.StatusOK, root.SecretID)
}

func TestACL_RulesWithoutNativeEquivalent(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	a := newLocalAgent(t, c).started()
	reader, writer := c.withRules(`agent "host-1" { policy = "read" }`, `node_prefix "" { policy = "write" }`), c.withRules(`agent_prefix "host" { policy = "write" }`)
	a.with(c.withRules(`node_prefix "" { policy = "write" }`)).isDenied(http.MethodGet, "/v1/agent/self", nil)
	a.with(reader).get("/v1/agent/self")
	a.with(reader).isDenied(http.MethodPut, "/v1/agent/reload", nil)
	a.with(writer).put("/v1/agent/reload", nil)

	registerAgentNode(c, "failed", `"Status": "critical"`)
	reader.isDenied(http.MethodPut, "/v1/agent/force-leave/failed", nil)
	c.withRules(`operator = "write"`, `node "failed" { policy = "write" }`).put("/v1/agent/force-leave/failed", nil)
	c.omits("/v1/catalog/services", "on-failed")

	// An agent with a node identity removes the services of its node when it leaves.
	identity, _ := c.holding(c.put("/v1/acl/token", `{"NodeIdentities": [{"NodeName": "host-2", "Datacenter": "dc1"}]}`))
	b := newLocalAgent(t, c)
	b.settings.Node, b.options.Servers.Token = "host-2", func() (string, error) { return identity.token, nil }
	b.started().with(c.withRules(`service "web" { policy = "write" }`)).put("/v1/agent/service/register", `{"Name": "web"}`)
	c.shows("/v1/catalog/service/web", "host-2")
	c.must(b.stop())
	c.omits("/v1/catalog/services", "web")
}

func TestACL_AnonymousToken(t *testing.T) {
	t.Parallel()
	s := ownServer(t, func(cfg *server.Config) {
		tokens := &authn.Tokens{Policy: func() *rbac.Policy { return cfg.Views.View().Policy() }}
		cfg.Principal = tokens.Or(func(ctx context.Context) (access.Principal, error) {
			return authn.Loopback(func() bool { return !tokens.Policy().Initialized() }, nil)(ctx)
		})
	})
	const anonymous = "/v1/acl/token/00000000-0000-0000-0000-000000000002"
	nobody := &client{testServer: s, t: t}
	s.newClient(t).do(http.MethodPut, anonymous, `{}`).want(http.StatusForbidden, "ACL not found")
	root, _ := nobody.holding(nobody.put("/v1/acl/bootstrap", nil))
	links := `{"Policies": [{"ID": "` + root.policy(`key "open" { policy = "read" }`) + `"}]}`
	root.put(anonymous, links)
	nobody.put("/v1/kv/open", "access control is still off")

	txn := rbac.NewTxn()
	s.views.View().Policy().Initialize(txn)
	_, err := s.region.Propose(t.Context(), record.Op{Type: record.OpTxn, Txn: txn})
	root.must(err)
	wait.For(t, patience, "access control is on", func() bool { return s.views.View().Policy().Initialized() })
	nobody.get("/v1/kv/open")
	nobody.isDenied(http.MethodPut, "/v1/kv/open", "1")
	nobody.header = http.Header{"Host": {"rebound.example"}}
	nobody.do(http.MethodGet, "/v1/kv/open", nil).want(http.StatusForbidden, "host")
	nobody.header = nil
	root.put(anonymous, `{}`)
	nobody.do(http.MethodGet, "/v1/kv/open", nil).want(http.StatusForbidden, "the request has no token")
	if list := root.get("/v1/acl/tokens").body; strings.Count(list, "Anonymous Token") != 1 {
		t.Errorf("the tokens are %s", list)
	}
}

func TestACL_RulesApplyToTheSpellingOfAService(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	app := c.withRules(`node_prefix "" { policy = "write" }`, `service_prefix "web_" { policy = "write" }`)
	register := func(service string) string {
		return `{"Node": "a", "Address": "192.0.2.1", "Service": {` + service + `}}`
	}
	app.put(catalogRegister, register(`"Service": "web_api"`))
	app.isDenied(http.MethodPut, catalogRegister, register(`"Service": "web-shop"`))
	app.isDenied(http.MethodPut, "/v1/agent/service/register", `{"Name": "WEB_ui"}`)
	proxy := `"Service": "web_proxy", "Port": 1, "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": %q}`
	app.isDenied(http.MethodPut, catalogRegister, register(fmt.Sprintf(proxy, "db")))
	app.put(catalogRegister, register(fmt.Sprintf(proxy, "web_api")))

	c.put(catalogRegister, register(`"Service": "web-shop"`))
	c.put("/v1/agent/service/register", `{"Name": "web-shop", "Check": {"TTL": "1h"}}`)
	c.get("/v1/health/service/web-shop") // the response is now cached
	for _, path := range []string{"catalog/services", "health/service/web-shop", "catalog/node/a", "agent/services", "agent/checks"} {
		app.omits("/v1/"+path, "web-shop")
	}
	app.get("/v1/health/service/web_api").want(http.StatusOK, "web_api")
	app.isDenied(http.MethodGet, "/v1/agent/service/web-shop", nil)
	app.isDenied(http.MethodPut, "/v1/agent/check/pass/service:web-shop", nil)
	app.isDenied(http.MethodPut, "/v1/agent/service/deregister/web-shop", nil)
}

func TestACL_RulesOfAnotherDatacenter(t *testing.T) {
	d := newDatacenters(t)
	c := d.here
	c.put("/v1/acl/policy", `{"Name": "here", "Datacenters": ["dc1"], "Rules": "key_prefix \"\" { policy = \"write\" }\nnode_prefix \"\" { policy = \"read\" }"}`)
	c.put("/v1/acl/policy", `{"Name": "there", "Datacenters": ["dc2"], "Rules": "key \"all/denied\" { policy = \"deny\" }"}`)
	c.put("/v1/acl/policy", `{"Name": "all", "Rules": "key_prefix \"all/\" { policy = \"write\" }"}`)
	app, token := c.holding(c.put("/v1/acl/token", `{"Policies": [{"Name": "here"}, {"Name": "there"}, {"Name": "all"}]}`))
	d.there.putResource(&pb.Resource{Value: &pb.Resource_Binding{Binding: &pb.Binding{
		Tenant: "store", Name: "peer", Roles: []string{"editor"},
		Subjects: []*pb.Subject{{Type: &pb.Subject_Region{Region: &pb.RegionSubject{Name: "west", Caller: "shop/consul:" + token.AccessorID}}}},
	}}})
	for dc, want := range map[string]string{"dc1": "", "dc2": "true"} {
		if r := app.get("/v1/catalog/node/a?dc=" + dc); r.header.Get("X-Consul-Results-Filtered-By-ACLs") != want {
			t.Errorf("in %s, the headers are %v", dc, r.header)
		}
	}
	app.put("/v1/kv/all/a?dc=dc2", "1")
	for _, key := range []string{"local", "all/denied"} {
		app.put("/v1/kv/"+key, "1")
		app.isDenied(http.MethodPut, "/v1/kv/"+key+"?dc=dc2", "1")
	}
}
