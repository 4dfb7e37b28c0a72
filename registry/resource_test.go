package registry_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
)

// TestResources: each field of a resource is a kind with a row, and its message has what every kind says of itself.
func TestResources(t *testing.T) {
	names := registry.ResourceKinds()
	fields := (&pb.Resource{}).ProtoReflect().Descriptor().Oneofs().ByName("value").Fields()
	if fields.Len() != len(names) {
		t.Errorf("a resource is one of %d messages, and the table has the kinds %v", fields.Len(), names)
	}
	for i := range fields.Len() {
		f := fields.Get(i)
		kind, err := registry.ResourceKind(strings.ReplaceAll(string(f.Name()), "_", "-"))
		if err != nil {
			t.Error(err)
			continue
		}
		fields := []protoreflect.Name{"meta"}
		if kind >= record.FirstDataKind {
			fields = append(fields, "tenant", "namespace", "name", "source")
		}
		for _, name := range fields {
			if f.Message().Fields().ByName(name) == nil {
				t.Errorf("a %s has no field %s", f.Name(), name)
			}
		}
		if many, err := registry.ResourceKind(kind.Row().Plural); err != nil || many != kind {
			t.Errorf("%s are %v: %v", kind.Row().Plural, many, err)
		}
		ref, stored := registry.RefTo(kind, "", "", "a"), "a"
		if kind == record.KindPlacement {
			stored = "id/default/a"
		} else if kind == record.KindRole || kind == record.KindBinding {
			stored = "00000001/a"
		}
		r, err := registry.ResourceAnswer(registry.Empty("dc1"), ref.NamespaceKey, &pb.Source{Revision: 7}, &record.Record{
			Key: record.Key{Kind: kind, Name: stored}, Attributes: record.Attributes{Writer: record.Writer{Time: 1, Actor: "ann", Message: "why"}},
		})
		if err != nil || r.GetAuthor() != "ann" || r.GetMessage() != "why" || kind >= record.FirstDataKind && registry.ResourceRecord(r).GetSource().GetRevision() != 7 {
			t.Errorf("%v, %v", r, err)
		}
		if got, err := registry.ResourceRef(r); err != nil || got != ref {
			t.Errorf("%v, %v, want %v", got, err, ref)
		}
	}
}
