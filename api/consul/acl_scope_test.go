//go:build integration

package consul_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/metadata"

	pb "supercluster/api/gen/supercluster/v1"
)

const aclSettingsPath = "/v1/internal/acl/settings"

func TestACL_IntentionsOfOneService(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	other := c.createIntention("private", "vault", "deny")
	c.createIntention("db", "backup", "allow")
	c.createIntention("*", "*", "deny")
	team := c.withRules(`service "db" { policy = "write", intentions = "write" }`)
	team.namespace = c.namespace
	const entries, allow = "/v1/config/service-intentions", `{"Action": "allow"}`

	id := team.createIntention("web", "db", "allow")
	team.put("/v1/connect/intentions/"+id, `{"SourceName": "web", "DestinationName": "db", "Action": "deny"}`)
	team.put(exactPath("api", "db"), allow)
	team.wantAllowed("api", "db", true)
	team.do(http.MethodDelete, exactPath("api", "db"), nil).want(http.StatusOK, "true")
	team.wantAllowed("api", "db", false)
	team.get("/v1/connect/intentions").want(http.StatusOK, id).want(http.StatusOK, "backup")
	team.omits("/v1/connect/intentions", "private")
	team.omits(entries, "backup")
	team.do(http.MethodDelete, "/v1/connect/intentions/"+id, nil).want(http.StatusOK, "true")
	team.put("/v1/config", `{"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "a", "Action": "allow"}]}`)
	team.get(entries + "/db")
	team.do(http.MethodDelete, entries+"/db", nil).want(http.StatusOK, "")
	team.wantAllowed("a", "db", false)

	team.namespace = ""
	team.isDenied(http.MethodGet, "/v1/connect/intentions?ns=default", nil)
	before := c.get("/v1/connect/intentions").body
	for _, request := range [][3]string{
		{http.MethodPut, exactPath("db", "backup"), allow},
		{http.MethodPut, exactPath("*", "*"), allow},
		{http.MethodPut, exactPath("web", "DB"), allow},
		{http.MethodDelete, exactPath("none", "vault"), ""},
		{http.MethodGet, exactPath("none", "vault"), ""},
		{http.MethodGet, "/v1/connect/intentions/" + other, ""},
		{http.MethodDelete, "/v1/connect/intentions/" + other, ""},
		{http.MethodGet, "/v1/connect/intentions/match?by=destination&name=vault", ""},
		{http.MethodGet, "/v1/connect/intentions/check?source=db&destination=vault", ""},
		{http.MethodGet, entries + "/vault", ""},
		{http.MethodDelete, entries + "/vault", ""},
		{http.MethodPut, "/v1/config", `{"Kind": "service-intentions", "Name": "vault", "Sources": [{"Name": "db", "Action": "allow"}]}`},
	} {
		team.isDenied(request[0], request[1], request[2])
	}
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+team.token)
	list := &pb.ListResourcesRequest{Kind: "intention", Tenant: c.tenant, Namespace: c.namespace}
	_, err := pb.NewResourceServiceClient(c.conn).ListResources(ctx, list)
	if err == nil || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("the native API lists the intentions: %v", err)
	}

	// A rule for another spelling reaches neither a registered service nor the intentions that exist.
	c.put(catalogRegister, `{"Node": "a", "Address": "192.0.2.1", "Service": {"Service": "web-api"}}`)
	alike := c.withRules(`service "web_api" { policy = "read", intentions = "write" }`,
		`service "Vault" { policy = "read", intentions = "write" }`)
	alike.isDenied(http.MethodPut, exactPath("a", "web_api"), allow)
	alike.isDenied(http.MethodPut, exactPath("a", "Vault"), allow)
	c.withRules(`service_prefix "" { policy = "read", intentions = "write" } service "new" { policy = "deny" }`).
		isDenied(http.MethodPut, exactPath("a", "NEW"), allow)
	if after := c.get("/v1/connect/intentions").body; after != before {
		t.Errorf("denied calls changed\n%s\nto\n%s", before, after)
	}

	const authorize, call = "/v1/agent/connect/authorize", `{"Target": %q, "ClientCertURI": "spiffe://x.consul/ns/default/dc/dc1/svc/web"}`
	proxy := c.withRules(`service "db" { policy = "write" } service "vault" { policy = "read" }`)
	proxy.do(http.MethodPost, authorize, fmt.Sprintf(call, "db")).want(http.StatusOK, "Authorized")
	proxy.isDenied(http.MethodPost, authorize, fmt.Sprintf(call, "vault"))
	proxy.isDenied(http.MethodPut, exactPath("web", "db"), allow)

	// Reading all intentions does not replace the permission on the service.
	const check = "/v1/connect/intentions/check?source=web&destination=db"
	reader := c.withRules(`service_prefix "" { policy = "read" } key_prefix "x" { policy = "read", intentions = "deny" }`)
	reader.get(check)
	reader.isDenied(http.MethodPost, authorize, fmt.Sprintf(call, "db"))
	c.withRules(`service_prefix "" { policy = "deny", intentions = "read" }`).isDenied(http.MethodGet, check, "")
	c.withRules(`service_prefix "" { policy = "write" }`).
		do(http.MethodPost, authorize, fmt.Sprintf(call, "db")).want(http.StatusOK, "Authorized")
}

