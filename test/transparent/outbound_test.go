package transparent

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"testing"
	"time"
)

// notForwarded is the result of a call that the sidecar does not forward.
const notForwarded = "^failed: .*(EOF|reset|closed|broken pipe)"

const unusableLog = "{kind: telemetry, name: log, target: {kind: namespace}, access_log: {to: /var/log/no-such-directory/log}}"

// keptConn is a connection that stays open until the test ends.
type keptConn struct {
	net.Conn
	lines *bufio.Reader
}

func (h *host) keep(address string) keptConn {
	h.Helper()
	conn := h.openConnection(address)
	return keptConn{conn, bufio.NewReader(conn)}
}

// request sends the head of a request, and returns "STATUS BODY close=BOOL".
func (c keptConn) request(head string) string {
	_ = c.SetDeadline(time.Now().Add(patience)) // if it fails, so does the read
	fmt.Fprint(c, head, "\r\n\r\n")
	res, err := http.ReadResponse(c.lines, nil)
	if err != nil {
		return "failed: " + err.Error()
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body) // a short body fails the comparison
	return fmt.Sprintf("%d %s close=%t", res.StatusCode, body, res.Close)
}

func (c keptConn) echo(word string) string {
	_ = c.SetDeadline(time.Now().Add(patience)) // if it fails, so does the read
	fmt.Fprintln(c, word)
	return readWord(c)
}

// showHost responds with the Host header and any header that the sidecar should have removed. It echoes after an upgrade.
func showHost(w http.ResponseWriter, req *http.Request) {
	if req.Header.Get("Upgrade") == "" {
		fmt.Fprint(w, req.Host, req.Header.Get("X-Supercluster-Scratch-Destination"))
	} else if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		_, _ = io.Copy(conn, conn)
	}
}

// outboundScene is a caller, the strict service api with a sidecar, and the services site (HTTP) and mail
// (no definition) on a host without one.
type outboundScene struct {
	*region
	web, api, plain *host
}

func TestOutbound(t *testing.T) { onEachPair(t, testOutbound) }

func testOutbound(r *rig) {
	dc := r.newRegion("dc1")
	s := outboundScene{dc, dc.newHost(), dc.newHost(), dc.newHost()}
	s.api.serveHTTP(":8080", "api-1")
	s.api.serveTCP(":3306", "sql")
	s.plain.serve(":8080", http.HandlerFunc(showHost))
	s.plain.serveTCP(":25", "mail")
	s.plain.serveTCP(":443", "outside")
	dc.apply(`{kind: service, name: api, protocol: http, ports: [{name: sql, port: 3306, protocol: tcp}]}
---
{kind: service, name: site, protocol: http}
---
{kind: mesh, name: api, target: {kind: service, name: api}, mtls: strict}
---
{kind: frontend, name: api, addresses: [10.96.0.1, "fd00::1"], ports: [{port: 443}, {port: 33, name: sql}]}
---
{kind: frontend, name: site, addresses: [10.96.0.2], ports: [{port: 443}]}
---
{kind: frontend, name: mail, addresses: [10.96.0.3], ports: [{port: 443}]}`)
	dc.sh(`supercluster service register --timeout 1m api --id api-1 --address %s --port 8080 --sidecar-port 21000
		supercluster service register --timeout 1m site --id site-1 --address %[2]s --port 8080
		supercluster service register --timeout 1m mail --id mail-1 --address %[2]s --port 25`, s.api.IP4, s.plain.IP4)
	s.api.sidecar("api-1", "api", "--instance", "api-1")
	caller := s.web.sidecar("web-1", "web", "--admin", "127.0.0.1:19000", "--", "--drain-time-s", "0")

	s.matchesAddressAndPort()
	s.keepsConnections()
	s.appliesPolicies()
	s.keepsTheChosenInstance()
	s.deniesOtherDestinations()
	// Envoy would log this for every address in every update.
	s.Want("^$", regexp.MustCompile(`.*CidrRange.*work-in-progress`).FindString(caller.Output()))
}

