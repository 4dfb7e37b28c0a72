package engines

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/intention"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

func TestSidecar_Upgrades(t *testing.T) {
	m := newMeshRig(t)
	m.serve("db", handler(t, switchToAnything))
	m.r.Routing(t, "tunnel", &pb.Route{Hosts: []string{"tunnel"}, Service: "db", Upgrades: []string{"spdy/3.1"}})
	web := m.caller("web")
	web.awaitStatus("tunnel", "/", http.StatusOK)
	upgrade := func() string {
		conn, in := sendText(t, web.listen, "POST / HTTP/1.1\r\nHost: tunnel\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n")
		defer conn.Close()
		res, err := http.ReadResponse(in, nil)
		if err != nil {
			return err.Error()
		}
		defer res.Body.Close()
		if res.StatusCode != http.StatusSwitchingProtocols {
			return fmt.Sprint(res.StatusCode)
		}
		fmt.Fprint(conn, "ping\n")
		line, _ := in.ReadString('\n')
		return line
	}
	if got := upgrade(); got != "POST SPDY/3.1  ping\n" {
		t.Errorf("got %q", got)
	}
	m.Intend("no", "web", "db", intention.Deny, &pb.HTTPRule{Prefix: "/admin"})
	web.awaitStatus("tunnel", "/admin", http.StatusForbidden)
	if got := upgrade(); got != "403" && got != "200" { // the built-in proxy removes the offer
		t.Errorf("with HTTP rules, got %q", got)
	}
}

func TestSidecar_OpensAFreedPort(t *testing.T) {
	m := newMeshRig(t, func(c *xds.Config) { c.Limits.Retry = 100 * time.Millisecond })
	taken, err := net.Listen("tcp", localAddress(freePort(t)))
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := taken.Addr().(*net.TCPAddr).Port
	m.r.Register(t, "db", handler(t, switchToAnything), withSidecarPort(port), func(in *pb.Instance) { in.Id = "db-1" })
	m.sidecar(resources.EnvoyBootstrapOptions{Service: "db", Instance: "db-1"})
	wait.For(t, patience, "a warning about the port in use", m.warns("the sidecar cannot bind port"))
	check(taken.Close())
	wait.For(t, patience, "no warning remains", func() bool { return !m.warns("cannot bind")() })
	m.direct(&envoy{listen: localAddress(port)}, m.clientTLS(m.leaf(rigName("web")), "db")).awaitStatus("db", "/", http.StatusOK)
}

// A caller tries another instance only if its handshake fails.
func TestBuiltinSidecars_FailHandshakesWhileTheApplicationIsDown(t *testing.T) {
	m, port := newMeshRig(t), freePort(t)
	m.r.Define(t, &pb.Service{Name: "mail", Protocol: pb.Protocol_PROTOCOL_TCP})
	address, config := m.serve("mail", port).listen, m.clientTLS(m.leaf(rigName("web")), "mail")
	call := func() string {
		conn, err := tls.Dial("tcp", address, config)
		if err != nil {
			return "no handshake"
		}
		defer conn.Close()
		line, _ := bufio.NewReader(conn).ReadString('\n')
		return line
	}
	call()
	if got := call(); got != "no handshake" {
		t.Fatalf("after a failure, got %q", got)
	}
	app, err := net.Listen("tcp", localAddress(port))
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	go func() {
		for conn, err := app.Accept(); err == nil; conn, err = app.Accept() {
			fmt.Fprint(conn, "hello\n")
			_ = conn.Close()
		}
	}()
	if got := call(); got != "hello\n" {
		t.Errorf("once the application is back, got %q", got)
	}
}
