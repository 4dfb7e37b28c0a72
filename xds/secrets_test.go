package xds

import (
	"testing"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func TestSecrets(t *testing.T) {
	r := newRegistry(t)
	r.Define(t, &pb.Service{Name: "pay", Tls: &pb.BackendTLS{Certificate: "/c/pay.pem", Key: "/c/pay.key"}})
	r.Register(t, "pay", 9001)
	r.Route(t, "pay", "pay.example", "/", "pay")
	web := &pb.GatewayListener{
		Name: "web", Port: 443, Protocol: pb.ListenerProtocol_LISTENER_PROTOCOL_HTTPS, Http3: true,
		Certificates: []*pb.ServedCertificate{{Certificate: "/c/web.pem", Key: "/c/web.key"}},
	}
	r.Gateway(t, web)
	b := newBench(t, r)
	gateway := testxds.Node(ir.RoleEdge)
	gateway.Metadata.Fields[resources.MetadataGateway] = structpb.NewStringValue("edge")
	edge, other := b.connectNode(gateway, true), b.connect(ir.RoleEdge, true)

	edge.send(cds)
	edge.expectAcked("cluster [pay]")
	edge.send(lds)
	edge.expectAcked("listener [gateway.default.edge.web gateway.default.edge.web.http3]")
	names := edge.s.tenant.secretUsers
	if len(names) != 2 {
		t.Fatalf("%d secrets", len(names))
	}
	var ofWeb, ofPay string
	for name, users := range names {
		if users[0].typ == resources.Listener {
			ofWeb = name
		} else {
			ofPay = name
		}
	}

	// Each client gets those that its own listeners and clusters name, and hears at once of others.
	edge.send(sds, add(ofWeb, ofPay, "/none"))
	a := edge.next()
	if len(a.names) != 2 || len(a.removed) != 1 || a.removed[0] != "/none" {
		t.Fatalf("the gateway gets %s", a)
	}
	edge.ack(sds)
	other.send(cds)
	other.expectAcked("cluster [pay]")
	other.send(sds, add(ofWeb, ofPay))
	if a := other.next(); len(a.names) != 1 || a.names[0] != ofPay || len(a.removed) != 1 {
		t.Fatalf("another client gets %s", a)
	}
	other.ack(sds)

	// The files are read again after an hour, which takes other bytes.
	if next := edge.s.reread(b.now); !next.Equal(b.now.Add(time.Hour)) {
		t.Errorf("read again at %s", next)
	}
	edge.nothing()
	b.now = b.now.Add(time.Hour)
	edge.s.reread(b.now)
	again := edge.next()
	if len(again.names) != 2 || again.versions[ofWeb] == a.versions[ofWeb] {
		t.Errorf("after an hour: %s", again)
	}
	if c := again.bodies[ofWeb].(*tlsv3.Secret).GetTlsCertificate(); c.GetCertificateChain().GetFilename() != "/c/web.pem" || c.GetPrivateKey().GetFilename() != "/c/web.key" {
		t.Errorf("the files are %v", c)
	}
	edge.ack(sds)

	// A changed listener waits for its secrets.
	web.Port = 444
	r.Gateway(t, web)
	b.publish()
	edge.expectAcked("listener [gateway.default.edge.web gateway.default.edge.web.http3]")
	edge.expectAcked("secret [" + ofWeb + "]")

	// A secret is gone with the last listener that names it.
	web.Protocol, web.Certificates, web.Http3 = 0, nil, false
	r.Gateway(t, web)
	b.publish()
	if _, still := names[ofWeb]; still || edge.s.tenant.tables[resources.Secret].entries[ofWeb].exists {
		t.Error("a secret that nobody names is still there")
	}
}
