package server

import (
	"buf.build/go/protovalidate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/refusal"
)

// apiFiles are the proto files of the requests.
func apiFiles() []protoreflect.FileDescriptor {
	return []protoreflect.FileDescriptor{
		pb.File_supercluster_v1_members_proto,
		pb.File_supercluster_v1_consumer_proto,
		pb.File_supercluster_v1_rollout_proto,
		pb.File_supercluster_v1_registry_proto, pb.File_supercluster_v1_config_proto, pb.File_supercluster_v1_operate_proto, pb.File_supercluster_v1_backup_proto, pb.File_supercluster_v1_adoption_proto,
		pb.File_supercluster_v1_federation_proto, pb.File_supercluster_v1_kinds_proto, pb.File_supercluster_v1_trafficstatus_proto, pb.File_supercluster_v1_waf_proto,
	}
}

// newValidator compiles the rules of every message of the API once. At run time nothing is compiled: a message of
// another API (xDS, health) has no rules here and passes.
func newValidator() (protovalidate.Validator, error) {
	var all []protoreflect.MessageDescriptor
	for _, file := range apiFiles() {
		messages := file.Messages()
		for i := range messages.Len() {
			all = append(all, messages.Get(i))
		}
	}
	return protovalidate.New(protovalidate.WithMessageDescriptors(all...), protovalidate.WithDisableLazy(), protovalidate.WithFailFast())
}

// validate checks a request against the rules in its proto file and names the first field that breaks one.
func (s *Server) validate(msg proto.Message) error {
	if sound(msg) {
		return nil
	}
	if msg.ProtoReflect().Descriptor().ParentFile().Package() != "supercluster.v1" {
		return nil
	}
	err := s.validator.Validate(msg)
	if err == nil {
		return nil
	}
	return refusal.Rules(msg, err)[0]
}
