package registry

import (
	"reflect"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/upgrade/normalize"
)

// eventField describes one field of the oneof Event.value.
type eventField struct {
	message reflect.Type
	wrapper reflect.Type // the generated struct, such as pb.Event_Instance
}

// eventFields holds the field for each kind of record, or the zero value if watches do not show
// the kind. The wrappers are listed because reading them from the descriptor of Event would load the
// descriptors of most messages at startup.
var eventFields = findEventFields(
	(*pb.Event_Access)(nil), (*pb.Event_BackupSchedule)(nil), (*pb.Event_Binding)(nil), (*pb.Event_Certificate)(nil), (*pb.Event_Check)(nil),
	(*pb.Event_CheckStatus)(nil), (*pb.Event_Config)(nil), (*pb.Event_Consumer)(nil), (*pb.Event_Discovery)(nil), (*pb.Event_Fault)(nil),
	(*pb.Event_Flag)(nil), (*pb.Event_Gateway)(nil), (*pb.Event_Instance)(nil), (*pb.Event_Intention)(nil), (*pb.Event_Limit)(nil),
	(*pb.Event_Failover)(nil), (*pb.Event_Frontend)(nil),
	(*pb.Event_Mesh)(nil), (*pb.Event_NamespaceRecord)(nil), (*pb.Event_Node)(nil), (*pb.Event_Placement)(nil), (*pb.Event_Resilience)(nil),
	(*pb.Event_Role)(nil), (*pb.Event_Route)(nil), (*pb.Event_Schema)(nil), (*pb.Event_Secret)(nil), (*pb.Event_Service)(nil),
	(*pb.Event_Summary)(nil), (*pb.Event_Telemetry)(nil), (*pb.Event_TenantRecord)(nil), (*pb.Event_Transform)(nil), (*pb.Event_Waf)(nil),
	(*pb.Event_Webhook)(nil),
)

// findEventFields matches kinds and fields by name: KIND_CHECK_STATUS uses check_status. If Event
// already uses the name for something else, as with tenant, the field has the suffix _record.
func findEventFields(wrappers ...any) (byKind [len(kinds)]eventField) {
	byName := make(map[string]eventField, len(wrappers))
	for _, w := range wrappers {
		wrapper := reflect.TypeOf(w).Elem()
		field := wrapper.Field(0)
		byName["KIND"+strings.ToUpper(strings.TrimSuffix(field.Name, "Record"))] = eventField{field.Type.Elem(), wrapper}
	}
	for k := range kinds {
		byKind[k] = byName[strings.ReplaceAll(pb.Kind_name[int32(kinds[k].Watch.Kind)], "_", "")]
	}
	return byKind
}

// set stores m in the field. It runs once per event and watcher, so it builds the wrapper directly:
// protoreflect.Message.Set would add about 0.3 µs (see BenchmarkFillEvent).
func (f eventField) set(e *pb.Event, m proto.Message) {
	wrapper := reflect.New(f.wrapper)
	wrapper.Elem().Field(0).Set(reflect.ValueOf(m))
	assign(&e.Value, wrapper.Interface())
}

// assign sets a variable whose interface type is not exported.
func assign[T any](to *T, value any) { *to = value.(T) }

// FillEvent sets the value of an event from a record. The caller sets all other fields first.
func FillEvent(e *pb.Event, in NamespaceKey, r *record.Record) error {
	watch := &KindOf(r.Key.Kind).Watch
	if watch.Kind == pb.Kind_KIND_UNSPECIFIED {
		return nil
	}
	field := eventFields[r.Key.Kind]
	if watch.value != nil {
		if m := watch.value(e.GetMeta().GetRegion(), in, r); m != nil {
			field.set(e, m)
			return nil
		}
	}
	m := reflect.New(field.message).Interface().(proto.Message)
	field.set(e, m)
	if err := proto.Unmarshal(r.Value, m); err != nil {
		return fault.Wrap(fault.Corrupt, err, "cannot decode the stored %s %q", e.GetKind(), r.Key.Name)
	}
	normalize.Message(m)
	return nil
}

// shownAs adapts the show function of a resource to Watch.value.
func shownAs(show func(*View, NamespaceKey, *record.Record) proto.Message) eventValue {
	return func(_ string, in NamespaceKey, r *record.Record) proto.Message { return show(nil, in, r) }
}

// configEvent converts a config entry, whose stored value is its content rather than a message.
func configEvent(region string, in NamespaceKey, r *record.Record) proto.Message {
	return ConfigAnswer(in.Config(r.Key.Name), region, *r)
}
