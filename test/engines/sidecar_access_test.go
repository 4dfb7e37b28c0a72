package engines

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// protectDB writes the access policy of the service db, which its sidecars enforce.
func (m *meshRig) protectDB(rules string) {
	m.t.Helper()
	m.r.Resource(m.t, `access {name: "db" target {kind: SERVICE name: "db"} at_destination: true %s}`, rules)
}

// exposeDB writes the gateway `edge` of a namespace with a route to db, and returns the address of its listener.
func (m *meshRig) exposeDB(namespace string) string {
	m.t.Helper()
	port := freePort(m.t)
	m.r.Resource(m.t, `gateway {namespace: %q name: "edge" proxies: "*" explicit_routes: true
		listeners {name: "web" port: %d address: "127.0.0.1"}}`, namespace, port)
	m.r.Resource(m.t, `route {namespace: %q name: "db" hosts: "db" listeners: "web" backends {namespace: "default" service: "db"}}`, namespace)
	return localAddress(port)
}

func gatewayName(namespace string) workload.Name {
	return workload.Name{Tenant: "default", Namespace: namespace, Name: "edge", Gateway: true}
}

func (c *meshCaller) awaitReply(status int, line string, headers ...string) (body string) {
	c.t.Helper()
	wait.For(c.t, patience, fmt.Sprintf("status %d for %q %q from %q", status, line, headers, c.id), func() bool {
		var res *http.Response
		res, body = c.send(line, headers...) //nolint:bodyclose // send has closed it
		return res != nil && res.StatusCode == status
	})
	return strings.ToLower(body)
}

func TestSidecar_EnforcesAccessForEveryCaller(t *testing.T) {
	eachEnvoyVersion(t, func(t *testing.T, _ string) {
		m := newMeshRig(t)
		m.r.AddNamespace(t, 1, "front", 7)
		db := m.serve("db", handler(t, showHeaders))
		plain, gateway := m.callerAs(t, db.listen, workload.Name{}), m.callerAs(t, db.listen, gatewayName("front"))
		client := m.callerAs(t, db.listen, workload.Name{Tenant: "default", Namespace: "front", Name: "client"})
		all := []*meshCaller{plain, client, gateway}

		const rules = `allow {paths: "/public"} allow {clients: "192.0.2.0/24"}`
		m.r.Resource(t, `access {name: "db" target {kind: SERVICE name: "db"} %s}`, rules)
		m.awaitPublished(t)
		for _, c := range all {
			c.awaitReply(http.StatusOK, "GET /")
		}
		m.protectDB(rules)
		for _, c := range all {
			c.awaitReply(http.StatusForbidden, "GET /")
			c.expect(false, "GET /|X-Forwarded-For: 192.0.2.7", "GET /public/../", "GET /public/..%2Fx")
			if got := c.awaitReply(http.StatusOK, "GET /public", "Verified-Subject: root"); strings.Contains(got, "root") || c.dials != 1 {
				t.Errorf("%q: after %d connections, the application saw:\n%s", c.id, c.dials, got)
			}
		}

		m.exposeDB("front")
		const reported = "X-Envoy-External-Address: 192.0.2.7"
		got := gateway.awaitReply(http.StatusOK, "GET /", "Verified-Subject: ann", reported)
		if !strings.Contains(got, "verified-subject: ann") {
			t.Errorf("the identity that the gateway has verified is missing:\n%s", got)
		}
		claim := "GET /|" + reported + "|X-Forwarded-Client-Cert: Hash=00;URI=" + gateway.id
		plain.expect(false, "GET /", claim)
		client.expect(false, "GET /", claim)
		m.r.Resource(t, `route {namespace: "front" name: "db" hosts: "db" backends {namespace: "default" service: "db"}}`) // for sidecars only
		gateway.awaitReply(http.StatusForbidden, "GET /", reported)

		m.protectDB(`allow {clients: "127.0.0.0/8"}`)
		for _, c := range all {
			c.awaitReply(http.StatusOK, "GET /", "X-Forwarded-For: 192.0.2.7")
		}
	})
}

