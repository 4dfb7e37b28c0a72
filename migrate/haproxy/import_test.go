package haproxy

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
	"supercluster/test/testutil/scale"
	"supercluster/test/testutil/testio"
)

func forBuiltin(o *conversion.Options) { o.Builtin = true }

func importText(t *testing.T, config string, changes ...func(*conversion.Options)) (*conversion.Result, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	testio.WriteFile(t, file, config)
	o := conversion.Options{Root: filepath.Dir(file), Env: func(name string) (string, bool) { return "8080", name == "PORT" }}
	for _, change := range changes {
		change(&o)
	}
	return Import(file, o)
}

// mustImport checks what holds for every import, and returns the YAML and the manual steps.
func mustImport(t *testing.T, config string, changes ...func(*conversion.Options)) (result *conversion.Result, yaml string, manual []string) {
	t.Helper()
	result, err := importText(t, config, changes...)
	if err != nil {
		t.Fatalf("%v\n%s", err, config)
	}
	for _, d := range result.Directives {
		if d.Verdict == "" || d.Verdict != conversion.Converted && len(d.Notes) == 0 || strings.Contains(fmt.Sprint(d.Notes), "%!") {
			t.Fatalf("line %d has the verdict %q %q\n%s", d.Line, d.Verdict, d.Notes, config)
		}
		if d.Verdict == conversion.Manual {
			manual = append(manual, fmt.Sprint(d.Text, d.Notes))
		}
	}
	for _, d := range result.Documents {
		if err := conversion.Check(d.Message); err != nil {
			t.Fatalf("%v: %v\n%s", d.Message, err, config)
		}
	}
	files, err := result.Files(document.Scope{})
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		yaml += string(f.Data)
	}
	return result, yaml, manual
}

const web = "defaults\n mode http\nlisten web\n bind :80\n server a 10.0.0.1:80\n "

