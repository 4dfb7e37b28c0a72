package engines

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/test/testutil/wait"
	"supercluster/xds"
	"supercluster/xds/resources"
)

func TestEnvoy_Certificates(t *testing.T) {
	envoyBinary(t)
	keys := make([]*envelope.Key, 2)
	for n := range keys {
		var err error
		if keys[n], err = envelope.Parse(envelope.NewKey(testxds.RandomID)); err != nil {
			t.Fatal(err)
		}
	}
	r, ca, log := newRegistry(t), testca.New(), &syncBuffer{}
	r.Register(t, "web", runBackend(t, "web").Port)
	r.Routing(t, "web", &pb.Route{Hosts: []string{"*"}, Service: "web"})
	port := freePort(t)
	r.Gateway(t, &pb.GatewayListener{
		Name: "https", Port: uint32(port), Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, Address: "127.0.0.1",
		Certificates: []*pb.ServedCertificate{{Certificate: "shop"}, {Certificate: "late"}},
	})
	first, second, foreign := ca.Issue(testca.Names("shop.example")), ca.Issue(testca.Names("shop.example")), ca.Issue(testca.Names("shop.example"))
	r.Certificate(t, keys[0], "shop", first)
	var held atomic.Pointer[envelope.Key]
	held.Store(keys[0])
	secrets := envelope.Dynamic(func(string) (*envelope.Key, error) { return held.Load(), nil }, nil)
	s := start(t, r, func(c *xds.Config) { c.Secrets, c.Log = secrets, slog.New(slog.NewTextHandler(log, nil)) })
	runEnvoyWith(t, resources.EnvoyBootstrapOptions{ID: "edge-1", Servers: []string{s.address}, Region: "dc1", Gateway: "edge"})
	client := gatewayClient(ca.Pool())
	serves := func(host string, c tls.Certificate) func() bool {
		return func() bool {
			res, _, err := fetch(client, "https://HOST/", host, port)
			return err == nil && res.TLS.PeerCertificates[0].Equal(c.Leaf)
		}
	}
	wait.For(t, patience, "the certificate", serves("shop.example", first))
	r.Certificate(t, keys[0], "shop", second)
	wait.For(t, patience, "the renewed certificate", serves("shop.example", second))
	late := ca.Issue(testca.Names("late.example"))
	r.Certificate(t, keys[0], "late", late)
	wait.For(t, patience, "a certificate that was missing", serves("late.example", late))

	// A node with another key says so, and goes on with what it has.
	r.Certificate(t, keys[1], "shop", foreign)
	wait.For(t, patience, "the error", func() bool {
		return strings.Contains(log.String(), keys[0].ID()) && strings.Contains(log.String(), keys[1].ID())
	})
	if !serves("shop.example", second)() {
		t.Error("the last certificate that it could decrypt is gone")
	}
	if strings.Contains(log.String(), "PRIVATE") {
		t.Error("the log shows a key")
	}

	held.Store(keys[1])
	s.ReloadCertificates()
	wait.For(t, patience, "the certificate, once the node has its key", serves("shop.example", foreign))
	requireNoNacks(t, s)
}
