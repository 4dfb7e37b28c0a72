package engines

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// sharedPod is a sidecar that runs as `account`, and serves the instances of other services.
type sharedPod struct {
	*meshRig
	port int
}

func newSharedPod(t *testing.T, apps map[string]int) sharedPod {
	envoyBinary(t)
	p := sharedPod{newMeshRig(t), freePort(t)}
	for service, app := range apps {
		p.join(service, app)
	}
	p.sidecar(resources.EnvoyBootstrapOptions{Service: "account", Instance: "pod"})
	return p
}

func (p sharedPod) join(service string, app int) {
	p.r.Register(p.t, service, app, withSidecarPort(p.port), func(in *pb.Instance) { in.Id, in.Identity = "pod", "account" })
}

func TestSidecar_ServesSeveralServices(t *testing.T) {
	app := rigApp(t)
	p := newSharedPod(t, map[string]int{"db": app, "metrics": runBackend(t, "metrics").Port})
	web, job := p.caller("web"), p.caller("job")
	expect := func(caller *envoy, db, metrics int) {
		t.Helper()
		caller.awaitStatus("db", "/", db)
		caller.awaitStatus("db-rw", "/", db)
		caller.awaitStatus("metrics", "/", metrics)
	}
	if got := web.awaitStatus("db", "/", http.StatusOK); !strings.Contains(got, "/service/web") {
		t.Errorf("the application saw the caller %q", got)
	}
	if got := web.awaitStatus("metrics", "/", http.StatusOK); !strings.Contains(got, "metrics") {
		t.Errorf("the other port answered %q", got)
	}
	p.join("db-rw", app)
	expect(web, http.StatusOK, http.StatusOK)

	p.Intend("web-rw", "web", "db-rw", intention.Deny)
	expect(web, http.StatusForbidden, http.StatusOK)
	p.Intend("web-db", "web", "db", intention.Allow)
	p.Intend("all-db", "*", "db", intention.Deny)
	expect(job, http.StatusForbidden, http.StatusOK)
	expect(web, http.StatusForbidden, http.StatusOK)

	op, err := registry.DeregisterOp(p.r.View(), registry.ServiceOf("", "", "db-rw").Instance("pod"), registry.Write{})
	p.r.Write(t, op, err)
	web.awaitStatus("db", "/", http.StatusOK)
	p.join("db-rw", app)
	expect(web, http.StatusForbidden, http.StatusOK)

	// A default is no deny, so an allow of one service opens its port.
	p.ForgetIntentions()
	p.r.Policy(t, &pb.Resource{Value: &pb.Resource_Mesh{Mesh: &pb.MeshPolicy{
		Name: "closed", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, DefaultAction: intention.Deny,
	}}})
	p.Intend("web-db", "web", "db", intention.Allow)
	expect(web, http.StatusOK, http.StatusForbidden)
	expect(job, http.StatusForbidden, http.StatusForbidden)
	p.Intend("web-account", "web", "account", intention.Deny)
	expect(web, http.StatusForbidden, http.StatusForbidden)
}

// The application speaks first, so a denied caller must be rejected before it has sent anything.
func TestSidecar_SharedTCPPortObeysAllDenies(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			fmt.Fprint(conn, "hello")
			conn.Close()
		}
	}()
	p := newSharedPod(t, nil)
	for _, service := range []string{"db", "db-rw"} {
		p.r.Define(t, &pb.Service{Name: service, Protocol: pb.Protocol_PROTOCOL_TCP})
		p.join(service, l.Addr().(*net.TCPAddr).Port)
	}
	expect := func(caller, want string) {
		t.Helper()
		for _, service := range []string{"db", "db-rw"} {
			config := p.clientTLS(p.leaf(rigName(caller)), service)
			wait.For(t, testxds.Patience, fmt.Sprintf("%s reads %q from %s", caller, want, service), func() bool {
				conn, err := tls.DialWithDialer(&net.Dialer{Timeout: 5 * time.Second}, "tcp", localAddress(p.port), config)
				if err != nil {
					return false
				}
				defer conn.Close()
				_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
				got, _ := io.ReadAll(conn)
				return string(got) == want
			})
		}
	}
	expect("web", "hello")
	p.Intend("all-db", "*", "db", intention.Deny)
	p.Intend("web-db", "web", "db", intention.Allow)
	p.Intend("job-db", "job", "db", intention.Allow)
	p.Intend("other-rw", "other", "db-rw", intention.Allow)
	p.Intend("job-rw", "job", "db-rw", intention.Deny)
	expect("job", "")
	expect("other", "")
	expect("web", "hello")
}

func TestSidecar_FindsThePodsOfOtherNamespaces(t *testing.T) {
	envoyBinary(t)
	m := newMeshRig(t)
	m.r.AddNamespace(t, 1, "back", 7)
	web := m.caller("web")
	m.serve("vm", rigApp(t), func(in *pb.Instance) { in.Namespace = "back" })
	m.serve("db", rigApp(t), func(in *pb.Instance) {
		in.Namespace, in.Metadata = "back", map[string]string{registry.ControllerMetadata: "dc1/kubernetes"}
	})
	if got := web.awaitStatus("db.back", "/", http.StatusOK); !strings.Contains(got, "/ns/default/service/web") {
		t.Errorf("the application saw the caller %q", got)
	}
	web.awaitStatus("vm.back", "/", http.StatusNotFound)
}