func TestImport_Directives(t *testing.T) {
	const users = "\nuserlist u\n user alice insecure-password hunter2"
	for _, c := range []struct {
		config, want string
		manual       int
	}{
		{"\xef\xbb\xbflisten a\r\n bind \":${PORT}\" # comment\r\n server a db:5432\r\n", "port: 8080", 0},
		{"global\n setenv A 81\nlisten a\n.if defined(A) && !streq(a,b)\n bind \":$A\"\n.else\n bind :1\n.endif\n server a \"${B-db}:1\"", "port: 81", 0},
		{"defaults\n mode http\n contimeout 5000\n srvtimeout 1500\nfrontend f *:81\n default_backend b\nbackend b\n server a b:1", "idle: 1.5s", 0},
		{"backend b\n server a 10.0.0.1:80 check", "type: tcp", 0},
		{"listen a 0.0.0.0:81\n server a db", "port: 81", 0},
		{web + `reqadd X-A:\ b`, "x-a: b", 0},
		{web + `reqrep ^([^\ :]*)\ /static/(.*) \1\ /\2`, "^/static/(.*)", 0},
		{web + `reqideny ^X-Bad:\ yes`, "x-bad", 0},
		{web + "option httpchk GET /ok HTTP/1.1\\r\\nHost:\\ h.test\n http-check expect rstatus ^2\n server b b:1 check port 9", "200-299", 0},
		{"listen r\n bind :1\n option tcp-check\n tcp-check send AUTH\\ pw\\r\\n\n tcp-check expect string role:master\n server a r:1 check", "role:master", 0},
		{web + "compression algo gzip\n compression type text/html", "gzip", 0},
		{web + "http-request cache-use c\n http-response cache-store c\ncache c\n max-age 30", "ttl: 30s", 0},
		{web + "server-template s 3 _http._tcp.a.test resolvers r\nresolvers r\n nameserver a 10.0.0.2:8600", "kind: discovery", 0},
		{web + "use_backend b if { nbsrv(web) lt 1 }\n default_backend web\nbackend b\n server b b:1", "backup: true", 0},
		{web + "http-request set-src hdr(cf-connecting-ip) if { src 10.0.0.0/8 }", "cf-connecting-ip", 0},
		{web + "redirect scheme https if { hdr(x-forwarded-proto) http }", "trusted_hops: 1", 0},
		{web + "acl ok http_auth(u)\n http-request allow if ok\n http-request auth realm R" + users, "realm: R", 0},
		{web + "stats auth admin:hunter2\nlisten stats\n bind :9\n stats enable", "service: web", 0},
		{"http-request deny if { path /a }\nserver a b:1", "status: 403", 0},
		{"frontend f\n mode http\n bind :1\n default_backend b\nbackend b\n http-request deny if METH_POST\n server a b:1", "status: 403", 0},
		{"defaults\n mode http\n stats enable\nfrontend f\n bind :1\n redirect scheme https", "https://", 0},
		{web + "errorfile 503 /pages/sorry.http", "service: web", 0},
		// Other parsers have cut IPv6 addresses at their first colon, and lines at an empty word.
		{web + "bind 2001:db8::3:81", "2001:db8::3", 0},
		{web + "bind :::81 v4v6", "web-81-2", 0},
		{web + `server b b:1 "${EMPTY-}" weight 123`, "weight: 123", 0},
		{web + `http-request deny if { req.fhdr(x-a) -m str "" } || { path /after }`, "path: /after", 0},
		{web + "http-request deny if { src -f /missing.lst }", "web-closed", 1},
		{web + "http-request deny if { path_reg ^/(?!public) }", "web-closed", 1},
		{"http-request deny unless undefined\nserver a b:1", "main-closed", 1},
		{web + "http-requst deny if { path /a }", "web-closed", 1},
		{"listen a\n bind :1\n tcp-request conection reject\n server a b:1", "service: closed", 1}, //nolint:misspell // the mistake under test
		{web + "http-request deny if { hdr_sub(x-request-id) a }", "web-closed", 1},
		{web + "http-request deny unless { hdr_cnt(x-forwarded-client-cert) 0 }", "web-closed", 1},
		{web + "http-request set-header X-New 1 unless { hdr(x-request-id) -m found }", "x-new", 0},
		{web + `http-response replace-header Set-Cookie (.*) "\1; Secure"`, "; Secure;", 1},
		{web + "http-request lua.authorize", "web-closed", 1},
		{web + "bind :443 ssl crt /a.pem verify required ca-file /missing.pem", "web-closed", 1},
		{web + "http-request set-header X-User %[ssl_c_sha1,hex]", "x-user", 1},
		{web + "server b b:1 check surprise\n server c \"${HOST}:1\"", "address: b", 2},
		{"listen a\n bind :1\n tcp-request connection reject if { src_conn_rate gt 9 }\n server a b:1", "service: closed", 1},
	} {
		result, yaml, manual := mustImport(t, c.config)
		settings := regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(yaml, "")
		if !strings.Contains(settings, c.want) || len(manual) != c.manual {
			t.Errorf("%s\nwant %q and %d manual steps, got %q\n%s", c.config, c.want, c.manual, manual, settings)
		}
		for _, d := range result.Directives {
			if text := fmt.Sprint(d.Text, d.Notes, yaml); strings.Contains(text, "hunter2") || strings.Contains(d.Text, "pw") {
				t.Errorf("%s: the password is visible", d.Text)
			}
		}
	}
}

func TestImport_Notes(t *testing.T) {
	const limit = "stick-table type ip store http_req_rate(1s)\n http-request track-sc0 src\n http-request deny if { sc_http_req_rate(0) gt 5 }\n"
	for config, want := range map[string]string{
		web + `http-request deny unless { src "${OFFICE}" }`: "OFFICE is not set",
		web + "maxconn 3": "Nothing caps connections",
		web + "http-request deny if { path /a }\n" + limit:  "All routes share one allowance",
		web + "http-request allow if { path /a }\n" + limit: "Each route has its own allowance",
	} {
		result, _, _ := mustImport(t, config)
		if notes := fmt.Sprint(result.Directives[len(result.Directives)-1].Notes); strings.Count(notes, want) != 1 {
			t.Errorf("%s\nwant %q once, got %s", config, want, notes)
		}
	}
}

