package engines

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/rbac"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/ir"
)

// tlsInstance starts an HTTPS server that stands for a sidecar and answers with a name. It returns its port.
func tlsInstance(t *testing.T, m *meshRig, name string) int {
	t.Helper()
	leaf := m.leaf(rigName("db"))
	pair, err := tls.X509KeyPair([]byte(leaf.Chain), []byte(leaf.Key))
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		t.Fatal(err)
	}
	s := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) })}
	go func() { _ = s.Serve(l) }()
	t.Cleanup(func() { _ = s.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

// askOn sends a request on a connection and returns the body, or "closed".
func askOn(conn net.Conn) string {
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	fmt.Fprint(conn, "GET / HTTP/1.1\r\nHost: db\r\n\r\n")
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return "closed"
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return string(body)
}

func TestEnvoy_MeshGateway(t *testing.T) {
	envoyBinary(t)
	var principal atomic.Pointer[access.Principal]
	allow := func(namespaces ...string) { p := testxds.ProxyToken(namespaces...); principal.Store(&p) }
	allow("default", "later")
	m := newMeshRig(t, func(c *xds.Config) { c.Authorize = func(context.Context) access.Principal { return *principal.Load() } })
	o := envoyOptions(t, m.address)
	o.Role = string(ir.RoleMeshGateway)
	gateway := runEnvoyWith(t, o)
	connect := func() net.Conn {
		conn, _ := net.Dial("tcp", gateway.listen)
		if conn != nil {
			t.Cleanup(func() { _ = conn.Close() })
		}
		return conn
	}
	open := func(name string) net.Conn {
		return tls.Client(connect(), &tls.Config{ServerName: name, InsecureSkipVerify: true})
	}
	ask := func(name string) string {
		conn := open(name)
		defer conn.Close()
		return askOn(conn)
	}
	await := func(name, want string) {
		t.Helper()
		wait.For(t, patience, name+" answers "+want, func() bool { return ask(name) == want })
	}
	// A health check must pass before the region has a service (hashicorp/consul#6543).
	wait.For(t, patience, "the gateway listens", func() bool { return connect() != nil })

	db, outside := withSidecarPort(tlsInstance(t, m, "db")), tlsInstance(t, m, "outside")
	inNamespace := func(name string) func(*pb.Instance) { return func(in *pb.Instance) { in.Namespace = name } }
	m.r.AddNamespace(t, 1, "other", 2)
	m.r.Register(t, "vault", 1, inNamespace("other"), withSidecarPort(tlsInstance(t, m, "vault")))
	m.r.Register(t, "plain", outside)
	m.r.Register(t, "db", outside)
	for _, service := range []string{"db", "remote"} {
		m.r.Put(t, testxds.ForeignKey(service, 1), 0, &pb.Instance{Address: "127.0.0.1", Port: 1, SidecarPort: uint32(outside)})
	}
	m.r.Register(t, "db", 2, db, func(in *pb.Instance) { in.Ports = map[string]uint32{"admin": 3} })
	await("admin.db.default.mesh", "db")
	await("db.default.mesh", "db")
	held := open("db.default.mesh")
	if got := askOn(held); got != "db" {
		t.Fatalf("got %q", got)
	}

	t.Run("other names are closed", func(t *testing.T) {
		for _, name := range []string{"", "db", "db.default", "nobody.default.mesh", "x.db.default.mesh", "plain.default.mesh", "remote.default.mesh", "vault.other.mesh"} {
			if got := ask(name); got != "closed" {
				t.Errorf("%q reached %q", name, got)
			}
		}
		if got := askOn(connect()); got != "closed" {
			t.Errorf("plaintext reached %q", got)
		}
		// The test's server would reply to a TLS handshake with its HTTP/2 settings.
		conn := tls.Client(connect(), &tls.Config{ServerName: "supercluster", InsecureSkipVerify: true})
		if err := conn.HandshakeContext(t.Context()); err == nil || strings.Contains(err.Error(), "does not look like") {
			t.Errorf("the name of the bootstrap's cluster: %v", err)
		}
	})
	t.Run("a dead instance is retried", func(t *testing.T) {
		m.r.Register(t, "db", 4, withSidecarPort(freePort(t)))
		m.r.Register(t, "proxyless", tlsInstance(t, m, "proxyless"), func(in *pb.Instance) { in.Proxyless = true })
		await("proxyless.default.mesh", "proxyless")
		for range 10 {
			if got := ask("db.default.mesh"); got != "db" {
				t.Fatalf("got %q", got)
			}
		}
	})
	t.Run("namespaces follow the credential", func(*testing.T) {
		m.r.AddNamespace(t, 1, "later", 3)
		m.r.Register(t, "new", 5, inNamespace("later"), withSidecarPort(tlsInstance(t, m, "new")))
		await("new.later.mesh", "new")
		allow("default", "other")
		// any change of the access policy
		m.r.Put(t, record.Key{Kind: record.KindSetting, Scope: record.ScopeRegion, Name: rbac.SettingPrefix + "changed"}, 0, &pb.Role{})
		await("vault.other.mesh", "vault")
		await("new.later.mesh", "closed")
	})
	if got := askOn(held); got != "db" {
		t.Errorf("the changes ended an open connection: %q", got)
	}
	m.r.Deregister(t, "db", 2)
	await("db.default.mesh", "closed")
	requireNoNacks(t, m.running)
}
