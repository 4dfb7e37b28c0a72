package server

import (
	"buf.build/go/protovalidate"
	"google.golang.org/protobuf/proto"

	"supercluster/api/refusal"
)

// validatedPackage is the proto package whose requests are validated. Requests of other APIs, such
// as xDS and health, pass unchecked.
const validatedPackage = "supercluster.v1"

// validate checks a request against the rules in its proto file and names the first field that breaks one.
func (s *Server) validate(msg proto.Message) error {
	if sound(msg) {
		return nil
	}
	if msg.ProtoReflect().Descriptor().ParentFile().Package() != validatedPackage || keepsRules(msg.ProtoReflect()) {
		return nil
	}
	err := protovalidate.Validate(msg, protovalidate.WithFailFast())
	if err == nil {
		return nil
	}
	return refusal.Rules(msg, err)[0]
}
