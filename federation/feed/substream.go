package feed

import (
	"encoding/binary"

	"supercluster/internal/base/fault"
)

// The messages on an export stream are numbered. That allows sending them over several connections at once, which is faster while there is a backlog and packets
// are lost: each connection has a substream, and the receiver restores the order.

// TypeSubstream is the type of the first message on each stream of channels. It says whether the stream is a new export stream or a further substream of one.
const TypeSubstream Type = 250

// StreamName identifies an export stream. It is random.
type StreamName [16]byte

// The first byte of such a message.
const (
	streamBegins    = 0 // a new export stream with the name that follows
	substreamBegins = 1 // a further substream of the export stream with the name that follows
	substreamEnds   = 2 // the sender finishes the messages that it has assigned to the substream, and then stops using it
)

// BeginStream returns the first message on a new export stream.
func BeginStream(name StreamName) []byte { return append([]byte{streamBegins}, name[:]...) }

// BeginSubstream returns the first message on a further substream.
func BeginSubstream(name StreamName) []byte { return append([]byte{substreamBegins}, name[:]...) }

// EndSubstream returns the message with which the receiver ends a substream.
func EndSubstream() []byte { return []byte{substreamEnds} }

// DecodeBegin decodes the first message on a stream. further reports that it is a further substream of the named export stream.
func DecodeBegin(t Type, body []byte) (name StreamName, further bool, err error) {
	if t != TypeSubstream || len(body) != 1+len(name) {
		return name, false, fault.New(fault.Invalid, "a channel stream does not start with its name")
	}
	return StreamName(body[1:]), body[0] != streamBegins, nil
}

// AppendNumber appends the number that precedes each message on an export stream. The first is 0.
func AppendNumber(dst []byte, n uint64) []byte { return binary.BigEndian.AppendUint64(dst, n) }

// CutNumber splits a message into its number and the rest.
func CutNumber(body []byte) (n uint64, message []byte, err error) {
	const size = 8
	if len(body) < size {
		return 0, nil, fault.New(fault.Invalid, "a message on a channel stream has no sequence number")
	}
	return binary.BigEndian.Uint64(body), body[size:], nil
}
