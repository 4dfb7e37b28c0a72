package haproxy

import (
	"fmt"
	"strings"
	"testing"
)

func TestImport_Operations(t *testing.T) {
	const logged = "defaults\n mode http\n log stdout local0\nlisten web\n bind :80\n server a a:1\n"
	const monitor = "monitor-uri /up\n monitor fail "
	for _, c := range []struct {
		config, want, not string
		manual            int
	}{
		{web + "stats enable", "path: /status", "", 0},
		{web + "stats enable\n server b 127.0.0.1:9901\n bind :9902", "port: 9903", "", 0},
		{web + "stats uri /s\n stats auth admin:hunter2", "consumers:", "hunter2", 0},
		{web + "stats uri /s\n stats auth \"admin:$UNSET\"", "consumers:", "password_hash:", 1},
		{web + "stats uri /s\n stats scope .\n stats scope none", "?services=web", "", 0},
		{web + "server b b:81/ignored", "port: 81", "", 0},
		{web + "use_backend b if { hdr(host) a.test b.test }\nbackend b\n server a a:1 ssl verify none sni req.hdr(host)", "sni: b.test", "", 0},
		{web + "use_backend b if { path /b }\nbackend b\n server a a:1 ssl verify none sni req.hdr(host)", "", "sni:", 1},
		{web + "http-reuse always\n" + monitor + "if { nbsrv lt 1 }", "service: web", "to:", 0},
		{"defaults\n mode http\n http-reuse always\nfrontend f\n bind :80\n default_backend b\nbackend b\n server a " +
			"10.0.0.1:80", "to: ", "kind: service", 0},
		{web + "stats uri /s\n stats http-request deny if { rand(2) eq 0 }", "-closed", "", 1},
		{web + "\nlisten s\n mode tcp\n bind :9\n stats enable", "", "/status", 0},
		{web + monitor + "if { nbsrv lt 2 }", "need=web:2", "", 0},
		{web + monitor + "if !{ nbsrv(web) gt 0 } || { nbsrv(web) le 2 }", "need=web:1&need=web:3", "", 0},
		{web + monitor + "unless { nbsrv(web) gt 0 } || { nbsrv(web) ge 2 }", "need=web:1,web:2", "", 0},
		{web + monitor + "if { nbsrv(web) gt 1 }", "", "need=", 1},
		{web + monitor + "if { nbsrv(web) eq 1 }", "", "need=", 1},
		{web + monitor + "if { nbsrv(b) eq 0 }\nbackend b\n server a a:1", "need=b:1", "", 1},
		{logged + "no log", "", "access_log", 0},
		{logged + "no log\n log stderr local0", "/dev/stderr", "/dev/stdout", 0},
		{logged + "\nlisten quiet\n bind :9\n no log\n server a a:1", "name: no-log-quiet", "no-log-web", 0},
		{web + "log stdout local0\nlisten quiet\n bind :9\n server a a:1", "access_log: {}", "no-log-web", 0},
		{web + "log stderr local0\n option httplog clf", "format: combined", "/dev/stdout", 0},
		{"global\n log /dev/log local0\n" + web + "log global\n option dontlog-normal", "does not speak syslog", "", 0},
		{web + "log stdout local0\n log-format \"%ci %Tw %{+Q}[req.hdr(A)]\"", `{client} - "{header:a}"`, "", 0},
		{web + "log stdout local0\n log-format '{\"a\":\"%ci\"}'", "access_log:", "format:", 0},
		{web + "bind :443 ssl crt /etc/letsencrypt/live/a/both.pem", "acme: {email: YOUR_ADDRESS", "\n    acme:", 0},
		{
			web + "\nacme le\n contact a@b.test\n directory https://ca.test/d",
			"acme: {email: 'a@b.test', directory: 'https://ca.test/d'", "\n    acme:", 1,
		},
	} {
		result, text, manual := mustImport(t, c.config, forBuiltin)
		for _, d := range result.Directives {
			text += d.Note()
		}
		if !strings.Contains(text, c.want) || c.not != "" && strings.Contains(text, c.not) || len(manual) != c.manual {
			t.Errorf("%s\nwant %q without %q and %d manual steps, got %q\n%s", c.config, c.want, c.not, c.manual, manual, text)
		}
	}
}

func TestImport_AbsentFiles(t *testing.T) {
	result, _, manual := mustImport(t, web+`bind :1 ssl crt /certs/
		bind :2 ssl crt /a.pem ca-file /ca.pem verify required
		bind :3 ssl crt-list /certs.lst
		acl bad src -f /bad.lst
		http-request deny if bad
		errorfile 503 /sorry.http
		errorfile 500 /etc/haproxy/errors/500.http
		rate-limit sessions 1`, forBuiltin)
	report := result.Report(nil)
	const want = "[/certs/ (certificate; then import again) /ca.pem (ca; then import again) /certs.lst (certificate; then import again) " +
		"/bad.lst (list; then import again) /sorry.http (error_page; then import again) /a.pem (certificate)]"
	if got := fmt.Sprint(report.CopyList()); got != want || report.Summary.Manual-report.Summary.NeedFiles != 1 {
		t.Errorf("got %s with %+v and %q, want %s and one other step", got, report.Summary, manual, want)
	}
}
