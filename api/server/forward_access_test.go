//go:build integration

package server

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"supercluster/api/authn"
	"supercluster/api/core"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/status"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
)

// allInDC2 is an exchange in which dc2 is the home of every record.
type allInDC2 struct{ *exchange }

func (e allInDC2) Home(_, _ uint32, _ string) federation.Home { return e.home("dc2/") }

func (e allInDC2) FreshHome(_, _ uint32, _ string) (federation.Home, error) {
	return e.home("dc2/"), nil
}

func (e allInDC2) Homes(_, _ uint32, _ string) []federation.Home {
	return []federation.Home{e.home("dc2/")}
}

// switchable is a caller that a test can replace.
type switchable struct {
	atomic.Pointer[access.Principal]
}

func (s *switchable) principal(context.Context) (access.Principal, error) { return *s.Load(), nil }

// homeAndOrigin is a pair in which dc1 forwards everything that its caller sends.
type homeAndOrigin struct {
	origin, home *harness
	link         *exchange
	caller       switchable
}

func newHomeAndOrigin(t *testing.T, operators ...string) *homeAndOrigin {
	t.Helper()
	r := &homeAndOrigin{}
	r.origin, r.home, r.link, _ = pair(t, func(c *Config) {
		if c.RegionName == "dc1" {
			c.Homes, c.Principal = allInDC2{c.Homes.(*exchange)}, r.caller.principal
		} else {
			c.ForwardedRole = authn.ForwardedAs(operators, nil)
		}
	})
	return r
}

// forwarded makes a call in the origin. It returns what the origin sent to the home, if anything.
func (r *homeAndOrigin) forwarded(t *testing.T, who *access.Principal, method, request string) (sent *federation.ForwardedCall, err error) {
	t.Helper()
	r.caller.Store(who)
	err = invokeWithJSON(t, r.origin, method, request)
	r.link.mu.Lock()
	defer r.link.mu.Unlock()
	if len(r.link.calls) > 0 {
		sent = r.link.calls[0]
	}
	r.link.calls = nil
	return sent, err
}

// invokeWithJSON calls a method such as ConfigService/PutConfig. The request may use single quotes.
func invokeWithJSON(t *testing.T, h *harness, method, request string) error {
	t.Helper()
	_, name, _ := strings.Cut(method, "/")
	var messages [2]proto.Message
	for i, suffix := range []string{"Request", "Response"} {
		kind, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName("supercluster.v1." + name + suffix))
		if err != nil {
			t.Fatal(err)
		}
		messages[i] = kind.New().Interface()
	}
	if err := protojson.Unmarshal([]byte(strings.ReplaceAll(request, "'", `"`)), messages[0]); err != nil {
		t.Fatal(request, err)
	}
	if err := h.conn.Invoke(t.Context(), "/supercluster.v1."+method, messages[0], messages[1]); err != nil {
		return status.FromGRPC(err)
	}
	return nil
}

// putAtHome writes a resource directly in the home.
func (r *homeAndOrigin) putAtHome(t *testing.T, resource string) {
	t.Helper()
	if err := invokeWithJSON(t, r.home, "ResourceService/PutResource", "{'resource': "+resource+"}"); err != nil {
		t.Fatal(err)
	}
}

// boundTo returns a token that has some rules in the tenant `default`, or in some of its namespaces.
func boundTo(rules *access.RuleSet, namespaces ...string) *access.Principal {
	id := rbac.TokenIdentity("default", "ci")
	return &access.Principal{Name: id.GetName(), Identity: id, Rights: access.NewRights([]access.Source{{Tenant: "default", Namespaces: namespaces, Rules: rules}})}
}

func rulesFor(verbs, kinds string, names ...string) *access.RuleSet {
	return access.CompileRules([]*pb.RoleRule{{Verbs: strings.Fields(verbs), Kinds: strings.Fields(kinds), Names: names}}, "")
}

