//go:build full

package builtin

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

func shortRoute(name, more string, to ...any) string {
	return fmt.Sprintf("{kind: route, name: %s, hosts: ['*'], to: %s, %s}",
		name, strings.ReplaceAll(fmt.Sprintf("%q", to), `" "`, `", "`), more)
}

func (b *backend) address() string { return fmt.Sprint("127.0.0.1:", b.port) }

// serve responds with the Host header. Without a certificate, it does not use TLS.
func (r *rig) serve(network, address string, certificates ...tls.Certificate) string {
	l, err := net.Listen(network, address)
	r.Must(err)
	s := &httptest.Server{Listener: l, TLS: &tls.Config{Certificates: certificates}, Config: &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			_, _ = io.Copy(io.Discard, req.Body)
			_, _ = io.WriteString(w, req.Host)
		}),
	}}
	r.Cleanup(s.Close)
	if len(certificates) == 0 {
		s.Start()
	} else {
		s.StartTLS()
	}
	return l.Addr().String()
}

func TestShort_Reloads(t *testing.T) {
	r := newRig(t)
	a, b := r.backend("a"), r.backend("b")
	r.Write("lb.yaml", shortRoute("site", "check: /health", a.address()))
	r.run("proxy run lb -f lb.yaml --listen 127.0.0.1:1 --check -o json", 0, `"documents": 1`)
	p := r.proxy("-f lb.yaml --allow-path .")
	r.expect("/", "200 a")
	stop := r.load("/", "200")
	r.after(p, changed, func() { r.Write("lb.yaml", shortRoute("site", "check: /health", b.address())) })
	r.expect("/", "200 b")
	r.after(p, " 1 record changed", func() { r.Write("lb.yaml", shortRoute("site", "check: /health, priority: 1", b.address())) })
	r.after(p, "lb.yaml:1: route site: to[0]: /absent/a is not in an allowed directory (add --allow-path /absent)", func() {
		r.Write("lb.yaml", shortRoute("site", "", "unix:/absent/a"))
	})
	r.after(p, changed, func() { r.Write("lb.yaml", shortRoute("site", "", "unix:"+r.serve("unix", r.Path("s")))) })
	r.expect("/", "200 "+r.address)
	stop()
	r.after(p, changed, func() {
		r.Write("lb.yaml", shortRoute("site", "", a.address()), "{kind: access, name: login, target: {kind: service, name: site}, api_key: {}}")
	})
	r.expect("/", "401")
}

// stalled returns an address whose queue of connections is full, so that the kernel ignores further ones.
func (r *rig) stalled() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	r.Must(err)
	r.Cleanup(func() { _ = l.Close() })
	raw, err := l.(*net.TCPListener).SyscallConn()
	r.Must(err)
	r.Must(raw.Control(func(fd uintptr) { r.Must(syscall.Listen(int(fd), 0)) }))
	for {
		conn, err := net.DialTimeout("tcp", l.Addr().String(), 300*time.Millisecond)
		if err != nil {
			return l.Addr().String()
		}
		r.Cleanup(func() { _ = conn.Close() })
	}
}

func TestShort_AvoidsDeadBackendsWithoutCheck(t *testing.T) {
	r := newRig(t)
	closed, err := procs.FreePorts(1)
	r.Must(err)
	r.Write("lb.yaml", shortRoute("site", "", fmt.Sprint("127.0.0.1:", closed[0]), r.stalled(), r.serve("tcp", "127.0.0.1:0")))
	r.proxy("-f lb.yaml")
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: patience}
	var clients sync.WaitGroup
	for n := range 30 {
		clients.Go(func() {
			for i := range 4 {
				resp, err := client.Post("http://"+r.address, "text/plain", strings.NewReader(strings.Repeat("x", []int{10, 2 << 20}[(n+i)%2])))
				if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
					t.Errorf("request %d of client %d: %v, %v", i, n, resp, err)
				}
			}
		})
	}
	clients.Wait()
}

