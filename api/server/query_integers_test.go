package server

import (
	"net/url"
	"testing"

	"github.com/grpc-ecosystem/grpc-gateway/v2/utilities"
	"google.golang.org/protobuf/types/descriptorpb"
)

func TestStrictQuery_AcceptsPaddedIntegers(t *testing.T) {
	for _, text := range []string{"10", "010", "+10"} {
		var m descriptorpb.FieldDescriptorProto
		err := strictQuery{}.Parse(&m, url.Values{"number": {text}, "type": {text}, "name": {text}}, utilities.NewDoubleArray(nil))
		if err != nil || m.GetNumber() != 10 || m.GetType() != 10 || m.GetName() != text {
			t.Errorf("%q: got %v, error %v", text, &m, err)
		}
	}
}
