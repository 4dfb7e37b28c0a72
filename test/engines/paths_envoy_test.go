package engines

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"supercluster/auth"
	"supercluster/registry"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/waf"
	"supercluster/xds/resources"
)

// statusAsWritten sends a request for a path exactly as it is written, and returns the status.
func statusAsWritten(t *testing.T, address, host, path string) int {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nhost: %s\r\nconnection: close\r\n\r\n", path, host)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	return res.StatusCode
}

const (
	officeOnly   = `allow {clients: "10.0.0.0/8"}`
	onceAnHour   = `rates {requests: 1 per {seconds: 3600}}`
	unhurried    = `timeout {seconds: 30}`
	injectedPath = "/?q=%27+OR+%271%27%3D%271"
)

// Access, waf and limit policies hold for routes of other namespaces, for splits and mirrors, and
// for every spelling of a path.
func TestEnvoy_GuardsHoldOnEveryRoute(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	r.AddNamespace(t, 1, "bank", 9)
	r.authenticator(t, auth.Config{}, aliceOf("default"), aliceOf("bank"))
	r.firewall(t, waf.Config{})
	web := runBackend(t, "web")
	r.Register(t, "web", web.Port)
	for n, name := range []string{"pay", "walled", "scarce"} {
		r.AddNamespace(t, 1, name, uint32(n+2))
		r.Register(t, "ledger", runBackend(t, name).Port, testxds.InNamespace(name))
		r.Resource(t, `route {name: %q hosts: "%[1]s.example" backends {service: "ledger" namespace: %[1]q}}`, name)
	}
	s := start(t, r)
	e := runEnvoy(t, s.address)
	answers := func(t *testing.T, want int, host, path string) {
		t.Helper()
		wait.For(t, patience, fmt.Sprint(want, " for ", host, path), func() bool { code, _ := e.get(host, path); return code == want })
	}
	answers(t, 200, "pay.example", "/")

	t.Run("another namespace", func(t *testing.T) {
		r.Resource(t, `access {name: "pay" namespace: "pay" target {kind: NAMESPACE} api_key {}}`)
		r.Resource(t, `waf {name: "all" namespace: "walled" target {kind: NAMESPACE} %s}`, unhurried)
		r.Resource(t, `limit {name: "all" namespace: "scarce" target {kind: NAMESPACE} %s}`, onceAnHour)
		answers(t, 401, "pay.example", "/")
		answers(t, 403, "walled.example", injectedPath)
		answers(t, 200, "walled.example", "/")
		answers(t, 429, "scarce.example", "/")
	})
	t.Run("the route cannot weaken the firewall", func(t *testing.T) {
		r.Resource(t, `waf {name: "lax" target {kind: ROUTE name: "lax"} mode: WAF_MODE_DETECT}`)
		r.Resource(t, `route {name: "lax" hosts: "lax.example" backends {service: "ledger" namespace: "walled"}}`)
		answers(t, 403, "lax.example", injectedPath)
	})
	t.Run("a split", func(t *testing.T) {
		r.Resource(t, `route {name: "split" hosts: "split.example" backends {service: "web"}
			backends {service: "ledger" namespace: "pay"}}`)
		answers(t, 200, "split.example", "/")
		answers(t, 401, "split.example", "/")
		for range 30 {
			if _, body := e.get("split.example", "/"); strings.HasPrefix(body, "pay") {
				t.Fatal("the share of the protected service needs no key")
			}
		}
	})
	t.Run("a route that answers itself", func(t *testing.T) {
		r.Resource(t, `access {name: "answer" target {kind: ROUTE name: "answer"} api_key {}}`)
		r.Resource(t, `route {name: "answer" hosts: "answer.example" answer {status: 200}}`)
		r.Resource(t, `route {name: "open" hosts: "answer.example" prefix: "/open" service: "web"}`)
		answers(t, 401, "answer.example", "/")
		answers(t, 200, "answer.example", "/open")
		answers(t, 400, "answer.example", "/open/..%3B/")
		if got, want := statusAsWritten(t, e.listen, "answer.example", "/open/%2e%2e;/x"), byEngine(t, 400, 401); got != want {
			t.Errorf("escaped dots with a parameter: status %d, want %d", got, want)
		}
	})
	t.Run("a mirror", func(t *testing.T) { mirrorsAreGuarded(t, r, e) })
	t.Run("spellings", func(t *testing.T) { spellingsAreGuarded(t, r, e) })
	t.Run("spellings beside a regex", func(t *testing.T) { spellingsBesideARegex(t, r, e) })
	t.Run("preflights", func(t *testing.T) { preflightsReachTheirRoute(t, r, e) })
	t.Run("the owner's identity", func(t *testing.T) { ownersChooseTheIdentity(t, r, e) })
	requireNoNacks(t, s)
}

