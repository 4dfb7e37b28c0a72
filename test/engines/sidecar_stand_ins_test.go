package engines

import (
	"fmt"
	"net"
	"net/http"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/intention"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// The pods that run as preview are promoted to the service active.
func TestSidecar_DeniesTheStandInsOfASource(t *testing.T) {
	p := newSharedPod(t, map[string]int{"db": rigApp(t)})
	active, preview := p.caller("active"), p.caller("preview")
	promote := func(mark string) {
		p.r.Register(t, "active", 1, withSidecarPort(2), func(in *pb.Instance) {
			in.Id, in.Identity, in.Metadata = "green", "preview", map[string]string{intention.StandInMetadata: mark}
		})
	}
	p.Intend("namespace", "default/*", "db", intention.Allow)
	p.Intend("active", "active", "db", intention.Deny)
	active.awaitStatus("db", "/", http.StatusForbidden)
	preview.awaitStatus("db", "/", http.StatusOK)
	promote("preview")
	preview.awaitStatus("db", "/", http.StatusForbidden)
	active.awaitStatus("db", "/", http.StatusForbidden)
	promote("") // like an instance outside Kubernetes
	preview.awaitStatus("db", "/", http.StatusOK)
	p.r.Register(t, "active", 1, withSidecarPort(2), func(in *pb.Instance) { // a pod with its own account
		in.Id, in.Identity, in.Metadata = "green", "preview", map[string]string{registry.ControllerMetadata: "dc1/kubernetes"}
	})
	preview.awaitStatus("db", "/", http.StatusForbidden)
	p.r.Define(t, &pb.Service{Name: "preview"}) // the identity is now another service's own
	preview.awaitStatus("db", "/", http.StatusOK)
	promote("preview")
	preview.awaitStatus("db", "/", http.StatusForbidden)
	p.Intend("preview", "preview", "db", intention.Allow)
	preview.awaitStatus("db", "/", http.StatusOK)
}

// The pod has borrowed the name of its Service admin.
func TestSidecar_KeepsThePortsOfAStandInApart(t *testing.T) {
	envoyBinary(t)
	m, port, admin, proxy := newMeshRig(t), freePort(t), runBackend(t, "admin").Port, runBackend(t, "proxy").Port
	m.r.Register(t, "admin", admin, withSidecarPort(port), func(in *pb.Instance) { in.Id = "pod" })
	for service, app := range map[string]int{"proxy": proxy, "alias": admin} {
		m.r.Register(t, service, app, withSidecarPort(port), func(in *pb.Instance) {
			in.Id, in.Identity, in.Metadata = "pod", "admin", map[string]string{intention.StandInMetadata: "admin"}
		})
	}
	m.sidecar(resources.EnvoyBootstrapOptions{Service: "admin", Instance: "pod"})
	web := m.caller("web")
	web.awaitStatus("admin", "/", http.StatusOK)
	m.Intend("closed", "*", "admin", intention.Deny)
	web.awaitStatus("admin", "/", http.StatusForbidden)
	web.awaitStatus("alias", "/", http.StatusForbidden)
	web.awaitStatus("proxy", "/", http.StatusOK)
}

// The pod runs as db by its own account, and only the Service metrics leads to its TCP port.
func TestSidecar_JudgesNoRequestsOnTheTCPPortOfAnotherService(t *testing.T) {
	envoyBinary(t)
	m, port := newMeshRig(t), freePort(t)
	app, _ := greeter(t)
	m.r.Define(t, &pb.Service{Name: "db", Protocol: pb.Protocol_PROTOCOL_TCP})
	register := func(others string) {
		m.r.Register(t, "db", app, withSidecarPort(port), func(in *pb.Instance) {
			in.Id, in.Metadata = "pod", map[string]string{intention.OtherPortsMetadata: others}
		})
	}
	register(fmt.Sprint(app))
	m.sidecar(resources.EnvoyBootstrapOptions{Service: "db", Instance: "pod"})
	wait.For(t, patience, "the sidecar port", func() bool {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", localAddress(port))
		return err == nil && conn.Close() == nil
	})
	web := m.callerAs(t, localAddress(port), rigName("web"))
	for n, rules := range []string{
		`allow {clients: "192.0.2.0/24"}`, `deny {paths: "/admin"}`, `deny {clients: "127.0.0.1"}`, `basic {}`,
		`allow {clients: "192.0.2.0/24" paths: "/a"}`, `allow {paths: "/a"}`,
	} {
		m.protectDB(rules)
		wait.For(t, patience, rules, func() bool { return web.greeted() == (n%2 == 1) })
	}
	register("")
	wait.For(t, patience, "the service's own port to close", func() bool { return !web.greeted() })
}

func TestSidecar_ServesAPodWithoutTheDefaultPort(t *testing.T) {
	envoyBinary(t)
	m, admin := newMeshRig(t), runBackend(t, "admin").Port
	m.r.Register(t, "x", admin, withSidecarPort(freePort(t)), func(in *pb.Instance) {
		in.Id, in.Port, in.Ports = "pod", 0, map[string]uint32{"admin": uint32(admin)}
		in.Metadata = map[string]string{registry.ControllerMetadata: "dc1/kubernetes"}
	})
	m.sidecar(resources.EnvoyBootstrapOptions{Service: "x", Instance: "pod"})
	web := m.caller("web")
	web.awaitStatus("x.default.admin", "/", http.StatusOK)
	web.awaitStatus("x", "/", http.StatusServiceUnavailable)
}
