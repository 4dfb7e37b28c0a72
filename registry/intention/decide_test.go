package intention

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/workload"
	"supercluster/test/testutil/memregion"
)

// callers are SPIFFE IDs. In dc2, the tenant "shop" is linked to our "default", and its own "default" is a stranger.
var callers = []struct{ name, id string }{
	{"plain", ""},
	{"web", "spiffe://dc1/tenant/default/ns/default/service/web"},
	{"web2", "spiffe://dc1/tenant/default/ns/default/service/web2"},
	{"job", "spiffe://dc1/tenant/default/ns/default2/service/job"},
	{"guest", "spiffe://dc1/tenant/default2/ns/default/service/web"},
	{"remote", "spiffe://dc2/tenant/shop/ns/default/service/web"},
	{"namesake", "spiffe://dc2/tenant/default/ns/default/service/web"},
}

// policyOf returns the policy of a service with some rules, which are separated by commas and stored without
// validation. A rule is "strict", "default ACTION" or "ACTION SOURCE [PREFIX]".
func policyOf(t *testing.T, rules string) Policy {
	t.Helper()
	store := memregion.New(t)
	put := func(kind record.Kind, name string, m proto.Message) {
		value, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		store.Put(kind, name, value)
	}
	actions := map[string]pb.IntentionAction{"allow": Allow, "deny": Deny, "audit": Audit, "unknown": 99}
	mesh := &pb.MeshPolicy{Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}}
	for n, rule := range strings.Split(rules, ", ") {
		switch words := strings.Split(rule, " "); words[0] {
		case "strict":
			mesh.Mtls = pb.MutualTLS_MUTUAL_TLS_STRICT
		case "default":
			mesh.DefaultAction = actions[words[1]]
		default:
			m := &pb.Intention{Action: actions[words[0]], Source: words[1], Destination: "db"}
			if len(words) > 2 {
				m.Http = []*pb.HTTPRule{{Prefix: words[2]}}
			}
			put(record.KindIntention, fmt.Sprint("i", n), m)
		}
	}
	put(record.KindMesh, "mesh", mesh)
	return For(store.View(), &workload.Trust{Domains: []workload.Domain{
		{Name: "dc1", Local: true}, {Name: "dc2", RegionID: "02", Tenants: map[string]string{"default": "shop"}},
	}}, registry.ServiceOf("", "", "db"))
}

// allowed lists the callers that may send GET /a. An audited call has a question mark.
func allowed(p Policy) string {
	var names []string
	for _, c := range callers {
		if d := p.Decide(c.id, Request{Method: "GET", Path: "/a"}); d.Audited {
			names = append(names, c.name+"?")
		} else if d.Allowed {
			names = append(names, c.name)
		}
	}
	return strings.Join(names, " ")
}

func TestDecide(t *testing.T) {
	for rules, want := range map[string]string{
		"default allow":                       "plain web web2 job remote",
		"default audit":                       "plain? web? web2? job? remote?",
		"default deny":                        "",
		"strict, allow *":                     "web web2 job remote",
		"default deny, allow *":               "plain web web2 job remote",
		"deny *, allow web":                   "web remote",
		"deny *, allow *@dc1":                 "web web2 job",
		"deny *, allow default/*, deny web":   "web2",
		"deny *, allow web, deny web":         "",
		"deny *, deny web, allow web@dc1":     "web",
		"deny *, allow web@nowhere":           "",
		"deny *, allow default2/default/web":  "guest",
		"deny *, audit web":                   "",
		"deny *, allow web, audit web":        "web? remote?",
		"deny *, allow web /a, allow web2 /b": "web remote",
		"deny web /a, deny web2 /b":           "plain web2 job",

		// What this version cannot read fails closed.
		"default unknown":             "",
		"unknown web":                 "plain web2 job",
		"allow web@dc1, deny a/b/c/d": "",
		"deny *, allow a/b/c/d":       "",
		"deny *, allow web no-slash":  "",
		"deny web no-slash":           "plain web2 job",
	} {
		p := policyOf(t, rules)
		if got := allowed(p); got != want {
			t.Errorf("%s: allows %q, want %q", rules, got, want)
		}
		if p.Rules = p.Effective(); allowed(p) != want {
			t.Errorf("%s: the effective rules allow %q, want %q", rules, allowed(p), want)
		}
	}
}