func (s outboundScene) matchesAddressAndPort() {
	for _, address := range []string{"10.96.0.1:443", "[fd00::1]:443", s.api.at4(8080)} {
		s.await("^200 api-1 from web$", s.web.get(address, "Host", "site", "X-Supercluster-Scratch-Destination", "10.96.0.2:443"))
	}
	for _, family := range []string{"ip4", "ip6"} {
		ip := s.resolve(family, "api.virtual.sc.internal")
		s.await("^200 api-1 from web$", s.web.get(net.JoinHostPort(ip, "443")))
		s.await("^200 api-1 from web$", s.web.get(net.JoinHostPort(ip, "1")))
		s.await("^sql$", s.web.greeting(net.JoinHostPort(ip, "3306")))
	}
	// These servers speak first, some on the port of an HTTP frontend.
	for address, want := range map[string]string{
		"10.96.0.1:33": "^sql$", s.api.at4(3306): "^sql$", "10.96.0.3:443": "^mail$", s.plain.at4(25): "^mail$",
		s.plain.at4(443): "^outside$", s.plain.at6(443): "^outside$",
	} {
		s.await(want, s.web.greeting(address))
	}
	for _, host := range []string{"api", "Example.COM.:81"} {
		s.await("^200 "+regexp.QuoteMeta(host)+"$", s.web.get("10.96.0.2:443", "Host", host))
	}
	s.Want("^200 ", s.web.keep("10.96.0.2:443").request("GET / HTTP/1.0"))

	for _, address := range []string{"127.0.0.1:15001", "[::1]:15001", "240.0.0.9:443"} {
		s.Want(notForwarded, s.web.greeting(address)())
	}
	if s.engines.caller == builtin {
		s.await(`listener_rejected_total.*outbound\.default\.web.* 3\n`, s.web.get("127.0.0.1:19000/metrics"))
		return
	}
	clusters := s.await("outbound:pass", s.web.get("127.0.0.1:19000/clusters"))
	s.Want("^$", regexp.MustCompile(`outbound:pass::(127|240|\[::1).*`).FindString(clusters))
}

// keepsConnections relies on a drain time of 0, with which Envoy closes the connections of a changed chain at once.
func (s outboundScene) keepsConnections() {
	var open []keptConn
	for _, address := range []string{"10.96.0.1:33", s.api.at4(3306), s.plain.at4(25), s.plain.at4(443)} {
		open = append(open, s.web.keep(address))
		s.Want(`^\w+$`, readWord(open[len(open)-1]))
	}
	socket := s.web.keep("10.96.0.2:443")
	s.Want("^101 ", socket.request("GET / HTTP/1.1\r\nHost: site\r\nConnection: Upgrade\r\nUpgrade: websocket"))

	s.sh(`supercluster service register --timeout 1m api --id api-2 --address 10.0.0.201 --port 8080 --sidecar-port 21000 --check ttl:1s
		supercluster service register --timeout 1m api --id api-4 --address 10.0.0.202 --port 8080 --sidecar-port 21000 --check ttl:1s
		supercluster service register --timeout 1m late --id late-1 --address %[1]s --port 25`, s.plain.IP6)
	s.apply("{kind: service, name: proxied, protocol: http, proxy_protocol: v2}")
	s.apply("{kind: frontend, name: late, addresses: [%s], ports: [{port: 26}]}", s.plain.IP4)
	s.await("^mail$", s.web.greeting(s.plain.at4(26)))

	s.Must(s.server.Kill())
	s.start("supercluster", "server", "--config", "dc1.yaml")
	s.await("web-1", func() string { return s.try("supercluster proxy ls") })

	// In Envoy, a new log replaces only the HTTP chain. One that cannot be opened does not hold back other changes.
	s.apply(unusableLog)
	s.apply("{kind: frontend, name: late, addresses: [%s], ports: [{port: 27}]}", s.plain.IP4)
	s.await("^mail$", s.web.greeting(s.plain.at4(27)))
	s.Want("^open$", socket.echo("open"))
	s.apply("{kind: telemetry, name: log, target: {kind: namespace}, access_log: {to: /dev/stdout}}")
	if s.engines.caller == envoy {
		s.await("^failed", func() string { return socket.echo("open") })
	} else {
		s.apply("{kind: frontend, name: late, addresses: [%s], ports: [{port: 28}]}", s.plain.IP4)
		s.await("^mail$", s.web.greeting(s.plain.at4(28)))
		open = append(open, socket)
	}
	for _, conn := range open {
		s.Want("^open$", conn.echo("open"))
	}
}

