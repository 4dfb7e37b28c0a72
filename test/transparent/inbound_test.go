package transparent

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// closedAtOnce matches the result of a connection that the sidecar closes.
const closedAtOnce = "^failed: .*(EOF|reset)"

// showCaller responds with the client's address and certificate, and the address at which the request arrived.
func showCaller(w http.ResponseWriter, req *http.Request) {
	local, _, _ := net.SplitHostPort(fmt.Sprint(req.Context().Value(http.LocalAddrContextKey)))
	fmt.Fprintf(w, "for=%s at=%s cert=%s", req.Header.Get("X-Forwarded-For"), local, req.Header.Get("X-Forwarded-Client-Cert"))
}

func (h *host) openConnection(address string) net.Conn {
	h.Helper()
	conn, err := h.Dial(h.Context(), "tcp", address)
	h.Must(err)
	h.Cleanup(func() { _ = conn.Close() })
	return conn
}

// keptAlive returns a function that sends a request on one connection. Its result is "STATUS close=BOOL" or "failed: ERROR".
func (h *host) keptAlive(address string) func() string {
	conn := h.openConnection(address)
	in := bufio.NewReader(conn)
	return func() string {
		h.Must(conn.SetDeadline(time.Now().Add(patience)))
		fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: web\r\n\r\n")
		res, err := http.ReadResponse(in, nil)
		if err != nil {
			return "failed: " + err.Error()
		}
		defer res.Body.Close()
		_, _ = io.Copy(io.Discard, res.Body) // the next request reports an error
		return fmt.Sprintf("%d close=%v", res.StatusCode, res.Close)
	}
}

// awaitKeptAlive is like keptAlive, for the first connection that stays open after a successful request.
func (h *host) awaitKeptAlive(address string) (send func() string) {
	h.Helper()
	h.await("^200 close=false", func() string { send = h.keptAlive(address); return send() })
	return send
}

const (
	inboundInstance = `{kind: service, name: db, protocol: tcp, ports: [{name: api, port: 8080, protocol: http}]}
---
{kind: instance, service: db, id: db-1, address: %s, port: 3306, sidecar_port: 15008}`
	inboundStrict = `{kind: mesh, name: db, target: {kind: service, name: db}, mtls: strict}`
)

func TestInbound_Registered(t *testing.T) { onEachPair(t, testInboundRegistered) }

func testInboundRegistered(r *rig) {
	dc := r.newRegion("dc1")
	db, web := dc.newHost(), dc.newHost()
	db.serve(":8080", http.HandlerFunc(showCaller))
	db.serveTCP(db.at4(3306), "declared")
	db.serveTCP(":25", "undeclared")
	db.serveTCP("127.0.0.1:26", "private")
	db.serveTCP("[::1]:26", "private")
	db.sidecar("db-1", "db", "--instance", "db-1", "--upstream", "db=2700")
	stillOpen := web.holdOpen(db.at4(25), "undeclared")
	dc.apply(inboundInstance, db.IP4)

	r.await("^200 for="+web.IP4+" at="+db.IP4+" cert=$", web.get(db.at4(8080), "X-Forwarded-Client-Cert", "URI=forged"))
	r.await("^200 for="+web.IP6+" at="+db.IP6+" cert=$", web.get(db.at6(8080)))
	r.Want("^declared$", web.greeting(db.at4(3306))())
	web.greetedBy("undeclared", db, 25)
	for _, port := range []int{26, 2700, 15001, 15006} {
		r.Want("^failed: .*(EOF|reset|refused)", web.greeting(db.at4(port))())
		r.Want("^failed: .*(EOF|reset|refused)", web.greeting(db.at6(port))())
	}
	r.Want(closedAtOnce, db.greeting(db.at4(15006))())
	r.Want("serves instance db-1; it is transparent", dc.sh("supercluster proxy status --timeout 1m db-1"))

	r.awaitReady(web.startProxy("web-1", "web", "--upstream", "db=3306", "--upstream", "db.default.api=8080"))
	mutualHTTP, mutualTCP := web.get("127.0.0.1:8080"), web.greeting("127.0.0.1:3306")
	r.await("^200 for="+web.IP4+" .*URI=.*/web$", mutualHTTP)
	r.await("^declared$", mutualTCP)

	// A denied connection must not fall back to its original destination, where plaintext is still allowed.
	dc.sh("supercluster intention deny --timeout 1m web db")
	r.await("^403", mutualHTTP)
	r.await(closedAtOnce, mutualTCP)
	stillOpen()

	dc.sh("supercluster intention allow --timeout 1m web db")
	open := web.awaitKeptAlive(db.at4(8080))
	dc.apply(inboundStrict)
	r.await("^(403|failed)", open)
	for _, address := range []string{db.at4(25), db.at6(25), db.at4(3306), db.at4(8080)} {
		r.await(closedAtOnce, web.greeting(address))
	}
	r.await("^200", mutualHTTP)
	r.await("^declared$", mutualTCP)
	r.await(`db-1 .* ACK`, func() string { return dc.sh("supercluster proxy ls --timeout 1m") })
}

// The kernel redirects a packet before it checks the destination. Envoy would hand a connection for
// 127.0.0.1 over to an upstream, which has the identity of the service.
func TestInbound_LoopbackDestination(t *testing.T) {
	h, peer := newRulesRig(t)
	h.redirect()
	peer.sh("echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet; ip -4 address flush dev lo; ip route add 127.0.0.0/8 via %s", h.IP4)
	peer.greetedBy("inbound", h, 80)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if conn, err := peer.Dial(ctx, "tcp", "127.0.0.1:80"); err == nil {
		t.Errorf("a connection from another host to 127.0.0.1 reached %q", readWord(conn))
		h.Must(conn.Close())
	}
}
