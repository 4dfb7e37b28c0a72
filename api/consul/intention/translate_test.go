package intention

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"supercluster/api/consul/wire"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/workload"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var home = registry.NamespaceOf("default", "default")

const (
	denyAll  = `"SourceName": "*", "DestinationName": "*", "Action": "deny"`
	allowAll = `"SourceName": "*", "DestinationName": "*", "Action": "allow"`
	denyAny  = `"SourceName": "*", "Action": "deny"`
	allowAny = `"SourceName": "*", "Action": "allow"`
	denyWeb  = `"Action": "deny"`
	allowWeb = `"Action": "allow"`
)

// parsed returns the intention web => db with some JSON fields.
func parsed(t *testing.T, fields string) wire.Intention {
	t.Helper()
	in := wire.Intention{SourceName: "web", DestinationName: "db"}
	if err := wire.Decode([]byte("{"+fields+"}"), &in); err != nil {
		t.Fatal(err)
	}
	return in
}

// permits returns the field Permissions for pairs of an action and the fields of HTTP.
func permits(pairs ...string) string {
	var all []string
	for p := range slices.Chunk(pairs, 2) {
		all = append(all, fmt.Sprintf(`{"Action": %q, "HTTP": {%s}}`, p[0], p[1]))
	}
	return `"Permissions": [` + strings.Join(all, ",") + "]"
}

func onHeader(condition string) string { return `"Header": [{"Name": "X-K", ` + condition + "}]" }

