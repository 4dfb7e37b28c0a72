package xds

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/testutil/wait"
	"supercluster/registry"
	"supercluster/registry/workload"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// rigDomain is the trust domain of a rig's own CA.
const rigDomain = "dc1.mesh.test"

// rigCA is an Authority with one root in memory.
type rigCA struct {
	domain workload.Domain
	key    *ecdsa.PrivateKey
	root   *x509.Certificate

	mu      sync.Mutex
	trust   *workload.Trust
	changed chan struct{}
}

func newRigCA(t testing.TB, domain, region string) *rigCA {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: domain}, NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(48 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	ca := &rigCA{key: key, changed: make(chan struct{})}
	if ca.root, err = x509.ParseCertificate(der); err != nil {
		t.Fatal(err)
	}
	ca.domain = workload.Domain{Name: domain, Region: region, Local: true, Roots: rigPEM("CERTIFICATE", der)}
	ca.trust = &workload.Trust{Authority: "1", Domains: []workload.Domain{ca.domain}}
	return ca
}

func rigPEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func (ca *rigCA) Trust() *workload.Trust {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	return ca.trust
}

func (ca *rigCA) TrustChanged() <-chan struct{} {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	return ca.changed
}

// setTrust replaces the trust domains. A new Authority in it makes streams renew their certificates.
func (ca *rigCA) setTrust(trust *workload.Trust) {
	ca.mu.Lock()
	defer ca.mu.Unlock()
	close(ca.changed)
	ca.trust, ca.changed = trust, make(chan struct{})
}

func (ca *rigCA) Issue(_ context.Context, name workload.Name) (workload.Leaf, error) {
	return ca.sign(name.ID(ca.domain.Name), time.Now().Add(-time.Minute), time.Now().Add(time.Hour))
}

// sign issues a certificate for any ID and period.
func (ca *rigCA) sign(id string, from, until time.Time) (workload.Leaf, error) {
	leaf := workload.Leaf{ID: id, Authority: ca.Trust().Authority, NotBefore: from, NotAfter: until, RenewAt: from.Add(until.Sub(from) / 2)}
	uri, err := url.Parse(id)
	if err != nil {
		return leaf, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return leaf, err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
		NotBefore: from, NotAfter: until, URIs: []*url.URL{uri}, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, ca.root, key.Public(), ca.key)
	if err != nil {
		return leaf, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	leaf.Chain, leaf.Key = rigPEM("CERTIFICATE", der), rigPEM("PRIVATE KEY", private)
	return leaf, err
}

// meshRig is a server with a workload CA, to which a test connects real Envoys.
type meshRig struct {
	*running
	t testing.TB
	r *registryOf
	// ca is the server's Authority, unless an edit of newMeshRig replaced it.
	ca *rigCA
}

func newMeshRig(t testing.TB, edit ...func(*Config)) *meshRig {
	t.Helper()
	m := &meshRig{t: t, r: newRegistry(t), ca: newRigCA(t, rigDomain, "dc1")}
	m.running = start(t, m.r, append([]func(*Config){func(c *Config) { c.Authority = m.ca }}, edit...)...)
	return m
}

// rigName returns the name of a service in the default tenant and namespace.
func rigName(service string) workload.Name {
	return workload.Name{Tenant: "default", Namespace: "default", Name: service}
}

// rigApp starts an application for HTTP/1.1 and HTTP/2 that answers with x-forwarded-client-cert, and
// returns its port.
func rigApp(t *testing.T) int {
	t.Helper()
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true)
	return serveOn(t, &http.Server{Protocols: &protocols, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("X-Forwarded-Client-Cert"))
	})})
}

func withSidecarPort(port int) func(*pb.Instance) {
	return func(in *pb.Instance) { in.SidecarPort = uint32(port) }
}

// sidecar starts an Envoy with the options, completed with an ID and the rig's server. It does not wait.
func (m *meshRig) sidecar(o resources.EnvoyBootstrapOptions, args ...string) *envoy {
	m.t.Helper()
	o.ID, o.Role = cmp.Or(o.ID, o.Service+"-"+cmp.Or(o.Instance, "caller")), string(ir.RoleSidecar)
	m.awaitPublished(m.t)
	o.Servers, o.Region = []string{m.address}, "dc1"
	return runEnvoyWith(m.t, o, args...)
}

// awaitPublished waits until a new stream would get all that has been written.
func (s *running) awaitPublished(t testing.TB) {
	t.Helper()
	wait.For(t, patience, "the writes are published", func() bool { return s.variants.published() == s.cfg.Views.View() })
}

// serve registers an application's port as an instance, whose ID is that port, and starts its sidecar.
// It returns when the sidecar accepts mutual TLS. The result's listen is the address of the sidecar
// port, so its get sends plaintext there.
func (m *meshRig) serve(service string, app int, edit ...func(*pb.Instance)) *envoy {
	m.t.Helper()
	port := freePort(m.t)
	var in *pb.Instance
	m.r.register(m.t, service, app, append(edit[:len(edit):len(edit)], withSidecarPort(port), func(final *pb.Instance) { in = final })...)
	e := m.sidecar(resources.EnvoyBootstrapOptions{Tenant: in.GetTenant(), Namespace: in.GetNamespace(), Service: service, Instance: in.GetId()})
	e.listen = net.JoinHostPort(in.GetAddress(), strconv.Itoa(port))
	m.awaitSidecar(e.listen, registry.ServiceOf(in.GetTenant(), in.GetNamespace(), service))
	return e
}

// awaitSidecar waits until a sidecar port shows a certificate. It completes no handshake, so the
// application and the sidecar's counters see no call.
func (m *meshRig) awaitSidecar(address string, k registry.ServiceKey) {
	m.t.Helper()
	wait.For(m.t, patience, "the sidecar at "+address+" accepts TLS", func() bool {
		shown := false
		config := &tls.Config{ServerName: ir.ServerName(k, ""), InsecureSkipVerify: true, VerifyConnection: func(tls.ConnectionState) error {
			shown = true
			return net.ErrClosed
		}}
		if conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Second}, "tcp", address, config); err == nil {
			conn.Close()
		}
		return shown
	})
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

// setMode writes the mesh policy of a service in the default namespace.
func (m *meshRig) setMode(service string, mode pb.MutualTLS) {
	m.t.Helper()
	m.r.policy(m.t, &pb.Resource{Value: &pb.Resource_Mesh{Mesh: &pb.MeshPolicy{
		Name: service, Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_SERVICE, Name: service}, Mtls: mode,
	}}})
}

// intend writes an intention.
func (m *meshRig) intend(name, source, destination string, action pb.IntentionAction, rules ...*pb.HTTPRule) {
	m.t.Helper()
	m.r.policy(m.t, &pb.Resource{Value: &pb.Resource_Intention{Intention: &pb.Intention{
		Name: name, Source: source, Destination: destination, Action: action, Http: rules,
	}}})
}

// awaitStatus waits until a request through an Envoy has a status, and returns the body.
func (e *envoy) awaitStatus(host, path string, status int) string {
	e.t.Helper()
	code, body := 0, ""
	done := func() bool {
		code, body = e.get(host, path)
		return code == status
	}
	if !wait.Until(30*time.Second, 5*time.Millisecond, done) {
		e.t.Fatalf("%s%s: got %d %q, want status %d", host, path, code, body, status)
	}
	return body
}
