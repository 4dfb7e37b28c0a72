package standalone

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testio"
)

func route(name, fields string) string { return "{kind: route, name: " + name + ", " + fields + "}" }

func TestRequests_Edits(t *testing.T) {
	const (
		a, b, lost = "hosts: [a.example], service: web", "hosts: [b.example], service: web", "no longer applies to route "
		below      = a + ", prefix: /admin"
		gateway    = "{kind: gateway, name: edge, listeners: [{name: out, port: 1}, {name: in, port: 2}]}"
	)
	login, site, with := guard(onRoute), route("site", a), documents
	for name, c := range map[string]struct{ before, after, want string }{
		"copy that sorts first": {admin, with(admin, route("aaa", a)), lost + `"aaa"`},
		"copy that sorts last":  {admin, with(admin, route("zzz", a)), ""},
		"name reused":           {admin, with(route("admin-old", a), route("admin", b)), lost + `"admin-old"`},
		"other host":            {admin, route("admin", b), ""},
		"typo in the host":      {with(route("admin", below), site), with(route("admin", b+", prefix: /admin"), site), lost + `"site"`},
		"typo in the prefix":    {with(route("admin", below), site), with(route("admin", below+"n"), site), "a.example/admin"},
		"wider prefix":          {with(route("admin", below+"/x"), site), with(route("admin", below), site), ""},
		"fewer methods":         {with(route("admin", below), site), with(route("admin", below+", match: {methods: [GET]}"), site), lost},
		"wildcard": {
			with(admin, route("site", "hosts: ['*.example'], service: web")),
			with(route("admin", "hosts: [a.test], service: web"), route("site", "hosts: ['*.example'], service: web")), lost,
		},
		"priority": {with(route("admin", below), site), with(route("admin", below), route("site", a+", priority: 1")), lost},
		"regex": {
			with(route("admin", a+", match: {regex: '/x/.*'}"), route("site", a+", prefix: /x")),
			with(route("admin", a+", match: {regex: '/y/.*'}"), route("site", a+", prefix: /x")), lost,
		},
		"narrower path":     {admin, with(admin, route("aaa", a+", prefix: /public")), ""},
		"narrower header":   {admin, with(admin, route("aaa", a+", match: {headers: {a: b}}")), ""},
		"narrower listener": {admin, with(admin, route("aaa", a+", listeners: [in]")), ""},
		"fewer listeners":   {with(admin, site), with(route("admin", a+", listeners: [in]"), site), lost},
		"answer":            {admin, with(admin, route("aaa", "hosts: [a.example], answer: {status: 503}")), ""},
		"copy with a policy": {
			admin, with(admin, route("aaa", a), "{kind: access, name: new, target: {kind: route, name: aaa}, basic: {}}"), "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.Proxy.Gateway = "edge"
			s.write("a.yaml", gateway, web, login, c.before)
			running := s.start()
			s.write("a.yaml", gateway, web, login, c.after)
			s.judge(running, c.want)
		})
	}
}

func TestRequests_OneOfTwoRoutesLeavesTheService(t *testing.T) {
	s, second := newSite(t), route("b", "hosts: [b.example], service: web")
	s.write("a.yaml", admin, second, web, guard(onWeb))
	running, converted := s.start(), route("admin", "hosts: [a.example], to: ['127.0.0.1:1']")
	s.write("a.yaml", converted, second, web, guard(onWeb))
	s.judge(running, "retarget, rename or delete the policy")
	s.write("a.yaml", converted, second, web, strings.Replace(guard(onWeb), "login", "sign-in", 1))
	s.judge(running, "")
}

func TestRequests_Forward(t *testing.T) {
	const gateway = "{kind: gateway, name: edge, listeners: [{name: db, port: 1, protocol: tcp, forward: [{service: web}]}]}"
	const limit = "{kind: limit, name: l, target: {kind: service, name: web}, rates: [{requests: 1}]}"
	s := newSite(t)
	s.write("a.yaml", gateway, web, other, limit)
	running := s.start()
	s.write("a.yaml", strings.Replace(gateway, "web", "other", 1), web, other, limit)
	s.judge(running, `no longer applies to listener "db"`)
}

func TestRequests_CostGrowsLinearly(t *testing.T) {
	cost := func(size int) (whole, partial float64) {
		s, text := newSite(t), strings.ReplaceAll(routes(size), "hosts: [h", "hosts: [a.example]\nprefix: /h")
		text += "---\n" + guard("kind: namespace") + "\n---\n" + route("z", "hosts: [z0.example], service: web")
		s.write("a.yaml", text)
		r, version := s.start(), 0
		whole = testing.AllocsPerRun(1, func() { r.current.exposed(r.current, nil) })
		return whole, testing.AllocsPerRun(3, func() {
			version++
			s.write("a.yaml", strings.Replace(text, "z0.", fmt.Sprintf("z%d.", version), 1))
			s.expect("reload", r.reload(), "")
		})
	}
	small, smallEdit := cost(100)
	if large, largeEdit := cost(1000); large > 12*small || largeEdit > 1.5*smallEdit {
		t.Errorf("allocations grow from %.0f to %.0f, and for one edit from %.0f to %.0f", small, large, smallEdit, largeEdit)
	}
}

