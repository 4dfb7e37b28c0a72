package standalone

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"supercluster/api/document/docfile"
	"supercluster/registry"
	"supercluster/test/testutil/testio"
)

func documents(all ...string) string { return strings.Join(all, "\n---\n") }

func guard(target string) string {
	return "{kind: access, name: login, target: {" + target + "}, api_key: {}}"
}

// site is a directory of files, with a data directory.
type site struct {
	*testing.T
	Config
}

func newSite(t *testing.T) *site {
	return &site{t, Config{
		ReadFile: os.ReadFile, Remark: docfile.Discard,
		Paths: []string{t.TempDir()}, DataDir: filepath.Join(t.TempDir(), "data"),
		Proxy: Proxy{Namespace: registry.NamespaceOf("", "")}, Log: slog.New(slog.DiscardHandler),
	}}
}

func (s *site) write(name string, docs ...string) {
	testio.WriteFile(s.T, filepath.Join(s.Paths[0], name), documents(docs...))
}

func (s *site) start() *Region {
	s.Helper()
	r, _, err := New(s.Config)
	if err != nil {
		s.Fatal(err)
	}
	if warnings := r.save(); len(warnings) > 0 {
		s.Fatal(warnings)
	}
	return r
}

func (s *site) check() error {
	cfg := s.Config
	cfg.CheckOnly = true
	_, _, err := New(cfg)
	return err
}

// expect requires an error with a text, or none if the text is empty.
func (s *site) expect(what string, err error, want string) {
	s.Helper()
	if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
		s.Errorf("%s: error %v, want %q", what, err, want)
	}
}

// judge requires the same verdict from --check, a reload and a restart.
func (s *site) judge(running *Region, want string) {
	s.Helper()
	s.expect("--check", s.check(), want)
	s.expect("reload", running.reload(), want)
	s.expect("restart", s.start().current.Rejected, want)
}

const (
	admin   = "{kind: route, name: admin, hosts: [a.example], service: web}"
	web     = "{kind: instance, service: web, address: 127.0.0.1, port: 1}"
	other   = "{kind: instance, service: other, address: 127.0.0.1, port: 2}"
	edge    = "{kind: gateway, name: edge, listeners: [{name: a, port: 1, allow_clients: [10.0.0.0/8]}]}"
	onRoute = "kind: route, name: admin"
	onWeb   = "kind: service, name: web"
)

func TestProtection_Edits(t *testing.T) {
	policy := func(kind, fields string) string {
		return fmt.Sprintf("{kind: %s, name: p, target: {%s}, %s}", kind, onRoute, fields)
	}
	const rename, missing = "admin, hosts>panel, hosts", `there is no route "admin"`
	for name, c := range map[string]struct{ more, edit, want string }{
		"route":                {guard(onRoute), rename, missing},
		"route and target":     {guard(onRoute), "name: admin>name: panel", ""},
		"firewall":             {policy("waf", "mode: block"), rename, missing},
		"limit":                {policy("limit", "scope: global, connections: {max: 1}"), rename, missing},
		"protecting transform": {policy("transform", "request: {headers: {remove: [x-user]}}"), rename, missing},
		"other transform":      {policy("transform", "response: {headers: {set: {a: b}}}"), rename, ""},
		"service":              {guard(onWeb), "service: web>service: app", `there is no service "web"`},
		"last instance":        {guard(onWeb), "instance, service: web>instance, service: app", ""},
		"gateway":              {documents(edge, guard("kind: gateway, name: edge")), "edge, listeners>front, listeners", `no gateway "edge"`},
		"to":                   {guard(onWeb), "service: web}>to: ['127.0.0.1:1']}", "reaches its backends without the policy"},
		"another service":      {guard(onWeb), "service: web}>service: other}", `no longer applies to route "admin"`},
		"another namespace": {
			documents("{kind: namespace, name: b}", guard("kind: namespace")), "admin, hosts>admin, namespace: b, hosts", "no longer applies",
		},
		"deleted policy": {guard(onRoute), guard(onRoute) + ">", ""},
		"deleted route":  {guard(onWeb), admin + ">", ""},
		"new target":     {guard(onWeb), onWeb + "}>kind: service, name: other}", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s, text := newSite(t), documents(admin, web, other, c.more)
			s.write("a.yaml", text)
			running := s.start()
			from, to, _ := strings.Cut(c.edit, ">")
			s.write("a.yaml", strings.ReplaceAll(text, from, to))
			s.judge(running, c.want)
		})
	}
}

func TestProtection_RenamedListener(t *testing.T) {
	text := documents(edge, web, strings.Replace(admin, "}", ", listeners: [a]}", 1), guard(onRoute))
	for _, c := range [][3]string{
		{"name: a, port", "name: b, port", `names the listener "a"`},
		{"listeners: [a]", "listeners: [b]", `names the listener "b"`},
	} {
		s := newSite(t)
		s.Proxy.Gateway = "edge"
		s.write("a.yaml", text)
		running := s.start()
		s.write("a.yaml", strings.ReplaceAll(text, c[0], c[1]))
		s.judge(running, c[2])
	}
}