func mirrorsAreGuarded(t *testing.T, r *registryOf, e *envoy) {
	audit := runBackend(t, "audit")
	r.Register(t, "audit", audit.Port)
	r.Resource(t, `route {name: "copied" hosts: "copied.example" service: "web" mirror {service: "audit"}}`)
	copied := func() bool {
		before := audit.Hits.Load()
		for range 20 {
			if code, _ := e.get("copied.example", "/"); code != 200 {
				return false
			}
		}
		return audit.Hits.Load() > before
	}
	wait.For(t, patience, "copies", copied)
	r.Resource(t, `access {name: "audit" target {kind: SERVICE name: "audit"} allow {methods: "GET"}}`)
	wait.For(t, patience, "no more copies", func() bool { return !copied() })
	r.Resource(t, `access {name: "copied" target {kind: ROUTE name: "copied"} allow {methods: "GET"}}`)
	wait.For(t, patience, "copies of requests that passed the same rules", copied)
}

func spellingsAreGuarded(t *testing.T, r *registryOf, e *envoy) {
	for name, policy := range map[string]string{
		"limit": "limit {%s rates {requests: 1000}}", "waf": "waf {%s " + unhurried + "}", "access": "access {%s literal_paths: true " + officeOnly + "}",
	} {
		for route, match := range map[string]string{"admin": `prefix: "/admin"`, "me": `prefix: "/@café"`, "login": `match {path: "/user/login"}`} {
			r.Resource(t, policy, fmt.Sprintf(`name: "%s-%s" target {kind: ROUTE name: "%[1]s-%[2]s"}`, name, route))
			r.Resource(t, `route {name: "%s-%s" hosts: "%[1]s.example" service: "web" %[3]s}`, name, route, match)
		}
		r.Resource(t, `route {name: "%s-public" hosts: "%[1]s.example" service: "web" prefix: "/admin/public"}`, name)
		r.Resource(t, `route {name: %q hosts: "%[1]s.example" service: "web"}`, name)
	}
	escapes := []string{"/%40caf%C3%A9", "/@caf%c3%A9/x"}
	slashes := []string{
		"//admin", "/admin;x/y", "/admin%2fy", "/%2Fadmin", "/;x/admin?q=1", "/x/..%2Fadmin", "/admin/public/%2e%2e%5cy", "/.%2Fadmin",
		"/admin%3Bx/y", "/x/..%3b/admin", "/user//login", "/user/login;x", "//admin/\xc3\xa9",
	}
	harmless := []string{"/queues/%2F/a", "/resize/https://a.example/admin", "//administrator", "/x;y", "/x?next=//admin"}
	guarded := []string{"/admin/a%2Fb", "/admin?next=//x", "/@caf%C3%A9", "/user/login?a=;"}
	for host, want := range map[string]map[int][]string{
		"limit.example":  {400: append(slashes, escapes...), 200: append(harmless, guarded...)},
		"waf.example":    {400: append(slashes, escapes...), 200: append(harmless, "/admin/a%2Fb")},
		"access.example": {400: escapes, 200: append(harmless, "//admin"), 403: guarded},
	} {
		wait.For(t, patience, host, func() bool { code, _ := e.get(host, "/"); return code == 200 })
		for status, paths := range want {
			for _, path := range paths {
				if got := statusAsWritten(t, e.listen, host, path); got != status {
					t.Errorf("%s%s: %d, want %d", host, path, got, status)
				}
			}
		}
	}
}