func TestACL_IntentionRulesRequireTheirAuthorToHaveThem(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	const policy = `{"Name": "team", "Rules": "service \"db\" { policy = \"read\", intentions = \"write\" }"}`
	role := func(kinds ...string) *client {
		name := fmt.Sprint("role-", names.Add(1))
		rules := []*pb.RoleRule{{Verbs: []string{"*"}, Kinds: kinds}}
		c.putResource(&pb.Resource{Value: &pb.Resource_Role{Role: &pb.Role{Tenant: c.tenant, Name: name, Rules: rules}}})
		return c.as(name)
	}
	role("consul-acl", "instance").isDenied(http.MethodPut, "/v1/acl/policy", policy)
	const implied = `{"Name": "reads", "Rules": "service \"db\" { policy = \"write\" }"}`
	role("consul-acl", "instance").isDenied(http.MethodPut, "/v1/acl/policy", implied)
	role("consul-acl", "instance", "intention").put("/v1/acl/policy", implied)
	role("consul-acl", "instance").isDenied(http.MethodPut, exactPath("web", "db"), `{"Action": "allow"}`)
	c.withRules(`acl = "write" service_prefix "" { policy = "write" }`).isDenied(http.MethodPut, "/v1/acl/policy", policy)
	role("consul-acl", "instance", "intention").put("/v1/acl/policy", policy)
}

func TestACL_ReadsThatNeedNoRule(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	seedPermissions(c)
	none, _ := c.holding(c.put("/v1/acl/token", `{}`))
	for _, path := range strings.Fields(`catalog/nodes catalog/services catalog/service/web catalog/node/host health/state/any
		health/service/web session/list event/list query connect/intentions config/service-intentions agent/services agent/checks
		agent/members kv/?keys`) {
		none.omits("/v1/"+path, "private")
		c.withRules(`agent "a" { policy = "read" }`).omits("/v1/"+path, "web")
		if path != "agent/members" {
			none.do(http.MethodGet, "/v1/"+strings.TrimSuffix(path, "?keys")+"?keys&ns=default", nil).want(http.StatusForbidden, "")
		}
	}
	none.get("/v1/catalog/datacenters").want(http.StatusOK, "dc1")
	none.get("/v1/coordinate/datacenters")
	none.isDenied(http.MethodGet, "/v1/kv/private", nil)

	// Only its ID leads to a query without a name.
	var session, query struct{ ID string }
	c.put("/v1/session/create", nil).into(&session)
	definition := `{"Session": "` + session.ID + `", "Service": {"Service": "web"}}`
	none.isDenied(http.MethodPost, "/v1/query", definition)
	reader := c.withRules(`service "web" { policy = "read" }`)
	reader.isDenied(http.MethodPost, "/v1/query", `{"Name": "a", "Service": {"Service": "web"}}`)
	reader.do(http.MethodPost, "/v1/query", definition).want(http.StatusOK, "").into(&query)
	reader.omits("/v1/query", query.ID)
	reader.get("/v1/query/" + query.ID)
	reader.do(http.MethodDelete, "/v1/query/"+query.ID, nil).want(http.StatusOK, "")
	reader.do(http.MethodGet, "/v1/query/"+query.ID+"/execute", nil).want(http.StatusNotFound, "")
}