const (
	fromHome        = "'read': {'consistency': 'CONSISTENCY_HOME'}"
	putWebConfig    = "{'config': {'name': 'web/a'}}"
	tenantPolicy    = "{'resilience': {'name': 'web', 'target': {'kind': 'TARGET_KIND_TENANT'}, 'timeouts': {'total': '5s'}}}"
	namespacePolicy = "{'resilience': {'name': 'web', 'target': {'kind': 'TARGET_KIND_NAMESPACE'}, 'timeouts': {'total': '5s'}}}"
	servingGateway  = "{'gateway': {'name': 'web', 'listeners': [{'name': 'http', 'port': 80}], 'serves': [{'namespace': 'other', 'hosts': ['a.example']}]}}"
)

var forwardableCalls = [][2]string{
	{"ConfigService/PutConfig", putWebConfig},
	{"ConfigService/PutConfig", "{'config': {'name': 'db/a'}}"},
	{"ConfigService/GetConfig", "{'name': 'web', " + fromHome + "}"},
	{"ConfigService/ListConfigs", "{'prefix': 'web', " + fromHome + "}"},
	{"ConfigService/ListConfigs", "{'prefix': 'web/', " + fromHome + "}"},
	{"ConfigService/ListConfigHistory", "{'name': 'web', " + fromHome + "}"},
	{"ConfigService/RollbackConfig", "{'name': 'web', 'toRevision': 1}"},
	{"ConfigService/DeleteConfig", "{'name': 'web/none'}"},
	{"ConfigService/Txn", "{'then': [{'put': {'name': 'web/a'}}], 'else': [{'delete': {'name': 'db/a'}}]}"},
	{"ConfigService/Txn", "{'compare': [{'name': 'db/a', 'target': 'TARGET_VERSION'}], 'then': [{'put': {'name': 'web/a'}}]}"},
	{"RegistryService/PutService", "{'service': {'name': 'web'}}"},
	{"RegistryService/ListServices", "{" + fromHome + "}"},
	{"RegistryService/PutRoute", "{'route': {'name': 'web', 'hosts': ['*'], 'service': 'web'}}"},
	{"RegistryService/PutRoute", "{'route': {'name': 'web', 'hosts': ['*'], 'backends': [{'service': 'db', 'namespace': 'other', 'weight': 1}]}}"},
	{"RegistryService/GetRoute", "{'name': 'web', " + fromHome + "}"},
	{"RegistryService/ListRoutes", "{" + fromHome + "}"},
	{"RegistryService/ExplainRoute", "{'host': 'a', " + fromHome + "}"},
	{"ResourceService/PutResource", "{'resource': " + tenantPolicy + "}"},
	{"ResourceService/PutResource", "{'resource': " + servingGateway + "}"},
	{"ResourceService/ApplyResources", "{'documents': [{'resource': {'config': {'name': 'web/a'}}}, {'resource': " + tenantPolicy + "}]}"},
	{"ResourceService/ApplyResources", "{'documents': [{'resource': " + servingGateway + "}]}"},
	{"ResourceService/GetResource", "{'kind': 'route', 'name': 'web', " + fromHome + "}"},
	{"ResourceService/ListResources", "{'kind': 'route', 'prefix': 'web', " + fromHome + "}"},
	{"ResourceService/ListResourceHistory", "{'kind': 'route', 'name': 'web', " + fromHome + "}"},
	{"RolloutService/ListRollouts", "{" + fromHome + "}"},
	{"RolloutService/ListRollouts", "{'kind': 'resilience', 'name': 'web', " + fromHome + "}"},
}