func TestRepeated_Policies(t *testing.T) {
	const rates = "rates: [{requests: 10}]"
	for _, c := range [][4]string{
		{"waf", "mode: block", "mode: block, threshold: 1000", "`threshold`"},
		{"waf", "mode: block", "mode: block, exceptions: [{tag: attack-xss}]", "`exceptions`"},
		{"waf", "mode: block", "mode: block, on_error: allow", "`on_error`"},
		{"waf", "mode: block", "mode: detect", "`mode`"},
		{"waf", "paranoia: 3", "paranoia: 2", "`paranoia`"},
		{"waf", "mode: detect", "mode: block, paranoia: 2, threshold: 3", ""},
		{"access", "api_key: {}", "api_key: {}, basic: {}", "`basic`"},
		{"access", "api_key: {}", "api_key: {}, literal_paths: true", "`literal_paths`"},
		{"limit", rates, "rates: [{requests: 1000000}]", "`rates`"},
		{"limit", rates, "rates: [{requests: 10, key: ['header:a']}]", "`rates`"},
		{"limit", rates, "rates: [{requests: 5}], status: 503", ""},
		{"transform", "max_body_size: 10", "max_body_size: 1000", "`max_body_size`"},
		{"transform", "max_body_size: 10", "max_body_size: 5, response: {headers: {set: {a: b}}}", ""},
	} {
		t.Run(c[2], func(t *testing.T) {
			s, start := newSite(t), "{kind: "+c[0]+", name: p, target: {"+onRoute+"}, "
			s.write("a.yaml", admin, web, start+c[1]+"}")
			running := s.start()
			s.write("b.yaml", start+c[2]+"}")
			s.judge(running, c[3])
		})
	}
}

func TestRepeated_RouteKeepsItsRequests(t *testing.T) {
	for fields, want := range map[string]string{
		"prefix: /api/v1": "requests for the path /api", "prefix: /api, match: {methods: [GET]}": "requests for the path",
		"prefix: /api, listeners: [a]": "on some listeners", "prefix: /api": "", "prefix: /": "",
	} {
		s := newSite(t)
		s.write("a.yaml", web, other, route("site", "hosts: [a.example], service: web, prefix: /api"))
		running := s.start()
		s.write("b.yaml", route("site", "hosts: [a.example], service: other, "+fields))
		s.judge(running, want)
	}
}

func TestSaved_CannotBeServed(t *testing.T) {
	for edited, want := range map[string]string{
		route("adm", "hosts: [a.example], service: web"):                   "protects nothing",
		documents(admin, route("aaa", "hosts: [a.example], service: web")): "no longer applies",
		admin: "",
	} {
		s, dir := newSite(t), t.TempDir()
		gateway := func(name string) string {
			path := filepath.Join(dir, name)
			testca.Write(path, testca.New().Issue(testca.Names("a.example")))
			return fmt.Sprintf("{kind: gateway, name: e, listeners: [{name: s, port: 1, protocol: https, "+
				"certificates: [{certificate: %[1]s.pem, key: %[1]s.key}]}]}", path)
		}
		s.Proxy.LoneGateway = true
		s.write("a.yaml", gateway("old"), admin, web, guard(onRoute))
		path := s.start().savedPath()
		s.write("a.yaml", gateway("new"), edited, web, guard(onRoute))
		s.expect("remove", os.Remove(filepath.Join(dir, "old.pem")), "")
		_, _, err := New(s.Config)
		s.expect("restart", err, want)
		s.expect("remove", os.Remove(path), "")
		s.start()
	}
}

func TestSaved_OtherPaths(t *testing.T) {
	for _, c := range []struct{ first, second, dir, want string }{
		{"", "", "data", "takes away"}, {"lb", "lb", "", "takes away"}, {"lb", "staging", "", ""}, {"", "", "", "takes away"},
	} {
		s, state := newSite(t), t.TempDir()
		identify := func(id string) {
			s.Proxy.ID = id
			if id == "" {
				s.Proxy.ID = DefaultID(s.Paths)
			}
			if c.dir == "" {
				s.DataDir = filepath.Join(state, DefaultID(s.Paths))
			}
		}
		s.write("a.yaml", admin, web, guard(onRoute))
		identify(c.first)
		s.start()
		s.Paths = append(s.Paths, filepath.Join(t.TempDir(), "b.yaml"))
		testio.WriteFile(t, s.Paths[1], documents(route("b", "hosts: [b.example], service: web"), guard("kind: route, name: b")))
		identify(c.second)
		_, _, err := New(s.Config)
		s.expect(fmt.Sprint(c), err, c.want)
	}
}
