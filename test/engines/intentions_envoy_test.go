package engines

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// meshCaller sends requests exactly as they are written, over one connection while that stays open.
type meshCaller struct {
	t       *testing.T
	address string
	// id and config are empty for a caller without a certificate.
	id     string
	config *tls.Config
	conn   net.Conn
	reader *bufio.Reader
	dials  int
}

func (m *meshRig) callerAs(t *testing.T, address string, name workload.Name) *meshCaller {
	c := &meshCaller{t: t, address: address}
	if name.Name != "" {
		leaf := m.leaf(name)
		c.id, c.config = leaf.ID, m.clientTLS(leaf, "db")
	}
	t.Cleanup(c.hangUp)
	return c
}

func (c *meshCaller) hangUp() {
	if c.conn != nil {
		_ = c.conn.Close()
	}
	c.conn = nil
}

func (c *meshCaller) dial() {
	c.t.Helper()
	c.hangUp()
	conn, err := (&net.Dialer{}).DialContext(c.t.Context(), "tcp", c.address)
	if err != nil {
		c.t.Fatal(err)
	}
	if c.config != nil {
		conn = tls.Client(conn, c.config)
	}
	c.conn, c.reader, c.dials = conn, bufio.NewReader(conn), c.dials+1
}

// send returns the response to a request line without its version, or nil if the connection is closed.
func (c *meshCaller) send(line string, headers ...string) (res *http.Response, body string) {
	if c.conn == nil {
		c.dial()
	}
	_ = c.conn.SetDeadline(time.Now().Add(30 * time.Second))
	_, _ = io.WriteString(c.conn, strings.Join(append([]string{line + " HTTP/1.1", "Host: db"}, headers...), "\r\n")+"\r\n\r\n")
	res, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		c.hangUp()
		return nil, ""
	}
	defer res.Body.Close()
	text, _ := io.ReadAll(res.Body)
	if res.Close {
		c.hangUp()
	}
	return res, string(text)
}

func (c *meshCaller) status(line string, headers ...string) int {
	if res, _ := c.send(line, headers...); res != nil { //nolint:bodyclose // send has closed it
		return res.StatusCode
	}
	return 0
}

func (c *meshCaller) await(status int, line string, headers ...string) {
	c.t.Helper()
	wait.For(c.t, patience, fmt.Sprintf("%s %v by %q has status %d", line, headers, c.id, status), func() bool { return c.status(line, headers...) == status })
}

func (m *meshRig) setDefault(action pb.IntentionAction) {
	m.r.Policy(m.t, &pb.Resource{
		Value: &pb.Resource_Mesh{
			Mesh: &pb.MeshPolicy{Name: "all", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_TENANT}, DefaultAction: action},
		},
	})
}

// guardedService is the service db with a sidecar. Its application responds with the request's target.
type guardedService struct {
	*meshRig
	address string
	marks   int
}

// settle waits until the sidecar has all intentions that have been written.
func (g *guardedService) settle(t *testing.T) {
	g.marks++
	mark := strconv.Itoa(g.marks)
	g.Intend("mark", "other/marks/mark", "db", intention.Allow, &pb.HTTPRule{Headers: map[string]string{"x-mark": mark}})
	g.callerAs(t, g.address, workload.Name{Tenant: "other", Namespace: "marks", Name: "mark"}).await(http.StatusOK, "GET /", "x-mark: "+mark)
}

func TestEnvoy_IntentionsDecideRequests(t *testing.T) {
	envoyBinary(t)
	parallel(t)
	m := newMeshRig(t)
	app := testxds.ServeOn(t,
		&http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, r.RequestURI)
		})})
	g := &guardedService{meshRig: m, address: m.serve("db", app).listen}
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{{"spellings around a deny", g.aroundDeny}, {"spellings into an allow", g.intoAllow}, {"random policies", g.randomPolicies}, {"open connections", g.openConnections}} {
		m.ForgetIntentions()
		m.setDefault(intention.Allow)
		t.Run(step.name, step.run)
	}
}

// expect sends requests whose headers follow the request line after a `|`.
func (c *meshCaller) expect(allowed bool, requests ...string) {
	c.t.Helper()
	for _, q := range requests {
		parts := strings.Split(q, "|")
		if status := c.status(parts[0], parts[1:]...); status == 0 || (status == http.StatusOK) != allowed {
			c.t.Errorf("%q: got status %d, want allowed = %v", q, status, allowed)
		}
	}
}