// The origin forwards exactly the calls that it would allow if it were the home.
func TestForward_OriginAuthorizesLikeTheHandlers(t *testing.T) {
	r := newHomeAndOrigin(t, "*@dc1")
	alone := newHarness(t, func(c *Config) { c.Principal = r.caller.principal })
	for name, who := range map[string]*access.Principal{
		"admin":            boundTo(access.BuiltInRules("admin")),
		"reader":           boundTo(access.BuiltInRules("reader")),
		"namespace editor": boundTo(access.BuiltInRules("editor"), "default"),
		"other namespace":  boundTo(access.BuiltInRules("admin"), "other"),
		"prefix":           boundTo(rulesFor("*", "*", "web", "web/*")),
		"only writes":      boundTo(rulesFor("put delete", "*")),
		"only lists":       boundTo(rulesFor("list", "*")),
		"only gets":        boundTo(rulesFor("get", "*")),
		"only routes":      boundTo(rulesFor("*", "route")),
		"one policy kind":  boundTo(rulesFor("*", "proxy resilience")),
	} {
		for _, call := range forwardableCalls {
			sent, err := r.forwarded(t, who, call[0], call[1])
			local := invokeWithJSON(t, alone, call[0], call[1])
			denied := fault.Is(local, fault.Denied)
			if denied != (sent == nil) || denied != fault.Is(err, fault.Denied) {
				t.Errorf("%s, %s: sent: %t, error: %v; without forwarding: %v", name, call, sent != nil, err, local)
			}
		}
	}
}

func TestForward_ClaimsTheNarrowestRole(t *testing.T) {
	r := newHomeAndOrigin(t, "*@dc1")
	editor, inNamespace := boundTo(access.BuiltInRules("editor")), boundTo(access.BuiltInRules("editor"), "default")
	regionWide := &access.Principal{Identity: editor.Identity, Rights: access.NewRights([]access.Source{{Tenant: access.AllTenants, Rules: access.BuiltInRules("reader")}})}
	const explainGateway = "{'host': 'a', 'gateway': 'web', " + fromHome + "}"
	for _, tt := range []struct {
		who                   *access.Principal
		method, request, want string
	}{
		{editor, "ConfigService/PutConfig", putWebConfig, "operator, scope operator/"},
		{editor, "ConfigService/GetConfig", "{'name': 'a', " + fromHome + "}", "reader, scope reader/"},
		{inNamespace, "ConfigService/PutConfig", putWebConfig, "operator, scope operator/"},
		{editor, "ResourceService/PutResource", "{'resource': " + namespacePolicy + "}", "operator, scope operator/"},
		{inNamespace, "ResourceService/PutResource", "{'resource': " + namespacePolicy + "}", "operator, scope operator/default"},
		{
			inNamespace, "ResourceService/ApplyResources",
			"{'documents': [{'resource': {'config': {'name': 'a'}}}, {'resource': " + namespacePolicy + "}]}", "operator, scope operator/default",
		},
		{
			inNamespace, "ResourceService/RollbackResource", "{'kind': 'gateway', 'name': 'web', 'toRevision': 1}",
			"operator, scope operator/default",
		},
		{
			inNamespace, "ResourceService/RollbackResource", "{'kind': 'route', 'name': 'web', 'toRevision': 1}",
			"operator, scope operator/default",
		},
		{editor, "RegistryService/GetService", "{'name': 'web', " + fromHome + "}", "reader, scope reader/"},
		{boundTo(rulesFor("get", "service")), "RegistryService/GetService", "{'name': 'web', " + fromHome + "}", "anonymous, scope anonymous/"},
		{editor, "RegistryService/ExplainRoute", explainGateway, "reader, scope reader/"},
		{regionWide, "RegistryService/ExplainRoute", explainGateway, "reader"},
		{&access.Principal{Role: access.RoleOperator}, "ConfigService/PutConfig", putWebConfig, "operator"},
	} {
		sent, err := r.forwarded(t, tt.who, tt.method, tt.request)
		if sent == nil {
			t.Fatalf("%s %s: %v", tt.method, tt.request, err)
		}
		got := sent.Role
		if sent.Scope != nil {
			got += ", scope " + sent.Scope.GetRole() + "/" + sent.Scope.GetNamespace()
		}
		if got != tt.want {
			t.Errorf("%s %s: claims %q, want %q", tt.method, tt.request, got, tt.want)
		}
	}
}