func TestImport_SyntaxErrorsNameTheLine(t *testing.T) {
	for config, want := range map[string]string{
		web + `acl a path "/x`:                 ":6: the quotation mark",
		web + "bind":                           ":6: the directive is incomplete",
		web + "timeout server soon":            ":6: timeout server requires a time",
		web + "http-request deny if { path /x": ":6: the condition has a `{`",
		web + "http-request deny if nope":      ":6: the section does not define the ACL",
		web + "bind :99999":                    ":6: 99999 is not a port",
		web + ".if 1":                          ":6: .if has no .endif",
		web + "\nbackend web":                  ":7: the backend",
		"\nhttp":                               ":2: \"http\" is neither",
		"\xff\xfeg\x00":                        ":1: \"g\" is neither",
		"# empty\n":                            ":1: the configuration has no directives",
	} {
		if _, err := importText(t, config); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "haproxy.cfg"+want) {
			t.Errorf("%q: got %v, want %s", config, err, want)
		}
	}
}

func TestImport_ReadsADirectoryAndListsUnderTheRoot(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"1.cfg": "defaults\n mode http", "2.cfg": "frontend f\n bind :80\n use_backend b if { hdr(host) -f /hosts.lst }", "3.cfg": "backend b\n server a b:1",
		"hosts.lst": "\xef\xbb\xbfa.test\r\n", "notes.txt": `"`,
	} {
		testio.WriteFile(t, filepath.Join(dir, name), content)
	}
	result, err := Import(dir, conversion.Options{Root: dir})
	if err != nil || !slices.ContainsFunc(result.Documents, func(d *conversion.Document) bool {
		r, _ := d.Message.(*pb.Route)
		return r.GetService() == "b" && slices.Equal(r.GetHosts(), []string{"a.test"})
	}) {
		t.Fatalf("no route for a.test: %v", err)
	}
}

func TestImport_RandomConfigurations(t *testing.T) {
	actions := strings.Split(`http-request deny|http-request allow|http-request auth|http-request set-header X-A %[src]|http-request del-header X-A|`+
		`http-request set-header Host h|http-request replace-path ^/a/(.*) /b/\1|http-request set-path /p%[path]|http-request set-query a=1|`+
		`http-request replace-path /(x+)y /\1|http-request set-var(txn.v) path|http-request return status 204 hdr a b|redirect prefix /x|use_backend b|`+
		`use_backend %[hdr(x)]|use-server a|tcp-request content reject|tcp-request connection accept|http-response add-header A b|reqidel ^A:|block|`+
		`http-request track-sc0 src|monitor fail|bind :::81 ssl crt /a.pem|server s s check backup weight 2 ssl|option httpchk GET /|http-check expect status 200|`+
		`mode tcp|balance hdr(a)|cookie c insert|stick on src|errorfile 503 /x|http-error status 503 string x|stats uri /s|compression algo gzip|monitor-uri /m`, "|")
	tests := strings.Split(`path_beg /a /b|path_end -i .css|path /a/x|path_reg ^/[ab]+$|hdr(host) a.test|hdr_dom(host) test|hdr(host) a:1|src 10.0.0.0/8|ssl_fc|`+
		`method GET|urlp(a) 1|cook(a) -m found|var(txn.v) -m beg /a|req.ssl_sni a.test|rand(2) 1|base_beg a.test/a|hdr_cnt(a) 0|url_sub a|hdr(x-a) 1|`+
		`http_auth(u)|sc0_http_req_rate gt 5|req.body_size gt 9`, "|")
	seeds := scale.Seeds(t, 60)
	for seed := range uint64(seeds) {
		random := rand.New(rand.NewPCG(seed, 0))
		pick := func(all ...string) string { return all[random.IntN(len(all))] }
		config := web + "stick-table type ip store http_req_rate(1s)\n"
		for i := range 8 {
			words := strings.Fields(pick(actions...))
			if random.IntN(12) == 0 {
				words = words[:1+random.IntN(len(words))]
			}
			for n := range random.IntN(3) {
				words = append(words, map[bool]string{true: pick("if", "unless"), false: pick("", "||")}[n == 0], pick("{", "!{"), pick(tests...), "}")
			}
			if config += strings.Join(words, " ") + "\n"; i == 5 {
				config += "backend b\n server a b:1 cookie a\n"
			}
		}
		config += "userlist u\n user a password $2y$04$" + strings.Repeat("a", 53)
		if _, err := importText(t, config); !fault.Is(err, fault.Invalid) {
			mustImport(t, config)
		}
	}
}