// Such requests got around the rules of Consul (CVE-2024-10005, CVE-2024-10006) and of Istio (CVE-2021-31920).
func (g *guardedService) aroundDeny(t *testing.T) {
	g.Intend("no", "web", "db", intention.Deny, &pb.HTTPRule{Prefix: "/admin"}, &pb.HTTPRule{Path: "/a/@me"}, &pb.HTTPRule{Prefix: "/café"},
		&pb.HTTPRule{Headers: map[string]string{"x-role": "root"}}, &pb.HTTPRule{HeaderPatterns: map[string]string{"x-debug": "^on|yes$"}}, &pb.HTTPRule{Methods: []string{"DELETE"}})
	g.Intend("pattern", "api", "db", intention.Deny, &pb.HTTPRule{Regex: `^/v[0-9]+/users:purge$`})
	g.settle(t)
	web := g.callerAs(t, g.address, rigName("web"))
	web.expect(false, "GET /admin", "GET /admin/", "GET /admin/x", "GET /admin?x=1", "GET //admin", "GET /%2fadmin", "GET /admin%2Fx", "GET /%5cadmin",
		`GET /\admin`, "GET /./admin", "GET /x/../admin", "GET /x/%2e%2E/admin", "GET /x/..%2fadmin", "GET /x%2f..%2fadmin", "GET /x/..;/admin", "GET /admin;x=1",
		"GET /;x/admin", "GET /admin%3bx", "GET /%61dmin", "GET /%2561dmin", "GET /%252fadmin", "GET /ADMIN", "GET /admin#x", "GET /admin%00",
		"GET http://db/admin", "GET http://db//admin", "CONNECT db:80", "GET /admin|Connection: Upgrade|Upgrade: websocket",
		"GET /a/@me", "GET /a/%40me", "GET /a//@me/", "GET /caf%C3%A9", "GET /caf%c3%a9/x", "GET /café", "DELETE /x",
		"GET /|X-Role: root", "GET /|x-role: a|x-role: root", "GET /|x-role: root|x-role: a", "GET /|x-role: a, root", "GET /|x-role: root|x-role: \xff",
		"GET /|x-role: root,\xff", "GET /|x-debug: no|x-debug: yes", "GET /|x-debug: no,on")
	web.expect(true, "GET /", "GET /administrator", "GET /x/admin", "GET /x?admin", "GET /x//y", "GET /a/@me/x", "GET /admin/../x", "POST /x", "GET /|x-role: rooted", "GET /|x-debug: no")
	api := g.callerAs(t, g.address, rigName("api"))
	api.expect(false, "GET /v1/users:purge", "GET /V1/Users:purge/", "GET /v1//users:purge", "GET /v1/users%3apurge", "GET /v1;x/users:purge", "GET /v1%2fusers:purge")
	api.expect(true, "GET /v1/users", "GET /admin", "GET /v1/a%20b")
	for _, c := range []*meshCaller{web, g.callerAs(t, g.address, rigName("other"))} {
		if _, got := c.send("GET /files/a%2fb//c;v=1"); got != "/files/a%2fb//c;v=1" { //nolint:bodyclose // send has closed it
			t.Errorf("the application received %q from %s", got, c.id)
		}
	}
	res, _ := web.send("POST /admin/Drop", "content-type: application/grpc", "content-length: 0") //nolint:bodyclose // send has closed it
	if res == nil || res.Header.Get("Grpc-Status") != "7" {
		t.Errorf("a denied gRPC call got %+v, want PERMISSION_DENIED", res)
	}
}

func (g *guardedService) intoAllow(t *testing.T) {
	g.setDefault(intention.Deny)
	g.Intend("yes", "web", "db", intention.Allow, &pb.HTTPRule{Prefix: "/public", Methods: []string{"get"}},
		&pb.HTTPRule{Regex: `/img/.*\.png`},
		&pb.HTTPRule{Path: "/café"}, &pb.HTTPRule{Headers: map[string]string{"x-tier": "gold"}})
	g.settle(t)
	web := g.callerAs(t, g.address, rigName("web"))
	web.expect(true, "GET /public", "GET /public/a%20b?x=//;", "GET /%70ublic/x", "GET /img/a.png", "GET /caf%C3%A9", "GET /caf%c3%a9", "GET /|x-tier: gold")
	web.expect(false, "POST /public", "GET /publication", "GET /Public", "GET /public/../admin", "GET /public/%2e%2e/admin", "GET /public/..%2fadmin",
		"GET /public/..%5Cadmin", `GET /public/..\admin`, "GET /public/..;/admin", "GET /public/%252e%252e/admin", "GET /admin?/public", "GET /admin#/public",
		"GET /img/x;.png", "GET /img/x?.png", "GET /img/..%2fadmin%2f.png", "GET http://public/admin", "CONNECT db:80|x-tier: gold",
		"GET /|x-tier: free|x-tier: gold", "GET /|x-tier: gold|x-tier: golden", "GET /|x-tier: free,gold", "GET /|x-tier: Gold")
}