// The home could know the caller's tenant as `shop`, and would then serve a namespace that the caller
// may not list.
func TestForward_GatewayThatNamesAnotherTenant(t *testing.T) {
	r, admin := newHomeAndOrigin(t, "*@dc1"), access.BuiltInRules("admin")
	who := boundTo(admin)
	who.Rights = access.NewRights([]access.Source{{Tenant: "default", Namespaces: []string{"default"}, Rules: admin}, {Tenant: "shop", Rules: admin}})
	gateway := strings.Replace(servingGateway, "'namespace'", "'tenant': 'shop', 'namespace'", 1)
	sent, err := r.forwarded(t, who, "ResourceService/PutResource", "{'resource': "+gateway+"}")
	if e := wantFault(t, err, fault.Denied, ""); sent != nil || !strings.Contains(e.Message, `list route in tenant "default", namespace "other"`) {
		t.Errorf("sent: %t, error: %v", sent != nil, e)
	}
}

var dc1ID = hex.EncodeToString([]byte{1, 15: 0})

func regionBinding(tenant, name, role, subject string) string {
	return fmt.Sprintf("{'binding': {'tenant': '%s', 'name': '%s', 'roles': ['%s'], 'subjects': [{'region': {%s}}]}}", tenant, name, role, subject)
}

// The origin has no copy of the policy that the home would replace, so the home must enforce its limit.
func TestForward_HomeEnforcesTheScope(t *testing.T) {
	listed, bound := newHomeAndOrigin(t, "*@dc1"), newHomeAndOrigin(t)
	bound.putAtHome(t, regionBinding("*", "ci", "admin", "'name': '"+dc1ID+"', 'caller': 'default/token:ci'"))
	for _, r := range []*homeAndOrigin{listed, bound} {
		r.putAtHome(t, tenantPolicy)
		for _, call := range [][2]string{
			{"ResourceService/DeleteResource", "{'kind': 'resilience', 'name': 'web'}"},
			{"ResourceService/PutResource", "{'resource': " + namespacePolicy + "}"},
		} {
			sent, err := r.forwarded(t, boundTo(access.BuiltInRules("admin"), "default"), call[0], call[1])
			if e := wantFault(t, err, fault.Denied, ""); sent == nil || !strings.Contains(e.Hint, `limits this call to namespace "default"`) {
				t.Errorf("%s: %v", call[0], e)
			}
		}
		if _, err := r.forwarded(t, boundTo(access.BuiltInRules("editor")), "ResourceService/DeleteResource", "{'kind': 'resilience', 'name': 'web'}"); err != nil {
			t.Error(err)
		}
	}
}

func TestForward_HomeDecidesByItsBindings(t *testing.T) {
	r := newHomeAndOrigin(t)
	ci, ada := boundTo(access.BuiltInRules("admin")), boundTo(access.BuiltInRules("admin"))
	ada.Name, ada.Identity = "oidc:corp/ada", &pb.Identity{Subjects: []*pb.Subject{{Type: &pb.Subject_Oidc{Oidc: &pb.OIDCSubject{Issuer: "corp", Group: "dev"}}}}}
	want := func(who *access.Principal, allowed bool) error {
		t.Helper()
		sent, err := r.forwarded(t, who, "ConfigService/PutConfig", putWebConfig)
		if sent == nil || allowed && err != nil || !allowed && !fault.Is(err, fault.Denied) {
			t.Fatalf("%s: %v", who.Name, err)
		}
		return err
	}
	// Neither a local subject with the same name nor a caller of another region selects them.
	r.putAtHome(t, "{'binding': {'name': 'local', 'roles': ['admin'], 'subjects': [{'token': 'ci'}, {'oidc': {'issuer': 'corp', 'group': 'dev'}}]}}")
	r.putAtHome(t, regionBinding("default", "dc3", "admin", "'name': '"+strings.Repeat("03", 16)+"', 'group': 'dev'"))
	_ = want(ada, false)
	hint := regexp.MustCompile(`region "dc2" can limit .* and apply .{kind: binding, tenant: "default", name: peer-\w+, roles: \[editor\], subjects: \[{region: {name: "dc1", caller: "default/token:ci"}}\]}`)
	if err := want(ci, false); !hint.MatchString(err.Error()) {
		t.Errorf("the denial does not name the binding: %v", err)
	}

	r.putAtHome(t, regionBinding("default", "peers", "editor", "'name': '"+dc1ID+"', 'group': 'dev'"))
	_, _ = want(ada, true), want(ci, false)
	r.putAtHome(t, regionBinding("default", "peers", "editor", "'name': '"+dc1ID+"', 'caller': 'default/token:ci'"))
	_, _ = want(ada, false), want(ci, true)
	r.putAtHome(t, regionBinding("default", "peers", "reader", "'name': '"+dc1ID+"', 'caller': 'default/token:ci'"))
	_ = want(ci, false)

	_, err := r.home.Forwarded(t.Context(), &federation.ForwardedCall{Method: pb.ConfigService_PutConfig_FullMethodName, Groups: make([]string, 1001)})
	_ = wantFault(t, err, fault.Invalid, "")
}

