package ir

import (
	"slices"
	"strings"
	"testing"

	"supercluster/registry"
	"supercluster/xds/routing"
)

func TestEscapedForms(t *testing.T) {
	tests := map[string][]string{
		"/":       {"/"},
		"/api":    {"/api"},
		"/%41%7e": {"/A~"},
		"//a":     {"//a"},
		"/é":      {"/%C3%A9", "/%c3%a9"},
		"/%2F":    {"/%2F", "/%2f"},
		"/a!":     {"/a!", "/a%21"},
		"/%2A":    {"/*", "/%2A", "/%2a"},
		"/a%2":    {"/a%2", "/a%252"}, // no escape but a literal %
		"/a b|":   {"/a%20b%7C", "/a%20b%7c"},
		"/a+;=@:": {"/a+;=@:"},
	}
	for prefix, want := range tests {
		if got := routing.EscapedForms(prefix); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", prefix, got, want)
		}
	}
	// The number of forms stays small, however many characters may be escaped or not.
	if got := routing.EscapedForms(strings.Repeat("/é!%2f(%2A", 100)); len(got) > 5 {
		t.Errorf("%d forms", len(got))
	}
}

// A sidecar reaches the services of its namespace by their DNS names, which omit only the default namespace.
func TestTable_NamesOfDNS(t *testing.T) {
	f := newFixture(t)
	f.instance("", "web", 80)
	f.instance("prod", "web", 80)
	m := New("default", "dc1", "SC.internal.", "sc.internal", "global.sc.internal")
	m.Step(f.view, nil, registry.Changes{All: true})
	for namespace, want := range map[string][]string{
		"default": {
			"web.default", "web.service.sc.internal", "web.service.default.ns.sc.internal", "web.service.global.sc.internal",
			"web.service.default.ns.global.sc.internal", "web.service.global.global.sc.internal", "web.service.default.ns.global.global.sc.internal",
		},
		"prod": {
			"web.prod", "web.service.prod.ns.sc.internal", "web.service.prod.ns.global.sc.internal", "web.service.prod.ns.global.global.sc.internal",
		},
	} {
		if hosts := hostsOf(m, RoleSidecar, namespace); len(hosts) != 1 || !slices.Equal(hosts[0].Domains[1:], want) {
			t.Errorf("%s: %+v", namespace, hosts)
		}
		if hosts := hostsOf(m, RoleEdge, namespace); len(hosts) != 0 {
			t.Errorf("an edge of %s: %+v", namespace, hosts)
		}
	}
}