func TestACL_KeyListPolicy(t *testing.T) {
	t.Parallel()
	c := newClient(t)
	for _, key := range []string{"app/a", "app/read/b", "app/hidden/c"} {
		c.put("/v1/kv/"+key, "1")
	}
	reader := c.withRules(`key_prefix "app/" { policy = "read" }`)
	lister := c.withRules(`key_prefix "app/" { policy = "list" } key_prefix "app/read/" { policy = "read" }`,
		`key_prefix "app/hidden/" { policy = "deny" }`)
	blocked := reader.start(fmt.Sprint("/v1/kv/app/?keys&index=", reader.get("/v1/kv/app/?keys").index()))
	c.withRules(`acl = "write"`).isDenied(http.MethodPut, aclSettingsPath, `{"EnableKeyListPolicy": true}`)
	c.put(aclSettingsPath, `{"EnableKeyListPolicy": true}`)
	c.put("/v1/kv/app/a", "2")
	blocked().want(http.StatusForbidden, "")
	reader.get("/v1/kv/app/a")
	reader.isDenied(http.MethodGet, "/v1/kv/app/?keys", nil)
	reader.isDenied(http.MethodGet, "/v1/kv/app/?recurse", nil)
	reader.do(http.MethodPut, "/v1/txn", `[{"KV": {"Verb": "get-tree", "Key": "app/"}}]`).want(http.StatusConflict, "ermission denied")
	lister.get("/v1/kv/app/?keys").want(http.StatusOK, `["app/a","app/read/b"]`)
	lister.isDenied(http.MethodGet, "/v1/kv/app/read/?keys", nil)
	c.put(aclSettingsPath, `{"EnableKeyListPolicy": false}`)
	reader.get("/v1/kv/app/?keys")
}

func TestACL_LocalTokensStayInTheirRegion(t *testing.T) {
	c := newDatacenters(t).here
	links := `"Policies": [{"ID": "` + c.policy(`node_prefix "" { policy = "read" }`) + `"}]`
	local, _ := c.holding(c.put("/v1/acl/token", `{"Local": true, `+links+`}`))
	global, _ := c.holding(c.put("/v1/acl/token", `{`+links+`}`))
	hides := func(as *client, dc string) bool {
		return as.get("/v1/catalog/node/a?dc="+dc).header.Get("X-Consul-Results-Filtered-By-ACLs") != ""
	}
	if hides(local, "dc2") {
		t.Error("Local has an effect without the setting")
	}
	c.put(aclSettingsPath, `{"EnforceLocalTokens": true}`)
	if !hides(local, "dc2") || hides(local, "dc1") || hides(global, "dc2") {
		t.Error("only the local token should be limited, and only in dc2")
	}
}

func TestACL_DeletionsEndAccess(t *testing.T) {
	t.Parallel()
	c := ownServer(t).newClient(t) // failed logins have a rate limit
	signer := newSigner(c)
	key, err := x509.MarshalPKIXPublicKey(signer.key.Public())
	c.must(err)
	method := map[string]any{"Name": "jobs", "Type": "jwt", "Config": map[string]any{
		"JWTValidationPubKeys": []string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: key}))},
		"JWTSupportedAlgs":     []string{"ES256"}, "BoundAudiences": []string{"consul.io"},
	}}
	c.put("/v1/kv/a", "1")
	for _, kind := range []string{"policy", "role", "token", "logout", "binding-rule", "auth-method"} {
		var role, rule struct{ ID string }
		policy := c.policy(`key "a" { policy = "read" }`)
		c.put("/v1/acl/auth-method", method)
		c.put("/v1/acl/role", `{"Name": "`+kind+`", "Policies": [{"ID": "`+policy+`"}]}`).into(&role)
		c.put("/v1/acl/binding-rule", `{"AuthMethod": "jobs", "BindType": "role", "BindName": "`+kind+`"}`).into(&rule)
		app, token := c.holding(c.login("jobs", signer.sign(nil)))
		blocked := app.start(fmt.Sprint("/v1/kv/a?index=", app.get("/v1/kv/a").index()))
		id := map[string]string{"policy": policy, "role": role.ID, "token": token.AccessorID, "binding-rule": rule.ID, "auth-method": "jobs"}
		if kind == "logout" {
			app.do(http.MethodPost, "/v1/acl/logout", nil).want(http.StatusOK, "true")
		} else {
			c.do(http.MethodDelete, "/v1/acl/"+kind+"/"+id[kind], nil).want(http.StatusOK, "true")
		}
		if kind == "binding-rule" { // as in Consul, the tokens of earlier logins stay
			c.login("jobs", signer.sign(nil)).want(http.StatusForbidden, "no binding rule")
			c.put("/v1/kv/a", "2")
			blocked().want(http.StatusOK, "")
		} else {
			blocked().want(http.StatusForbidden, "")
			app.do(http.MethodGet, "/v1/kv/a", nil).want(http.StatusForbidden, "")
		}
		c.do(http.MethodDelete, "/v1/acl/auth-method/jobs", nil)
	}
}
