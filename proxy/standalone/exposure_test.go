package standalone

import (
	"fmt"
	"strings"
	"testing"
)

func TestExposure_Edits(t *testing.T) {
	const a, lost = "hosts: [a.example], service: web, ", "no longer applies to route "
	login, site, with := guard(onRoute), route("site", a+"prefix: /"), documents
	protected := func(match string) string { return with(site, login, route("admin", a+"match: {"+match+"}")) }
	prefix, two := protected("prefix: /admin"), protected("regex: '/(admin|ops)/.*'")
	limited := with(site, other, "{kind: limit, name: l, target: {kind: service, name: other}, rates: [{requests: 1}]}")
	everywhere := strings.ReplaceAll(prefix, "a.example", "'*'")
	for name, c := range map[string]struct{ before, after, want, warning string }{
		"wider regex":       {two, protected("regex: '/(admin|ops|billing)/.*'"), "", ""},
		"narrower regex":    {two, protected("regex: '/admin/.*'"), `"GET a.example/ops/x"`, ""},
		"lost version":      {protected("regex: '/v1|/v2'"), protected("regex: /v1"), `"GET a.example/v2"`, ""},
		"prefix to regex":   {protected("prefix: /admin/"), protected("regex: '/(admin|ops)(/.*)?'"), "", ""},
		"more clients":      {protected("clients: [10.0.0.0/8]"), protected("clients: [127.0.0.0/8, 10.0.0.0/8]"), "", ""},
		"fewer clients":     {protected("clients: [10.0.0.0/8]"), protected("clients: [10.0.0.0/9]"), "from 10.255.255.255", ""},
		"exception":         {prefix, protected("prefix: /admin, except: {paths: [/admin/y]}"), "a.example/admin/y", ""},
		"deleted route":     {with(limited, route("old", "hosts: [a.example], service: other, prefix: /old")), limited, "", ""},
		"exact public host": {everywhere, strings.Replace(everywhere, "'*'", "a.example", 1), `"GET a.example/admin"`, ""},
		"regex for all":     {prefix, with(prefix, route("new", a+"match: {regex: '/.*'}")), lost + `"new"`, ""},
		"some methods":      {prefix, with(prefix, route("new", a+"priority: 1, match: {methods: [PUT]}")), "PUT a.example/admin", ""},
		"a header":          {prefix, with(prefix, route("new", a+"priority: 1, match: {headers: {a: b}}")), lost + `"new"`, ""},
		"overlap":           {prefix, with(prefix, route("new", a+"match: {regex: '.*[.]php'}")), "", "a.example/admin/x.php"},
		"typo and new rule": {
			prefix, strings.Replace(protected("prefix: /admn"), "api_key: {}", "api_key: {}, deny: [{clients: [10.0.0.0/8]}]", 1), lost, "",
		},
		"copy that only denies": {prefix, with(prefix, route("aaa", a+"prefix: /admin"),
			"{kind: access, name: b, target: {kind: route, name: aaa}, deny: [{clients: [10.0.0.0/8]}]}"), lost + `"aaa"`, ""},
		"split": {two, with(prefix, route("ops", a+"prefix: /ops"),
			"{kind: access, name: b, target: {kind: route, name: ops}, api_key: {}}"), "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.write("a.yaml", web, c.before)
			running := s.start()
			s.write("a.yaml", web, c.after)
			s.judge(running, c.want)
			if got := fmt.Sprint(running.current.Warnings); !strings.Contains(got, c.warning) || c.warning == "" && strings.Contains(got, lost) {
				t.Errorf("warnings %s, want %q", got, c.warning)
			}
		})
	}
}

func TestSaved_PartlyApplied(t *testing.T) {
	s := newSite(t)
	s.Proxy.Gateway = "edge"
	s.write("a.yaml", edge, admin, web)
	r := s.start()
	r.saveApplied(t.Context(), nil)
	s.write("a.yaml", "{kind: gateway, name: edge, listeners: [{name: a, port: 2, allow_clients: [10.0.0.0/9]}, {name: b, port: 3}]}", web)
	s.expect("reload", r.reload(), "")
	r.saveApplied(t.Context(), []string{"in use"})
	saved, warnings := r.restore(nil)
	if saved == nil {
		t.Fatal(warnings)
	}
	all := saved.gateway(s.Proxy).GetListeners()
	if len(all) != 1 || all[0].GetPort() != 1 || all[0].GetAllowClients()[0] != "10.0.0.0/9" || len(saved.entrances(nil)) > 0 {
		t.Errorf("listeners %v, routes %v", all, saved.entrances(nil))
	}
}

func TestSaved_OneCopyForEachProxy(t *testing.T) {
	s, paths := newSite(t), map[string]bool{}
	for _, p := range []Proxy{{}, {ID: "a"}, {ID: "b"}, {ID: "a", Gateway: "a"}, {ID: "a", Gateway: "b"}, {Gateway: "a"}} {
		s.Proxy = p
		path := (&Region{cfg: s.Config}).savedPath()
		if paths[path] {
			t.Errorf("%+v shares %s", p, path)
		}
		paths[path] = true
	}
}

func TestWarnings_DetachedService(t *testing.T) {
	for name, want := range map[string]bool{"app": false, "renamed": true} {
		s := newSite(t)
		s.write("a.yaml", route(name, "hosts: [a.example], to: ['127.0.0.1:1']"), "{kind: service, name: app, idle_timeout: 1s}")
		if got := fmt.Sprint(s.start().current.Warnings); strings.Contains(got, "no route uses it") != want {
			t.Errorf("%s: warnings %s", name, got)
		}
	}
}