// speaksFirst runs a TCP service that speaks first, as many databases do, and keeps its connections.
func speaksFirst(t *testing.T, name string) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			running.Go(func() {
				defer conn.Close()
				fmt.Fprintln(conn, name)
				_, _ = io.Copy(io.Discard, conn)
			})
		}
	})
	t.Cleanup(func() { l.Close(); running.Wait() })
	return l.Addr().(*net.TCPAddr).Port
}

// needLoopbackAddresses skips a test unless clients can have other addresses than 127.0.0.1.
func needLoopbackAddresses(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Skip("SKIP: this machine has no loopback address 127.0.0.2")
	}
	l.Close()
}

// dialFrom connects to a local port from the loopback address 127.0.0.from.
func dialFrom(network string, from byte, port int) (net.Conn, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, from)}}
	if network == "udp" {
		d.LocalAddr = &net.UDPAddr{IP: net.IPv4(127, 0, 0, from)}
	}
	return d.Dial(network, fmt.Sprintf("127.0.0.1:%d", port))
}

// greeting returns the first line that a client gets from a port without sending anything.
func greeting(from byte, port int) string {
	conn, err := dialFrom("tcp", from, port)
	if err != nil {
		return ""
	}
	return firstLine(conn)
}

func firstLine(conn net.Conn) string {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
	line, _ := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(line)
}

// echoed reports whether a packet comes back within a time.
func echoed(from byte, port int, within time.Duration) bool {
	conn, err := dialFrom("udp", from, port)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(within))
	fmt.Fprint(conn, "x")
	n, _ := conn.Read(make([]byte, 8))
	return n == 1
}

