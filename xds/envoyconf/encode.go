package envoyconf

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// Validated is a message with validation rules.
type Validated interface{ ValidateAll() error }

// Pack validates the message of an extension and encodes it deterministically.
func Pack(m proto.Message) (*anypb.Any, error) {
	if v, ok := m.(Validated); ok {
		if err := v.ValidateAll(); err != nil {
			return nil, err
		}
	}
	packed := &anypb.Any{}
	err := anypb.MarshalFrom(packed, m, proto.MarshalOptions{Deterministic: true})
	return packed, err
}

// Deterministic returns the bytes of a message that was validated before.
func Deterministic(m proto.Message) string {
	b, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	return string(b)
}