func (s outboundScene) appliesPolicies() {
	s.apply("{kind: route, name: moved, hosts: [site], prefix: /api, service: api}")
	s.await("^200 api-1 from web$", s.web.get("10.96.0.2:443/api"))

	allow := func(clients string) {
		s.apply("{kind: access, name: all, target: {kind: namespace}, allow: [{clients: [%s]}]}", clients)
	}
	requests := []string{"10.96.0.1:443", s.api.at4(8080), s.plain.at4(8080)}
	connections := []string{"10.96.0.1:33", s.api.at4(3306), s.plain.at4(25)}
	allow("192.0.2.0/24")
	for n := range requests {
		s.await("^403 ", s.web.get(requests[n]))
		s.await(notForwarded, s.web.greeting(connections[n]))
	}
	allow(s.web.IP4 + "/32")
	for n := range requests {
		s.await("^200 ", s.web.get(requests[n]))
		s.await("^(sql|mail)$", s.web.greeting(connections[n]))
	}

	// A client must not stay on a connection to an instance that is gone.
	const get = "GET / HTTP/1.1\r\nHost: site"
	conn := s.web.keep(s.plain.at4(8080))
	s.Want("^200 site close=false", conn.request(get))
	s.sh("supercluster service deregister --timeout 1m site site-1")
	s.await("^503 no service at this address\n close=true", func() string { return conn.request(get) })
	s.sh("supercluster delete --timeout 1m access all")

	s.apply("{kind: limit, name: all, target: {kind: namespace}, rates: [{requests: 10000, per: 1s}]}")
	s.await("calls to late, mail are forwarded as TCP", func() string { return s.try("supercluster proxy status web-1") })
	s.sh("supercluster delete --timeout 1m limit all")
}

func (s outboundScene) keepsTheChosenInstance() {
	peer := s.newHost()
	peer.serveHTTP(":8080", "api-3")
	// It is not ready, since it never sends a heartbeat. Its host has no IPv6.
	s.Must(peer.Sysctl("ipv6/conf/all/disable_ipv6", "1"))
	s.sh("supercluster service register --timeout 1m api --id api-3 --address %s --port 8080 --sidecar-port 21001 --check ttl:1s", peer.IP4)
	s.apply(unusableLog) // which must not keep a new sidecar from starting
	peer.sidecar("api-3", "api", "--instance", "api-3")
	s.await("api-3.*critical", func() string { return s.try("supercluster service get api") })
	s.await("^200 api-3 from api$", s.api.get(peer.at4(8080)))
	s.await("^200 api-1 from api$", peer.get(s.api.at4(8080)))
	s.await("^200 api-1 from api$", s.api.get("10.96.0.1:443"))
}

func (s outboundScene) deniesOtherDestinations() {
	const deny = `{kind: mesh, name: web, target: {kind: service, name: web}, outbound: deny, outbound_networks: ["::/0"]}`
	s.await("listener outbound", func() string { return s.try("echo '%s' | supercluster apply --dry-run --diff -f -", deny) })
	denied, allowed := s.web.keep(s.plain.at4(443)), s.web.keep(s.plain.at4(25))
	s.Want("^outside mail$", readWord(denied)+" "+readWord(allowed))
	s.apply(deny)
	s.await(notForwarded, s.web.greeting(s.plain.at4(443)))
	s.await("^failed", func() string { return denied.echo("open") })
	s.Want("^open$", allowed.echo("open"))
	s.await("^outside$", s.web.greeting(s.plain.at6(443)))
	s.await("^mail$", s.web.greeting(s.plain.at4(25)))
	s.await("^200 api-1 from web$", s.web.get("[fd00::1]:443"))
	s.await("^outside$", s.api.greeting(s.plain.at4(443)))
}
