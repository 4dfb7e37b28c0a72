package server

import (
	"buf.build/go/protovalidate"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"supercluster/api/refusal"
)

// validatedPackage is the proto package whose requests are validated. Requests of other APIs, such
// as xDS and health, pass unchecked.
const validatedPackage = "supercluster.v1"

// newValidator compiles the rules of all requests of the services, so that no call has to.
func newValidator(services []service) (protovalidate.Validator, error) {
	var requests []protoreflect.MessageDescriptor
	for _, svc := range services {
		name := protoreflect.FullName(svc.desc.ServiceName)
		if name.Parent() != validatedPackage {
			continue
		}
		d, err := protoregistry.GlobalFiles.FindDescriptorByName(name)
		if err != nil {
			return nil, err
		}
		methods := d.(protoreflect.ServiceDescriptor).Methods()
		for i := range methods.Len() {
			requests = append(requests, methods.Get(i).Input())
		}
	}
	return protovalidate.New(protovalidate.WithMessageDescriptors(requests...), protovalidate.WithDisableLazy(), protovalidate.WithFailFast())
}

// validate checks a request against the rules in its proto file and names the first field that breaks one.
func (s *Server) validate(msg proto.Message) error {
	if sound(msg) {
		return nil
	}
	if msg.ProtoReflect().Descriptor().ParentFile().Package() != validatedPackage {
		return nil
	}
	err := s.validator.Validate(msg)
	if err == nil {
		return nil
	}
	return refusal.Rules(msg, err)[0]
}
