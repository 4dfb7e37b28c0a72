//go:build integration

package server

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
	"supercluster/test/testutil/testio"
)

// step is a call in the shop and what must come of it.
type step struct {
	caller, method, request string
	// want is "ok" or an error kind. The response must contain has, and must not contain lacks.
	want, has, lacks string
}

func (w *world) steps(t *testing.T, all ...step) {
	t.Helper()
	for _, s := range all {
		c := w.callOf(t, sample{method: s.method, request: s.request})
		c.route = "" // a write must run only once
		o := w.call(t, c, s.caller, shop)[0]
		if o.kind != strings.TrimPrefix(s.want, "ok") || !strings.Contains(o.text, s.has) || s.lacks != "" && strings.Contains(o.text, s.lacks) {
			t.Errorf("%s %s as %s: %q\nwant %s with %q and without %q", s.method, s.request, s.caller, o.text, s.want, s.has, s.lacks)
		}
	}
}

// withRules creates a caller of the shop whose role has some rules.
func (w *world) withRules(t *testing.T, name, rules string) {
	t.Helper()
	w.write(t, fmt.Sprintf(`{"role":{"tenant":"shop","name":%q,"rules":[%s]}}`, name, rules))
	w.grant(t, name, shop, name, "")
}

func TestPermissions(t *testing.T) {
	w := newWorld(t)
	t.Run("lists show the caller's own", w.listsShowOwn)
	t.Run("small roles", w.smallRoles)
	t.Run("lists of allowed names", w.allowedNames)
	t.Run("tenant-wide policies", w.tenantWidePolicies)
	t.Run("shared gateways", w.sharedGateways)
	t.Run("check output", w.checkOutput)
	t.Run("discovery", w.discovery)
	t.Run("frontends", w.frontends)
	t.Run("request IDs", w.requestIDs)
	t.Run("certificates with a scope", w.scopedCertificates)
	t.Run("edited page tokens", w.editedPageTokens)
}

func (w *world) listsShowOwn(t *testing.T) {
	w.withRules(t, "unbound", `{"verbs":["get"],"kinds":["config"]}`)
	w.steps(t,
		step{"publisher", "TenantService/ListTenants", `{"page_size":1}`, "ok", shop, "default"},
		step{"root", "TenantService/ListTenants", `{}`, "ok", rivalMarker, ""},
		step{"publisher", "TenantService/ListNamespaces", `{"tenant":"shop"}`, "ok", "prod", ""},
		step{"namespace", "TenantService/ListNamespaces", `{"tenant":"shop"}`, "ok", "default", "prod"},
		step{"reader", "ProxyService/ListProxies", `{}`, "ok", shopMarker, rivalMarker},
		step{"reader", "ProxyService/GetProxy", `{"id":"topaz"}`, "not-found", "no connected proxy", ""},
		step{"rival", "ProxyService/ListTraffic", `{"limit":1}`, "ok", rivalMarker, shopMarker},
		step{"namespace", "ProxyService/ListTraffic", `{"namespace":"default"}`, "ok", shopMarker, rivalMarker},
		step{"reader", "FirewallService/ListFirewallEvents", `{"limit":1}`, "ok", shopMarker, rivalMarker},
		step{"rival", "FirewallService/ListFirewallEvents", `{"limit":1}`, "ok", rivalMarker, shopMarker},
		step{"namespace", "FirewallService/ListFirewallEvents", `{}`, "ok", shopMarker, rivalMarker},
		step{"namespace", "FederationService/ListPlacements", `{}`, "ok", shopMarker, rivalMarker},
		step{"reader", "ClusterService/GetStatus", `{}`, "ok", "dc1", "no space"},
		step{"root", "ClusterService/GetStatus", `{}`, "ok", "no space", ""},
		step{"admin", "ResourceService/DeleteResource", `{"tenant":"shop","kind":"binding","name":"unbound"}`, "ok", "", ""},
		step{"unbound", "TenantService/ListTenants", `{}`, "denied", "missing permission: list tenant", ""},
		step{"unbound", "ClusterService/GetStatus", `{}`, "denied", "missing permission: get cluster", ""},
	)
}