func TestProtection_RepeatedNames(t *testing.T) {
	const consumer = "{kind: consumer, name: bob, disabled: true}"
	for later, want := range map[string]string{
		guard("kind: namespace"): "takes away the protection of",
		guard(onRoute):           "",
		strings.Replace(guard(onRoute), "api_key: {}", "allow: [{paths: [/]}]", 1):              "its `api_key`",
		strings.Replace(guard(onRoute), "api_key: {}", "api_key: {}, deny: [{paths: [/a]}]", 1): "",
		"{kind: route, name: admin, hosts: [b.example], service: web}":                          "the host a.example",
		"{kind: route, name: admin, hosts: [a.example], prefix: /b, service: web}":              "the protection of access login",
		"{kind: route, name: admin, hosts: [A.example, b.example], service: other}":             "",
		"{kind: gateway, name: edge, listeners: [{name: a, port: 1}]}":                          "`allow_clients` of listener a",
		"{kind: gateway, name: edge, listeners: [{name: b, port: 2}]}":                          "takes away listener a",
		"{kind: consumer, name: bob}":                                                           "its `disabled`",
	} {
		t.Run(want, func(t *testing.T) {
			s := newSite(t)
			s.write("a.yaml", admin, web, other, edge, consumer, guard(onRoute))
			running := s.start()
			s.write("b.yaml", later)
			s.judge(running, want)
		})
	}
}

func TestProtection_ToleratedAtTheStart(t *testing.T) {
	s, dangling := newSite(t), guard("kind: route, name: gone")
	s.write("a.yaml", admin, web, dangling)
	s.expect("--check", s.check(), "protects nothing")
	if _, err := os.Stat(s.DataDir); err == nil {
		t.Error("--check has created the data directory")
	}
	r := s.start()
	if r.current.Rejected != nil || !strings.Contains(fmt.Sprint(r.current.Warnings), "protects nothing") {
		t.Errorf("error %v, warnings %q", r.current.Rejected, r.current.Warnings)
	}
	s.write("a.yaml", other, admin, web, dangling)
	s.expect("an unrelated edit", r.reload(), "")
	s.expect("a restart", s.start().current.Rejected, "")
	s.write("a.yaml", admin, web, dangling, "{kind: waf, name: w, target: {kind: route, name: lost}}")
	s.expect("a second policy", r.reload(), `"lost"`)
}

func TestSaved_InvalidFiles(t *testing.T) {
	s := newSite(t)
	s.write("a.yaml", admin, web)
	path := s.start().savedPath()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatal(info, err)
	}
	s.write("a.yaml", "{")
	_, _, err := New(s.Config)
	s.expect("without SurviveInvalid", err, "a.yaml")
	s.SurviveInvalid = true
	s.expect("--check", s.check(), "a.yaml")
	r := s.start()
	s.expect("with SurviveInvalid", r.current.Rejected, "a.yaml")
	s.write("a.yaml", admin, other)
	s.expect("the correction", r.reload(), "")

	stranger := newSite(t)
	stranger.DataDir, stranger.SurviveInvalid = s.DataDir, true
	stranger.write("a.yaml", "{")
	if err := os.Link(path, (&Region{cfg: stranger.Config}).savedPath()); err != nil {
		t.Fatal(err)
	}
	_, _, err = New(stranger.Config)
	s.expect("other files", err, "a.yaml")

	testio.WriteFile(t, path, "damaged")
	if warnings := s.start().current.Warnings; !strings.Contains(fmt.Sprint(warnings), "damaged") {
		t.Errorf("warnings %q", warnings)
	}
}

func TestDefaults_LoneGateway(t *testing.T) {
	s, second := newSite(t), strings.Replace(edge, "edge", "front", 1)
	s.Proxy.LoneGateway = true
	s.write("a.yaml", admin)
	s.expect("none", s.check(), "--listen: is required")
	s.write("a.yaml", admin, edge)
	r := s.start()
	s.write("a.yaml", admin, edge, second)
	s.expect("two", r.reload(), "several gateways: edge, front")
	s.write("a.yaml", admin, second)
	s.expect("renamed", r.reload(), "run the command again")
	if first, next := r.current.Gateway, s.start().current.Gateway; first != "edge" || next != "front" {
		t.Errorf("the gateways are %q and %q", first, next)
	}
}

func TestDefaults_ID(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	want := DefaultID([]string{dir + "/a", dir + "/link"})
	if err := os.MkdirAll("x/y", 0o700); err != nil || os.Symlink("x/y", "link") != nil {
		t.Fatal("cannot create the link", err)
	}
	if DefaultID([]string{"link/", "./a", "x/../a"}) != want || DefaultID([]string{"link", "link/../a"}) == want ||
		DefaultID([]string{"a"}) == want {
		t.Error("the ID does not identify the paths")
	}
	env := map[string]string{}
	for _, c := range [][3]string{
		{"HOME", "", ""},
		{"HOME", "/h", "/h/.local/state/supercluster/proxy/" + want},
		{"XDG_STATE_HOME", "/x", "/x/supercluster/proxy/" + want},
		{"STATE_DIRECTORY", "/s:/t", "/s/" + want},
	} {
		env[c[0]] = c[1]
		if got := DefaultDataDir(func(name string) string { return env[name] }, []string{"a", "link"}); got != c[2] {
			t.Errorf("with %v, the directory is %q", env, got)
		}
	}
}
