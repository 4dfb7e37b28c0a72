package engines

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testxds"
	"supercluster/xds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// meshRig is a server with a workload CA, to which a test connects real sidecars.
type meshRig struct {
	*running
	testxds.Mesh
	t testing.TB
	r *registryOf
	// ca is the server's Authority, unless an edit of newMeshRig replaced it.
	ca *testxds.CA
}

func newMeshRig(t testing.TB, edit ...func(*xds.Config)) *meshRig {
	t.Helper()
	return newMeshRigWith(t, nil, edit...)
}

func newMeshRigWith(t testing.TB, options []grpc.ServerOption, edit ...func(*xds.Config)) *meshRig {
	t.Helper()
	m := &meshRig{t: t, r: newRegistry(t), ca: testxds.NewCA(t, testxds.TrustDomain, "dc1")}
	m.Mesh = testxds.NewMesh(t, m.r.Registry)
	cfg := testConfig(t, m.r)
	cfg.Authority = m.ca
	for _, e := range edit {
		e(&cfg)
	}
	m.running = startWith(t, cfg, options...)
	return m
}

func withAuthority(ca xds.Authority) func(*xds.Config) {
	return func(c *xds.Config) { c.Authority = ca }
}

// sidecar starts a sidecar with the options, completed with an ID and the rig's server. It does not wait.
func (m *meshRig) sidecar(o resources.EnvoyBootstrapOptions, args ...string) *envoy {
	m.t.Helper()
	o.ID, o.Role = cmp.Or(o.ID, o.Service+"-"+cmp.Or(o.Instance, "caller")), string(ir.RoleSidecar)
	m.awaitPublished(m.t)
	o.Servers, o.Region = []string{m.address}, "dc1"
	return runEnvoyWith(m.t, o, args...)
}

// serve registers an application's port as an instance, whose ID is that port, and starts its sidecar.
// It returns when the sidecar accepts mutual TLS. The result's listen is the address of the sidecar
// port, so its get sends plaintext there.
func (m *meshRig) serve(service string, app int, edit ...func(*pb.Instance)) *envoy {
	m.t.Helper()
	port := freePort(m.t)
	var in *pb.Instance
	m.r.Register(m.t, service, app, append(edit[:len(edit):len(edit)], withSidecarPort(port), func(final *pb.Instance) { in = final })...)
	e := m.sidecar(resources.EnvoyBootstrapOptions{Tenant: in.GetTenant(), Namespace: in.GetNamespace(), Service: service, Instance: in.GetId()})
	e.listen = net.JoinHostPort(in.GetAddress(), strconv.Itoa(port))
	m.AwaitSidecar(e.listen, registry.ServiceOf(in.GetTenant(), in.GetNamespace(), service))
	return e
}

// caller starts a sidecar that sends requests as a service: get("db", "/") calls db. Upstreams have the
// form of --upstream. It does not wait.
func (m *meshRig) caller(service string, upstreams ...string) *envoy {
	m.t.Helper()
	return m.sidecar(resources.EnvoyBootstrapOptions{Service: service, Listen: fmt.Sprintf("127.0.0.1:%d", freePort(m.t)), Upstreams: upstreams})
}

// leaf returns a certificate from the server's Authority.
func (m *meshRig) leaf(name workload.Name) workload.Leaf {
	m.t.Helper()
	leaf, err := m.cfg.Authority.Issue(context.Background(), name)
	if err != nil {
		m.t.Fatal(err)
	}
	return leaf
}

// clientTLS returns the settings with which a test calls the sidecar of a service in the default
// namespace directly. They do not verify the sidecar.
func (m *meshRig) clientTLS(leaf workload.Leaf, service string) *tls.Config {
	m.t.Helper()
	pair, err := tls.X509KeyPair([]byte(leaf.Chain), []byte(leaf.Key))
	if err != nil {
		m.t.Fatal(err)
	}
	return &tls.Config{
		ServerName: ir.ServerName(registry.ServiceOf("", "", service), ""), InsecureSkipVerify: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
	}
}

// direct returns a client whose get and press reach a sidecar over TLS without another Envoy.
func (m *meshRig) direct(sidecar *envoy, config *tls.Config) *envoy {
	dialer := &tls.Dialer{Config: config}
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: dialer.DialContext}}
	m.t.Cleanup(client.CloseIdleConnections)
	return &envoy{t: m.t, listen: sidecar.listen, process: sidecar.process, stop: sidecar.stop, client: client}
}

func (e *envoy) awaitStatus(host, path string, status int) string {
	e.t.Helper()
	return e.requests().AwaitStatus(host, path, status)
}