func (g *guardedService) randomPolicies(t *testing.T) {
	random := rand.New(rand.NewPCG(42, 1))
	pick := func(all ...string) string { return all[random.IntN(len(all))] }
	var callers []*meshCaller
	for _, n := range []workload.Name{{}, rigName("web"), rigName("api"), {Tenant: "default", Namespace: "prod", Name: "web"}, {Tenant: "acme", Namespace: "prod", Name: "web"}} {
		callers = append(callers, g.callerAs(t, g.address, n))
	}
	rules := []*pb.HTTPRule{{Prefix: "/a"}, {Path: "/a/b"}, {Prefix: "/"}, {Regex: "/[ab]/a.*"}, {Prefix: "/b/", Methods: []string{"POST"}}, {Headers: map[string]string{"x-k": "a"}}}
	outcomes := map[bool]int{}
	for range 12 {
		g.ForgetIntentions()
		g.setDefault(pb.IntentionAction(1 + random.IntN(3)))
		for n := range 6 {
			at := random.IntN(len(rules))
			source := pick("*", "*", "web", "web@dc1", "web@dc2", "default/*", "prod/*", "prod/*@dc1", "*@dc1", "acme/prod/web", "acme/prod/*")
			g.Intend("i"+strconv.Itoa(n), source, "db", pb.IntentionAction(1+random.IntN(3)),
				rules[at:min(len(rules), at+random.IntN(3))]...)
		}
		g.settle(t)
		policy := intention.For(g.r.View(), g.ca.Trust(), registry.ServiceOf("", "", "db"))
		for range 100 {
			c, method, value, path := callers[random.IntN(len(callers))], pick("GET", "POST"), pick("a", "b", "b,a"), ""
			for range 1 + random.IntN(3) {
				path += cmp.Or(pick("", "", "", "", "", "", "", "", "/%2f", "//", "/;x/", `/\`), "/") + pick("a", "a", "b", "b", "A", "%61", "..", "%2e", "a%2fb")
			}
			normal, _ := ir.NormalizedPath(path)
			want := policy.Decide(c.id, intention.Request{intention.Method: method, intention.Path: normal, "x-k": value}).Allowed
			c.expect(want, method+" "+path+"|x-k: "+value)
			outcomes[want]++
		}
		if t.Failed() {
			t.Fatalf("with the policy %+v", policy)
		}
	}
	if outcomes[true] < 200 || outcomes[false] < 200 {
		t.Errorf("the requests were too uniform: %v", outcomes)
	}
}

func (g *guardedService) openConnections(t *testing.T) {
	g.settle(t)
	web, plain := g.callerAs(t, g.address, rigName("web")), g.callerAs(t, g.address, workload.Name{})
	web.expect(true, "GET /")
	plain.expect(true, "GET /")
	g.Intend("no", "*", "db", intention.Deny)
	web.await(http.StatusForbidden, "GET /")
	plain.await(http.StatusForbidden, "GET /")
	g.Intend("no", "*", "db", intention.Audit)
	plain.await(http.StatusOK, "GET /")
	if plain.dials != 1 {
		t.Errorf("a change of intentions closed the connection")
	}
	g.SetMode("db", pb.MutualTLS_MUTUAL_TLS_STRICT)
	g.settle(t)
	if status := plain.status("GET /"); status == http.StatusOK {
		t.Errorf("a strict service accepts requests on a plaintext connection that was open before")
	}
	if web.expect(true, "GET /"); web.dials != 1 {
		t.Errorf("the caller with a certificate had to connect %d times", web.dials)
	}
}

// greeter starts an application that speaks first and then echoes. It counts its connections.
func greeter(t *testing.T) (port int, accepted *atomic.Int64) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	accepted = new(atomic.Int64)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			accepted.Add(1)
			go func() {
				defer conn.Close()
				_, _ = io.WriteString(conn, "hello\n")
				_, _ = io.Copy(conn, conn)
			}()
		}
	}()
	return l.Addr().(*net.TCPAddr).Port, accepted
}

// exchange sends a text and reports whether the line that arrives next is want.
func (c *meshCaller) exchange(text, want string) bool {
	_ = c.conn.SetDeadline(time.Now().Add(30 * time.Second))
	_, _ = io.WriteString(c.conn, text)
	line, _ := c.reader.ReadString('\n')
	return line == want
}

// greeted connects and reports whether the application's greeting arrives. A caller without a
// certificate speaks first, so that the sidecar need not wait for a TLS handshake.
func (c *meshCaller) greeted() bool {
	if c.dial(); c.config == nil {
		return c.exchange("plaintext\n", "hello\n")
	}
	return c.exchange("", "hello\n")
}

// With Envoy's RBAC filter alone, a denied caller gets the greeting (envoyproxy/envoy#9023).
func TestEnvoy_IntentionsDecideConnections(t *testing.T) {
	envoyBinary(t)
	parallel(t)
	m, port := newMeshRig(t), freePort(t)
	app, accepted := greeter(t)
	m.r.Define(t, &pb.Service{Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP})
	m.r.Register(t, "db", app, withSidecarPort(port))
	m.Intend("rest", "*", "db", intention.Deny)
	m.Intend("ours", "default/*", "db", intention.Allow)
	m.Intend("api", "api", "db", intention.Deny)
	m.Intend("guest", "acme/prod/web", "db", intention.Allow)
	m.Intend("watch", "web", "db", intention.Audit)
	for n := range 40 {
		m.Intend("many"+strconv.Itoa(n), "prod/s"+strconv.Itoa(n), "db", intention.Allow)
	}
	m.sidecar(resources.EnvoyBootstrapOptions{Service: "db", Instance: strconv.Itoa(app)}, "--drain-time-s", "1")
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	m.AwaitSidecar(address, registry.ServiceOf("", "", "db"))
	in := func(tenant, namespace, name string) *meshCaller {
		return m.callerAs(t, address, workload.Name{Tenant: tenant, Namespace: namespace, Name: name})
	}
	for _, c := range []*meshCaller{in("", "", ""), in("default", "default", "api"), in("default", "prod", "web"), in("acme", "default", "web")} {
		if c.greeted() {
			t.Errorf("%q is denied, but got the greeting", c.id)
		}
	}
	web := in("default", "default", "web")
	for _, c := range []*meshCaller{web, in("acme", "prod", "web"), in("default", "prod", "s0"), in("default", "prod", "s9")} {
		// A caller that stalls before its handshake counts as plaintext, and is denied.
		if wait.For(t, patience, c.id+" gets the greeting", c.greeted); !c.exchange("ping\n", "ping\n") {
			t.Fatalf("%q is allowed, but cannot talk to the application", c.id)
		}
	}
	if n := accepted.Load(); n != 4 {
		t.Errorf("the application accepted %d connections for 4 allowed callers", n)
	}
	m.Intend("watch", "web", "db", intention.Deny)
	wait.For(t, patience, "the deny ends the open connection", func() bool { return !web.exchange("ping\n", "ping\n") })
	if web.greeted() {
		t.Error("the denied caller connected again")
	}
	m.ForgetIntentions()
	wait.For(t, patience, "the last intention is gone", web.greeted)
	wait.For(t, patience, "plaintext is allowed", in("", "", "").greeted)
	if in("acme", "prod", "web").greeted() {
		t.Error("another tenant is allowed by default")
	}
	// A caller that sends everything at once and closes its side still gets the response.
	// The handshake is repeated if it was too late.
	wait.For(t, patience, "a handshake", func() bool { web.dial(); return web.conn.(*tls.Conn).HandshakeContext(t.Context()) == nil })
	_, _ = io.WriteString(web.conn, strings.Repeat("x", 50_000))
	_ = web.conn.(*tls.Conn).CloseWrite()
	_ = web.conn.SetDeadline(time.Now().Add(30 * time.Second))
	if all, err := io.ReadAll(web.reader); len(all) != len("hello\n")+50_000 {
		t.Errorf("got %d bytes after closing the sending side: %v", len(all), err)
	}
}