// The leader decides a relayed call by its own tokens and bindings.
func TestHandleAsk_DecidesAgain(t *testing.T) {
	leading, there := withFederation(t)
	var caller switchable
	var relayed atomic.Pointer[pb.ForwardedCall]
	h, _ := withFederation(t, func(c *Config) { c.Principal = caller.principal })
	h.region.Elect("n2")
	h.region.ask = func(ctx context.Context, from string, payload []byte) ([]byte, error) {
		m := &pb.ForwardedCall{}
		if err := proto.Unmarshal(payload, m); err != nil {
			return nil, err
		}
		relayed.Store(m)
		return leading.HandleAsk(ctx, from, payload)
	}
	tokens := pb.NewRBACServiceClient(leading.conn)
	created, err := tokens.CreateToken(t.Context(), &pb.CreateTokenRequest{Tenant: "*", Name: "ops"})
	if err != nil {
		t.Fatal(err)
	}
	caller.Store(&access.Principal{
		Name: "token:ops", Identity: rbac.TokenIdentity("*", "ops"), Credential: access.Credential{Accessor: created.GetToken().GetAccessor()},
		Rights: access.NewRights([]access.Source{{Tenant: access.AllTenants, Rules: access.BuiltInRules("admin")}}),
	})
	invite := func() error { return invokeWithJSON(t, h, "FederationService/CreateInvitation", "{}") }
	_ = wantFault(t, invite(), fault.Denied, "")
	if err := invokeWithJSON(t, leading, "ResourceService/PutResource",
		"{'resource': {'binding': {'tenant': '*', 'name': 'ops', 'roles': ['operator'], 'subjects': [{'token': 'ops'}]}}}"); err != nil {
		t.Fatal(err)
	}
	if err := invite(); err != nil || relayed.Load().GetRole() != "anonymous" {
		t.Errorf("the call claims the role %q; error: %v", relayed.Load().GetRole(), err)
	}
	if _, err := tokens.RevokeToken(t.Context(), &pb.RevokeTokenRequest{Tenant: "*", Name: "ops"}); err != nil {
		t.Fatal(err)
	}
	_ = wantFault(t, invite(), fault.Unauthenticated, "")
	there.wantAsked(t, "invite 0s by token:ops")
}

// A built-in role keeps its tenant on the leader.
func TestHandleAsk_KeepsTheScope(t *testing.T) {
	h, _ := withFederation(t)
	m := authn.Relay(&access.Principal{Name: "ops", Role: access.RoleOperator, Tenant: "default"})
	m.Method = pb.FederationService_ListLinks_FullMethodName
	payload, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	_, err = h.HandleAsk(t.Context(), "n2", payload)
	if e := wantFault(t, err, fault.Denied, ""); !strings.Contains(e.Message, "limited to tenant default") {
		t.Errorf("role %q: %v", m.GetRole(), e)
	}
}

func TestForward_ChecksPageTokens(t *testing.T) {
	r, who := newHomeAndOrigin(t, "*@dc1"), boundTo(rulesFor("list", "config", "web/*"))
	token := base64.RawURLEncoding.EncodeToString(append(make([]byte, core.PageTokenHeader), "!"...))
	request := `{"prefix":"web/","read":{"consistency":"CONSISTENCY_HOME"},"page_token":"` + token + `"}`
	if _, err := r.forwarded(t, who, "ConfigService/ListConfigs", request); !fault.Is(err, fault.Invalid) {
		t.Errorf("a page token that the home has not issued: %v", err)
	}
}