func (w *world) smallRoles(t *testing.T) {
	w.withRules(t, "putter", `{"verbs":["put"],"kinds":["route","config"]}`)
	w.withRules(t, "creator", `{"verbs":["create"],"kinds":["config","namespace"]}`)
	w.withRules(t, "deleter", `{"verbs":["delete"],"kinds":["config"]}`)
	w.withRules(t, "watcher", `{"verbs":["watch"],"kinds":["config"]}`)
	w.withRules(t, "exact", `{"verbs":["list","put","watch"],"kinds":["config","instance"],"names":["db/password","web/192.0.2.2-80"]}`)
	w.write(t, `{"role":{"tenant":"*","name":"one-placement","rules":[{"verbs":["delete"],"kinds":["placement"],"names":["web"]}]}}`)
	w.grant(t, "one-placement", access.AllTenants, "one-placement", "")
	w.write(t, `{"role":{"tenant":"*","name":"inviter","rules":[{"verbs":["create"],"kinds":["region"]}]}}`)
	w.grant(t, "inviter", access.AllTenants, "inviter", "")
	w.steps(t,
		step{"inviter", "FederationService/CreateInvitation", `{}`, "ok", "", ""},
		step{"inviter", "FederationService/CreateInvitation", `{"replace_keys":"dc2"}`, "denied", `delete region "dc2"`, ""},
		step{"inviter", "FederationService/InviteMember", `{"tenants":["shop"]}`, "denied", "admin tenant", ""},
		step{"inviter", "FederationService/JoinFederation", `{"invitation":{"region":"dc2"}}`, "denied", "admin tenant", ""},
		step{"inviter", "FederationService/AcceptInvitation", `{"invitation":{"region":"dc2"},"replace_keys":"dc2"}`, "denied", `delete region "dc2"`, ""},
	)
	const route = `{"documents":[{"resource":{"route":{` + webRoute + `,"service":"web"}}}]}`
	w.steps(t,
		step{"putter", "ResourceService/CheckResources", route, "ok", "", "denied"},
		step{"putter", "ResourceService/ApplyResources", route, "ok", "", ""},
		step{"reader", "ResourceService/CheckResources", route, "ok", `missing permission: put route "web-new"`, ""},
		step{"reader", "ResourceService/DeleteResource", `{` + inTenant + `,"kind":"route","name":"web"}`, "denied", `delete route "web" in tenant "shop"`, ""},
		step{"putter", "ConfigService/RollbackConfig", `{` + webLimits + `,"to_revision":2}`, "denied", `get config "web/limits"`, ""},
		// The second write reuses the ID, and must not return what is stored under its name.
		step{"putter", "RegistryService/PutRoute", `{"route":{` + webRoute + `,"service":"web"},"options":{"request_id":"same"}}`, "ok", "", ""},
		step{
			"putter", "RegistryService/PutRoute",
			`{"route":{` + inTenant + `,"name":"web","hosts":["a.example"],"service":"web"},"options":{"request_id":"same"}}`,
			"conflict", "request ID", shopMarker,
		},
		step{"creator", "ConfigService/PutConfig", `{"config":{` + inTenant + `,"name":"once"},"create_only":true}`, "ok", "", ""},
		step{"creator", "ConfigService/PutConfig", `{"config":{` + inTenant + `,"name":"once"}}`, "denied", `put config "once"`, ""},
		step{"creator", "TenantService/CreateNamespace", `{"namespace":{` + inTenant + `,"name":"test"}}`, "ok", "", ""},
		step{"deleter", "ConfigService/Txn", `{` + inTenant + `,"then":[{"delete":{"name":"once"}}]}`, "ok", "", ""},
		step{"watcher", "WatchService/Watch", `{` + inTenant + `,"kind":"KIND_CONFIG","from_revision":1}`, "ok", "web/limits", ""},
		step{"watcher", "WatchService/Watch", `{` + inTenant + `,"from_revision":1}`, "denied", "watch service", ""},
		step{"exact", "ConfigService/ListConfigHistory", `{` + inTenant + `,"name":"db/password"}`, "ok", "db/password", ""},
		step{"exact", "ConfigService/ListConfigs", `{` + inTenant + `,"prefix":"db/password"}`, "denied", `list config "db/password*"`, ""},
		step{"exact", "WatchService/Watch", `{` + inTenant + `,"kind":"KIND_CONFIG","prefix":"db/password"}`, "denied", `watch config "db/password*"`, ""},
		step{"one-placement", "AdoptionService/DiscardSuperseded", `{` + inTenant + `,"prefix":"web"}`, "denied", `delete placement "web*"`, ""},
		step{"exact", "RegistryService/RegisterInstance", `{"instance":{` + webInstance + `}}`, "ok", "web", ""},
		step{"prefix", "ConfigService/ListConfigs", `{` + inTenant + `}`, "denied", `allowed prefixes: "web-", "web/"`, ""},
	)
}

