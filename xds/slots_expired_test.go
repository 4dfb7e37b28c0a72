package xds

import (
	"testing"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/envelope"
	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testxds"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

func TestSlots_AnExpiredCertificateReplacesNoOtherVersion(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const listener = "gateway.default.edge.web"
		key, err := envelope.Parse(envelope.NewKey(testxds.RandomID))
		if err != nil {
			t.Fatal(err)
		}
		r, ca, slot := newRegistry(t), testca.New(), resources.SlotName(listener, 0)
		r.Gateway(t, testxds.HTTPSListener("web", 443, &pb.ServedCertificate{Certificate: "shop"}))
		store := func(lifetime time.Duration) {
			r.Certificate(t, key, "shop", ca.Issue(testca.Names("shop.example"), testca.Valid(time.Now(), time.Now().Add(lifetime))))
		}
		connect := func(versions map[string]string) *driver {
			b, gateway := newBench(t, r), testxds.Node(ir.RoleEdge)
			b.pub.secrets, gateway.Metadata.Fields[resources.MetadataGateway] = key, structpb.NewStringValue("edge")
			d := b.connectNode(gateway, true)
			d.send(lds)
			d.expectAcked("listener [" + listener + "]")
			d.send(sds, add(slot), func(r *discoveryv3.DeltaDiscoveryRequest) { r.InitialResourceVersions = versions })
			return d
		}
		store(time.Hour)
		valid := connect(nil).next().versions
		store(time.Second)
		time.Sleep(time.Minute)

		connect(nil).expectAcked("secret [" + slot + "]")
		running := connect(valid)
		running.nothing()
		if lacks := running.s.slots.lacks(nil); len(lacks) > 0 {
			t.Errorf("the proxy counts as outdated: %v", lacks)
		}
		store(time.Hour)
		running.publish()
		running.expectAcked("secret [" + slot + "]")
	})
}

func TestSlots_ADeletedCertificateIsOverwritten(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const listener = "gateway.default.edge.web"
		key, err := envelope.Parse(envelope.NewKey(testxds.RandomID))
		if err != nil {
			t.Fatal(err)
		}
		r, ca, first, second := newRegistry(t), testca.New(), resources.SlotName(listener, 0), resources.SlotName(listener, 1)
		r.Gateway(t, testxds.HTTPSListener("web", 443, &pb.ServedCertificate{Certificate: "old"}, &pb.ServedCertificate{Certificate: "new"}))
		for _, name := range []string{"old", "new"} {
			r.Certificate(t, key, name, ca.Issue(testca.Names("shop.example"), testca.Valid(time.Now(), time.Now().Add(time.Hour))))
		}
		b, gateway := newBench(t, r), testxds.Node(ir.RoleEdge)
		b.pub.secrets, gateway.Metadata.Fields[resources.MetadataGateway] = key, structpb.NewStringValue("edge")
		d := b.connectNode(gateway, true)
		d.send(lds)
		d.expectAcked("listener [" + listener + "]")
		d.send(sds, add(first, second))
		d.expectAcked("secret [" + first + "]")
		d.expectAcked("secret [" + second + "]")

		op, err := registry.DeleteResourceOp(r.View(), registry.RefTo(record.KindCertificate, "", "", "old"), 0, registry.Write{})
		r.Write(t, op, err)
		d.publish()
		d.expectAcked("secret [" + first + "]")
		if slots := d.s.slots.sets[listener].slots; slots[0].slotContent != slots[1].slotContent {
			t.Errorf("the first slot has %v, want %v", slots[0], slots[1])
		}
	})
}
