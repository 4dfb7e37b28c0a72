package feed

import (
	"encoding/binary"

	"supercluster/internal/base/fault"
)

// MaxHeld bounds the channels in one question.
const MaxHeld = 1024

// Held is a channel that a region has, in the question whether it may still have it. Generation is that of the document that it has.
type Held struct {
	Name       ChannelID
	Generation uint64
}

// AppendHeld appends a channel to a question: 16 bytes of the region, then channel and generation as varints.
func AppendHeld(dst []byte, h Held) []byte {
	dst = binary.AppendUvarint(append(dst, h.Name.Region[:]...), uint64(h.Name.Channel))
	return binary.AppendUvarint(dst, h.Generation)
}

// DecodeHeld decodes a question.
func DecodeHeld(b []byte) (all []Held, err error) {
	for len(b) > 0 {
		var h Held
		if len(b) < len(h.Name.Region) || len(all) == MaxHeld {
			return nil, fault.New(fault.Invalid, "a peer's channel query is malformed or lists more than %d channels", MaxHeld)
		}
		b = b[copy(h.Name.Region[:], b):]
		channel, n := binary.Uvarint(b)
		if n <= 0 || channel > 1<<32-1 {
			return nil, fault.New(fault.Invalid, "a peer queried an invalid channel")
		}
		generation, k := binary.Uvarint(b[n:])
		if k <= 0 {
			return nil, fault.New(fault.Invalid, "a peer queried a channel without specifying its generation")
		}
		h.Name.Channel, h.Generation = uint32(channel), generation
		all, b = append(all, h), b[n+k:]
	}
	return all, nil
}
