package policy_test

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry"
)

// put validates a policy through the kind table, as a write to an empty default namespace does, and
// returns the message that would be stored.
func put(in *pb.Resource) (proto.Message, error) {
	draft := registry.NewDraft(registry.Empty("dc1"), false, registry.Write{})
	draft.AddNamespace(registry.NamespaceOf("", ""))
	_, stored, err := registry.PutResourceOp(draft.View(), in, registry.Condition{}, registry.Write{})
	return stored, err
}

// wantFault checks the kind, field and text of an error. An empty text expects no error.
func wantFault(t *testing.T, err error, kind fault.Kind, field, text string) {
	t.Helper()
	if text == "" {
		if err != nil {
			t.Fatalf("error %q, want none", err)
		}
		return
	}
	f, ok := fault.As(err)
	if !ok {
		t.Fatalf("error %v, want %q", err, text)
	}
	if f.Kind != kind || f.Field != field || !strings.Contains(f.Text(), text) {
		t.Fatalf("error %v of field %q: %q\nwant %v of field %q with %q", f.Kind, f.Field, f.Text(), kind, field, text)
	}
}
