package proxies

import (
	"strconv"
	"strings"
	"testing"
)

const haproxyRefusals = `
listen web
  mode http
  bind 127.0.0.1:@P1@
  stick-table type ip size 1k expire 1h store http_req_rate(1h)
  http-request deny if { hdr(x-role) -i root } || { hdr_beg(x-beg) ro } || { hdr_end(x-end) ot } || { hdr_reg(x-reg) ^a$|^root$ }
  http-request deny if { cook(ban) yes } || { cook(gone) -m found } || { cook_reg(level) ^(a|b)$|^c$ }
  http-request deny if { path /key } !{ hdr(x-key) -m str abc }
  http-request deny if { path /end } !{ hdr_end(x-key) abc }
  http-request track-sc0 src
  http-request deny deny_status 429 if { sc_http_req_rate(0) gt 6 }
  http-request return status 200 if { path /ping }
  http-request redirect location /x if { path /r }
  cookie SRV insert indirect nocache httponly secure
  server a 127.0.0.1:@B1@ cookie a
`

func TestHAProxy_Refusals(t *testing.T) { onEachEngine(t, testHAProxyRefusals) }

func testHAProxyRefusals(t *testing.T, e engine) {
	p := e.start(t, "haproxy", scenario{config: haproxyRefusals})
	both := func(r request, key, want string) {
		t.Helper()
		for _, s := range []*side{p.old, p.gateway} {
			if got := s.observe(t.Context(), r)[key]; !strings.Contains(got, want) {
				t.Errorf("%v: %s is %q, want %q (gateway: %t)", r, key, got, want, s == p.gateway)
			}
		}
	}
	p.eventually(request{from: "127.0.0.2", path: "/ping", want: observation{"status": "200"}})
	// Each request has its own address, to stay below the limit.
	for i, c := range []struct{ path, headers, status string }{
		{"/", "X-Role: a,\troot", "403"},
		{"/", "X-Role: root\t,a", "403"},
		{"/", "X-Role: \"\nX-Role: root", "403"},
		{"/", "X-Role: rooted", "200"},
		{"/", "X-Beg: a,\troot", "403"},
		{"/", "X-End: root\t,a", "403"},
		{"/", "X-Reg: b,\troot\t,c", "403"},
		{"/", "X-Reg: b,roots", "200"},
		{"/", "Cookie: a=b, ban=yes", "403"},
		{"/", "Cookie: ban = yes ,a=b", "403"},
		{"/", "Cookie: a=b;\tgone=1", "403"},
		{"/", "Cookie: a=b; level=c; d=e", "403"},
		{"/key", `X-Key: "a,abc,b"`, "403"},
		{"/key", `X-Key: "a\",abc,b"`, "403"},
		{"/key", `X-Key: "a,b", abc`, "200"},
		{"/end", `X-Key: "abc,b"`, "403"},
		{"/end", `X-Key: xabc,b`, "200"},
		{"/", "X-Role: \xff,root", "403"},
	} {
		both(request{from: "127.0.1." + strconv.Itoa(i+1), path: c.path, headers: strings.Split(c.headers, "\n")}, "status", c.status)
	}
	both(request{from: "127.0.0.3"}, "response.set-cookie", "; Secure")
	for range 2 {
		for path, status := range map[string]string{"/": "200", "/ping": "200", "/r": "302"} {
			both(request{from: "127.0.0.4", path: path}, "status", status)
		}
	}
	both(request{from: "127.0.0.4"}, "status", "429")
}