func TestPolicy_WithoutARequest(t *testing.T) {
	for _, tt := range []struct {
		rules                                string
		connects, mayAllow, mayDeny, invites bool
	}{
		{rules: "audit web", connects: true, mayAllow: true},
		{rules: "default deny", mayDeny: true},
		{rules: "deny *, allow web", connects: true, mayAllow: true, invites: true},
		{rules: "deny *, allow web /", mayAllow: true, mayDeny: true, invites: true},
		{rules: "deny web /admin", mayAllow: true, mayDeny: true},
	} {
		p, web, got := policyOf(t, tt.rules), callers[1].id, tt
		got.connects, got.mayAllow, got.mayDeny, got.invites = p.ForConnections().Decide(web, nil).Allowed, p.MayAllow(web), p.MayDeny(web), p.Invites(web)
		if got != tt {
			t.Errorf("got %+v, want %+v", got, tt)
		}
	}
}

func TestNarrows(t *testing.T) {
	for _, tt := range []struct {
		before, after string
		want          bool
	}{
		{"default allow", "default deny", true},
		{"default allow", "deny web /admin", true},
		{"deny *, allow default/*", "deny *, allow web", true},
		{"allow default2/default/web", "default allow", true},
		{"default allow", "audit web", false},
		{"allow web", "default allow", false},
		{"deny *, allow web", "deny *, allow default/*", false},
	} {
		if got := policyOf(t, tt.after).Narrows(policyOf(t, tt.before)); got != tt.want {
			t.Errorf("%+v: got %v", tt, got)
		}
	}
}

// A value that a service could read in two ways matches a deny, but not an allow.
func TestRequests(t *testing.T) {
	for _, tt := range []struct {
		rule                             *pb.HTTPRule
		subject, plain, ambiguous, other string
	}{
		{&pb.HTTPRule{Prefix: "/admin"}, Path, "/admin /admin/x", `//admin /Admin /admin;x /admin%2Fx /admin\x /admin/..%2Fx /x/..%252fadmin /%61dmin`, "/ /admins /x/admin"},
		{&pb.HTTPRule{Path: "/a/b"}, Path, "/a/b", "/a/b/ /a//b /a;x/b /A/B", "/a /a/b/c"},
		{&pb.HTTPRule{Path: "/é"}, Path, "/%C3%A9 /%c3%a9", "/é /%25C3%25A9", "/e"},
		{&pb.HTTPRule{Regex: "/u/@[a-z]+"}, Path, "/u/@ann", "/u/%40ann /U/@ann /u/@ann/", "/u/ann /x/u/@ann"},
		{&pb.HTTPRule{Methods: []string{"PUT", "POST"}}, Method, "PUT POST", "put", "GET"},
		{&pb.HTTPRule{Headers: map[string]string{"x-role": "a.b"}}, "x-role", "a.b", "x,a.b a.b,x \xff", "axb a.bc"},
		{&pb.HTTPRule{HeaderPatterns: map[string]string{"x-role": "^v[12]$"}}, "x-role", "v1 v2", "v3,v1", "v3 v12"},
	} {
		allow, deny := requests([]*pb.HTTPRule{tt.rule}, true), requests([]*pb.HTTPRule{tt.rule}, false)
		plain, other := strings.Fields(tt.plain), strings.Fields(tt.other)
		for _, value := range slices.Concat(plain, strings.Fields(tt.ambiguous), other) {
			q := Request{tt.subject: value}
			if allow.holds(q) != slices.Contains(plain, value) || deny.holds(q) == slices.Contains(other, value) {
				t.Errorf("%v, %q: an allow matches: %v, a deny matches: %v", tt.rule, value, allow.holds(q), deny.holds(q))
			}
		}
		if allow.holds(Request(nil)) {
			t.Errorf("%v allows a request without %s", tt.rule, tt.subject)
		}
	}
}