// viewWith returns a view with the translations of some intentions.
func viewWith(t *testing.T, intentions ...string) *registry.View {
	t.Helper()
	v := registry.Build("dc1", record.Positions{System: 1}, slices.Values([]record.Record{
		{Key: record.Key{Kind: record.KindTenant, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
		{Key: record.Key{Kind: record.KindTenant, Name: "acme"}, Attributes: record.Attributes{Flags: 2}},
		{Key: record.Key{Kind: record.KindNamespace, Tenant: 1, Name: "default"}, Attributes: record.Attributes{Flags: 1}},
	}))
	for _, fields := range intentions {
		resources, err := Translate(parsed(t, fields), home)
		if err == nil {
			v, _, err = v.With(resources)
		}
		if err != nil {
			t.Fatalf("%s: %v", fields, err)
		}
	}
	return v
}

func TestDecide_Connections(t *testing.T) {
	web, neighbor, stranger := home.Service("web"), registry.ServiceOf("default", "team", "web"), registry.ServiceOf("acme", "default", "web")
	for name, tt := range map[string]struct {
		intentions []string
		from       registry.ServiceKey
		want       bool
	}{
		"default allow":                  {[]string{allowAll}, web, true},
		"default deny":                   {[]string{denyAll}, web, false},
		"wildcard before default":        {[]string{denyAll, allowAny}, web, true},
		"allow before wildcard":          {[]string{denyAny, allowWeb}, web, true},
		"deny before wildcard":           {[]string{allowAny, denyWeb}, web, false},
		"another source":                 {[]string{denyAll, allowWeb}, home.Service("api"), false},
		"another destination":            {[]string{denyAll, allowWeb + `, "DestinationName": "cache"`}, web, false},
		"name that is not a DNS label":   {[]string{allowAll, denyWeb + `, "SourceName": "My_App"`}, home.Service("My_App"), false},
		"same name in another namespace": {[]string{denyAll, allowWeb, allowAny}, neighbor, false},
		"wildcard deny covers everyone":  {[]string{allowAll, denyAny}, neighbor, false},
		"named namespace":                {[]string{denyAll, allowWeb + `, "SourceNS": "team"`}, neighbor, true},
		"another tenant":                 {[]string{allowAll, allowAny, allowWeb}, stranger, false},
		"named tenant only":              {[]string{denyAll, allowWeb + `, "SourcePartition": "acme"`}, web, false},
		"permissions":                    {[]string{allowAll, permits("allow", `"PathPrefix": "/"`)}, web, false},
	} {
		if d := new(Intentions).decide(viewWith(t, tt.intentions...), caller{service: tt.from}, home.Service("db")); d.Allowed != tt.want {
			t.Errorf("%s: got %+v", name, d)
		}
	}
}

func TestTranslate_Requests(t *testing.T) {
	// A request is a method, a path, and optionally the value of X-K.
	for _, tt := range []struct{ fields, allowed, denied string }{
		{permits("allow", `"PathExact": "/a"`), "GET /a", "GET /a/b"},
		{permits("allow", `"PathPrefix": "/v1.0"`), "GET /v1.0beta", "GET /v1x0"},
		{permits("allow", `"PathRegex": "/[0-9]+"`), "GET /12", "GET /12/x"},
		{permits("allow", `"PathExact": "/a", "Methods": ["get"]`), "GET /a", "PUT /a"},
		{permits("allow", onHeader(`"Present": true`)), "GET / x", "GET /"},
		{permits("allow", onHeader(`"Exact": "a"`)), "GET / a", "GET / A"},
		{permits("allow", onHeader(`"Exact": "a", "IgnoreCase": true`)), "GET / A", "GET / ab"},
		{permits("allow", onHeader(`"Prefix": "a"`)), "GET / ab", "GET / ba"},
		{permits("allow", onHeader(`"Suffix": "a"`)), "GET / ba", "GET / ab"},
		{permits("allow", onHeader(`"Contains": "a.b"`)), "GET / xa.bx", "GET / xa-bx"},
		{permits("allow", onHeader(`"Regex": "a|b"`)), "GET / b", "GET / ab"},
		{permits("deny", `"PathPrefix": "/admin"`, "allow", `"PathPrefix": "/"`), "GET /a", "GET /admins"},
		{permits("allow", `"PathPrefix": "/a"`, "deny", `"PathPrefix": "/b"`), "GET /a", "GET /b"},
		{permits("allow", `"Methods": ["GET"]`, "deny", `"Methods": ["PUT"]`), "GET /", "PUT /"},
		{permits("allow", onHeader(`"Exact": "a"`), "deny", onHeader(`"Exact": "b"`)), "GET / a", "GET / b"},
	} {
		v := viewWith(t, denyAll, tt.fields)
		trust := intention.Assumed(v, nil)
		web := workload.Name{Tenant: home.Tenant, Namespace: home.Namespace, Name: "web"}.ID(trust.Domains[0].Name)
		for text, want := range map[string]bool{tt.allowed: true, tt.denied: false} {
			request := intention.Request{}
			for i, value := range strings.Fields(text) {
				request[[]string{intention.Method, intention.Path, "x-k"}[i]] = value
			}
			if d := intention.For(v, trust, home.Service("db")).Decide(web, request); d.Allowed != want {
				t.Errorf("%s: %s: got %+v", tt.fields, text, d)
			}
		}
	}
}

func TestTranslate_Rejects(t *testing.T) {
	const overlap = "a deny always wins"
	for _, tt := range [][2]string{
		{`"Action": "permit"`, "Action must be set"},
		{allowWeb + `, "SourceName": "web*"`, "partial values"},
		{allowWeb + `, "DestinationName": "*"`, "requires the source *"},
		{allowWeb + `, "SourceNS": "*"`, "cannot be *"},
		{allowWeb + `, "SourceNS": "acme/default"`, "DNS labels"},
		{allowWeb + `, "SourcePeer": "p"`, "no peers"},
		{allowWeb + `, "SourceSamenessGroup": "g"`, "no peers"},
		{allowWeb + `, "JWT": {}`, "JWT"},
		{allowWeb + ", " + permits("deny", `"PathExact": "/a"`), "must be omitted"},
		{`"Permissions": [{"Action": "allow", "JWT": {}, "HTTP": {"PathExact": "/a"}}]`, "JWT"},
		{`"Permissions": [{"Action": "allow"}]`, "HTTP is required"},
		{permits("allow", ""), "should not be empty"},
		{permits("allow", `"PathExact": "/a", "PathPrefix": "/"`), "at most one"},
		{permits("allow", onHeader(`"Exact": ""`)), "only contain one"},
		{permits("allow", onHeader(`"Exact": "a", "Invert": true`)), "Invert"},
		{permits("allow", `"Header": [{"Name": "k", "Prefix": "a"}, {"Name": "K", "Suffix": "b"}]`), "two conditions"},
		{permits("allow", `"PathPrefix": "/a/b"`, "deny", `"PathPrefix": "/a"`), overlap},
		{permits("allow", `"PathExact": "/a"`, "deny", `"PathExact": "/A/"`), overlap},
		{permits("allow", `"PathExact": "/a"`, "deny", `"PathRegex": ".*a"`), overlap},
		{permits("allow", `"Methods": ["GET"]`, "deny", `"PathExact": "/a"`), overlap},
	} {
		if _, err := Translate(parsed(t, tt[0]), home); err == nil || !strings.Contains(err.Error(), tt[1]) {
			t.Errorf("%s: got %v, want %q", tt[0], err, tt[1])
		}
	}
}

func TestCheckTogether(t *testing.T) {
	some := permits("allow", `"PathExact": "/a"`)
	for _, tt := range []struct {
		in, other string
		valid     bool
	}{
		{some, allowAny, false},
		{some, allowAll, false},
		{some, some + `, "SourceName": "*"`, false},
		{some + `, "SourceName": "*"`, allowAll, false},
		{some, denyAny, true},
		{some, allowAny + `, "DestinationName": "cache"`, true},
		{some, allowAny + `, "SourceNS": "team"`, true},
		{some, allowWeb + `, "SourceName": "api"`, true},
		{permits("deny", `"PathPrefix": "/"`), allowAny, true},
		{denyWeb, allowAny, true},
	} {
		if err := CheckTogether(parsed(t, tt.in), parsed(t, tt.other)); (err == nil) != tt.valid {
			t.Errorf("%s with %s: got %v", tt.in, tt.other, err)
		}
	}
}