// Policies hold on listeners that forward connections and packets.
func TestEnvoy_PoliciesOfForwardingListeners(t *testing.T) {
	envoyBinary(t)
	needLoopbackAddresses(t)
	r, port, listeners := newRegistry(t), map[string]int{}, ""
	for _, name := range []string{"db", "keyed", "walled", "flaky", "sticky", "idle", "packets"} {
		protocol := "TCP"
		if name == "packets" {
			protocol = "UDP"
			r.Register(t, name, echoUDP(t))
		} else {
			r.Register(t, name, speaksFirst(t, name))
		}
		port[name] = freePort(t)
		listeners += fmt.Sprintf(`listeners {name: %q address: "127.0.0.1" port: %d protocol: LISTENER_PROTOCOL_%s forward {service: %[1]q}}`, name, port[name], protocol)
	}
	dead := freePort(t)
	r.Register(t, "flaky", dead)
	r.Register(t, "sticky", dead)
	r.Register(t, "sticky", speaksFirst(t, "second"))
	r.Resource(t, `resilience {name: "sticky" target {kind: SERVICE name: "sticky"} balance {hash {source: true}}}`)
	r.Resource(t, `resilience {name: "idle" target {kind: SERVICE name: "idle"} timeouts {idle {nanos: 200000000}}}`)
	ca, files := testca.New(), filepath.Join(t.TempDir(), "db")
	testca.Write(files, ca.Issue(testca.Names("db.example", "other.example", "keyed.example")))
	port["tls"] = freePort(t)
	r.Resource(t, `gateway {name: "edge" %s listeners {name: "tls" address: "127.0.0.1" port: %d protocol: LISTENER_PROTOCOL_TLS
		certificates {certificate: "%s.pem" key: "%[3]s.key"}
		forward {hosts: "db.example" service: "db"} forward {hosts: "keyed.example" service: "walled"} forward {service: "idle"}}}`, listeners, port["tls"], files)
	overTLS := func(from byte, host string) string {
		conn, err := dialFrom("tcp", from, port["tls"])
		if err != nil {
			return ""
		}
		return firstLine(tls.Client(conn, &tls.Config{RootCAs: ca.Pool(), ServerName: host}))
	}
	s := start(t, r)
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	admits := func(t *testing.T, from byte, name string, want bool) {
		t.Helper()
		wait.For(t, patience, fmt.Sprintf("%s admits 127.0.0.%d: %t", name, from, want), func() bool { return greeting(from, port[name]) == name == want })
	}
	admits(t, 1, "db", true)
	s.acknowledged(t)

	t.Run("a dead instance", func(t *testing.T) {
		for n := range 20 {
			if got := greeting(1, port["flaky"]); got != "flaky" {
				t.Errorf("connection %d is lost", n)
			}
		}
	})
	t.Run("a hash", func(t *testing.T) {
		for from := range byte(16) { // one of them belongs to the dead instance
			if greeting(from+1, port["sticky"]) == "" {
				t.Errorf("the connection from 127.0.0.%d is lost", from+1)
			}
		}
		r.Deregister(t, "sticky", dead)
		wait.For(t, patience, "the same instance for 20 connections", func() bool {
			first := greeting(1, port["sticky"])
			for range 20 {
				if greeting(1, port["sticky"]) != first {
					return false
				}
			}
			return first != ""
		})
	})
	t.Run("an idle timeout", func(t *testing.T) {
		conn, err := dialFrom("tcp", 1, port["idle"])
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
		if _, err := io.ReadAll(conn); err != nil {
			t.Errorf("the connection stays open: %v", err)
		}
	})
	t.Run("clients", func(t *testing.T) {
		r.Resource(t, `access {name: "db" target {kind: SERVICE name: "db"}
			allow {clients: ["127.0.0.2/31", "127.0.0.2", "10.0.0.1/8", "::1"]} allow {methods: "GET"}}`)
		admits(t, 1, "db", false)
		admits(t, 3, "db", true)
		r.Resource(t, `access {name: "edge" target {kind: GATEWAY name: "edge"} api_key {} allow {clients: ["127.0.0.1", "127.0.0.2"]}}`)
		admits(t, 3, "db", false)
		admits(t, 2, "db", true)
		admits(t, 1, "db", false)
	})
	t.Run("a policy that needs HTTP", func(t *testing.T) {
		admits(t, 1, "keyed", true)
		r.Resource(t, `access {name: "keyed" target {kind: SERVICE name: "keyed"} api_key {}}`)
		r.Resource(t, `waf {name: "walled" target {kind: SERVICE name: "walled"}}`)
		admits(t, 1, "keyed", false)
		admits(t, 1, "walled", false)
		r.Forget(t, "access", registry.DefaultTenant, "keyed")
		admits(t, 1, "keyed", true)
	})
	t.Run("TLS", func(t *testing.T) { // a client that is not admitted does not get the service for other hosts either
		wait.For(t, patience, "each host has the policies of its service", func() bool {
			return overTLS(2, "db.example") == "db" && overTLS(1, "other.example") == "idle" && overTLS(1, "db.example")+overTLS(1, "keyed.example") == ""
		})
	})
	t.Run("packets", func(t *testing.T) {
		r.Resource(t, `access {name: "packets" target {kind: SERVICE name: "packets"} allow {clients: "127.0.0.2"}}`)
		wait.For(t, patience, "packets of one client only", func() bool {
			return !echoed(1, port["packets"], 300*time.Millisecond) && echoed(2, port["packets"], 300*time.Millisecond)
		})
		r.Resource(t, `access {name: "packets" target {kind: SERVICE name: "packets"} basic {}}`)
		wait.For(t, patience, "no packets", func() bool { return !echoed(2, port["packets"], 300*time.Millisecond) })
	})
	s.acknowledged(t)
	requireNoNacks(t, s)
}
