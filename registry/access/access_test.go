package access

import (
	"context"
	"strings"
	"testing"

	"supercluster/region/record"
)

// TestDecide is the whole table: for each role, the verbs it may use on each kind.
func TestDecide(t *testing.T) {
	read := []Verb{VerbGet, VerbList, VerbWatch}
	all := Verbs()
	want := map[Role]map[Thing][]Verb{
		RoleAnonymous:     {},
		RoleProxy:         {KindXDS: {VerbDiscover}, KindBootstrap: {VerbDiscover}, KindService: {VerbDiscover}},
		RoleAuthenticator: {KindConsumer: {VerbDiscover}},
		RoleReader:        {},
		RoleOperator:      {},
		RoleDev:           {},
		Role(99):          {},
	}
	for _, kind := range Things() {
		want[RoleReader][kind] = read
		want[RoleOperator][kind] = all
		want[RoleDev][kind] = all
	}
	for _, kind := range []Thing{record.KindRole, record.KindBinding, record.KindToken, KindIssuer, KindAudit, KindEtcdUser, KindVaultPath, KindConsulACL} {
		delete(want[RoleReader], kind)
	}
	for role := RoleProxy; role <= RoleDev; role++ {
		want[role][KindSelf] = []Verb{VerbGet}
	}
	want[RoleReader][KindService] = append([]Verb{VerbDiscover}, read...)
	want[RoleReader][KindBootstrap] = append([]Verb{VerbDiscover}, read...)

	for role, kinds := range want {
		for _, kind := range append(Things(), Part("secret"), Part(""), record.Kind(999), nil) {
			for _, verb := range append(Verbs(), "steal", "") {
				allow := false
				for _, v := range kinds[kind] {
					allow = allow || v == verb
				}
				d := Decide(Principal{Name: "p", Role: role}, Request{Verb: verb, Kind: kind, Tenant: "t", Name: "n"})
				if d.Allow != allow {
					t.Errorf("%v may %s %s: %v, want %v (%s)", role, verb, kind, d.Allow, allow, d.Reason)
				}
				if d.Reason == "" {
					t.Errorf("%v, %s %s: no reason", role, verb, kind)
				}
			}
		}
	}
}

func TestDecide_ReasonNamesNoSecret(t *testing.T) {
	d := Decide(Principal{Name: "mallory", Role: RoleReader}, Request{Verb: VerbDelete, Kind: KindConfig, Tenant: "acme", Name: "salaries"})
	if d.Allow || strings.Contains(d.Reason, "salaries") || d.Reason != "role reader may not delete config" {
		t.Errorf("%+v", d)
	}
}

func TestPrincipalFrom(t *testing.T) {
	if p := PrincipalFrom(context.Background()); p.Role != RoleAnonymous || p.Name != "" {
		t.Errorf("a context without a principal is %+v", p)
	}
}

func TestRole_String(t *testing.T) {
	for role, want := range map[Role]string{
		RoleAnonymous: "anonymous", RoleProxy: "proxy", RoleReader: "reader", RoleOperator: "operator", RoleDev: "dev", 9: "role-9",
	} {
		if got := role.String(); got != want {
			t.Errorf("role %d is %q, want %q", uint8(role), got, want)
		}
		if got, ok := RoleNamed(want); ok != (role < 9) || ok && got != role {
			t.Errorf("the role %q is %v, %v", want, got, ok)
		}
	}
}

// A principal of one tenant may do nothing in another tenant, or in the whole region.
func TestDecide_Tenant(t *testing.T) {
	shop := Principal{Name: "edge", Role: RoleProxy, Tenant: "shop"}
	prod := Principal{Name: "edge", Role: RoleProxy, Tenant: "shop", Namespace: "prod"}
	for _, tt := range []struct {
		who               Principal
		tenant, namespace string
		want              bool
	}{
		{shop, "", "", false},
		{prod, "shop", "", false},
		{shop, "shop", "prod", true},
		{shop, "bank", "prod", false},
		{prod, "shop", "prod", true},
		{prod, "shop", "test", false},
		{prod, "bank", "prod", false},
		{Principal{Name: "edge", Role: RoleProxy}, "bank", "prod", true},
	} {
		d := Decide(tt.who, Request{Verb: VerbDiscover, Kind: KindXDS, Tenant: tt.tenant, Namespace: tt.namespace})
		if d.Allow != tt.want || !d.Allow && !strings.Contains(d.Reason, "tenant shop") {
			t.Errorf("%+v about %s/%s: %+v", tt.who, tt.tenant, tt.namespace, d)
		}
	}
}

func TestParseEntry(t *testing.T) {
	for text, want := range map[string]Entry{
		"edge.example.org":             {Name: "edge.example.org"},
		"edge.example.org=shop":        {Name: "edge.example.org", Tenant: "shop"},
		"edge.example.org=shop/prod":   {Name: "edge.example.org", Tenant: "shop", Namespace: "prod"},
		"spiffe://td/ns/a=shop":        {Name: "spiffe://td/ns/a", Kind: NameURI, Tenant: "shop"},
		"https://example.org/?id=shop": {Name: "https://example.org/?id=shop", Kind: NameURI},
		"10.0.0.7=shop":                {Name: "10.0.0.7", Kind: NameAddress, Tenant: "shop"},
		"fd00::7=shop/prod":            {Name: "fd00::7", Kind: NameAddress, Tenant: "shop", Namespace: "prod"},
		"ada@example.org=shop":         {Name: "ada@example.org", Kind: NameMail, Region: "example.org", Tenant: "shop"},
		"a=b@example.org":              {Name: "a=b@example.org", Kind: NameMail, Region: "example.org"},
		"edge=":                        {Name: "edge="},
		"*@dc2":                        {Name: "*@dc2", Kind: NameMail, Region: "dc2"},
		"spiffe://td/region/x/ops@dc2": {Name: "spiffe://td/region/x/ops@dc2", Kind: NameURI, Region: "dc2"},
	} {
		if got := ParseEntry(text, true); got != want {
			t.Errorf("%q is %+v, want %+v", text, got, want)
		}
	}
	if got := ParseEntry("a.example=shop", false); got != (Entry{Name: "a.example=shop"}) {
		t.Errorf("of a list without tenants: %+v", got)
	}
}

func TestDecide_AuthenticatorRegistersOnlyItself(t *testing.T) {
	for name, want := range map[string]bool{AuthService + "/1": true, AuthService + "2/1": false, "web/1": false, "/": false} {
		if d := Decide(Principal{Role: RoleAuthenticator}, Request{Verb: VerbPut, Kind: KindInstance, Name: name}); d.Allow != want {
			t.Errorf("%s: %+v", name, d)
		}
	}
}
