package proxies

import (
	"strings"
	"testing"
)

func TestImportVerify_Nginx(t *testing.T) { onEachEngine(t, testImportVerifyNginx) }

func testImportVerifyNginx(t *testing.T, e engine) {
	p := e.start(t, "nginx", scenario{config: `server {
	listen 127.0.0.1:@P1@;
	server_name a.test;
	location /api/ { proxy_pass http://127.0.0.1:@B1@; }
	location /adm { deny all; }
	location = /old { return 301 /api/new; }
	location / { return 200 "home"; }
}`})
	p.compare(request{path: "/api/x?key=CANARY", want: observation{"backend": "B1"}})
	verify := func(want int, args ...string) string {
		t.Helper()
		stdout, stderr, code := run(t, append([]string{
			"import", "verify", "--old", p.old.expand("127.0.0.1:@P1@"), "--new", p.gateway.expand("http://127.0.0.1:@P1@"), "--rate", "0", "--ignore-header", "x-echo",
		}, args...)...)
		if code != want || strings.Contains(stdout+stderr, "CANARY") {
			t.Fatalf("%q: exit code %d, want %d\n%s%s", args, code, want, stdout, stderr)
		}
		return stdout + stderr
	}
	log := []string{"--log", p.old.path("access.log"), "--host", "a.test"}
	p.eventually(request{want: observation{"body": "home"}}) // NGINX has then logged the first request
	if out := verify(0, log...); !strings.Contains(out, "2 requests: 2 same") {
		t.Error(out)
	}
	verify(0, "--from", p.output)
	verify(0, "--from", "nginx:"+p.old.path(configName))

	p.gateway.writeFile(t, "wrong.yaml", "{kind: route, name: wrong, hosts: [a.test], prefix: /api/x, priority: 1000000, answer: {status: 418}}")
	p.apply(p.gateway.path("wrong.yaml"))
	p.awaitGateway(request{path: "/api/x", want: observation{"status": "418"}})
	if out := strings.Join(strings.Fields(verify(5, log...)), " "); !strings.Contains(out, "GET a.test/api/x?key=* "+log[1]+":1 different status 200 418") {
		t.Error(out)
	}
	verify(2, "--from", p.output, "--port", "1")
	verify(2, "--from", p.output, "--ca", p.old.path("tls.pem"))
}