func (w *world) allowedNames(t *testing.T) {
	w.withRules(t, "some", `{"verbs":["list"],"kinds":["service","token","webhook","discovery","limit"],"names":["own-*","some"]}`)
	w.write(t, `{"service":{"tenant":"shop","name":"own-api"}}`)
	for method, names := range map[string]struct{ allowed, hidden string }{
		"RegistryService/ListServices": {"own-api", "web"},
		"RBACService/ListTokens":       {"some", "publisher"}, // a random token ID can contain a short name
		"RolloutService/ListRollouts":  {"", "web"},
	} {
		w.steps(t,
			step{"some", method, `{"tenant":"shop"}`, "denied", "", ""},
			step{"some", method, `{"tenant":"shop","allowed_only":true}`, "ok", names.allowed, names.hidden},
		)
	}
	w.steps(t, step{"root", "RBACService/ListTokens", `{"tenant":"shop"}`, "ok", "publisher", ""})
	for _, method := range []string{
		"RegistryService/ListServices", "RBACService/ListTokens", "RolloutService/ListRollouts",
		"WebhookService/ListWebhookStatus", "DiscoveryProviderService/ListDiscoveryStatus",
	} {
		w.steps(t, step{"some", method, `{"tenant":"default","allowed_only":true}`, "denied", "", ""})
	}
	const check = `{"checks":[{"tenant":%q,"verb":%q,"kind":"service"}]}`
	w.steps(t,
		step{"some", "RBACService/ListTokens", `{"tenant":"*","allowed_only":true}`, "denied", "", ""},
		step{"some", "RBACService/BatchCheckAccess", fmt.Sprintf(check, shop, "list"), "ok", "own-", ""},
		step{"some", "RBACService/BatchCheckAccess", fmt.Sprintf(check, shop, "put"), "ok", "", "own-"},
		step{"some", "RBACService/BatchCheckAccess", fmt.Sprintf(check, "default", "list"), "ok", "", "own-"},
	)
}

