package registry

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/test/testutil/testgrpc"
)

// withHidden adds a value in one of the reserved fields that upgrade/normalize opens.
func withHidden[M proto.Message](m M, value []byte) M {
	m.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 1001, protowire.BytesType), value))
	return m
}

// hidingHost returns a route with one host as the previous release stores and forwards it.
func hidingHost(r *pb.Route) *pb.Route {
	out := proto.CloneOf(r)
	out.Hosts = nil
	return withHidden(out, []byte(r.GetHosts()[0]))
}

func encoded(t *testing.T, m proto.Message) []byte {
	t.Helper()
	value, err := encode(m)
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// inOldForm returns a route, a gateway or an access policy as the previous release stores and forwards it.
func inOldForm(t *testing.T, plain proto.Message) proto.Message {
	switch m := proto.Clone(plain).(type) {
	case *pb.Gateway:
		hidden := encoded(t, &pb.Gateway{Listeners: m.GetListeners()})
		m.Listeners = nil
		return withHidden(m, hidden)
	case *pb.Access:
		hidden := encoded(t, &pb.Access{Allow: m.GetAllow()})
		m.Allow = []*pb.AccessRule{{Clients: []string{"0.0.0.0/32"}}}
		return withHidden(m, hidden)
	}
	return hidingHost(plain.(*pb.Route))
}

func TestOldForms_AreReadEverywhereAndNeverWritten(t *testing.T) {
	for kind, given := range map[record.Kind]proto.Message{
		record.KindRoute:   testgrpc.FromText(t, &pb.Route{}, `name: "a" hosts: "a.example" service: "web" priority: 1`),
		record.KindGateway: testgrpc.FromText(t, &pb.Gateway{}, `name: "a" listeners {name: "admin" port: 81 allow_clients: "10.0.0.0/8"}`),
		record.KindAccess:  testgrpc.FromText(t, &pb.Access{}, `name: "a" target {kind: TARGET_KIND_NAMESPACE} deny {clients: "192.0.2.0/24"}`),
	} {
		s := newStore(t)
		op, plain, err := PutResourceOp(s.view, ResourceOf(kind, given), Condition{}, Write{})
		if err != nil {
			t.Fatal(err)
		}
		forwarded, _, err := PutResourceOp(s.view, ResourceOf(kind, inOldForm(t, given)), Condition{}, Write{})
		if err != nil {
			t.Fatal(err)
		}
		put := &op.Txn.Then[0]
		if want := encoded(t, plain); !bytes.Equal(put.Value, want) || !bytes.Equal(forwarded.Txn.Then[0].Value, want) {
			t.Errorf("%s: a write does not store the plain form", kind.Name())
		}

		put.Value = encoded(t, inOldForm(t, plain))
		s.must(t, op)
		stored, event := &record.Record{Key: put.Key, Value: put.Value}, &pb.Event{}
		if err := FillEvent(event, defaultNamespace, stored); err != nil {
			t.Fatal(err)
		}
		read := map[string]proto.Message{"get": KindOf(kind).Resource.show(s.view, defaultNamespace, stored)}
		switch kind {
		case record.KindRoute:
			viewed, _ := s.view.Route(DefaultTenant, DefaultNamespace, "a")
			read["view"], read["watch"] = viewed.Route, event.GetRoute()
		case record.KindGateway:
			viewed, _ := s.view.Gateway(GatewayKey{defaultNamespace, "a"})
			read["view"], read["watch"] = viewed.Message, event.GetGateway()
		default:
			viewed, _ := s.view.TrafficPolicyFor(kind, defaultNamespace.Target(pb.TargetKind_TARGET_KIND_NAMESPACE, ""))
			read["view"], read["watch"] = viewed.Policy, event.GetAccess()
			read["rollout"], _ = decodePolicy("access", stored.Value)
		}
		for reader, got := range read {
			if !proto.Equal(got, plain) {
				t.Errorf("%s: %s returns %v, want %v", kind.Name(), reader, got, plain)
			}
		}
	}
}

func TestOldForms_WeightOfAnInstance(t *testing.T) {
	s := newStore(t)
	op, plain, err := RegisterOp(s.view, web("a"), Write{})
	if err != nil {
		t.Fatal(err)
	}
	old, put, event := proto.CloneOf(plain), &op.Txn.Then[0], &pb.Event{}
	old.Weight |= 1 << 30
	put.Value = encoded(t, old)
	s.must(t, op)
	if err := FillEvent(event, defaultNamespace, &record.Record{Key: put.Key, Value: put.Value}); err != nil {
		t.Fatal(err)
	}
	watched, viewed := event.GetInstance().GetWeight(), s.viewOf(t, plain).Instance.GetWeight()
	if watched != DefaultWeight || viewed != DefaultWeight {
		t.Errorf("a watch has the weight %d, and the view %d", watched, viewed)
	}
}
