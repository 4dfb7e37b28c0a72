package engines

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/workload"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

func TestEnvoy_GatewayIdentity(t *testing.T) { gatewayIdentity(t) }

func testEnvoy_GatewayIdentityInEveryVersion(t *testing.T) {
	eachEnvoyVersion(t, func(t *testing.T, _ string) { gatewayIdentity(t) })
}

// gatewayIdentity follows a gateway from a region without a CA into the mesh, with each kind of listener.
func gatewayIdentity(t *testing.T) {
	envoyBinary(t)
	ca := testxds.NewScriptedCA(t, time.Hour)
	trust := ca.Trust()
	ca.SetTrust(nil)
	m := newMeshRig(t, withAuthority(ca))
	m.r.Tenants(t)
	inAcme := func(i *pb.Instance) { i.Tenant = "acme" }
	app, web, tcp, udp := rigApp(t), freePort(t), freePort(t), freePort(t)
	m.r.Register(t, "web", app, inAcme)
	m.r.Routing(t, "web", &pb.Route{Tenant: "acme", Hosts: []string{"acme.example"}, Service: "web"})
	packets := echoUDP(t)
	m.r.Register(t, "packets", packets)
	m.r.Define(t, &pb.Service{Name: "raw", Protocol: pb.Protocol_PROTOCOL_TCP})
	listener := func(name string, port int, protocol pb.ListenerProtocol, to ...*pb.Forward) *pb.GatewayListener {
		return &pb.GatewayListener{Name: name, Address: "127.0.0.1", Port: uint32(port), Protocol: protocol, Forward: to}
	}
	m.r.Policy(t, &pb.Resource{Value: &pb.Resource_Gateway{Gateway: &pb.Gateway{
		Name: "edge", Proxies: []string{"*"}, Serves: []*pb.ServedHosts{{Tenant: "acme", Hosts: []string{"acme.example", "own.acme.example"}}},
		Listeners: []*pb.GatewayListener{
			listener("web", web, pb.ListenerProtocol_LISTENER_PROTOCOL_HTTP),
			listener("tcp", tcp, pb.ListenerProtocol_LISTENER_PROTOCOL_TCP, &pb.Forward{Service: "raw"}),
			listener("udp", udp, pb.ListenerProtocol_LISTENER_PROTOCOL_UDP, &pb.Forward{Service: "packets"}),
		},
	}}})
	admin := localAddress(freePort(t))
	e := runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Admin: admin, Servers: []string{m.address}, Region: "dc1", Gateway: "edge"})
	e.listen = fmt.Sprint("127.0.0.1:", web)
	e.awaitStatus("acme.example", "/", http.StatusOK)
	dial := func(network string, port int) func() (net.Conn, error) {
		return func() (net.Conn, error) { return net.Dial(network, fmt.Sprint("127.0.0.1:", port)) }
	}
	echoes(t, "UDP outside the mesh", dial("udp", udp))
	copied := func() bool {
		return strings.Contains((&envoy{t: t, listen: admin, client: e.client}).awaitStatus("admin", "/clusters", http.StatusOK), "packets@_udp")
	}
	if onEnvoy(t) && copied() {
		t.Error("the cluster of a service outside the mesh was renamed")
	}
	m.r.Register(t, "packets", packets, withSidecarPort(freePort(t)))
	if onEnvoy(t) { // the admin interface
		wait.For(t, patience, "the gateway has the copy for UDP", copied)
	} else {
		m.awaitPublished(t)
		m.acknowledged(t)
	}
	echoes(t, "UDP without an identity", dial("udp", udp))

	load := e.press("acme.example", 1)
	ca.SetTrust(trust)
	wait.For(t, patience, "the gateway has a certificate", func() bool {
		all := m.Proxies()
		return len(all) == 1 && all[0].GetCertificateExpires() != nil
	})
	load.Stop()
	if load.Failed.Load() > 0 {
		t.Errorf("%d of %d requests failed while the gateway gained its identity: %s", load.Failed.Load(), load.Sent.Load(), load.First)
	}
	echoes(t, "UDP with an identity", dial("udp", udp))

	m.serve("web", app, inAcme)
	id := workload.Name{Tenant: "default", Namespace: "default", Name: "edge", Gateway: true}.ID(testxds.TrustDomain)
	wait.For(t, patience, "the other tenant sees the gateway's identity", func() bool { _, body := e.get("acme.example", "/"); return strings.Contains(body, id) })

	// Mutual TLS to a sidecar replaces the TLS of a backend.
	m.r.Resource(t, `route {tenant: "acme" name: "own" hosts: "own.acme.example"
		backends {service: "web" connection {protocol: "http2" tls {sni: "web.example"}}}}`)
	wait.For(t, patience, "the identity at a backend with a connection", func() bool {
		code, body := e.get("own.acme.example", "/")
		return code == http.StatusOK && strings.Contains(body, id)
	})

	// With a hash in the gateway's policy, the forwards lead to hashed copies of the clusters.
	m.SetMode("raw", pb.MutualTLS_MUTUAL_TLS_STRICT)
	m.serve("raw", echoTCP(t))
	echoes(t, "TCP to a strict service", dial("tcp", tcp))
	hash := &pb.Resource{Value: &pb.Resource_Resilience{Resilience: &pb.Resilience{
		Name: "edge", Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_GATEWAY, Name: "edge"}, Balance: &pb.Balance{Hash: &pb.Hash{Source: true}},
	}}}
	m.r.Policy(t, hash)
	wait.For(t, patience, "the policy is applied", m.isApplied(t, "resilience edge"))
	echoes(t, "hashed TCP", dial("tcp", tcp))
	echoes(t, "hashed UDP", dial("udp", udp))
	requireNoNacks(t, m.running)
}
