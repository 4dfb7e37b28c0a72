package rpc

import (
	"sync"

	"google.golang.org/protobuf/proto"
)

// Encoding identifies a wire format of a message.
type Encoding uint8

// The wire formats.
const (
	Binary Encoding = iota
	JSONLine
	encodings
)

// Shared is a message that many streams send, and that is encoded once for each wire format. Pass it
// to SendMsg in place of the message, which must not change afterwards.
type Shared struct {
	Message proto.Message

	encoded [encodings]struct {
		once sync.Once
		data []byte
		err  error
	}
}

// Encode returns the result of the first call of marshal for an encoding. It must not be changed.
func (s *Shared) Encode(as Encoding, marshal func(proto.Message) ([]byte, error)) ([]byte, error) {
	e := &s.encoded[as]
	e.once.Do(func() { e.data, e.err = marshal(s.Message) })
	return e.data, e.err
}
