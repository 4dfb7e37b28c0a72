package registry

import (
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
)

// FillEvent puts what a record of a namespace says into an event that has everything else.
func FillEvent(e *pb.Event, in NamespaceKey, r *record.Record) error {
	value := KindOf(r.Key.Kind).Watch.value
	if value == nil {
		return nil
	}
	if m := value(e, in, r); m != nil {
		if err := proto.Unmarshal(r.Value, m); err != nil {
			return fault.Wrap(fault.Corrupt, err, "cannot decode the stored %s %q", e.GetKind(), r.Key.Name)
		}
	}
	return nil
}

func nodeEvent(e *pb.Event, _ NamespaceKey, _ *record.Record) proto.Message {
	m := &pb.Node{}
	e.Value = &pb.Event_Node{Node: m}
	return m
}

func serviceEvent(e *pb.Event, _ NamespaceKey, _ *record.Record) proto.Message {
	m := &pb.Service{}
	e.Value = &pb.Event_Service{Service: m}
	return m
}

func instanceEvent(e *pb.Event, _ NamespaceKey, _ *record.Record) proto.Message {
	m := &pb.Instance{}
	e.Value = &pb.Event_Instance{Instance: m}
	return m
}

func checkEvent(e *pb.Event, _ NamespaceKey, _ *record.Record) proto.Message {
	m := &pb.Check{}
	e.Value = &pb.Event_Check{Check: m}
	return m
}

func checkStatusEvent(e *pb.Event, _ NamespaceKey, _ *record.Record) proto.Message {
	m := &pb.CheckStatus{}
	e.Value = &pb.Event_CheckStatus{CheckStatus: m}
	return m
}

func summaryEvent(e *pb.Event, _ NamespaceKey, _ *record.Record) proto.Message {
	m := &pb.CapacitySummary{}
	e.Value = &pb.Event_Summary{Summary: m}
	return m
}

// configEvent: the value of a config entry is its content, not a message.
func configEvent(e *pb.Event, in NamespaceKey, r *record.Record) proto.Message {
	e.Value = &pb.Event_Config{Config: ConfigAnswer(in.Config(r.Key.Name), e.GetMeta().GetRegion(), *r)}
	return nil
}
