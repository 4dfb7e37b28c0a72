package proxies

import (
	"context"
	"encoding/base64"
	"testing"
)

// Each check is refused only if it arrives as NGINX sends it, unless the client has the key.
func TestNginx_AuthRequestTarget(t *testing.T) { onEachEngine(t, testNginxAuthRequestTarget) }

func testNginxAuthRequestTarget(t *testing.T, e engine) {
	locations, checks := "", map[string]string{
		"fixed":    "proxy_set_header Host auth.test; proxy_pass http://auth/check;",
		"default":  "proxy_pass http://auth/check;",
		"client":   "proxy_set_header Host $host; proxy_pass http://auth/check;",
		"query":    "proxy_pass http://127.0.0.1:@P2@/check?role=admin;",
		"args":     "set $args role=admin; proxy_pass http://127.0.0.1:@P2@;",
		"rewrite":  "rewrite ^ /check?role=admin break; proxy_pass http://127.0.0.1:@P2@;",
		"stripped": "proxy_pass_request_headers off; proxy_set_header X-Key $http_x_key; proxy_pass http://auth/check;",
	}
	for name, check := range checks {
		locations += "location /" + name + " { auth_request /_" + name + "; proxy_pass http://127.0.0.1:@B1@; }\n" +
			"location = /_" + name + " { internal; " + check + " }\n"
	}
	p := e.start(t, "nginx", scenario{config: `
upstream auth { server 127.0.0.1:@P2@; }
server { listen 127.0.0.1:@P1@; ` + locations + `}
server {
    listen 127.0.0.1:@P2@ default_server;
    if ($http_x_key) { return 204; }
    if ($args = "role=admin") { return 401; }
    return 204;
}
server {
    listen 127.0.0.1:@P2@;
    server_name auth auth.test client.test;
    if ($request_method = OPTIONS) { return 204; }
    if ($http_cookie) { return 204; }
    if ($http_x_key) { return 204; }
    return 401;
}`})
	for name := range checks {
		path, host := "/"+name+"?role=guest", name+".test"
		p.cases(name,
			request{path: path, host: host, want: refused("401")},
			request{path: path, host: host, method: "OPTIONS", want: refused("401")},
			request{path: path, host: host, method: "OPTIONS", headers: []string{"X-Key: 1"}, want: reaches("B1", path)})
	}
	p.compare(request{path: "/stripped", headers: []string{"Cookie: a=b"}, want: refused("401")})
}

func TestImportAgain_RevokesPasswords(t *testing.T) { onEachEngine(t, testImportAgainRevokesPasswords) }

func testImportAgainRevokesPasswords(t *testing.T, e engine) {
	const hash = "$apr1$abc./XYZ$xKj4BfhPBAzzSczYma6qU.\n"
	const haproxy = `listen web
  mode http
  bind 127.0.0.1:@P1@
  http-request auth unless { http_auth(staff) }
  server a 127.0.0.1:@B1@
userlist staff
`
	const plain = " insecure-password 'open sesame'\n"
	for format, c := range map[string]struct {
		scenario
		file string
		// edits lock ann, remove bob, and remove eve, who is the last user.
		edits []string
	}{
		"nginx": {scenario{
			config: "server { listen 127.0.0.1:@P1@; auth_basic x; auth_basic_user_file @DIR@/staff; location / { proxy_pass http://127.0.0.1:@B1@; } }",
			files:  map[string]string{"staff": "ann:" + hash + "bob:" + hash + "eve:" + hash},
		}, "staff", []string{"ann:!" + hash + "ann:" + hash + "bob:" + hash + "eve:" + hash, "eve:" + hash, ""}},
		"haproxy": {
			scenario{config: haproxy + "user ann" + plain + "user bob" + plain + "user eve" + plain},
			configName,
			[]string{haproxy + "user ann password !x\nuser bob" + plain + "user eve" + plain, haproxy + "user eve" + plain, haproxy},
		},
	} {
		t.Run(format, func(t *testing.T) {
			p := e.start(t, format, c.scenario)
			p.startAuth()
			for i, user := range []string{"ann", "bob", "eve"} {
				login := request{headers: []string{"Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":open sesame"))}}
				await := func(status string) {
					p.await(p.gateway, "status "+status+" for "+user, func(ctx context.Context) bool { return p.gateway.observe(ctx, login)["status"] == status })
				}
				await("200")
				p.gateway.writeFile(t, c.file, c.edits[i])
				out := p.gateway.path("without-" + user)
				mustRun(t, p.importArgs(format, out)...)
				p.apply(out)
				// A region keeps the consumers that an import no longer has.
				await(byEngine(e, []string{"401", "403", "403"}[i], "401"))
			}
		})
	}
}