// A policy for the whole tenant is stored in the namespace `default`, but its editors may not touch it.
func (w *world) tenantWidePolicies(t *testing.T) {
	const (
		denial  = `in the whole tenant "shop"`
		wide    = `{"limit":{` + inTenant + `,"name":"new","target":{"kind":"TARGET_KIND_TENANT"},"rates":[{"requests":1,"per":"1s"}]`
		narrow  = `{"resilience":{` + webPolicy + `,"name":"web-all","target":{"kind":"TARGET_KIND_NAMESPACE"}}}`
		stored  = inTenant + `,"kind":"resilience","name":"web-all"`
		rolling = inTenant + `,"kind":"limit","name":"new"`
	)
	revision := w.views.View().WrittenAt(registry.RefTo(record.KindResilience, shop, "", "web-all"))
	w.steps(t,
		step{"namespace", "ResourceService/PutResource", `{"resource":` + wide + `}}}`, "denied", denial, ""},
		step{"namespace", "ResourceService/PutResource", `{"resource":` + narrow + `}`, "denied", denial, ""},
		step{"namespace", "ResourceService/ApplyResources", `{"documents":[{"resource":` + narrow + `}]}`, "denied", denial, ""},
		step{"namespace", "ResourceService/CheckResources", `{"documents":[{"resource":` + narrow + `}]}`, "ok", denial, ""},
		step{"namespace", "ResourceService/DeleteResource", `{` + stored + `}`, "denied", denial, ""},
		step{"admin", "ResourceService/PutResource", `{"resource":` + wide + `,"rollout":{}}}}`, "ok", "", ""},
		step{"namespace", "RolloutService/ControlRollout", `{` + rolling + `,"action":"ROLLOUT_ACTION_PROMOTE"}`, "denied", denial, ""},
		step{"namespace", "ResourceService/DeleteResource", `{` + rolling + `}`, "denied", denial, ""},
		step{"admin", "ResourceService/PutResource", `{"resource":` + narrow + `}`, "ok", "", ""},
		step{"namespace", "ResourceService/PutResource", `{"resource":` + narrow + `}`, "ok", "", ""},
		step{"namespace", "ResourceService/ApplyResources", `{"documents":[{"resource":` + narrow + `}]}`, "ok", "", ""},
		step{"namespace", "ResourceService/RollbackResource", fmt.Sprintf(`{%s,"to_revision":%d}`, stored, revision), "denied", denial, ""},
		step{"namespace", "ResourceService/DeleteResource", `{` + stored + `}`, "ok", "", ""},
		step{"namespace", "ResourceService/DeleteResource", `{` + stored + `}`, "not-found", "", ""},
	)

	// The policy appears between the decision and the commit.
	editor := &core.Caller{Principal: access.Principal{Role: access.RoleOperator, Tenant: shop, Namespace: "default"}}
	ref := registry.RefTo(record.KindResilience, shop, "", "late")
	op, err := core.Replacing(editor, access.VerbDelete, func(v *registry.View) (record.Op, error) {
		return registry.DeleteResourceOp(v, ref, 0, registry.Write{})
	}, ref)(w.views.View())
	if err != nil {
		t.Fatal(err)
	}
	w.write(t, `{"resilience":{"tenant":"shop","name":"late","target":{"kind":"TARGET_KIND_TENANT"},"timeouts":{"total":"9s"}}}`)
	if _, err := w.core.Writes.Propose(t.Context(), op); !fault.Is(err, fault.Exists) || !w.views.View().IsForTenant(ref) {
		t.Errorf("a delete that was authorized before the policy existed: %v", err)
	}
}

func (w *world) sharedGateways(t *testing.T) {
	const (
		route   = `{"route":{` + webRoute + `,"service":"web"}}`
		status  = `{` + inTenant + `,"kind":"route","name":"web"}`
		request = `{"tenant":"rival","gateway":"topaz","host":"web.example"}`
	)
	w.write(t, `{"gateway":{"tenant":"rival","name":"spare","proxies":["*"],"listeners":[{"name":"http","port":80}],"serves":[{"tenant":"ghost","hosts":["a.example"]}]}}`)
	w.steps(t,
		step{"admin", "RegistryService/PutRoute", route, "ok", "a shared gateway does not serve this route", rival},
		step{"root", "RegistryService/PutRoute", route, "ok", `gateway "topaz" of tenant "rival" does not serve`, ""},
		step{"admin", "ProxyService/ListTrafficStatus", status, "ok", "rejected by " + shopMarker, rivalMarker},
		step{"root", "ProxyService/ListTrafficStatus", status, "ok", rivalMarker, ""},
		step{"root", "ProxyService/PreviewTraffic", `{"resources":[` + route + `]}`, "ok", rivalMarker, ""},
		step{"rival", "RegistryService/ExplainRoute", request, "ok", "belongs to another tenant", shop},
		step{"root", "RegistryService/ExplainRoute", request, "ok", shop, ""},
		step{"rival", "ProxyService/ListTrafficStatus", `{"tenant":"rival","kind":"gateway"}`, "ok", "spare", "has no namespace"},
		step{"root", "ProxyService/ListTrafficStatus", `{"tenant":"rival","kind":"gateway"}`, "ok", "has no namespace", ""},
	)
}

