package refusal

import (
	"testing"

	"buf.build/gen/go/bufbuild/protovalidate/protocolbuffers/go/buf/validate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
)

// A pattern that is added to a proto file needs its words.
func TestPatterns_AllHaveWords(t *testing.T) {
	found := 0
	for _, file := range []protoreflect.FileDescriptor{
		pb.File_supercluster_v1_registry_proto, pb.File_supercluster_v1_config_proto, pb.File_supercluster_v1_operate_proto, pb.File_supercluster_v1_backup_proto,
		pb.File_supercluster_v1_federation_proto, pb.File_supercluster_v1_resource_proto, pb.File_supercluster_v1_read_proto,
	} {
		messages := file.Messages()
		for i := range messages.Len() {
			fields := messages.Get(i).Fields()
			for j := range fields.Len() {
				found += hasWords(t, fields.Get(j))
			}
		}
	}
	if found < 5 {
		t.Errorf("only %d fields have a pattern", found)
	}
}

func hasWords(t *testing.T, f protoreflect.FieldDescriptor) int {
	rules, _ := proto.GetExtension(f.Options(), validate.E_Field).(*validate.FieldRules)
	pattern := rules.GetString().GetPattern()
	if pattern == "" {
		return 0
	}
	if say := patterns[pattern]; say == nil || say("f", "A b") == nil {
		t.Errorf("%s: there are no words for %s", f.FullName(), pattern)
	}
	return 1
}
