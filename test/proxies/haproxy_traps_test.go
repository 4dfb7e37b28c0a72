package proxies

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"testing"
	"time"
)

const haproxyTraps = `
defaults
  timeout connect 5s
  timeout client 1m
  timeout server 1m

listen plain
  bind 127.0.0.1:@P2@
  option forwardfor
  http-request deny
  server a 127.0.0.1:@B1@

listen sessions
  bind 127.0.0.1:@P3@
  balance source
  option httpchk GET /health
  default-server check inter 100 fall 1 rise 1 on-marked-down shutdown-sessions
  server a 127.0.0.1:@B5@
  server b 127.0.0.1:@B6@

defaults
  mode http
  timeout connect 5s
  timeout client 1m
  timeout server 60000

frontend web
  bind 127.0.0.1:@P1@
  acl either path_beg /x
  acl either path_beg /y
  use_backend one if { path_beg /api }
  use_backend two if { path_beg /api/v2 }
  use_backend two if { hdr(host) b.test }
  use_backend two if either METH_POST || { path /c }
  use_backend %[path,map_beg(@DIR@/paths.map,three)]
  redirect location /late if { path_beg /order }
  http-request deny if { path /order/denied }
  http-request replace-path ^/old/(.*) /api/\1
  http-request redirect location /there if { path /location }
  http-request redirect prefix /v2 code 301 if { path /prefix }
  http-request redirect scheme https if { path /scheme }
  http-request return status 200 content-type text/plain string here if { path /answer }
  http-response set-header X-Frame-Options DENY

backend one
  server a 127.0.0.1:@B1@
backend two
  server a 127.0.0.1:@B2@
backend three
  server a 127.0.0.1:@B3@
backend unchecked
  option httpchk /health
  server a 127.0.0.1:@B4@
backend checked
  option httpchk /health
  server a 127.0.0.1:@B4@ check inter 100 fall 1 rise 1
backend backups
  default-server check inter 100 fall 1 rise 1
  server a 127.0.0.1:@DEAD@
  server b 127.0.0.1:@B2@ backup
  server c 127.0.0.1:@B3@ backup
backend weights
  server a 127.0.0.1:@B1@ weight 0
  server b 127.0.0.1:@B2@
backend sticky
  option forwardfor
  cookie SRV insert indirect
  server a 127.0.0.1:@B1@ cookie a
`

func at(backend string) observation { return observation{"backend": backend} }

func TestHAProxy_Traps(t *testing.T) { onEachEngine(t, testHAProxyTraps) }

func testHAProxyTraps(t *testing.T, e engine) {
	p := e.start(t, "haproxy", scenario{config: haproxyTraps, files: map[string]string{
		"paths.map": "/unchecked unchecked\n/checked checked\n/backups backups\n/weights weights\n/sticky sticky\n",
	}})
	p.cases("01_DefaultModeIsTCP",
		request{port: "@P2@", want: observation{"backend": "B1", "request.x-forwarded-for": ""}})
	p.cases("02_RulesRunInFixedOrder",
		request{path: "/order/denied", want: refused("403")},
		request{path: "/order", want: movedTo("302", "/late")},
		request{path: "/old/x?q=1", want: reaches("B1", "/api/x?q=1")})
	p.cases("03_FirstUseBackendWins",
		request{path: "/api/v2/x", want: at("B1")},
		request{path: "/apix", host: "b.test", want: at("B1")},
		request{host: "b.test", want: at("B2")})
	p.cases("04_AlternativesAndPrecedence",
		request{method: "POST", path: "/x", want: at("B2")},
		request{method: "POST", path: "/y", want: at("B2")},
		request{path: "/y", want: at("B3")},
		request{method: "POST", path: "/z", want: at("B3")},
		request{path: "/c", want: at("B2")})
	p.cases("05_HostsAndPathsAreRaw",
		request{host: "b.test:81", differs: []difference{{"backend", "B3", "B2", "ignores the port"}}},
		request{host: "B.test", differs: []difference{{"backend", "B3", "B2", "ignores the case"}}},
		request{path: "/%61pi", differs: []difference{{"backend", "B3", "B1", "/%61pi"}}},
		request{path: "/z/../api", differs: []difference{{"backend", "B3", "B1", "/z/../api"}}})
	p.cases("06_RedirectsAndOwnAnswers",
		request{path: "/location?q=1", want: observation{"status": "302", "response.location": "/there", "response.x-frame-options": ""}},
		request{path: "/prefix?q=1", want: movedTo("301", "/v2/prefix?q=1")},
		request{path: "/scheme?q=1", host: "a.test:81", want: movedTo("302", "https://a.test:81/scheme?q=1")},
		request{path: "/answer", want: observation{"body": "here", "response.x-frame-options": ""}},
		request{want: observation{"response.x-frame-options": "DENY"}})
	t.Run("07_ChecksNeedCheckAndPassOnRedirects", func(t *testing.T) {
		sub := *p
		sub.T = t
		p.backends["B4"].health.Store(http.StatusInternalServerError)
		sub.eventually(request{path: "/checked", want: refused("503")})
		sub.compare(request{path: "/unchecked", want: at("B4")})
		p.backends["B4"].health.Store(http.StatusFound)
		sub.eventually(request{path: "/checked", want: at("B4")})
	})
	p.eventually(request{path: "/backups", want: at("B2")})
	for range 3 {
		p.cases("08_FirstBackupAndZeroWeight", request{path: "/backups", want: at("B2")}, request{path: "/weights", want: at("B2")})
	}
	p.cases("09_ForwardForAndIndirectCookies", request{
		path: "/sticky", headers: []string{"X-Forwarded-For: 192.0.2.1", "Cookie: SRV=a"}, want: at("B1"),
		differs: []difference{
			{"request.x-forwarded-for", "192.0.2.1 | 127.0.0.1", "192.0.2.1, 127.0.0.1", "instead of being a second line"},
			{"request.cookie", "", "SRV=a", "the service receives it too"},
		},
	})
	t.Run("10_SourceHashAndClosingSessions", func(t *testing.T) {
		for _, s := range []*side{p.old, p.gateway} {
			p.closesSessions(t, s, request{port: "@P3@"})
		}
	})
}

// closesSessions checks that a client stays on one backend, and loses its connection when that backend fails its check.
func (p *pair) closesSessions(t *testing.T, s *side, r request) {
	var name string
	p.await(s, "ten connections to one backend", func(ctx context.Context) bool {
		name = s.observe(ctx, r)["backend"]
		for range 10 {
			if s.observe(ctx, r)["backend"] != name {
				return false
			}
		}
		return name != ""
	})
	conn, err := s.dial(t.Context(), r)
	must(t, err)
	defer conn.Close()
	_, err = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: a.test\r\n\r\n")
	must(t, err)
	in := bufio.NewReader(conn)
	res, err := http.ReadResponse(in, nil)
	must(t, err)
	body, err := io.ReadAll(res.Body)
	must(t, err)
	must(t, res.Body.Close())
	health := &p.backends[string(body)].health
	health.Store(http.StatusInternalServerError)
	defer health.Store(0)
	must(t, conn.SetDeadline(time.Now().Add(30*time.Second))) // less than the idle timeout
	if _, err := in.ReadByte(); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the connection to the unhealthy backend stayed open: %v", err)
	}
}