// No provider runs on this server, so nothing connects to these addresses.
func (w *world) discovery(t *testing.T) {
	const method, resource = "ResourceService/PutResource", `{"verbs":["put","delete"],"kinds":["discovery"]}`
	const remove, stored = "ResourceService/DeleteResource", `{` + inTenant + `,"kind":"discovery","name":"src"}`
	source := func(fields string) string {
		return `{"resource":{"discovery":{` + inTenant + `,"name":"src",` + fields + `}}}`
	}
	consul := func(fields string) string {
		return source(`"service_prefix":"old-","consul":{"address":"http://consul.invalid"` + fields + `}`)
	}
	w.withRules(t, "only-discovery", resource)
	w.withRules(t, "importer", resource+`,{"verbs":["put","delete"],"kinds":["instance"],"names":["old-*"]}`)
	w.steps(t,
		step{"only-discovery", method, consul(""), "denied", "put instance", ""},
		step{"importer", method, consul(""), "ok", "", ""},
		step{"importer", method, source(`"consul":{"address":"http://consul.invalid"}`), "denied", "put instance", ""},
		step{"importer", method, consul(`,"token_secret":"acl#token"`), "denied", "reveal secret", ""},
		step{"importer", method, consul(`,"register":["web"]`), "denied", "list instance", ""},
		step{"only-discovery", "DiscoveryProviderService/ConfirmDiscoveryRemovals", `{` + inTenant + `,"name":"src"}`, "denied", "delete instance", ""},
		step{"only-discovery", remove, stored, "denied", "delete instance", ""},
		step{"importer", remove, stored, "ok", "", ""},
		step{"admin", method, source(`"consul":{"address":"http://consul.invalid"}`), "ok", "", ""},
		step{"importer", remove, stored, "denied", "delete instance", ""},
		step{"importer", method, consul(""), "denied", "delete instance", ""},
		step{"admin", method, source(`"consul":{"address":"http://localhost:8500"}`), "denied", "loopback", ""},
		step{"admin", method, source(`"kubernetes":{"in_cluster":true}`), "denied", "put discovery", ""},
		step{"root", method, source(`"kubernetes":{"in_cluster":true}`), "ok", "", ""},
	)
}