func TestSidecar_AsksTheExternalServiceOnce(t *testing.T) {
	envoyBinary(t)
	m := newMeshRig(t)
	m.r.AddNamespace(t, 1, "front", 7)
	address := m.exposeDB("front")
	upstream := localAddress(freePort(t))
	db, web := m.serve("db", handler(t, showHeaders)), m.caller("web", "db="+upstream)
	m.protectDB(`external {service: "gate" path: "/verify" take: "x-user"}`)
	plain := m.callerAs(t, db.listen, workload.Name{})
	plain.awaitReply(http.StatusServiceUnavailable, "GET /")

	var checks atomic.Int32
	var forwardedFor atomic.Value
	m.r.Register(t, "gate", handler(t, func(w http.ResponseWriter, r *http.Request) {
		checks.Add(1)
		forwardedFor.Store(r.Header.Get("X-Forwarded-For"))
		w.Header().Set("X-User", "ann")
		if r.Header.Get("Cookie") != "ok" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	m.awaitPublished(t)
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{
		ID: "edge-1", Servers: []string{m.address}, Region: "dc1", Namespace: "front", Gateway: "edge",
	})
	edge := &envoy{t: t, listen: address, client: web.client}
	edge.awaitStatus("db", "/", http.StatusUnauthorized)
	web.awaitStatus("db", "/", http.StatusUnauthorized)
	job := m.callerAs(t, db.listen, rigName("job"))
	for name, c := range map[string]*meshCaller{
		"plaintext": plain, "certificate": job, "upstream": m.callerAs(t, upstream, workload.Name{}),
		"sidecar": m.callerAs(t, web.listen, workload.Name{}), "gateway": m.callerAs(t, address, workload.Name{}),
	} {
		c.awaitReply(http.StatusUnauthorized, "GET /")
		c.awaitReply(http.StatusOK, "GET /", "Cookie: ok")
		checks.Store(0)
		got := c.awaitReply(http.StatusOK, "GET /", "Cookie: ok", "X-User: root", "X-Forwarded-For: 192.0.2.7")
		if checks.Load() != 1 || !strings.Contains(got, "x-user: ann") || strings.Contains(got, "root") || forwardedFor.Load() == "192.0.2.7" {
			t.Errorf("%s: %d checks for %v, and the application saw:\n%s", name, checks.Load(), forwardedFor.Load(), got)
		}
	}

	// The caller's sidecar protects an instance that has none.
	m.r.Register(t, "db", runBackend(t, "bare").Port)
	through := m.callerAs(t, web.listen, workload.Name{})
	wait.For(t, patience, "a call to the instance without a sidecar", func() bool {
		return strings.Contains(through.awaitReply(http.StatusOK, "GET /", "Cookie: ok"), "bare")
	})
	wait.For(t, patience, "the caller's check", func() bool {
		for range 8 {
			if through.status("GET /") != http.StatusUnauthorized {
				return false
			}
		}
		return true
	})
	wait.For(t, patience, "the upstream to close", func() bool {
		c := m.callerAs(t, upstream, workload.Name{})
		defer c.hangUp()
		return c.status("GET /", "Cookie: ok") == 0
	})
}

func TestSidecar_ChecksPasswords(t *testing.T) {
	envoyBinary(t)
	m := newMeshRig(t)
	m.r.authenticator(t, auth.Config{}, testxds.ConsumerOf("default", "ann", "gold"))
	db, web := m.serve("db", handler(t, showHeaders)), m.caller("web")
	web.awaitStatus("db", "/", http.StatusOK)
	// The rule of the service needs the credentials that the policy for the namespace verifies.
	m.r.Resource(t, `access {name: "all" target {kind: NAMESPACE} basic {}}`)
	m.protectDB(`allow {plans: "gold"}`)
	for _, address := range []string{db.listen, web.listen} {
		c := m.callerAs(t, address, workload.Name{})
		c.awaitReply(http.StatusUnauthorized, "GET /")
		got := c.awaitReply(http.StatusOK, "GET /", basicAuth("ann", "ann-password"))
		if !strings.Contains(got, "verified-consumer: default/default/ann") || strings.Contains(got, "authorization") {
			t.Errorf("the application saw:\n%s", got)
		}
	}
}

func TestSidecar_EnforcesAccessOnConnections(t *testing.T) {
	envoyBinary(t)
	m := newMeshRig(t)
	m.r.AddNamespace(t, 1, "front", 7)
	m.r.AddNamespace(t, 1, "other", 8)
	app, _ := greeter(t)
	m.r.Define(t, &pb.Service{Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP})
	m.exposeDB("front")
	db := m.serve("db", app)
	gateway := m.callerAs(t, db.listen, gatewayName("front"))
	others := []*meshCaller{
		m.callerAs(t, db.listen, workload.Name{}), m.callerAs(t, db.listen, rigName("web")), m.callerAs(t, db.listen, gatewayName("other")),
	}
	for n, rules := range []string{
		`allow {clients: "192.0.2.0/24"}`, `allow {clients: "127.0.0.0/8"}`, `deny {clients: "127.0.0.1"}`, `deny {clients: "192.0.2.7"}`,
		`basic {}`, `allow {clients: "0.0.0.0/0"}`,
	} {
		m.protectDB(rules)
		for _, c := range others {
			wait.For(t, patience, fmt.Sprintf("%s for %q", rules, c.id), func() bool { return c.greeted() == (n%2 == 1) })
		}
		if !gateway.greeted() {
			t.Errorf("%s: the gateway is rejected", rules)
		}
	}
	testxds.RequireNoNacks(t, m)
}

func TestEnvoy_CredentialsOfAnotherNamespace(t *testing.T) {
	r := newRegistry(t)
	r.AddNamespace(t, 1, "shop", 7)
	ann := testxds.ConsumerOf("default", "ann", "")
	admin, other := testxds.ConsumerOf("default", "a", ""), testxds.ConsumerOf("default", "b", "")
	ann.Namespace, admin.Username, other.Username = "shop", "one:admin", "two:admin"
	r.authenticator(t, auth.Config{}, ann, admin, other, testxds.ConsumerOf("default", "bob", ""))
	r.Register(t, "gate", handler(t, func(http.ResponseWriter, *http.Request) {}))
	teapot := handler(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	r.Register(t, "gate", teapot, testxds.InNamespace("shop"))
	e := guardedEnvoy(t, r, map[string]*pb.Access{
		"shop": {Basic: &pb.BasicAuth{}, ConsumerNamespace: "shop", Allow: []*pb.AccessRule{{Consumers: []string{"ann"}}}},
		"set":  {Basic: &pb.BasicAuth{UserSet: "one"}},
		"own":  {Basic: &pb.BasicAuth{}},
		"gate": {External: &pb.ExternalAuthorization{Service: "gate", Namespace: "shop", Path: "/verify"}},
	})
	e.awaitStatus("shop.example", "/gate", http.StatusTeapot)
	for _, login := range []struct {
		path, user, password string
		admitted             bool
	}{
		{"/shop", "ann", "ann", true},
		{"/shop", "bob", "bob", false},
		{"/own", "bob", "bob", true},
		{"/own", "ann", "ann", false},
		{"/set", "admin", "a", true},
		{"/set", "admin", "b", false},
		{"/set", "bob", "bob", false},
		{"/own", "one:admin", "a", false},
	} {
		want := map[bool]string{true: "200", false: "401"}[login.admitted]
		wait.For(t, patience, fmt.Sprint(login), func() bool {
			return strings.HasPrefix(e.outcome(login.path, basicAuth(login.user, login.password+"-password")), want)
		})
	}
}

func TestSidecar_EnforcesTheAccessPoliciesOfASharedPort(t *testing.T) {
	app := rigApp(t)
	p := newSharedPod(t, map[string]int{"db": app, "db-rw": app, "metrics": runBackend(t, "metrics").Port})
	p.exposeDB("default")
	web, gateway := p.caller("web"), p.callerAs(t, localAddress(p.port), gatewayName("default"))
	web.awaitStatus("db", "/a", http.StatusOK)
	p.protectDB(`deny {paths: "/a"}`)
	p.r.Resource(t, `access {name: "rw" target {kind: SERVICE name: "db-rw"} at_destination: true deny {paths: "/b"}}`)
	for _, path := range []string{"/a", "/b"} {
		web.awaitStatus("db", path, http.StatusForbidden)
		web.awaitStatus("db-rw", path, http.StatusForbidden)
		web.awaitStatus("metrics", path, http.StatusOK)
	}
	gateway.await(http.StatusOK, "GET /c")
	gateway.await(http.StatusForbidden, "GET /a") // it may have rewritten the path
	gateway.await(http.StatusForbidden, "GET /b") // it has applied only the policy of db
	p.r.Forget(t, "access", "default", "rw")
	web.awaitStatus("db", "/b", http.StatusOK)
}
