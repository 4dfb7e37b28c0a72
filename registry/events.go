package registry

import (
	"cmp"
	"reflect"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/region/record"
)

// eventField describes one field of the oneof Event.value.
type eventField struct {
	message protoreflect.MessageType
	wrapper reflect.Type // the generated struct, such as pb.Event_Instance
}

// eventFields holds the field for each kind of record, or the zero value if watches do not show
// the kind.
var eventFields = findEventFields()

// findEventFields matches kinds and fields by name: KIND_CHECK_STATUS uses check_status. If Event
// already uses the name for something else, as with tenant, the field has the suffix _record.
func findEventFields() (byKind [len(kinds)]eventField) {
	e := &pb.Event{}
	fields := e.ProtoReflect().Descriptor().Oneofs().ByName("value").Fields()
	for k := range kinds {
		name := protoreflect.Name(strings.ToLower(strings.TrimPrefix(kinds[k].Watch.Kind.String(), "KIND_")))
		if field := cmp.Or(fields.ByName(name), fields.ByName(name+"_record")); field != nil {
			message := e.ProtoReflect().Mutable(field).Message().Type()
			byKind[k] = eventField{message, reflect.TypeOf(e.Value).Elem()}
		}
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
	m := field.message.New().Interface()
	field.set(e, m)
	if err := proto.Unmarshal(r.Value, m); err != nil {
		return fault.Wrap(fault.Corrupt, err, "cannot decode the stored %s %q", e.GetKind(), r.Key.Name)
	}
	if instance, ok := m.(*pb.Instance); ok {
		instance.Weight &^= hiddenWeight
	}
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