func (w *world) checkOutput(t *testing.T) {
	const output, service = "500: stack trace", `{` + inTenant + `,"service":"db"}`
	w.withRules(t, "no-instances", `{"verbs":["get","list"],"kinds":["service","route"]}`)
	w.steps(t,
		step{"admin", "RegistryService/RegisterInstance", `{"instance":{` + inTenant + `,"service":"db","id":"a","address":"192.0.2.3","port":80,"checks":[{"id":"c","type":"CHECK_TYPE_TCP"}]}}`, "ok", "", ""},
		step{"admin", "RegistryService/RegisterInstance", `{"instance":{` + inTenant + `,"service":"db","id":"b","address":"192.0.2.4","port":80}}`, "ok", "", ""},
	)
	instance, _ := w.views.View().Instance(registry.ServiceOf(shop, "", "db").Instance("a"))
	op, err := registry.CheckStatusOp(instance, &pb.CheckStatus{CheckId: "c", Health: pb.Health_HEALTH_CRITICAL, Output: output}, registry.Write{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.region.Propose(t.Context(), op); err != nil {
		t.Fatal(err)
	}
	w.steps(t,
		step{"reader", "RegistryService/GetService", `{` + inTenant + `,"name":"db"}`, "ok", output, ""},
		step{"no-instances", "RegistryService/GetService", `{` + inTenant + `,"name":"db"}`, "ok", "192.0.2.3", output},
		step{"reader", "RegistryService/Lookup", service, "ok", output, ""},
		step{"no-instances", "RegistryService/Lookup", service, "ok", "192.0.2.3", output},
		step{"reader", "RegistryService/Explain", service, "ok", output, ""},
		step{"no-instances", "RegistryService/Explain", service, "ok", "192.0.2.3", output},
	)
}

// Two tenants can use the same request ID, and a retry within one of them is still recognized.
func (w *world) requestIDs(t *testing.T) {
	for _, tt := range []struct {
		caller, tenant string
		duplicate      bool
	}{{"admin", shop, false}, {"rival", rival, false}, {"rival", rival, true}} {
		role := &pb.Role{Tenant: tt.tenant, Name: "deployer", Rules: []*pb.RoleRule{{Verbs: []string{"get"}, Kinds: []string{"config"}}}}
		resp, err := pb.NewResourceServiceClient(w.conn).PutResource(w.as(t.Context(), tt.caller), &pb.PutResourceRequest{
			Resource: registry.ResourceOf(record.KindRole, role), Options: &pb.WriteOptions{RequestId: "deploy-1"},
		})
		if err != nil || resp.GetHeader().GetDuplicate() != tt.duplicate {
			t.Errorf("in tenant %s: %v, %v, want duplicate %v", tt.tenant, resp.GetHeader(), err, tt.duplicate)
		}
	}
}

// An entry of `proxies` or `authenticators` that names a namespace works there, and only there.
func (w *world) scopedCertificates(t *testing.T) {
	as := func(role access.Role, namespace string) context.Context {
		p := access.Principal{Name: "edge", Role: role, Tenant: shop, Namespace: namespace}
		return core.WithCall(t.Context(), &core.Call{Caller: &core.Caller{Principal: p}})
	}
	if _, err := handlers[pb.ProxyServiceServer](w.Server).MakeBootstrap(as(access.RoleProxy, "prod"), &pb.MakeBootstrapRequest{}); fault.Is(err, fault.Denied) {
		t.Errorf("the bootstrap of a proxy: %v", err)
	}
	for namespace, denied := range map[string]bool{"": false, "default": false, "prod": true} {
		_, err := handlers[pb.RegistryServiceServer](w.Server).RegisterInstance(as(access.RoleAuthenticator, namespace), &pb.RegisterInstanceRequest{
			Instance: &pb.Instance{Tenant: shop, Service: access.AuthService, Address: "192.0.2.9", Port: 80},
		})
		if denied && !fault.Is(err, fault.Denied) || !denied && err != nil {
			t.Errorf("an authenticator of namespace %q: %v", namespace, err)
		}
	}
}

// The errors about homes must not reveal that a tenant exists.
func TestPermissions_ComeBeforeHomes(t *testing.T) {
	h := newHarness(t, func(c *Config) {
		c.Principal = as(access.RoleProxy)
		c.Homes = &exchange{self: "dc1", ids: map[string][16]byte{"dc1": {1}, "dc2": {2}}}
	})
	bound := access.Principal{Name: "ann", Role: access.RoleOperator, Tenant: shop}
	for _, tenant := range []string{"default", ghost} {
		_, err := h.core.Forwards.Elsewhere(t.Context(), core.Call{
			Caller:  &core.Caller{Principal: bound},
			Request: &pb.ListConfigsRequest{Tenant: tenant, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}},
		})
		if !fault.Is(err, fault.Denied) {
			t.Errorf("a prefix with two homes in tenant %s: %v", tenant, err)
		}
	}
}

// The reference has a table row for every method, which names the verb and the kind of its row.
func TestPermissions_AreDocumented(t *testing.T) {
	page := testio.ReadFile(t, "../../docs/reference/permissions.md")
	s := withADS(t)
	for _, r := range append(s.declaredRows(), s.etcdRows()...) {
		service, _, _ := strings.Cut(r.fullName[strings.LastIndexByte(r.fullName, '.')+1:], "/")
		line := regexp.MustCompile(`(?m)^\| ` + service + ` \|[^|]*\x60` + r.Name + `\x60[^|]*\|(.*)$`).FindSubmatch(page)
		want := "`" + string(r.Verb) + " KIND"
		switch {
		case r.Public:
			want = "Nothing"
		case r.Kind == access.KindSelf:
			want = "Any credential"
		case r.Kind != nil:
			want = "`" + string(r.Verb) + " " + r.Kind.Name()
		}
		if line == nil || !strings.Contains(string(line[1]), want) {
			t.Errorf("docs/reference/permissions.md needs a row for %s that says %s", r.fullName, want)
		}
	}
}

// A page token is not signed, so a client can replace the name in it.
func (w *world) editedPageTokens(t *testing.T) {
	w.withRules(t, "pager", `{"verbs":["list"],"kinds":["config"],"names":["z/*"]}`)
	for _, name := range []string{"z/1", "z/2"} {
		w.write(t, fmt.Sprintf(`{"config":{"tenant":"shop","name":%q}}`, name))
	}
	for _, list := range [][3]string{
		{"pager", "ConfigService/ListConfigs", `"prefix":"z/"`},
		{"pager", "ResourceService/ListResources", `"kind":"config","prefix":"z/"`},
		{"admin", "ResourceService/ListResources", `"kind":"binding"`},
	} {
		request := `{"tenant":"shop","page_size":1,` + list[2]
		c := w.callOf(t, sample{method: list[1], request: request + "}"})
		outcomes := w.call(t, c, list[0], shop)
		found := regexp.MustCompile(`"next_page_token": *"([^"]+)"`).FindStringSubmatch(outcomes[len(outcomes)-1].text)
		if found == nil {
			t.Fatalf("%v has no second page: %v", list, outcomes)
		}
		raw, _ := base64.RawURLEncoding.DecodeString(found[1])
		edited := base64.RawURLEncoding.EncodeToString(append(raw[:core.PageTokenHeader], '!'))
		w.steps(t,
			step{list[0], list[1], request + `,"page_token":"` + found[1] + `"}`, "ok", "", ""},
			step{list[0], list[1], request + `,"page_token":"` + edited + `"}`, "invalid", "does not belong to this list", ""})
	}
}

func (w *world) frontends(t *testing.T) {
	const (
		denial   = `in the whole tenant "shop"`
		resource = `"resource":{"frontend":{` + inTenant + `,"name":"front","service":"web","addresses":["10.96.0.1"],"ports":[{"port":80}]}}`
		stored   = inTenant + `,"kind":"frontend","name":"front"`
	)
	w.grant(t, "front", shop, access.ServicePrefix+"front", "") // in all namespaces, with the frontend's name
	w.steps(t,
		step{"service", "ResourceService/PutResource", `{` + resource + `}`, "denied", "put frontend", ""},
		step{"front", "ResourceService/PutResource", `{` + resource + `}`, "denied", "put frontend", ""},
		step{"front", "ResourceService/PutResource", `{` + resource + `,"create_only":true}`, "denied", "frontend", ""},
		step{"front", "ResourceService/DeleteResource", `{` + stored + `}`, "denied", "delete frontend", ""},
		step{"namespace", "ResourceService/PutResource", `{` + resource + `}`, "denied", denial, ""},
		step{"namespace", "ResourceService/PutResource", `{` + resource + `,"create_only":true}`, "denied", denial, ""},
		step{"namespace", "ResourceService/ApplyResources", `{"documents":[{` + resource + `}]}`, "denied", denial, ""},
		step{"admin", "ResourceService/PutResource", `{` + resource + `}`, "ok", "", ""},
		step{"namespace", "ResourceService/GetResource", `{` + stored + `}`, "ok", "", ""},
	)
	revision := w.views.View().WrittenAt(registry.RefTo(record.KindFrontend, shop, "", "front"))
	w.steps(t,
		step{"namespace", "ResourceService/DeleteResource", `{` + stored + `}`, "denied", denial, ""},
		step{"admin", "ResourceService/DeleteResource", `{` + stored + `}`, "ok", "", ""},
		step{"namespace", "ResourceService/RollbackResource", fmt.Sprintf(`{%s,"to_revision":%d}`, stored, revision), "denied", denial, ""},
	)
}
