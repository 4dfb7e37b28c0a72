package registry

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
)

type eventCase struct {
	kind   record.Kind
	stored proto.Message
	value  func(*pb.Event) proto.Message
}

func eventCases() []eventCase {
	return []eventCase{
		{
			record.KindInstance,
			&pb.Instance{Service: "web", Id: "a", Address: "10.0.0.1", Port: 80, Zone: "z1", Tags: []string{"v1"}},
			func(e *pb.Event) proto.Message { return e.GetInstance() },
		},
		{
			record.KindCheckStatus,
			&pb.CheckStatus{CheckId: "tcp", Health: pb.Health_HEALTH_PASSING, Output: "connected"},
			func(e *pb.Event) proto.Message { return e.GetCheckStatus() },
		},
		{
			record.KindRoute,
			&pb.Route{Name: "shop", Hosts: []string{"shop.example"}, Prefix: "/", Service: "web"},
			func(e *pb.Event) proto.Message { return e.GetRoute() },
		},
		{
			record.KindLimit,
			&pb.Limit{Name: "shop", Cost: 5},
			func(e *pb.Event) proto.Message { return e.GetLimit() },
		},
	}
}

func (c eventCase) record(t failer) *record.Record {
	t.Helper()
	value, err := encode(c.stored)
	if err != nil {
		t.Fatalf("encode: %v", err)
	}
	return &record.Record{Key: record.Key{Kind: c.kind, Name: "shop"}, Value: value}
}

func TestFillEvent(t *testing.T) {
	for _, c := range eventCases() {
		r, e := c.record(t), &pb.Event{}
		if err := FillEvent(e, NamespaceOf("", ""), r); err != nil || !proto.Equal(c.value(e), c.stored) {
			t.Errorf("%s: event %v, error %v, want %v", c.kind.Name(), e, err, c.stored)
		}
		r.Value = []byte{0xff}
		if err := FillEvent(&pb.Event{}, NamespaceOf("", ""), r); !fault.Is(err, fault.Corrupt) {
			t.Errorf("%s with a corrupt value: %v", c.kind.Name(), err)
		}
	}
}

func TestEventFields_MatchTheDescriptor(t *testing.T) {
	for _, k := range record.Kinds() {
		watched, e := KindOf(k).Watch.Kind, &pb.Event{}
		if watched == pb.Kind_KIND_UNSPECIFIED {
			continue
		}
		if eventFields[k].wrapper == nil {
			t.Fatalf("add the wrapper of %s to eventFields", watched)
		}
		if err := FillEvent(e, NamespaceOf("", ""), &record.Record{Key: record.Key{Kind: k, Name: "a"}}); err != nil {
			t.Fatal(err)
		}
		name := e.ProtoReflect().WhichOneof(e.ProtoReflect().Descriptor().Oneofs().ByName("value")).Name()
		if "KIND_"+strings.ToUpper(strings.TrimSuffix(string(name), "_record")) != watched.String() {
			t.Errorf("%s uses the field %s", watched, name)
		}
	}
}

// lastEvent puts the events of the benchmark on the heap, where those of a watch are.
var lastEvent *pb.Event

func BenchmarkFillEvent(b *testing.B) {
	config := eventCase{kind: record.KindConfig, stored: &pb.Node{Name: "any bytes"}}
	for _, c := range append(eventCases(), config) {
		b.Run(c.kind.Name(), func(b *testing.B) {
			r := c.record(b)
			b.ReportAllocs()
			for b.Loop() {
				lastEvent = &pb.Event{}
				if err := FillEvent(lastEvent, NamespaceOf("", ""), r); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
