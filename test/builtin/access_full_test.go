//go:build full

package builtin

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"supercluster/test/testutil/wait"
)

func TestFiles_LoginsAndRuleSets(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	r := newRig(t)
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		_, _ = fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": "%[1]s/keys", "authorization_endpoint": "%[1]s/login", "keys": []}`, "https://"+q.Host)
	}))
	defer issuer.Close()
	writeFiles := func(version string) {
		r.Write("login.yaml", "session_keys: ["+base64.StdEncoding.EncodeToString([]byte(strings.Repeat(version, 32)))+"]")
		r.Write("own.conf", `SecRule REQUEST_URI "@streq /open/`+version+`" "id:10001,phase:1,deny,status:403"`)
	}
	writeFiles("a")
	r.Write("ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw})))
	r.Write("lb.yaml", respond("ok"),
		fmt.Sprintf("{kind: access, name: site, target: {kind: route, name: site}, login: {issuer: %q, client_id: shop}}", issuer.URL),
		"{kind: route, name: open, hosts: ['*'], prefix: /open, answer: {status: 200}}", "{kind: waf, name: open, target: {kind: route, name: open}, timeout: 30s, rule_sets: [own]}")
	r.run("proxy run lb -f lb.yaml --check --listen "+r.address, 2, "with --secrets", "--rules own=FILE")
	p := r.proxy("-f lb.yaml --secrets login.yaml --issuer-ca ca.pem --rules own=own.conf")
	r.expect("/open/a", "403")
	_, h := r.getWith("/", "accept", "text/html")
	to, err := url.Parse(h.Get("location"))
	r.Must(err)
	// A callback without a code gets 403 if the proxy can decrypt its state, and otherwise 400.
	callback := func() int {
		status, _ := r.getWith("/oauth2/callback?state="+to.Query().Get("state"), "cookie", h.Get("set-cookie"))
		return status
	}
	r.Write("login.yaml", "hunter2")
	r.after(p, "cannot reload --secrets", func() { r.Must(p.Cmd.Process.Signal(syscall.SIGHUP)) })
	if got := callback(); got != 403 || to.Path != "/login" || strings.Contains(p.Output(), "hunter2") {
		t.Fatalf("the login leads to %s, and its callback has status %d:\n%s", to, got, p.Output())
	}
	writeFiles("b")
	r.Must(p.Cmd.Process.Signal(syscall.SIGHUP))
	wait.For(t, patience, "the new files", func() bool { return callback() == 400 && strings.HasPrefix(r.get("/open/a"), "200") })
}