func TestShort_VerifiesEachBackend(t *testing.T) {
	r := newRig(t)
	ca := testca.New()
	testca.Write(r.Path("ca"), ca.Certificate)
	r.Env = append(r.Env, "SSL_CERT_FILE="+r.Path("ca.pem"))
	at := func(ip, name string) string { return r.serve("tcp", ip+":0", ca.Issue(testca.Names(name))) }
	named := strings.Replace(at("127.0.0.1", "localhost"), "127.0.0.1", "localhost", 1)
	first, second, wrong := at("127.0.0.1", "127.0.0.1"), at("127.0.0.2", "127.0.0.2"), at("127.0.0.3", "other.example")
	r.Write("lb.yaml",
		shortRoute("named", "prefix: /named, check: /", "https://"+named),
		shortRoute("one", "prefix: /one, check: /", "https://"+first),
		shortRoute("second", "prefix: /second, check: /", "https://127.0.0.1:1", "https://"+second),
		shortRoute("mixed", "prefix: /mixed, check: /", "https://localhost:1", "https://"+second),
		shortRoute("wrong", "prefix: /wrong", "https://"+wrong, "https://127.0.0.1:1"))
	r.proxy("-f lb.yaml")
	r.expect("/named", "200 "+named)
	for _, path := range []string{"/one", "/second", "/mixed"} {
		r.expect(path, "200 "+r.address)
	}
	r.expect("/wrong", "503")
}

func TestShort_ApplyUnderLoad(t *testing.T) {
	r := newRig(t)
	r.region()
	r.run(operator+"delete route site", 0)
	a, b := r.backend("a"), r.backend("b")
	apply := func(route, policy, target string, to *backend) {
		r.Write("lb.yaml", shortRoute(route, "check: /health", to.address()),
			fmt.Sprintf("{kind: access, name: %s, target: {kind: route, name: %s}, allow: [{clients: [10.0.0.0/8]}]}", policy, target))
		r.run(operator+"apply -f lb.yaml --set s --prune", 0)
	}
	r.Write("lb.yaml", shortRoute("shop", "check: /health", a.address()))
	r.run(operator+"apply -f lb.yaml", 0)
	r.proxy("--engine builtin --cert edge.pem --key edge.key")
	r.eventually("200 a")
	stop := r.load("/", "200")
	r.run(operator+"apply -f lb.yaml", 0)
	r.Write("lb.yaml", shortRoute("shop", "check: /health", b.address()))
	r.run(operator+"apply -f lb.yaml", 0, "deleted")
	r.eventually("200 b")
	stop()

	apply("shop", "login", "shop", b)
	wait.For(t, patience, "the policy", func() bool { return strings.HasPrefix(r.get("/"), "403") })
	stop = r.load("/", "403")
	apply("admin", "login", "admin", b)
	apply("store", "door", "store", b)
	stop()
}

func TestShort_ApplyChecksPermissionsFirst(t *testing.T) {
	r := newRig(t)
	r.region()
	r.Write("rbac.yaml",
		"{kind: role, name: routes, rules: [{verbs: [get, list, put], kinds: [route, service]}]}",
		"{kind: role, name: backends, rules: [{verbs: [get, list, put], kinds: [route, service, instance]}]}",
		"{kind: binding, name: routes, roles: [routes], subjects: [{token: routes}]}",
		"{kind: binding, name: backends, roles: [backends], subjects: [{token: backends}]}")
	r.run(operator+"apply -f rbac.yaml", 0)
	for _, name := range []string{"routes", "backends"} {
		r.Write(name, regexp.MustCompile(`sct_\S+`).FindString(r.run(operator+"token create "+name, 0)))
	}
	r.Write("lb.yaml", shortRoute("shop", "", "127.0.0.1:1"))
	r.run("--token-file routes apply -f lb.yaml", 3, "instance")
	r.run(operator+"get service shop", 4)
	r.run("--token-file backends apply -f lb.yaml", 0)
	r.Write("lb.yaml", shortRoute("shop", "", "127.0.0.1:2"))
	r.run("--token-file backends apply -f lb.yaml", 3, "you may not delete", "nothing was written")
}
