package builtin

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

// reloadHides makes a change, and repeats a request until it has been applied. No response may be that of respond("private").
func (r *rig) reloadHides(p *procs.Process, request func() string, change func()) {
	r.Helper()
	from := len(p.Output())
	change()
	wait.For(r, patience, "the reload", func() bool {
		done := strings.Contains(p.Output()[from:], changed)
		if request() == "200 private" {
			r.Fatal("a client of the old files has reached the new route")
		}
		return done
	})
}

func TestFiles_ReplacedListenerServesNoNewRoute(t *testing.T) {
	r := newRig(t)
	ca := testca.New()
	testca.Write(r.Path("site"), ca.Issue(testca.Names("127.0.0.1")))
	chain, err := os.ReadFile(r.Path("site.pem"))
	r.Must(err)
	key, err := os.ReadFile(r.Path("site.key"))
	r.Must(err)
	ports, err := procs.FreePorts(1)
	r.Must(err)
	const gateway = "{kind: gateway, name: edge, listeners: [{address: 127.0.0.1, port: %d, %s}]}"
	r.Write("lb.yaml", fmt.Sprintf(gateway, r.port, "name: plain"), respond("public"))
	p := r.proxy("-f lb.yaml --gateway edge")
	r.expect("/", "200 public")
	r.reloadHides(p, func() string { return r.get("/") }, func() {
		r.Write("lb.yaml", fmt.Sprintf(gateway, ports[0], "name: tls, protocol: https, certificates: [{certificate: site}]"),
			fmt.Sprintf("{kind: certificate, name: site, chain: %q, key: %q}", chain, key), respond("private"))
	})
	client := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}}
	address := fmt.Sprint("https://127.0.0.1:", ports[0])
	wait.For(r, patience, "the new listener", func() bool { return fetch(client, address) == "200 private" })
}

func TestFiles_RevokedKeyReachesNoNewRoute(t *testing.T) {
	r := newRig(t)
	write := func(key, body string) {
		r.Write("lb.yaml", respond(body), "{kind: access, name: keys, target: {kind: route, name: site}, api_key: {}}",
			fmt.Sprintf("{kind: consumer, name: ann, keys: [{name: a, hash: 'sha256:%x'}, {name: b, hash: 'sha256:%x'}]}",
				sha256.Sum256([]byte(key)), sha256.Sum256([]byte("kept"))))
	}
	get := func(key string) string {
		withKey := func(q *http.Request) (*url.URL, error) { q.Header.Set("x-api-key", key); return nil, nil }
		return fetch(&http.Transport{DisableKeepAlives: true, Proxy: withKey}, "http://"+r.address)
	}
	write("old", "public")
	p := r.proxy("-f lb.yaml")
	wait.For(r, patience, "the old key", func() bool { return get("old") == "200 public" })
	r.reloadHides(p, func() string {
		if got := get("kept"); !strings.HasPrefix(got, "200") {
			r.Fatalf("a key of both versions received %s", got)
		}
		return get("old")
	}, func() { write("new", "private") })
	wait.For(r, patience, "the new key", func() bool { return get("new") == "200 private" })
}
